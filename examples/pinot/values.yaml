# Values for Pinot's chart, checked with its version 1.0.0. Apply zookeeper.yaml first.
zookeeper:
  enabled: false
  # Without a path: the chart's own example has one, but Pinot keeps its znodes below the cluster's name anyway.
  urlOverride: pinot-zk-1:2181,pinot-zk-2:2181,pinot-zk-3:2181
