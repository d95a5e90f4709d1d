# Three servers without Kubernetes, with the variables of the official zookeeper image. See docs/reference/images.md.
# Set REGISTRY and VERSION, run `docker compose up`, and connect to 127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183.
services:
  zk1:
    image: &image ${REGISTRY:?}/zookeeper-node:${VERSION:?}-official
    ports: ["127.0.0.1:2181:2181"]
    volumes: ["data1:/data", "log1:/datalog"]
    environment:
      ZOO_MY_ID: "1"
      ZOO_SERVERS: &servers server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888;2181 server.3=zk3:2888:3888;2181
      ZOO_AUTOPURGE_PURGEINTERVAL: "1"
  zk2:
    image: *image
    ports: ["127.0.0.1:2182:2181"]
    volumes: ["data2:/data", "log2:/datalog"]
    environment:
      ZOO_MY_ID: "2"
      ZOO_SERVERS: *servers
      ZOO_AUTOPURGE_PURGEINTERVAL: "1"
  zk3:
    image: *image
    ports: ["127.0.0.1:2183:2181"]
    volumes: ["data3:/data", "log3:/datalog"]
    environment:
      ZOO_MY_ID: "3"
      ZOO_SERVERS: *servers
      ZOO_AUTOPURGE_PURGEINTERVAL: "1"
volumes: {data1: {}, data2: {}, data3: {}, log1: {}, log2: {}, log3: {}}
