# Multi-tenancy: two applications, each confined to its own subtree and quota. Create the three namespaces first.
# Each gets a Secret NAME-zookeeper with its connect string and certificate. See docs/guide/sharing.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
  namespace: platform
spec:
  voters:
    replicas: 3
  tls: {}
  access:
    namespaces: [team-a, team-b]
    maxQuota: {nodes: 100000, bytes: 100Mi}
    otherClients: Deny # Clients without a ZooKeeperAccess reach nothing.
---
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperAccess
metadata:
  name: solr
  namespace: team-a
spec:
  ensemble: {name: demo, namespace: platform}
  quota: {nodes: 10000, bytes: 50Mi}
---
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperAccess
metadata:
  name: patroni
  namespace: team-b
spec:
  ensemble: {name: demo, namespace: platform} # Without a quota, it gets maxQuota.
