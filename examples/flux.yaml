# Flux installs the operator, and keeps the ensembles in the folder `ensembles` of your Git repository.
# The repository also has a copy of charts/zookeeper-operator. For a published chart, use an OCIRepository instead.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: zookeeper
  namespace: flux-system
spec:
  interval: 1m
  url: https://git.example/zookeeper.git
  ref: {branch: main}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: zookeeper-operator
  namespace: flux-system
spec:
  interval: 10m
  releaseName: zookeeper-operator
  targetNamespace: zookeeper-operator
  install: {createNamespace: true}
  driftDetection: {mode: enabled}
  chart:
    spec:
      chart: charts/zookeeper-operator
      sourceRef: {kind: GitRepository, name: zookeeper}
      reconcileStrategy: Revision
  values:
    image: {repository: REGISTRY/zookeeper-operator, tag: TAG}
    nodeImage: REGISTRY/zookeeper-node:TAG
    zkeImage: REGISTRY/zookeeper-zke:TAG
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: ensembles
  namespace: flux-system
spec:
  interval: 10m
  retryInterval: 15s # The first attempt comes before the CRD.
  sourceRef: {kind: GitRepository, name: zookeeper}
  path: ensembles
  targetNamespace: default
  prune: true # Deletes an ensemble that leaves Git. Its volumes stay, unless storage.whenDeleted says otherwise.
  # Flux corrects no drift while it waits for health, so `wait: true` would leave a wrong edit in place for a whole rollout.
  ignore:
    # For an autoscaler. It does not start from 0, so Git must name a number, which Flux would otherwise put back.
    - target: {kind: ZooKeeperEnsemble}
      paths: [/spec/observers/replicas]
