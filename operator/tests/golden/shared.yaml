---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  name: demo-headless
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  clusterIP: None
  ports:
  - name: tcp-client
    port: 2181
    protocol: TCP
    targetPort: 2181
  - name: tcp-quorum
    port: 2888
    protocol: TCP
    targetPort: 2888
  - name: tcp-election
    port: 3888
    protocol: TCP
    targetPort: 3888
  - name: http-metrics
    port: 7000
    protocol: TCP
    targetPort: 7000
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/managed-by: zookeeper-operator
    zookeeper.ensemble.dev/ensemble: demo
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    a: b
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    c: d
    zookeeper.ensemble.dev/ensemble: demo
  name: demo-client
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  externalTrafficPolicy: Local
  loadBalancerClass: inner
  loadBalancerSourceRanges:
  - 10.0.0.0/8
  ports:
  - appProtocol: tcp
    name: tcp-client
    port: 2181
    protocol: TCP
    targetPort: 2181
  selector:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  name: demo-observers
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  ports:
  - appProtocol: tcp
    name: tcp-client
    port: 2181
    protocol: TCP
    targetPort: 2181
  selector:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
    zookeeper.ensemble.dev/role: observer
  type: ClusterIP
---
apiVersion: v1
kind: ConfigMap
data:
  connect: demo-1.demo-headless.prod.svc.cluster.local:2181,demo-2.demo-headless.prod.svc.cluster.local:2181,demo-3.demo-headless.prod.svc.cluster.local:2181
  observers: demo-client.prod.svc.cluster.local:2181
  service: demo-client.prod.svc.cluster.local:2181
  voters: demo-1.demo-headless.prod.svc.cluster.local:2181,demo-2.demo-headless.prod.svc.cluster.local:2181,demo-3.demo-headless.prod.svc.cluster.local:2181
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  name: demo
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  name: demo-voters
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  minAvailable: 2
  selector:
    matchExpressions:
    - key: zookeeper.ensemble.dev/id
      operator: In
      values:
      - '1'
      - '2'
      - '3'
    matchLabels:
      app.kubernetes.io/managed-by: zookeeper-operator
      zookeeper.ensemble.dev/ensemble: demo
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
  name: demo
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/managed-by: zookeeper-operator
          zookeeper.ensemble.dev/ensemble: demo
    ports:
    - port: 2888
      protocol: TCP
    - port: 3888
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/managed-by: zookeeper-operator
          zookeeper.ensemble.dev/ensemble: demo
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: zookeeper-operator
      podSelector:
        matchLabels:
          app.kubernetes.io/name: zookeeper-operator
    - podSelector:
        matchLabels:
          app: shop
    ports:
    - port: 2181
      protocol: TCP
  - ports:
    - port: 7000
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/managed-by: zookeeper-operator
      zookeeper.ensemble.dev/ensemble: demo
  policyTypes:
  - Ingress
