# The addresses of Apache's servers. See docs/guide/back-to-apache.md for this file and the three beside it.
apiVersion: v1
kind: Service
metadata:
  name: apache-zk
spec:
  # It has no selector, and so refuses clients, until the guide's last step.
  ports: [{name: client, port: 2181}]
---
apiVersion: v1
kind: Service
metadata:
  name: apache-zk-headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true # A server is ready only with a quorum, for which it needs the others' names.
  selector: {app: apache-zk}
  ports: [{name: client, port: 2181}]
---
# Whoever reaches the servers' own ports can read and change all data.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: apache-zk
spec:
  podSelector:
    matchLabels: {app: apache-zk}
  ingress:
    - ports: [{port: 2181}] # Narrow this if your ensemble admits only some clients.
    - ports: [{port: 2888}, {port: 3888}]
      from: [{podSelector: {matchLabels: {app: apache-zk}}}]
