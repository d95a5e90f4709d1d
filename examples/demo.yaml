# Three voters survive one failure; two observers serve more reads.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3
  observers:
    replicas: 2
