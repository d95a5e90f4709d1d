# Values for Solr's chart `solr`, checked with its version 0.9.1. Apply zookeeper.yaml first.
# Install Solr's operator with zookeeper-operator.install=false, because this needs no ZookeeperCluster.
zk:
  # A Service for each voter: Solr's status page counts each address as one server.
  address: solr-zk-1:2181,solr-zk-2:2181,solr-zk-3:2181
  chroot: /solr
