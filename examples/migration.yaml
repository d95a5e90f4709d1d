# A live migration from the StatefulSet zk of Apache's servers, in the same namespace. As it stands, it only checks.
# `kubectl zke migrate zk --name demo` writes this file with your settings. See docs/guide/moving-in.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3 # As many as the StatefulSet has.
  aliases: # The old addresses keep working.
    - {service: zk-headless, hosts: zk}
    - {service: zk}
  takeOver:
    statefulSet: zk
    seats: 0 # The number of servers to replace. Raise it to go on, and lower it to go back.
    finish: false # True gives up the way back.
