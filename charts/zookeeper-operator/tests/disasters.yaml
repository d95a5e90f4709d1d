# Unit tests of the alerts on backups and on a lost quorum, and of the silence of a suspended ensemble.
rule_files: [../files/rules/ensembles.yaml, ../files/rules/operator.yaml]
evaluation_interval: 1m
group_eval_order: [zookeeper-leaders, zookeeper-members, zookeeper-backups, zookeeper-operator]
tests:
  - name: the bucket is away for ten minutes
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_backup_wanted{namespace="shop",ensemble="demo"}', values: '1x20'}
      - {series: 'zookeeper_backup_complete_until_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x5 300x9 960+60x4'}
    promql_expr_test:
      - expr: &minutes sum by (alertname) (count_over_time(ALERTS{alertstate="firing", ensemble="demo"}[1d]))
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupBehind"}', value: 5}]
    alert_rule_test:
      - eval_time: 11m
        alertname: ZooKeeperBackupBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: The backup of ZooKeeper ensemble shop/demo is behind
              description: It lacks the writes of the last 6m 0s, and a disaster would lose them. The shipper cannot reach the bucket or the members.
              runbook_url: docs/runbooks/ZooKeeperBackupBehind.md

  - name: the shipper is gone, and the next one stores nothing
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_backup_wanted{namespace="shop",ensemble="demo"}', values: '1x20'}
      - {series: 'zookeeper_backup_complete_until_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x4 stale _x6 0x8'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupMissing"}', value: 11}]
    alert_rule_test:
      - eval_time: 10m
        alertname: ZooKeeperBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo is not being backed up
              description: Its shipper does not run, is not scraped, or has stored nothing since its start. `kubectl zke why demo -n shop` says more.
              runbook_url: docs/runbooks/ZooKeeperBackupMissing.md

  - name: nobody has asked for a backup
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_backup_wanted{namespace="shop",ensemble="demo"}', values: '0x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: []

  - name: proofs fail, and the shipper restarts
    interval: 1m
    input_series:
      - {series: 'zookeeper_backup_complete_until_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x210'}
      - {series: 'zookeeper_backup_proved_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0x9 600x90 0x109'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 210m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupNotProved"}', value: 5}]
    alert_rule_test:
      - eval_time: 210m
        alertname: ZooKeeperBackupNotProved
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: The backup of ZooKeeper ensemble shop/demo is not proved
              description: No replay has succeeded for at least 3h 20m 0s. A restore may fail, and old objects are not deleted.
              runbook_url: docs/runbooks/ZooKeeperBackupNotProved.md

  - name: no proof ever succeeds, and then the backup is turned off
    interval: 1m
    input_series:
      - {series: 'zookeeper_backup_complete_until_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x200 stale'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 220m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupNotProved"}', value: 14}]

  - name: a shipper that has run for long finds a gap
    interval: 1m
    input_series:
      - {series: 'zookeeper_backup_gaps_total{namespace="shop",ensemble="demo"}', values: '0x69 1x70'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 140m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupGap"}', value: 60}]
    alert_rule_test:
      - eval_time: 70m
        alertname: ZooKeeperBackupGap
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: The backup of ZooKeeper ensemble shop/demo has a gap
              description: The shipper has begun a new history, because transactions were missing or damaged. Some earlier points cannot be restored.
              runbook_url: docs/runbooks/ZooKeeperBackupGap.md

  - name: a new shipper finds a gap at once
    interval: 1m
    input_series:
      - {series: 'zookeeper_backup_gaps_total{namespace="shop",ensemble="demo"}', values: '_x4 1x70'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 74m
        exp_samples: [{labels: '{alertname="ZooKeeperBackupGap"}', value: 60}]

  - name: two of three volumes are lost
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_quorum_lost{namespace="shop",ensemble="demo"}', values: '0x4 1x10'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="true",reason="QuorumLost"}', values: '_x5 1x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperQuorumLost"}', value: 10}]
    alert_rule_test:
      - eval_time: 6m
        alertname: ZooKeeperQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo has lost its quorum
              description: Too few voters have their data, and the operator does not recover without you. Delete no volume. `kubectl zke why demo -n shop` lists the copies.
              runbook_url: docs/runbooks/ZooKeeperQuorumLost.md

  - name: a suspended ensemble is silent, also while its operator is replaced
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_suspended{namespace="shop",ensemble="demo"}', values: '1x9 stale _x3 1x30'}
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5x40'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x40'}
      - {series: 'zookeeper_operator_ensemble_leaderless_seconds{namespace="shop",ensemble="demo"}', values: '0+60x40'}
      - {series: 'zookeeper_operator_ensemble_backup_wanted{namespace="shop",ensemble="demo"}', values: '1x40'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="wanted"}', values: '3x40'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="healthy"}', values: '0x40'}
      - {series: 'up{namespace="shop",ensemble="demo",member="1"}', values: '0x40'}
      - {series: 'zookeeper_backup_gaps_total{namespace="shop",ensemble="demo"}', values: '0 1 stale'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 40m
        exp_samples: []

  - name: a wrong edit that is to resume an ensemble has its alert
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_suspended{namespace="shop",ensemble="demo"}', values: '1x20'}
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5x20'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
      - {series: 'zookeeper_operator_ensemble_leaderless_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="true",reason="InvalidSpec"}', values: '_x10 1x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleInvalidSpec"}', value: 6}]

  - name: a resumed ensemble gets five minutes to elect a leader
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_suspended{namespace="shop",ensemble="demo"}', values: '1x9 0x10'}
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5x20'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
      - {series: 'zookeeper_operator_ensemble_leaderless_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleWithoutLeader"}', value: 5}]

  - name: the first leader after a suspension ends the silence
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5x20'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
      - {series: 'zookeeper_operator_ensemble_suspended{namespace="shop",ensemble="demo"}', values: '1x9 0x10'}
      - {series: 'zookeeper_operator_ensemble_leader{namespace="shop",ensemble="demo"}', values: '0x9 2 0x9'}
      - {series: 'zookeeper_operator_ensemble_leaderless_seconds{namespace="shop",ensemble="demo"}', values: '0x10 30+60x9'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleWithoutLeader"}', value: 9}]
      - expr: ensemble:zookeeper_has_leader:bool
        eval_time: 5m
        exp_samples: []

  - name: lost volumes page once
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5x20'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '0+60x20'}
      - {series: 'zookeeper_operator_ensemble_quorum_lost{namespace="shop",ensemble="demo"}', values: '0x4 1x15'}
      - {series: 'zookeeper_operator_ensemble_leaderless_seconds{namespace="shop",ensemble="demo"}', values: '0x4 30+60x15'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperQuorumLost"}', value: 15}]

  - name: no alert outlives its ensemble
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '5 8x3 stale'}
      - {series: 'zookeeper_operator_leader_changes_total{namespace="shop",ensemble="demo",planned="false",cause="crash"}', values: '0 3x3 stale'}
    promql_expr_test:
      - expr: count(ALERTS{ensemble="demo"})
        eval_time: 4m
        exp_samples: [{labels: '{}', value: 2}]
      - expr: count(ALERTS{ensemble="demo"})
        eval_time: 11m
        exp_samples: []

  - name: a start and a drill do not count against availability
    interval: 1m
    input_series:
      - {series: 'zookeeper_node_epoch{namespace="shop",ensemble="demo",member="1"}', values: '0x2 1x2'}
      - {series: 'zookeeper_node_without_leader_seconds{namespace="shop",ensemble="demo",member="1"}', values: '5+60x2 0x2'}
      - {series: 'up{namespace="shop",ensemble="demo-drill",member="1"}', values: '0x5'}
    promql_expr_test:
      - expr: min(ensemble:zookeeper_writes_available:ratio5m)
        eval_time: 4m
        exp_samples: [{labels: '{}', value: 1}]

  - name: only the operator knows that a backup was wiped
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="BackedUp",status="false",reason="Gap"}', values: '1x1 stale'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ZooKeeperBackupGap", alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
