# Values for a new installation of Pulsar's chart, checked with its version 4.7.0. Install it without --wait, then apply zookeeper.yaml.
# Leave components.zookeeper on. Without it, the chart gives brokers and bookies no metadata store, whatever is set below.
zookeeper:
  replicaCount: 0
pulsar_metadata:
  # The jobs that initialize the cluster wait for this address, and not for a pod of the chart.
  userProvidedZookeepers: pulsar-zookeeper:2181
