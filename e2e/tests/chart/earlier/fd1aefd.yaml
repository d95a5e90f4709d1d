# The default values of release fd1aefd.
fullnameOverride: ""
commonLabels: {}
commonAnnotations: {}
image:
  registry: ""
  repository: zookeeper-operator
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
nodeImage: ""
replicaCount: 2
watchNamespaces: []
clusterDomain: cluster.local
listenAddress: 0.0.0.0
concurrency: 16
logFormat: json
logLevel: info
extraArgs: []
extraEnv: []
crds:
  install: true
  keep: true
  annotations: {}
serviceAccount:
  create: true
  name: ""
  annotations: {}
rbac:
  create: true
  aggregate: true
resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 256Mi}
podLabels: {}
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
podDisruptionBudget:
  enabled: true
networkPolicy:
  enabled: true
  from: []
monitoring:
  podMonitor:
    enabled: false
    labels: {}
    interval: ""
    relabelings: []
    metricRelabelings: []
  ensemblePodMonitor:
    enabled: false
    labels: {}
    interval: ""
    relabelings: []
    metricRelabelings: []
  prometheusRule:
    enabled: false
    labels: {}
    alertLabels: {}
    runbookUrl: docs/operations.md
    withoutLeader:
      enabled: true
      seconds: 60
      severity: critical
    unplannedLeaderChange:
      enabled: true
      minutes: 15
      severity: warning
    operatorNotActing:
      enabled: true
      minutes: 5
      severity: warning
test:
  timeoutSeconds: 180
  storageClass: ""
  storageSize: 256Mi
extraManifests: []
