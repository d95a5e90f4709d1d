# The ensemble for values.yaml beside it. Apply it in Pinot's namespace, before Pinot's chart.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: pinot-zk
spec:
  voters:
    replicas: 3
  config:
    # The chart gives all of Pinot's programs this value. With the default of 1 MiB, writes fail once a table has grown.
    jute.maxbuffer: 4000000
  resources:
    requests: {cpu: 100m, memory: 1Gi}
    limits: {memory: 1Gi}
