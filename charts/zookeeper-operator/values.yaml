# Comments that begin with "##" become the table in README.md. A test keeps it up to date.

## Name of all objects. Defaults to the release's name. Several operators in a cluster need different names.
fullnameOverride: ""
## Additional labels for all objects.
commonLabels: {}
## Additional annotations for all objects.
commonAnnotations: {}

image:
  ## Registry of the operator's image, and of the others unless `nodeImage` or `zkeImage` is set.
  registry: ""
  ## Name of the operator's image.
  repository: zookeeper-operator
  ## Tag of the operator's image. Defaults to the chart's `appVersion`.
  tag: ""
  ## Digest of the operator's image, `sha256:...`. Overrides the tag.
  digest: ""
  ## Pull policy of the operator's image.
  pullPolicy: IfNotPresent
## Secrets for pulling the operator's image, as `- name: NAME`.
imagePullSecrets: []
## Default image of the servers. If empty, `zookeeper-node` from the same registry and with the same version.
nodeImage: ""
## Image of the pods that ship and restore backups. If empty, `zookeeper-zke` with the registry and tag of the servers' image.
zkeImage: ""

## Number of operators. One is active, the others stand by.
replicaCount: 2
## Namespaces to watch. If empty, all. Otherwise the operator only gets rights in these.
watchNamespaces: []
## Domain of the cluster's host names. Detected by the operator if empty.
clusterDomain: ""
## Address on which the HTTP port listens. `[::]` stands for IPv4 and IPv6.
listenAddress: "[::]"
page:
  ## Show the operator's page to every pod, not only to `kubectl port-forward`. It has the status of all ensembles.
  public: false
## Maximum number of ensembles to work on at a time.
concurrency: 16
## How many ensembles may be updated to a new release of the chart at a time. The others wait until all servers of these are back.
updatesAtOnce: 1
## Log format: json or text.
logFormat: json
## Log level: error, warn, info or debug. Also takes levels for modules, in the syntax of RUST_LOG.
logLevel: info
## Additional arguments for `zookeeper-operator run`.
extraArgs: []
## Additional environment variables.
extraEnv: []

crds:
  ## Install and upgrade the CustomResourceDefinition with the chart.
  install: true
  ## Keep the CustomResourceDefinition when the release is uninstalled. If it is deleted, all ensembles are deleted with it.
  keep: true
  ## Annotations for the CustomResourceDefinition.
  annotations: {}

serviceAccount:
  ## Create the operator's service account.
  create: true
  ## Name of the service account. Defaults to the full name if it is created, otherwise to `default`.
  name: ""
  ## Annotations for the service account.
  annotations: {}

admissionPolicy:
  ## Let the API server itself reject invalid keys of `zoo.cfg`, and `pod.overrides` by users who may not create pods in the namespace. Needs Kubernetes 1.30.
  enabled: true
## Allow `pod.overrides` to reach beyond a member's own pod: Secrets, other service accounts, foreign volumes, the node.
anyPodOverrides: false

solr:
  ## Keep an ensemble for each `ZookeeperCluster` of Solr's operator. Stop pravega's operator first.
  enabled: false
  ## Install a CRD for `ZookeeperCluster`, if the cluster has none. It stays when the chart is removed.
  installCrd: false

rbac:
  ## Create the operator's roles and role bindings.
  create: true
  ## Add rights on ensembles to the cluster roles view, edit and admin.
  aggregate: true

## CPU and memory of the operator's pods.
resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 512Mi}
## Additional labels for the operator's pods.
podLabels: {}
## Additional annotations for the operator's pods.
podAnnotations: {}
## Security context of the pods.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  seccompProfile: {type: RuntimeDefault}
## Security context of the container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
## Labels that a node must have to run the operator.
nodeSelector: {}
## Taints that the pods tolerate.
tolerations: []
## Affinity of the pods. By default the replicas prefer different nodes and zones.
affinity: {}
## Topology spread constraints of the pods.
topologySpreadConstraints: []
## Priority class of the pods. The operator repairs ensembles after disruptions, so it should not be evicted first.
priorityClassName: ""
podDisruptionBudget:
  ## Create a PodDisruptionBudget that keeps one operator running during drains, if there are two or more.
  enabled: true

networkPolicy:
  ## Create a NetworkPolicy that only allows connections to the operator's HTTP port.
  enabled: true
  ## Peers that may connect to the HTTP port, as in the `from` of a NetworkPolicy. If empty, everyone.
  from: []
  ## Further rules, as in the `ingress` of a NetworkPolicy. A service mesh needs its port: `- ports: [{port: 15008}]` for Istio's ambient mode, 4143 for Linkerd. If you set `from`, also admit the address of the mesh's health probes.
  extraIngress: []

monitoring:
  ## Labels for both PodMonitors and the PrometheusRule, by which Prometheus selects them. kube-prometheus-stack needs `release: NAME`, with the name of its own release.
  labels: {}
  podMonitor:
    ## Create a PodMonitor for the operator's metrics. `auto` does so if the cluster knows PodMonitors.
    enabled: auto
    ## Labels for the PodMonitor, by which Prometheus selects it.
    labels: {}
    ## Scrape interval. Defaults to that of Prometheus.
    interval: ""
    ## Relabelings of the target.
    relabelings: []
    ## Relabelings of its metrics.
    metricRelabelings: []
  ensemblePodMonitor:
    ## Create a PodMonitor for the metrics of all servers and backups in the watched namespaces. `auto` does so if the cluster knows PodMonitors.
    enabled: auto
    ## Labels for the PodMonitor, by which Prometheus selects it.
    labels: {}
    ## Scrape interval. Defaults to that of Prometheus.
    interval: ""
    ## Relabelings of the targets.
    relabelings: []
    ## Relabelings of their metrics.
    metricRelabelings: []
  prometheusRule:
    ## Create a PrometheusRule with the alerts and the recording rules. `auto` does so if `monitoring.labels` is set and the cluster knows PrometheusRules.
    enabled: auto
    ## Labels for the PrometheusRule, by which Prometheus selects it.
    labels: {}
    ## Additional labels for every alert.
    alertLabels: {}
    ## URL of the folder `docs/runbooks`, in your copy of this repository. Each alert links to `NAME.md` there.
    runbookUrl: docs/runbooks
    ## Set this if Prometheus overwrites the label `namespace` with that of the target, as OpenShift's does. The rules then take an ensemble's namespace from `exported_namespace`.
    exportedNamespace: false
    ## Also notify of each planned leader change, with the severity `info`.
    plannedLeaderChanges: false
    ## Settings for single alerts, by name: `enabled`, `severity`, `for` and `threshold`. Example: `ZooKeeperSlowFlush: {threshold: 0.1, for: 5m}`.
    alerts: {}
  dashboards:
    ## Create ConfigMaps with the Grafana dashboards. They need the recording rules of `monitoring.prometheusRule`.
    enabled: false
    ## Labels for the ConfigMaps, by which Grafana's sidecar selects them.
    labels: {grafana_dashboard: "1"}
    ## Annotations for the ConfigMaps, for example to choose a folder.
    annotations: {}
    ## Namespace of the ConfigMaps. Defaults to that of the release.
    namespace: ""

test:
  ## Timeout of `helm test` in seconds.
  timeoutSeconds: 180
  ## Storage class for the test's volume. Defaults to the cluster's default class.
  storageClass: ""
  ## Size of the test's volume.
  storageSize: 256Mi

## Additional manifests, as objects or as text. Both may use templates.
extraManifests: []
