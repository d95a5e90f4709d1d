# The addresses of Apache's servers. See docs/guide/back-to-apache.md for this file and the three beside it.
apiVersion: v1
kind: Service
metadata:
  name: zk
spec:
  # It has no selector, and so refuses clients, until the guide's last step.
  ports: [{name: client, port: 2181}]
---
apiVersion: v1
kind: Service
metadata:
  name: zk-headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true # A server is ready only with a quorum, for which it needs the others' names.
  selector: {app: zk}
  ports: [{name: client, port: 2181}]
