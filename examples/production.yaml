# An ensemble for production: three zones, TLS, a continuous backup, reserved resources, and repair after a lost node.
# Name your bucket, and create the Secret bucket-keys first. The checklist is docs/production.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3 # Five survive a failure during a rolling restart, too.
    pod:
      topologySpread: # A rule, because node autoscalers ignore preferences. Remove it if the cluster has fewer than three zones.
        - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, minDomains: 3, whenUnsatisfiable: DoNotSchedule}
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi} # No CPU limit: throttling pauses all clients.
  storage:
    size: 20Gi # Size and storageClass can change later.
  tls: {} # Applications mount the Secret demo-tls-client.
  backup:
    url: s3://backups/zookeeper
    envFrom: bucket-keys
  restore: {} # After a disaster, this same file brings the data back.
  repair:
    afterNodeLost: 10m
