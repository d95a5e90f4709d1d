# A standby of an ensemble elsewhere, for disaster recovery or a migration. It serves clients, but does not vote.
# `kubectl zke promote demo` makes it independent. See docs/guide/moving-in.md#follow-an-ensemble-elsewhere.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3 # They vote after the promotion.
  follow:
    servers: # All voters of the source, by server id.
      "1": a.example:2888:3888
      "2": b.example:2888:3888
      "3": c.example:2888:3888
