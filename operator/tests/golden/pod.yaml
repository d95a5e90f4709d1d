apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'
    kubectl.kubernetes.io/default-container: zookeeper
    zookeeper.ensemble.dev/given: '{"labels":{},"annotations":{"cluster-autoscaler.kubernetes.io/safe-to-evict":"true"}}'
    zookeeper.ensemble.dev/manifest-hash: 0a5fd7be89
    zookeeper.ensemble.dev/pod-hash: 1c45496fe6
    zookeeper.ensemble.dev/shape-hash: b8b8a65087
    zookeeper.ensemble.dev/template-hash: b8b8a65087
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    zookeeper.ensemble.dev/ensemble: demo
    zookeeper.ensemble.dev/id: '1'
    zookeeper.ensemble.dev/role: voter
    zookeeper.ensemble.dev/s0: '1'
    zookeeper.ensemble.dev/s1: '1'
    zookeeper.ensemble.dev/s2: '1'
    zookeeper.ensemble.dev/s3: '1'
    zookeeper.ensemble.dev/s4: '1'
    zookeeper.ensemble.dev/s5: '1'
    zookeeper.ensemble.dev/s6: '1'
    zookeeper.ensemble.dev/s7: '1'
  name: demo-1
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - podAffinityTerm:
          labelSelector:
            matchLabels:
              app.kubernetes.io/managed-by: zookeeper-operator
              zookeeper.ensemble.dev/ensemble: demo
              zookeeper.ensemble.dev/role: voter
          topologyKey: kubernetes.io/hostname
        weight: 100
  automountServiceAccountToken: false
  containers:
  - args:
    - serve
    - /etc/zookeeper/zoo.cfg
    - --home
    - /data
    - --id
    - '1'
    image: registry.example/zookeeper-node:1
    livenessProbe:
      exec:
        command:
        - /zookeeper-node
        - alive
      failureThreshold: 6
      periodSeconds: 10
      timeoutSeconds: 5
    name: zookeeper
    ports:
    - containerPort: 2181
      name: tcp-client
      protocol: TCP
    - containerPort: 2888
      name: tcp-quorum
      protocol: TCP
    - containerPort: 3888
      name: tcp-election
      protocol: TCP
    - containerPort: 7000
      name: http-metrics
      protocol: TCP
    readinessProbe:
      failureThreshold: 2
      httpGet:
        path: /ready
        port: 7000
      periodSeconds: 2
      timeoutSeconds: 5
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
    startupProbe:
      exec:
        command:
        - /zookeeper-node
        - alive
      failureThreshold: 300
      periodSeconds: 2
      timeoutSeconds: 5
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
    - mountPath: /etc/zookeeper
      name: config
      readOnly: true
    - mountPath: /data
      name: data
  enableServiceLinks: false
  hostname: demo-1
  restartPolicy: Always
  securityContext:
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 1000
    runAsNonRoot: true
    runAsUser: 1000
    seccompProfile:
      type: RuntimeDefault
  subdomain: demo-headless
  terminationGracePeriodSeconds: 30
  topologySpreadConstraints:
  - labelSelector:
      matchLabels:
        app.kubernetes.io/managed-by: zookeeper-operator
        zookeeper.ensemble.dev/ensemble: demo
        zookeeper.ensemble.dev/role: voter
    maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
  volumes:
  - configMap:
      name: demo-1.zoo.cfg
    name: config
  - name: data
    persistentVolumeClaim:
      claimName: data-demo-1
