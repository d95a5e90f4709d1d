# The ensemble for values.yaml beside it. Apply it in Solr's namespace, before Solr's chart.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: solr-zk
spec:
  voters:
    replicas: 3
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 512Mi}
