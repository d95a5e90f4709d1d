# The ensemble for values.yaml beside it, with the release name `pulsar`. Apply it in Pulsar's namespace, right after the chart:
# if the Service below does not exist yet, the operator creates it, and Helm then refuses to.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: pulsar-zk
spec:
  voters:
    replicas: 3
  aliases:
    - service: pulsar-zookeeper # Brokers and bookies call the chart's Service.
  resources:
    requests: {cpu: 100m, memory: 1Gi}
    limits: {memory: 1Gi}
