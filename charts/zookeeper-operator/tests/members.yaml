# Unit tests of the alerts on single members.
# Run them with `promtool test rules tests/*.yaml`. There is one sample per minute, and `5x4` means five samples of 5. Each test
# lists every alert that fires, with the minutes for which it does.
rule_files: [../files/rules/ensembles.yaml]
evaluation_interval: 1m
tests:
  - name: an observer lags, and a follower does not
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="3",learner="4",kind="observer"}', values: '0.2x4 4x10'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="3",learner="1",kind="follower"}', values: '0.25x15'}
    promql_expr_test:
      - expr: &minutes sum by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperMemberLagging"}', value: 6}]
    alert_rule_test:
      - eval_time: 10m
        alertname: ZooKeeperMemberLagging
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "4", kind: observer}
            exp_annotations:
              summary: Member 4 of ZooKeeper ensemble shop/demo lags behind
              description: "The observer is 4s behind the leader. Its clients read old data, and their writes are slow."
              runbook_url: docs/runbooks/ZooKeeperMemberLagging.md

  - name: many observers lag, after one did, and a follower still has its own alert
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="4",kind="observer"}', values: '0.2x2 9x20'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="5",kind="observer"}', values: '_x10 0.2 4x11'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="6",kind="observer"}', values: '_x10 0.2 4x11'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="7",kind="observer"}', values: '_x10 0.2 4x11'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="8",kind="observer"}', values: '_x10 0.2 4x11'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="1",learner="9",kind="observer"}', values: '_x10 0.2 4x11'}
      - {series: 'zookeeper_node_learner_lag_seconds{namespace="shop",ensemble="demo",member="3",learner="2",kind="follower"}', values: '0.2x17 4x5'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 23m
        exp_samples:
          - {labels: '{alertname="ZooKeeperMemberLagging"}', value: 9}
          - {labels: '{alertname="ZooKeeperObserversLagging"}', value: 8}
    alert_rule_test:
      - eval_time: 20m
        alertname: ZooKeeperObserversLagging
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: observer}
            exp_annotations:
              summary: Many observers of ZooKeeper ensemble shop/demo lag behind
              description: "Six or more are at least 4s behind. Their clients read old data, and their writes are slow."
              runbook_url: docs/runbooks/ZooKeeperObserversLagging.md

  - name: many observers are down, after five were, and a voter still has its own alert
    interval: 1m
    input_series:
      - {series: 'up{namespace="shop",ensemble="demo",member="1"}', values: '1x35'}
      - {series: 'zookeeper_node_without_leader_seconds{namespace="shop",ensemble="demo",member="1"}', values: '0x35'}
      - {series: 'up{namespace="shop",ensemble="demo",member="2"}', values: '1x35'}
      - {series: 'zookeeper_node_without_leader_seconds{namespace="shop",ensemble="demo",member="2"}', values: '0x35'}
      - {series: 'up{namespace="shop",ensemble="demo",member="3"}', values: '1x2 0x32'}
      - {series: 'zookeeper_node_role{namespace="shop",ensemble="demo",member="3",role="follower"}', values: '1x2 stale'}
      - {series: 'up{namespace="shop",ensemble="demo",member="4"}', values: '1x2 0x32'}
      - {series: 'up{namespace="shop",ensemble="demo",member="5"}', values: '1x2 0x32'}
      - {series: 'up{namespace="shop",ensemble="demo",member="6"}', values: '1x2 0x32'}
      - {series: 'up{namespace="shop",ensemble="demo",member="7"}', values: '1x2 0x32'}
      - {series: 'up{namespace="shop",ensemble="demo",member="8"}', values: '1x2 0x32'}
      - {series: 'up{namespace="shop",ensemble="demo",member="9"}', values: '1x14 0x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 30m
        exp_samples:
          # The voter for 18 minutes, and five observers for 12 each.
          - {labels: '{alertname="ZooKeeperMemberDown"}', value: 78}
          - {labels: '{alertname="ZooKeeperObserversDown"}', value: 6}
    alert_rule_test:
      - eval_time: 30m
        alertname: ZooKeeperObserversDown
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: 6 observers of ZooKeeper ensemble shop/demo are down
              description: "The ensemble has a leader. The clients of these observers have moved to the other members, which carry more load."
              runbook_url: docs/runbooks/ZooKeeperObserversDown.md

  - name: one disk is slow, and another is not
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="0.5"}', values: '0x15'}
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="1"}', values: '0+100x15'}
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="+Inf"}', values: '0+100x15'}
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="0.01"}', values: '0x15'}
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="0.02"}', values: '0+100x15'}
      - {series: 'zookeeper_node_flush_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="+Inf"}', values: '0+100x15'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperSlowFlush"}', value: 5}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperSlowFlush
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo has a slow disk
              description: "One in 100 flushes of its log takes up to about 995ms. Every write waits for the disks of a quorum, and a leader whose disk hangs gives up."
              runbook_url: docs/runbooks/ZooKeeperSlowFlush.md

  - name: one disk fills up although its logs are purged; the others are mostly empty, fill slowly, get emptier, or only have logs
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '4790-30x59 4490-30x59 4190-30x60'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '10000x180'}
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="2",dir="log"}', values: '9900-20x180'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="2",dir="log"}', values: '10000x180'}
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="3",dir="log"}', values: '4000-1x180'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="3",dir="log"}', values: '10000x180'}
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="4",dir="log"}', values: '1000+10x180'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="4",dir="log"}', values: '10000x180'}
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="5",dir="log"}', values: '4790-30x59 4790-30x59 4790-30x59 4790'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="5",dir="log"}', values: '10000x180'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 179m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskFillingUp"}', value: 30}]
    alert_rule_test:
      - eval_time: 179m
        alertname: ZooKeeperDiskFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo is running out of disk space
              description: "At the rate of the last hour, its disk is full in 8.1 hours. The other members probably fill up as fast."
              runbook_url: docs/runbooks/ZooKeeperDiskFillingUp.md

  - name: a disk is enlarged before it is half full
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '9500x79 9500-25x159 15500-25x60'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '10000x239 20000x60'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 300m
        exp_samples: []

  - name: a disk fills fast in its second hour, while the member gets a new pod
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log",pod="a"}', values: '4900-30x75 stale'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log",pod="a"}', values: '10000x75 stale'}
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log",pod="b"}', values: '_x76 2620-30x24'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log",pod="b"}', values: '_x76 10000x24'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 100m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskFillingUp"}', value: 11}]

  - name: a disk fills slowly, and its member was away two hours ago
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '4900-7x39 stale _x14 4515-7x135'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '10000x39 stale _x14 10000x135'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 190m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskFillingUp"}', value: 41}]

  - name: a gap in the scrapes hides two purges
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '4790-30x39 stale _x80 4730-30x57 4790-30x59 4790-30x10'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1",dir="log"}', values: '10000x39 stale _x80 10000x128'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 250m
        exp_samples: []

  - name: a stuck disk works again in a new pod
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="1",state="stuck",pod="a"}', values: '0 1 1 stale'}
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="1",state="works",pod="b"}', values: '_x3 1x5'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 8m
        exp_samples: []

  - name: a full disk is not scraped for two minutes
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="1",state="full"}', values: '1x4 stale _ 1x5'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 12m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskNotWritable"}', value: 11}]

  - name: one disk is full, one is stuck, and one hangs for a moment
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="1",state="full"}', values: '0x4 1x5'}
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="2",state="stuck"}', values: '0x4 1x5'}
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="3",state="stuck"}', values: '0x4 1 0x4'}
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="3",state="works"}', values: '1x4 0 1x4'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskNotWritable"}', value: 8}]
    alert_rule_test:
      - eval_time: 7m
        alertname: ZooKeeperDiskNotWritable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo, member: "1", state: full}
            exp_annotations:
              summary: The disk of member 1 of ZooKeeper ensemble shop/demo is full
              description: "The member cannot write its log, so it does not count towards the quorum. If this happens to half of the voters, writes stop."
              runbook_url: docs/runbooks/ZooKeeperDiskNotWritable.md
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo, member: "2", state: stuck}
            exp_annotations:
              summary: The disk of member 2 of ZooKeeper ensemble shop/demo is stuck
              description: "The member cannot write its log, so it does not count towards the quorum. If this happens to half of the voters, writes stop."
              runbook_url: docs/runbooks/ZooKeeperDiskNotWritable.md

  - name: snapshots fail, under either name of the counter
    interval: 1m
    input_series:
      - {series: 'snapshot_error_count_total{namespace="shop",ensemble="demo",member="1"}', values: '0x4 1x5'}
      - {series: 'snapshot_error_count{namespace="shop",ensemble="demo",member="2"}', values: '0x4 1x5'}
      - {series: 'snapshot_error_count{namespace="shop",ensemble="demo",member="3"}', values: '2x4 0x5'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperSnapshotsFailing"}', value: 12}]
    alert_rule_test:
      - eval_time: 5m
        alertname: ZooKeeperSnapshotsFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo could not write a snapshot
              description: "A snapshot failed in the last hour. No data is lost, but without new snapshots the log cannot be purged and each start takes longer."
              runbook_url: docs/runbooks/ZooKeeperSnapshotsFailing.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "2"}
            exp_annotations:
              summary: Member 2 of ZooKeeper ensemble shop/demo could not write a snapshot
              description: "A snapshot failed in the last hour. No data is lost, but without new snapshots the log cannot be purged and each start takes longer."
              runbook_url: docs/runbooks/ZooKeeperSnapshotsFailing.md

  - name: a snapshot fails before the first scrape
    interval: 1m
    input_series:
      - {series: 'snapshot_error_count_total{namespace="shop",ensemble="demo",member="1"}', values: '1x70'}
      - {series: 'uptime{namespace="shop",ensemble="demo",member="1"}', values: '5000+60000x70'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 70m
        exp_samples: [{labels: '{alertname="ZooKeeperSnapshotsFailing"}', value: 60}]

  - name: digests differ before the first scrape, and later under either name of the counter
    interval: 1m
    input_series:
      - {series: 'digest_mismatches_count_total{namespace="shop",ensemble="demo",member="1"}', values: '1x10'}
      - {series: 'uptime{namespace="shop",ensemble="demo",member="1"}', values: '5000+60000x10'}
      - {series: 'digest_mismatches_count_total{namespace="shop",ensemble="demo",member="2"}', values: '0x4 1x5'}
      - {series: 'digest_mismatches_count{namespace="shop",ensemble="demo",member="3"}', values: '0x4 1x5'}
      - {series: 'digest_mismatches_count{namespace="shop",ensemble="demo",member="4"}', values: '7x10'}
      - {series: 'uptime{namespace="shop",ensemble="demo",member="4"}', values: '9000000+60000x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperDigestMismatch"}', value: 23}]
    alert_rule_test:
      - eval_time: 2m
        alertname: ZooKeeperDigestMismatch
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo has other data than its leader
              description: "The digest of its tree has differed from that of its leader in the last hour. Clients may have read wrong data, even if the member has repaired itself."
              runbook_url: docs/runbooks/ZooKeeperDigestMismatch.md

  - name: a wave of expiries is told from the usual few
    interval: 1m
    input_series:
      - {series: 'stale_sessions_expired{namespace="shop",ensemble="demo",member="1"}', values: '0x5 40x10'}
      - {series: 'global_sessions{namespace="shop",ensemble="demo",member="1"}', values: '100x5 60x10'}
      - {series: 'stale_sessions_expired{namespace="shop",ensemble="large",member="1"}', values: '0+5x16'}
      - {series: 'global_sessions{namespace="shop",ensemble="large",member="1"}', values: '5000x16'}
      - {series: 'stale_sessions_expired{namespace="shop",ensemble="small",member="1"}', values: '0x5 3x10'}
      - {series: 'global_sessions{namespace="shop",ensemble="small",member="1"}', values: '4x5 1x10'}
    alert_rule_test:
      - eval_time: 7m
        alertname: ZooKeeperSessionsExpiring
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: Many sessions of ZooKeeper ensemble shop/demo have expired
              description: Their clients have lost their locks and ephemeral nodes. `zke sessions` names each client, and the cause.
              runbook_url: docs/runbooks/ZooKeeperSessionsExpiring.md
      - {eval_time: 15m, alertname: ZooKeeperSessionsExpiring, exp_alerts: []}

  - name: nodes that keep growing are a leak, and watches that came at once are none
    interval: 1m
    input_series:
      - {series: 'ephemerals_count{namespace="shop",ensemble="demo",member="1"}', values: '100+50x80'}
      - {series: 'watch_count{namespace="shop",ensemble="demo",member="1"}', values: '100x40 9000x40'}
      - {series: 'global_sessions{namespace="shop",ensemble="demo",member="1"}', values: '10x81'}
    alert_rule_test:
      - {eval_time: 70m, alertname: ZooKeeperClientLeak, exp_alerts: []}
      - eval_time: 79m
        alertname: ZooKeeperClientLeak
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: ephemeral nodes}
            exp_annotations:
              summary: Clients of ZooKeeper ensemble shop/demo pile up ephemeral nodes
              description: Their number keeps growing, and that of the sessions does not. `zke top` names the clients that hold them.
              runbook_url: docs/runbooks/ZooKeeperClientLeak.md

  - name: a member keeps lost writes until somebody deletes the folder
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_diverged_histories{namespace="shop",ensemble="demo",member="1"}', values: '0x10'}
      - {series: 'zookeeper_node_diverged_histories{namespace="shop",ensemble="demo",member="4"}', values: '0 1x3 0x5'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperWritesLost"}', value: 4}]
    alert_rule_test:
      - eval_time: 2m
        alertname: ZooKeeperWritesLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo, member: "4"}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo has lost acknowledged writes
              description: Member 4 had writes that its leader lacks. It has set its files aside, and they may be the last copy. Do not delete its pod or its volume.
              runbook_url: docs/runbooks/ZooKeeperWritesLost.md

  - name: requests queue up at one member, and burst at another
    interval: 1m
    input_series:
      - {series: 'outstanding_requests{namespace="shop",ensemble="demo",member="1"}', values: '5x4 1500x10'}
      - {series: 'outstanding_requests{namespace="shop",ensemble="demo",member="2"}', values: '50x4 5000 50x9'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperRequestsQueueUp"}', value: 1}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperRequestsQueueUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: Requests queue up at member 1 of ZooKeeper ensemble shop/demo
              description: "The member has 1500 requests that wait for an answer. Clients send more than the ensemble can handle, or a disk is slow."
              runbook_url: docs/runbooks/ZooKeeperRequestsQueueUp.md

  - name: writes are slow at one member, and reads at another
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_write_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="1"}', values: '0x15'}
      - {series: 'zookeeper_node_write_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="2"}', values: '0+100x15'}
      - {series: 'zookeeper_node_write_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="+Inf"}', values: '0+100x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="0.02"}', values: '0x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="0.05"}', values: '0+100x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="1",le="+Inf"}', values: '0+100x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="1"}', values: '0x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="2"}', values: '0+100x15'}
      - {series: 'zookeeper_node_read_seconds_bucket{namespace="shop",ensemble="demo",member="2",le="+Inf"}', values: '0+100x15'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperSlowRequests"}', value: 10}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperSlowRequests
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1", kind: write}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo answers writes slowly
              description: "One in 100 writes takes up to about 1.99s. Clients that wait for too long give up their connections."
              runbook_url: docs/runbooks/ZooKeeperSlowRequests.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "2", kind: read}
            exp_annotations:
              summary: Member 2 of ZooKeeper ensemble shop/demo answers reads slowly
              description: "One in 100 reads takes up to about 1.99s. Clients that wait for too long give up their connections."
              runbook_url: docs/runbooks/ZooKeeperSlowRequests.md

  - name: one member is close to three limits, and another is not
    interval: 1m
    input_series:
      - {series: 'num_alive_connections{namespace="shop",ensemble="demo",member="1"}', values: '900x12'}
      - {series: 'zookeeper_node_connection_limit{namespace="shop",ensemble="demo",member="1"}', values: '1000x12'}
      - {series: 'zookeeper_node_busiest_address_connections{namespace="shop",ensemble="demo",member="1"}', values: '57x12'}
      - {series: 'zookeeper_node_address_connection_limit{namespace="shop",ensemble="demo",member="1"}', values: '60x12'}
      - {series: 'zookeeper_node_client_memory_bytes{namespace="shop",ensemble="demo",member="1"}', values: '850x12'}
      - {series: 'zookeeper_node_client_memory_limit_bytes{namespace="shop",ensemble="demo",member="1"}', values: '1000x12'}
      - {series: 'num_alive_connections{namespace="shop",ensemble="demo",member="2"}', values: '700x12'}
      - {series: 'zookeeper_node_connection_limit{namespace="shop",ensemble="demo",member="2"}', values: '1000x12'}
      - {series: 'zookeeper_node_busiest_address_connections{namespace="shop",ensemble="demo",member="2"}', values: '700x12'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 12m
        exp_samples: [{labels: '{alertname="ZooKeeperNearLimit"}', value: 9}]
    alert_rule_test:
      - eval_time: 10m
        alertname: ZooKeeperNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1", limit: maxCnxns}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo is close to maxCnxns
              description: "Clients use 90% of what maxCnxns allows. At the limit, the member refuses or closes connections."
              runbook_url: docs/runbooks/ZooKeeperNearLimit.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1", limit: maxClientCnxns}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo is close to maxClientCnxns
              description: "Clients use 95% of what maxClientCnxns allows. At the limit, the member refuses or closes connections."
              runbook_url: docs/runbooks/ZooKeeperNearLimit.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1", limit: clientMemoryLimitInMb}
            exp_annotations:
              summary: Member 1 of ZooKeeper ensemble shop/demo is close to clientMemoryLimitInMb
              description: "Clients use 85% of what clientMemoryLimitInMb allows. At the limit, the member refuses or closes connections."
              runbook_url: docs/runbooks/ZooKeeperNearLimit.md

  - name: a large answer and a large write are remembered
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_largest_answer_bytes{namespace="shop",ensemble="demo",member="1"}', values: '500x4 900 500x9'}
      - {series: 'zookeeper_node_largest_write_bytes{namespace="shop",ensemble="demo",member="1"}', values: '500x9 850 500x4'}
      - {series: 'zookeeper_node_request_limit_bytes{namespace="shop",ensemble="demo",member="1"}', values: '1000x15'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperDataNearMaxBuffer"}', value: 17}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperDataNearMaxBuffer
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: answer}
            exp_annotations:
              summary: Data in ZooKeeper ensemble shop/demo is close to jute.maxbuffer
              description: "The largest answer of the last hour had 90% of jute.maxbuffer. Servers refuse longer writes, and Java clients refuse longer answers."
              runbook_url: docs/runbooks/ZooKeeperDataNearMaxBuffer.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: write}
            exp_annotations:
              summary: Data in ZooKeeper ensemble shop/demo is close to jute.maxbuffer
              description: "The largest write of the last hour had 85% of jute.maxbuffer. Servers refuse longer writes, and Java clients refuse longer answers."
              runbook_url: docs/runbooks/ZooKeeperDataNearMaxBuffer.md

  - name: clients keep reaching one limit; another is reached once, and three are harmless
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="connections"}', values: '100+3x20'}
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="acl"}', values: '0x2 1x17'}
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="writes"}', values: '0+50x20'}
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="unknown_server"}', values: '0+1x20'}
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="soft_quota"}', values: '0+1x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperLimitReached"}', value: 5}]
    alert_rule_test:
      - eval_time: 20m
        alertname: ZooKeeperLimitReached
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, limit: connections}
            exp_annotations:
              summary: Clients of ZooKeeper ensemble shop/demo keep reaching the limit "connections"
              description: "Requests were refused or connections closed about 15 times in 5 minutes. The members' logs name the clients."
              runbook_url: docs/runbooks/ZooKeeperLimitReached.md

  - name: one certificate is renewed in time, and another is not
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_certificate_start_timestamp_seconds{namespace="shop",ensemble="demo",member="1",port="quorum"}', values: '0x60'}
      - {series: 'zookeeper_node_certificate_expiry_timestamp_seconds{namespace="shop",ensemble="demo",member="1",port="quorum"}', values: '3600x59 3600'}
      - {series: 'zookeeper_node_certificate_start_timestamp_seconds{namespace="shop",ensemble="demo",member="2",port="quorum"}', values: '0x40 2400x19'}
      - {series: 'zookeeper_node_certificate_expiry_timestamp_seconds{namespace="shop",ensemble="demo",member="2",port="quorum"}', values: '3600x40 6000x19'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 62m
        exp_samples: [{labels: '{alertname="ZooKeeperCertificateEnding"}', value: 3}]
    alert_rule_test:
      - eval_time: 61m
        alertname: ZooKeeperCertificateEnding
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, member: "1"}
            exp_annotations:
              summary: The certificate of member 1 of ZooKeeper ensemble shop/demo was not renewed
              description: "It has ended. Without a valid one, the member can make no new connection."
              runbook_url: docs/runbooks/ZooKeeperCertificateEnding.md

  - name: a failed scrape does not end the alerts on a full disk and on large data
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk{namespace="shop",ensemble="demo",member="1",state="full"}', values: '1x4 stale 1x4'}
      - {series: 'zookeeper_node_largest_answer_bytes{namespace="shop",ensemble="demo",member="1"}', values: '900x4 stale 900x4'}
      - {series: 'zookeeper_node_request_limit_bytes{namespace="shop",ensemble="demo",member="1"}', values: '1000x4 stale 1000x4'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskNotWritable"}', value: 9}, {labels: '{alertname="ZooKeeperDataNearMaxBuffer"}', value: 11}]

  - name: two single refusals are no reason to page
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="tls"}', values: '0x2 1x6 2x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 30m
        exp_samples: []

  - name: a disk fills fast before there are two hours of it
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_disk_free_bytes{namespace="shop",ensemble="demo",member="1"}', values: '9900-90x100'}
      - {series: 'zookeeper_node_disk_size_bytes{namespace="shop",ensemble="demo",member="1"}', values: '10000x100'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 100m
        exp_samples: [{labels: '{alertname="ZooKeeperDiskFillingUp"}', value: 11}]

  - name: large data is no longer near a limit that was raised
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_largest_answer_bytes{namespace="shop",ensemble="demo",member="1",instance="old"}', values: '900x4 stale'}
      - {series: 'zookeeper_node_request_limit_bytes{namespace="shop",ensemble="demo",member="1",instance="old"}', values: '1000x4 stale'}
      - {series: 'zookeeper_node_request_limit_bytes{namespace="shop",ensemble="demo",member="1",instance="new"}', values: '_x5 4000x15'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperDataNearMaxBuffer"}', value: 7}]

  - name: a growing tree warns before it is full, and neither a steady one nor a new member does
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_tree_bytes{namespace="shop",ensemble="demo",member="1"}', values: '400+20x30 1000x4'}
      - {series: 'zookeeper_node_tree_limit_bytes{namespace="shop",ensemble="demo",member="1"}', values: '1000x35'}
      - {series: 'uptime{namespace="shop",ensemble="demo",member="1"}', values: '9000000x35'}
      - {series: 'zookeeper_node_limits_reached_total{namespace="shop",ensemble="demo",member="1",limit="tree"}', values: '0x30 7+7x4'}
      - {series: 'zookeeper_node_tree_bytes{namespace="shop",ensemble="steady",member="1"}', values: '700x35'}
      - {series: 'zookeeper_node_tree_limit_bytes{namespace="shop",ensemble="steady",member="1"}', values: '1000x35'}
      - {series: 'uptime{namespace="shop",ensemble="steady",member="1"}', values: '9000000x35'}
      - {series: 'zookeeper_node_tree_bytes{namespace="shop",ensemble="joining",member="1"}', values: '0 700x34'}
      - {series: 'zookeeper_node_tree_limit_bytes{namespace="shop",ensemble="joining",member="1"}', values: '1000x35'}
      - {series: 'uptime{namespace="shop",ensemble="joining",member="1"}', values: '0+60000x35'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="ZooKeeperMemoryFillingUp"}', value: 30}
          - {labels: '{alertname="ZooKeeperMemoryFull"}', value: 5}
    alert_rule_test:
      - eval_time: 6m
        alertname: ZooKeeperMemoryFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo is running out of memory
              description: Its data is close to what a member can hold, or reaches that within an hour. Then writes that add data are refused.
              runbook_url: docs/runbooks/ZooKeeperMemoryFillingUp.md
      - eval_time: 31m
        alertname: ZooKeeperMemoryFull
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo refuses writes, because its memory is full
              description: Writes that add data fail with SystemError. Reads, deletes and locks go on. Delete znodes, or raise the memory limit.
              runbook_url: docs/runbooks/ZooKeeperMemoryFull.md

  - name: a tree that rests near its limit warns
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_tree_bytes{namespace="shop",ensemble="demo",member="1"}', values: '850x3'}
      - {series: 'zookeeper_node_tree_limit_bytes{namespace="shop",ensemble="demo",member="1"}', values: '1000x3'}
    alert_rule_test:
      - eval_time: 1m
        alertname: ZooKeeperMemoryFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo is running out of memory
              description: Its data is close to what a member can hold, or reaches that within an hour. Then writes that add data are refused.
              runbook_url: docs/runbooks/ZooKeeperMemoryFillingUp.md

  - name: the operator reports two ensembles, and only one has a target
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_leader{namespace="shop",ensemble="demo"}', values: '1x70'}
      - {series: 'zookeeper_operator_ensemble_leader{namespace="shop",ensemble="seen"}', values: '1x70'}
      - {series: 'up{namespace="shop",ensemble="seen",member="1"}', values: '1x70'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 70m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleNotScraped"}', value: 11}]
    alert_rule_test:
      - eval_time: 61m
        alertname: ZooKeeperEnsembleNotScraped
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: Prometheus scrapes no member of ZooKeeper ensemble shop/demo
              description: The operator sees a leader, but no metrics of a member arrive. So no alert on its disks, memory or certificates can fire.
              runbook_url: docs/runbooks/ZooKeeperEnsembleNotScraped.md
