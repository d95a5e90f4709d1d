# What Solr's chart needs on the test cluster, whose nodes share two cores.
fullnameOverride: books
replicas: 1
image: {repository: localhost/solr, tag: e2e}
busyBoxImage: {repository: localhost/busybox, tag: e2e}
solrOptions:
  javaMemory: -Xmx400m
  javaOpts: -Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=1 # below the take-over's dnsWait
dataStorage: {type: persistent, capacity: 1Gi, persistent: {reclaimPolicy: Delete}}
zk: {provided: {persistence: {reclaimPolicy: Delete}}}
podOptions:
  startupProbe: {initialDelaySeconds: 3, periodSeconds: 2, failureThreshold: 100}
  livenessProbe: {timeoutSeconds: 20}
  readinessProbe: {periodSeconds: 2, timeoutSeconds: 20}
  defaultInitContainerResources: {requests: {cpu: 50m}}
