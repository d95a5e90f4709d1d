apiVersion: v2
name: zookeeper-operator
description: Runs ZooKeeper ensembles on Kubernetes and protects their quorum during every change
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
keywords: [zookeeper, operator, coordination]
annotations:
  artifacthub.io/category: database
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Full Lifecycle
  artifacthub.io/license: Apache-2.0
  artifacthub.io/crds: |
    - kind: ZooKeeperEnsemble
      version: v1beta1
      name: zookeeperensembles.zookeeper.ensemble.dev
      displayName: ZooKeeper ensemble
      description: Voters that form the quorum, and observers that serve reads and never vote
    - kind: ZooKeeperAccess
      version: v1beta1
      name: zookeeperaccesses.zookeeper.ensemble.dev
      displayName: ZooKeeper access
      description: An application's subtree, identity and quota in an ensemble
  artifacthub.io/crdsExamples: |
    - apiVersion: zookeeper.ensemble.dev/v1beta1
      kind: ZooKeeperEnsemble
      metadata: {name: demo}
      spec:
        voters: {replicas: 3}
        observers: {replicas: 2}
