# A copy of the ensemble demo in the namespace prod, as it was at one moment. It only reads that backup.
# Remove url and until when it runs. See docs/guide/backup.md#clone-an-ensemble.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: staging
spec:
  voters:
    replicas: 1
  restore:
    url: s3://backups/zookeeper/prod/demo
    until: "2026-12-27T14:02:00Z" # Or a zxid. Without it, the clone gets the end of the backup.
    envFrom: bucket-keys
