apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'
    kubectl.kubernetes.io/default-container: zookeeper
    note: b
    zookeeper.ensemble.dev/given: '{"labels":{"team":"c"},"annotations":{"cluster-autoscaler.kubernetes.io/safe-to-evict":"true","note":"b"},"tolerations":[{"key":"only","operator":"Exists"}]}'
    zookeeper.ensemble.dev/manifest-hash: 9f17e9b24c
    zookeeper.ensemble.dev/pod-hash: 39cb16f5f4
    zookeeper.ensemble.dev/shape-hash: a3ca6ac9a9
    zookeeper.ensemble.dev/template-hash: f9058c4954
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: zookeeper-operator
    app.kubernetes.io/name: zookeeper
    team: c
    zookeeper.ensemble.dev/ensemble: demo
    zookeeper.ensemble.dev/id: '4'
    zookeeper.ensemble.dev/role: observer
    zookeeper.ensemble.dev/s0: '1'
    zookeeper.ensemble.dev/s1: '1'
    zookeeper.ensemble.dev/s2: '1'
    zookeeper.ensemble.dev/s3: '1'
    zookeeper.ensemble.dev/s4: '1'
    zookeeper.ensemble.dev/s5: '1'
    zookeeper.ensemble.dev/s6: '1'
    zookeeper.ensemble.dev/s7: '1'
  name: demo-4
  namespace: prod
  ownerReferences:
  - apiVersion: zookeeper.ensemble.dev/v1alpha1
    controller: true
    kind: ZooKeeperEnsemble
    name: demo
    uid: u-1
spec:
  affinity:
    nodeAffinity: {}
  automountServiceAccountToken: false
  containers:
  - args:
    - serve
    - /etc/zookeeper/zoo.cfg
    - --home
    - /data
    - --id
    - '4'
    env:
    - name: A
      value: b
    image: other:2
    imagePullPolicy: Always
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
    resources:
      requests:
        cpu: '1'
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
    - mountPath: /log
      name: log
  - image: helper:1
    name: helper
  enableServiceLinks: false
  hostname: demo-4
  imagePullSecrets:
  - name: login
  nodeSelector:
    disk: ssd
  priorityClassName: high
  restartPolicy: Always
  runtimeClassName: gvisor
  securityContext:
    fsGroup: 2000
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 1000
    runAsNonRoot: true
    runAsUser: 1000
    seccompProfile:
      type: RuntimeDefault
  subdomain: demo-headless
  terminationGracePeriodSeconds: 60
  tolerations:
  - key: only
    operator: Exists
  topologySpreadConstraints:
  - labelSelector:
      matchLabels:
        app.kubernetes.io/managed-by: zookeeper-operator
        zookeeper.ensemble.dev/ensemble: demo
        zookeeper.ensemble.dev/role: observer
    maxSkew: 2
    topologyKey: rack
    whenUnsatisfiable: DoNotSchedule
  volumes:
  - configMap:
      name: demo-4.zoo.cfg
    name: config
  - name: data
    persistentVolumeClaim:
      claimName: data-demo-4
  - name: log
    persistentVolumeClaim:
      claimName: log-demo-4
