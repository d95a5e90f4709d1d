# Prometheus rules for the operator, in addition to ensembles.yaml. Scrape the operator with `honor_labels`, so that `namespace`
# names the ensemble's namespace.
groups:
  - name: zookeeper-operator
    rules:
      # A suspension does not silence this one: the wrong spec may be the edit that is to resume the ensemble.
      - alert: ZooKeeperEnsembleInvalidSpec
        expr: |-
          max by (namespace, ensemble, reason) (
            zookeeper_operator_ensemble_condition{condition="Stalled", status="true", reason=~"InvalidSpec|BadTemplate"}
          ) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has a wrong spec
          description: >-
            The operator cannot carry out the spec ({{ $labels.reason }}).
            `kubectl -n {{ $labels.namespace }} describe zke {{ $labels.ensemble }}` says what to correct.
          runbook_url: docs/runbooks/ZooKeeperEnsembleInvalidSpec.md

      - alert: ZooKeeperQuorumLost
        expr: |-
          max by (namespace, ensemble) (zookeeper_operator_ensemble_quorum_lost) == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has lost its quorum
          description: >-
            Too few voters have their data, and the operator does not recover without you. Delete no volume.
            `kubectl zke why {{ $labels.ensemble }} -n {{ $labels.namespace }}` lists the copies.
          runbook_url: docs/runbooks/ZooKeeperQuorumLost.md

      - alert: ZooKeeperClientsLockedOut
        expr: |-
          max by (namespace, ensemble, reason) (
            zookeeper_operator_ensemble_condition{condition="Available", reason=~"NoReadyPod|AddressMissing"}
          )
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: New clients cannot connect to ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }}
          description: The members have a quorum, but the clients' address does not lead to them ({{ $labels.reason }}).
          runbook_url: docs/runbooks/ZooKeeperClientsLockedOut.md

      - alert: ZooKeeperBackupMissing
        expr: |-
          max by (namespace, ensemble) (zookeeper_operator_ensemble_backup_wanted) == 1
          unless on (namespace, ensemble) zookeeper_backup_complete_until_timestamp_seconds > 0
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is not being backed up
          description: >-
            Its shipper does not run, is not scraped, or has stored nothing since its start.
            `kubectl zke why {{ $labels.ensemble }} -n {{ $labels.namespace }}` says more.
          runbook_url: docs/runbooks/ZooKeeperBackupMissing.md

      - alert: ZooKeeperEnsembleStalled
        expr: |-
          max by (namespace, ensemble, reason) (
            zookeeper_operator_ensemble_condition{
              condition="Stalled", status="true", reason!~"InvalidSpec|BadTemplate|QuorumLost"
            }
          ) == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} needs your help
          description: >-
            The operator cannot continue ({{ $labels.reason }}).
            `kubectl -n {{ $labels.namespace }} describe zke {{ $labels.ensemble }}` shows the step and what holds it back.
          runbook_url: docs/runbooks/ZooKeeperEnsembleStalled.md

      - alert: ZooKeeperQuorumInOneZone
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_condition{condition="QuorumInOneZone", status="true", reason!="TooFewZones"}
          ) == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} would not survive the loss of a zone
          description: >-
            One zone has too many of its voters, although the cluster has enough zones.
            `kubectl zke why {{ $labels.ensemble }} -n {{ $labels.namespace }}` says which member to replace.
          runbook_url: docs/runbooks/ZooKeeperQuorumInOneZone.md

      # Both sides have it, because each may be watched by other people. The state is no label, or each change would end the alert.
      - alert: ZooKeeperSiteBehind
        expr: |-
          min by (namespace, ensemble, site) (zookeeper_operator_site_healthy) == 0
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Site {{ $labels.site }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} needs attention
          description: >-
            It is cut off from its home, does not keep up, or needs a new Secret.
            `kubectl zke why {{ $labels.ensemble }} -n {{ $labels.namespace }}` says which.
          runbook_url: docs/runbooks/ZooKeeperSiteBehind.md

      - record: ensemble:zookeeper_missing_members:count
        labels: {kind: voter}
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_voters{state="wanted"}
              - ignoring (state) zookeeper_operator_ensemble_voters{state="healthy"}
            unless zookeeper_operator_ensemble_last_pass_timestamp_seconds < time() - 120
          )
      - record: ensemble:zookeeper_missing_members:count
        labels: {kind: observer}
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_observers{state="wanted"}
              - ignoring (state) zookeeper_operator_ensemble_observers{state="ready"}
            unless zookeeper_operator_ensemble_last_pass_timestamp_seconds < time() - 120
          )

      # A member without a running pod is no target for Prometheus, so ZooKeeperMemberDown does not see it. A long
      # rolling restart or growth always lacks a member, but keeps taking steps. Those delay the alert, and do not end it.
      - alert: ZooKeeperMembersMissing
        expr: |-
          (max by (namespace, ensemble, kind) (
            ensemble:zookeeper_missing_members:count
            unless on (namespace, ensemble) increase(
              zookeeper_operator_steps_total{kind=~"RestartMember|JoinAsObserver|PromoteToVoter", outcome="done"}[10m]
            ) > 0
            or ensemble:zookeeper_missing_members:count
            and on (namespace, ensemble, kind) ALERTS{alertname="ZooKeeperMembersMissing", alertstate="firing"}
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        for: 30m
        keep_firing_for: 3m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lacks {{ $labels.kind }}s
          description: >-
            The spec asks for {{ $value }} more than are healthy.
            `kubectl -n {{ $labels.namespace }} describe zke {{ $labels.ensemble }}` shows what is wrong with each member.
          runbook_url: docs/runbooks/ZooKeeperMembersMissing.md

      # If no pass has ever succeeded, the time counts from when the ensemble was first reported. A wrong spec has its own alert.
      - alert: ZooKeeperEnsembleNotReconciled
        expr: |-
          (time() - (
            max by (namespace, ensemble) (zookeeper_operator_ensemble_last_pass_timestamp_seconds > 0)
            or max by (namespace, ensemble) (
              min_over_time(timestamp(zookeeper_operator_ensemble_epoch)[1h:1m]) and zookeeper_operator_ensemble_epoch
              unless on (namespace, ensemble) zookeeper_operator_ensemble_condition{condition="Stalled", reason="InvalidSpec"}
            )
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The operator does not look after ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }}
          description: It has completed no pass over the ensemble for at least {{ $value | humanizeDuration }}. Nothing is repaired, and the status is outdated.
          runbook_url: docs/runbooks/ZooKeeperEnsembleNotReconciled.md

      # Each installation is a job of its own, so that a working one does not hide a dead one.
      - alert: ZooKeeperOperatorNotActing
        expr: |-
          group by (namespace, job) (last_over_time(zookeeper_operator_lease_held[1h]))
          unless on (namespace, job) zookeeper_operator_lease_held == 1
          or absent_over_time(zookeeper_operator_lease_held[50m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No ZooKeeper operator is active{{ with $labels.namespace }} in namespace {{ . }}{{ end }}
          description: >-
            No operator holds the lease, or its metrics are not scraped. Ensembles keep running, but nothing is repaired and no
            change is carried out.
          runbook_url: docs/runbooks/ZooKeeperOperatorNotActing.md

      # An operator on standby watches nothing and has no such series.
      - alert: ZooKeeperOperatorBlind
        expr: |-
          max by (namespace, resource) (zookeeper_operator_watch_up) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The ZooKeeper operator cannot watch {{ $labels.resource }}{{ with $labels.namespace }} in namespace {{ . }}{{ end }}
          description: >-
            Ensembles there keep running, but the operator does not notice what happens to them. `/readyz` and the log of the
            operator's pods say why; usually a right is missing.
          runbook_url: docs/runbooks/ZooKeeperOperatorBlind.md
