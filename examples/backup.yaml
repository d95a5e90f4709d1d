# A continuous backup for point-in-time recovery. It lands in s3://backups/zookeeper/NAMESPACE/demo.
# The Secret bucket-keys has AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION. See docs/guide/backup.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3
  backup:
    url: s3://backups/zookeeper
    envFrom: bucket-keys
    interval: 5s # A disaster loses about this much.
    keep: 14d # Every point of this time can be restored.
  restore: {} # Has an effect only if the ensemble has no volumes.
