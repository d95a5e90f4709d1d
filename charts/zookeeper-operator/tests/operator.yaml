# Unit tests of the alerts on the operator.
# Run them with `promtool test rules tests/*.yaml`. There is one sample per minute, and `5x4` means five samples of 5. Each test
# lists every alert that fires, with the minutes for which it does.
rule_files: [../files/rules/operator.yaml]
evaluation_interval: 1m
tests:
  - name: a wrong spec
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x15'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="false",reason="Progressing"}', values: '1x4 stale'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="true",reason="InvalidSpec"}', values: '_x5 1x10'}
    promql_expr_test:
      - expr: &minutes sum by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleInvalidSpec"}', value: 6}]
    alert_rule_test:
      - eval_time: 10m
        alertname: ZooKeeperEnsembleInvalidSpec
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, reason: InvalidSpec}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo has a wrong spec
              description: "The operator cannot carry out the spec (InvalidSpec). `kubectl -n shop describe zke demo` says what to correct."
              runbook_url: docs/runbooks/ZooKeeperEnsembleInvalidSpec.md

  - name: one zone holds the quorum for long, another only while a voter is replaced, and a third is not observed
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x80'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="QuorumInOneZone",status="true",reason="VotersShareZone"}', values: '1x69 stale'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="till",condition="QuorumInOneZone",status="true",reason="VotersShareZone"}', values: '1x30 stale'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="cart",condition="QuorumInOneZone",status="unknown",reason="NotObserved"}', values: '1x80'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="lab",ensemble="demo",condition="QuorumInOneZone",status="true",reason="TooFewZones"}', values: '1x80'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 80m
        exp_samples: [{labels: '{alertname="ZooKeeperQuorumInOneZone"}', value: 10}]
    alert_rule_test:
      - eval_time: 65m
        alertname: ZooKeeperQuorumInOneZone
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo would not survive the loss of a zone
              description: "One zone has too many of its voters, although the cluster has enough zones. `kubectl zke why demo -n shop` says which member to replace."
              runbook_url: docs/runbooks/ZooKeeperQuorumInOneZone.md

  - name: a site is cut off for ten minutes, which both sides report, and another for one
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x20'}
      - {series: 'zookeeper_operator_site_healthy{namespace="shop",ensemble="demo",site="eu",side="home"}', values: '1 0x9 1x9'}
      - {series: 'zookeeper_operator_site_healthy{namespace="shop",ensemble="demo",site="us",side="home"}', values: '1 0 1x18'}
      - {series: 'zookeeper_operator_site_healthy{namespace="eu",ensemble="demo",site="eu",side="site"}', values: '1 0x9 1x9'}
      - {series: 'zookeeper_node_epoch{namespace="eu",ensemble="demo",member="235"}', values: '1x20'}
      - {series: 'zookeeper_node_without_leader_seconds{namespace="eu",ensemble="demo",member="235"}', values: '0 30+60x9 0x9'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperSiteBehind"}', value: 16}]
    alert_rule_test:
      - eval_time: 5m
        alertname: ZooKeeperSiteBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, site: eu}
            exp_annotations:
              summary: Site eu of ZooKeeper ensemble shop/demo needs attention
              description: "It is cut off from its home, does not keep up, or needs a new Secret. `kubectl zke why demo -n shop` says which."
              runbook_url: docs/runbooks/ZooKeeperSiteBehind.md
          - exp_labels: {severity: warning, namespace: eu, ensemble: demo, site: eu}
            exp_annotations:
              summary: Site eu of ZooKeeper ensemble eu/demo needs attention
              description: "It is cut off from its home, does not keep up, or needs a new Secret. `kubectl zke why demo -n eu` says which."
              runbook_url: docs/runbooks/ZooKeeperSiteBehind.md

  - name: no pod is ready, and another ensemble has no leader, which has its own alert
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x10'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Available",status="false",reason="NoReadyPod"}', values: '1x5 stale'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="till",condition="Available",status="false",reason="NoLeader"}', values: '1x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperClientsLockedOut"}', value: 4}]
    alert_rule_test:
      - eval_time: 3m
        alertname: ZooKeeperClientsLockedOut
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, ensemble: demo, reason: NoReadyPod}
            exp_annotations:
              summary: New clients cannot connect to ZooKeeper ensemble shop/demo
              description: The members have a quorum, but the clients' address does not lead to them (NoReadyPod).
              runbook_url: docs/runbooks/ZooKeeperClientsLockedOut.md

  - name: an ensemble is stalled, after a long time of progress
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x20'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="false",reason="Progressing"}', values: '1x9 stale'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Reconciling",status="true",reason="Scaling"}', values: '1x20'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="true",reason="QuotaOrScheduling"}', values: '_x10 1x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleStalled"}', value: 6}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperEnsembleStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, reason: QuotaOrScheduling}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo needs your help
              description: "The operator cannot continue (QuotaOrScheduling). `kubectl -n shop describe zke demo` shows the step and what holds it back."
              runbook_url: docs/runbooks/ZooKeeperEnsembleStalled.md

  - name: a voter and two observers stay away
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x40'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="wanted"}', values: '5x40'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="healthy"}', values: '5x4 4x35'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="wanted"}', values: '2x40'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="ready"}', values: '2x4 0x35'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 40m
        exp_samples: [{labels: '{alertname="ZooKeeperMembersMissing"}', value: 12}]
    alert_rule_test:
      - eval_time: 35m
        alertname: ZooKeeperMembersMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: voter}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo lacks voters
              description: "The spec asks for 1 more than are healthy. `kubectl -n shop describe zke demo` shows what is wrong with each member."
              runbook_url: docs/runbooks/ZooKeeperMembersMissing.md
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo, kind: observer}
            exp_annotations:
              summary: ZooKeeper ensemble shop/demo lacks observers
              description: "The spec asks for 2 more than are healthy. `kubectl -n shop describe zke demo` shows what is wrong with each member."
              runbook_url: docs/runbooks/ZooKeeperMembersMissing.md

  - name: scaling and a rolling restart are silent
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x40'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="wanted"}', values: '3x4 5x35'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="healthy"}', values: '3x6 4x2 5x9 4x9 5x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 40m
        exp_samples: []

  # A sample at the very start of a range counts in Prometheus 2, but not in 3. So the deciding one lies at a half minute.
  - name: a rolling restart of many observers takes an hour, and then stands still
    interval: 30s
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x200'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="wanted"}', values: '70x200'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="ready"}', values: '69x200'}
      - {series: 'zookeeper_operator_steps_total{namespace="shop",ensemble="demo",kind="RestartMember",outcome="done"}', values: '1+1x116 117x83'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 100m
        exp_samples: [{labels: '{alertname="ZooKeeperMembersMissing"}', value: 3}]

  - name: an observer stays away through a failed scrape and a restart that does not help
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x60'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="wanted"}', values: '2x34 stale 2x24'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="ready"}', values: '1x34 stale 1x24'}
      - {series: 'zookeeper_operator_steps_total{namespace="shop",ensemble="demo",kind="RestartMember",outcome="done"}', values: '1x39 2x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 60m
        exp_samples: [{labels: '{alertname="ZooKeeperMembersMissing"}', value: 31}]

  - name: voters are added slowly while an observer is away
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x75'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="wanted"}', values: '2x75'}
      - {series: 'zookeeper_operator_ensemble_observers{namespace="shop",ensemble="demo",state="ready"}', values: '1x75'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="wanted"}', values: '3x39 9x35'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="healthy"}', values: '3x47 4x7 5x7 6x7 7x3'}
      - {series: 'zookeeper_operator_steps_total{namespace="shop",ensemble="demo",kind="PromoteToVoter",outcome="done"}', values: '0x47 1x7 2x7 3x7 4x3'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 75m
        exp_samples: [{labels: '{alertname="ZooKeeperMembersMissing"}', value: 46}]

  - name: a spec that never was valid has only its own alert
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x20'}
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '0x20'}
      - {series: 'zookeeper_operator_ensemble_condition{namespace="shop",ensemble="demo",condition="Stalled",status="true",reason="InvalidSpec"}', values: '1x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleInvalidSpec"}', value: 16}]

  - name: the passes over an ensemble fail
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x25'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '10+60x4 250x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 25m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleNotReconciled"}', value: 6}]
    alert_rule_test:
      - eval_time: 20m
        alertname: ZooKeeperEnsembleNotReconciled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, ensemble: demo}
            exp_annotations:
              summary: The operator does not look after ZooKeeper ensemble shop/demo
              description: "It has completed no pass over the ensemble for at least 15m 50s. Nothing is repaired, and the status is outdated."
              runbook_url: docs/runbooks/ZooKeeperEnsembleNotReconciled.md

  - name: an operator that restarts or fails over is silent
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x4 stale'}
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="b"}', values: '0x6 1x8'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: []

  - name: one installation is gone, and another works
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x15'}
      - {series: 'zookeeper_operator_lease_held{namespace="till",job="till/operator",pod="a"}', values: '1x4 stale'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ZooKeeperOperatorNotActing"}', value: 6}]
    alert_rule_test:
      - eval_time: 10m
        alertname: ZooKeeperOperatorNotActing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: till, job: till/operator}
            exp_annotations:
              summary: No ZooKeeper operator is active in namespace till
              description: "No operator holds the lease, or its metrics are not scraped. Ensembles keep running, but nothing is repaired and no change is carried out."
              runbook_url: docs/runbooks/ZooKeeperOperatorNotActing.md

  - name: no operator gets the lease
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '0x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperOperatorNotActing"}', value: 6}]

  - name: no operator was ever scraped
    interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: '1x10'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ZooKeeperOperatorNotActing"}', value: 6}]
    alert_rule_test:
      - eval_time: 5m
        alertname: ZooKeeperOperatorNotActing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: No ZooKeeper operator is active
              description: "No operator holds the lease, or its metrics are not scraped. Ensembles keep running, but nothing is repaired and no change is carried out."
              runbook_url: docs/runbooks/ZooKeeperOperatorNotActing.md

  - name: a right is missing in one namespace
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x20'}
      - {series: 'zookeeper_operator_watch_up{namespace="shop",resource="pods"}', values: '1x4 0x15'}
      - {series: 'zookeeper_operator_watch_up{namespace="till",resource="pods"}', values: '1x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperOperatorBlind"}', value: 6}]
    alert_rule_test:
      - eval_time: 15m
        alertname: ZooKeeperOperatorBlind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, resource: pods}
            exp_annotations:
              summary: The ZooKeeper operator cannot watch pods in namespace shop
              description: "Ensembles there keep running, but the operator does not notice what happens to them. `/readyz` and the log of the operator's pods say why; usually a right is missing."
              runbook_url: docs/runbooks/ZooKeeperOperatorBlind.md

  - name: outdated figures show no missing members
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="zk",job="zk/operator",pod="a"}', values: '1x35'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="wanted"}', values: '3x35'}
      - {series: 'zookeeper_operator_ensemble_voters{namespace="shop",ensemble="demo",state="healthy"}', values: '2x35'}
      - {series: 'zookeeper_operator_ensemble_last_pass_timestamp_seconds{namespace="shop",ensemble="demo"}', values: '1x35'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 35m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleNotReconciled"}', value: 20}]

  - name: no pass over a new ensemble ever succeeds
    interval: 1m
    input_series:
      - {series: 'zookeeper_operator_lease_held{namespace="shop",ensemble="demo",job="zk/operator"}', values: '1x20'}
      - {series: 'zookeeper_operator_ensemble_epoch{namespace="shop",ensemble="demo"}', values: '0x20'}
    promql_expr_test:
      - expr: *minutes
        eval_time: 20m
        exp_samples: [{labels: '{alertname="ZooKeeperEnsembleNotReconciled"}', value: 5}]
