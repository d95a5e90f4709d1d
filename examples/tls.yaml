# Mutual TLS for clients and servers. The operator makes the CA, and rotates all certificates without a restart.
# Applications mount the Secret demo-tls-client. For an ensemble that has clients already, follow docs/guide/tls.md.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3
  tls:
    clients: Required # Optional also accepts plain clients, on the same port.
    # issuerRef: {name: corporate, kind: ClusterIssuer} # Takes the certificates from cert-manager instead.
