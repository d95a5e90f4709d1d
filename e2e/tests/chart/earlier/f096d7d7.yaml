# The default values of release f096d7d7.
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
clusterDomain: ""
listenAddress: 0.0.0.0
concurrency: 16
updatesAtOnce: 1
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
admissionPolicy:
  enabled: true
anyPodOverrides: false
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
    enabled: auto
    labels: {}
    interval: ""
    relabelings: []
    metricRelabelings: []
  ensemblePodMonitor:
    enabled: auto
    labels: {}
    interval: ""
    relabelings: []
    metricRelabelings: []
  prometheusRule:
    enabled: false
    labels: {}
    alertLabels: {}
    runbookUrl: docs/runbooks
    alerts: {}
  dashboards:
    enabled: false
    labels: {grafana_dashboard: "1"}
    annotations: {}
    namespace: ""
test:
  timeoutSeconds: 180
  storageClass: ""
  storageSize: 256Mi
extraManifests: []
