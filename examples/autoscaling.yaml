# Observers that come and go with the load. The cluster needs metrics-server.
# Clients take `connect` from the ConfigMap demo, and `rebalance` moves them to new observers.
apiVersion: zookeeper.ensemble.dev/v1beta1
kind: ZooKeeperEnsemble
metadata:
  name: demo
spec:
  voters:
    replicas: 3
  rebalance: {}
  observers:
    replicas: 1 # An autoscaler does not start from 0. Applying this file again sets the number back.
    resources:
      requests: {cpu: 500m, memory: 256Mi} # The utilization below is a share of this request.
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: demo
spec:
  scaleTargetRef: {apiVersion: zookeeper.ensemble.dev/v1beta1, kind: ZooKeeperEnsemble, name: demo}
  minReplicas: 1
  maxReplicas: 8
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}
  behavior:
    # Clients need time to move before the next step is judged, and each step makes some of them reconnect.
    scaleUp: {policies: [{type: Pods, value: 2, periodSeconds: 60}]}
    scaleDown: {stabilizationWindowSeconds: 600}
