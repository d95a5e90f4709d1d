# Observers in another cluster. Copy the Secret from home first, whose manifest has `sites: [{name: eu}]`.
# See docs/guide/sites.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  follow:
    secretName: demo-site-eu
    allowPromotion: false # With true, it also runs voters, for disaster recovery.
  observers:
    replicas: 2
