- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    annotations:
      argocd.argoproj.io/compare-options: IgnoreExtraneous
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      zookeeper.ensemble.dev/fitted: 20Gi of slow
      zookeeper.ensemble.dev/founder: 'true'
      zookeeper.ensemble.dev/ordered: 20Gi of slow
    labels:
      app.kubernetes.io/instance: demo
      app.kubernetes.io/managed-by: zookeeper-operator
      app.kubernetes.io/name: zookeeper
      zookeeper.ensemble.dev/ensemble: demo
      zookeeper.ensemble.dev/ensemble-uid: u-1
      zookeeper.ensemble.dev/id: '2'
      zookeeper.ensemble.dev/role: voter
    name: data-demo-2
    namespace: prod
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 20Gi
    storageClassName: slow
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    annotations:
      argocd.argoproj.io/compare-options: IgnoreExtraneous
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      zookeeper.ensemble.dev/fitted: 5Gi of the default class
      zookeeper.ensemble.dev/founder: 'true'
      zookeeper.ensemble.dev/ordered: 5Gi of the default class
    labels:
      app.kubernetes.io/instance: demo
      app.kubernetes.io/managed-by: zookeeper-operator
      app.kubernetes.io/name: zookeeper
      zookeeper.ensemble.dev/ensemble: demo
      zookeeper.ensemble.dev/ensemble-uid: u-1
      zookeeper.ensemble.dev/id: '2'
      zookeeper.ensemble.dev/role: voter
    name: log-demo-2
    namespace: prod
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 5Gi
