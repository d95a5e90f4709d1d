# The fields that Solr's operator sets for a SolrCloud "books" without volumes, and one sidecar.
apiVersion: zookeeper.pravega.io/v1beta1
kind: ZookeeperCluster
metadata: {name: books-solrcloud-zookeeper}
spec:
  replicas: 3
  image: {repository: pravega/zookeeper, tag: 0.2.15, pullPolicy: IfNotPresent}
  labels: {app: books-solrcloud-zookeeper, solr-cloud: books, technology: zookeeper, app.kubernetes.io/name: solr}
  ports: [{name: client, containerPort: 2181}, {name: quorum, containerPort: 2888}, {name: leader-election, containerPort: 3888}]
  probes: {readinessProbe: {periodSeconds: 10}}
  maxUnavailableReplicas: 1
  storageType: ephemeral
  ephemeral: {emptydirvolumesource: {}}
  adminServerService: {}
  clientService: {}
  headlessService: {}
  containers: [{name: sidecar, image: sidecar}]
  config:
    autoPurgePurgeInterval: 1
    autoPurgeSnapRetainCount: 3
    commitLogCount: 500
    globalOutstandingLimit: 1000
    initLimit: 10
    maxClientCnxns: 60
    maxSessionTimeout: 40000
    minSessionTimeout: 4000
    preAllocSize: 65536
    snapCount: 10000
    snapSizeLimitInKb: 4194304
    syncLimit: 2
    tickTime: 2000
  pod:
    resources: {}
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    env: [{name: SERVER_JVMFLAGS, value: -Xmx1g -Djute.maxbuffer=4194304}]
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 20
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector: {matchExpressions: [{key: app, operator: In, values: [books-solrcloud-zookeeper]}]}
