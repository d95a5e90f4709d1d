# An ensemble as people write it for the official image. It starts as root.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zk}
spec:
  replicas: 3
  serviceName: zk
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: zk}}
  template:
    metadata: {labels: {app: zk}}
    spec:
      containers:
        - name: zookeeper
          image: IMAGE
          command:
            - bash
            - -ec
            - host=$(hostname -s); ZOO_MY_ID=$((${host##*-} + 1)) exec /docker-entrypoint.sh zkServer.sh start-foreground
          env:
            - name: ZOO_SERVERS
              value: >-
                server.1=zk-0.DOMAIN:2888:3888;2181
                server.2=zk-1.DOMAIN:2888:3888;2181
                server.3=zk-2.DOMAIN:2888:3888;2181
            - {name: ZOO_STANDALONE_ENABLED, value: "false"}
            - {name: ZOO_4LW_COMMANDS_WHITELIST, value: "*"}
            - {name: ZOO_CFG_EXTRA, value: snapCount=5000 preAllocSize=1024}
            - {name: JVMFLAGS, value: -Xmx256m -Djute.maxbuffer=4000000 -Dsun.net.inetaddr.ttl=1}
          readinessProbe:
            exec: {command: [zkServer.sh, status]}
            periodSeconds: 3
            timeoutSeconds: 5
          livenessProbe:
            exec: {command: [sh, -c, echo ruok | nc -w 5 localhost 2181 | grep imok]}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: log, mountPath: /datalog}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    - metadata: {name: log}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
