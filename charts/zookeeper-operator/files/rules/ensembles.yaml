# Prometheus rules for ensembles. This is a plain rule file, and it works without the operator. The chart installs the same rules.
#
# Each member's target needs the labels `namespace`, `ensemble` and `member` (its server id). The operator's metrics are a second
# witness where they exist. If an alert's expression ends with `> N`, `>= N` or `< N`, that number is its threshold.
groups:
  # The rules of this group build on each other, so their order matters.
  - name: zookeeper-leaders
    interval: 10s
    rules:
      # Targets are scraped at different times. When this number rises, most members have reported on the new epoch.
      - record: ensemble:zookeeper_epoch:median
        expr: |-
          quantile by (namespace, ensemble) (0.5, zookeeper_node_epoch and zookeeper_node_without_leader_seconds == 0)

      # All operators report the count in the ensemble's status, so this series continues when one replaces another. It is
      # absent while the operator lags, so that a late count does not page again.
      - record: ensemble:zookeeper_failed_leaders:total
        labels: {witness: operator}
        expr: |-
          max by (namespace, ensemble) (
            sum without (cause) (zookeeper_operator_leader_changes_total{planned="false", cause!="unknown"})
          )
          unless max by (namespace, ensemble) (zookeeper_operator_ensemble_epoch) != ensemble:zookeeper_epoch:median

      # The operator's report on the latest change. It waits for the members, because only they know how long writes stood still.
      # After a restart of Prometheus, an old report lingers for five minutes. Only that of the latest scrape counts.
      - record: ensemble:zookeeper_leader_report:timestamp_seconds
        labels: {witness: operator}
        expr: |-
          max by (namespace, ensemble, epoch, planned, cause, old_leader, new_leader) (
            (
              zookeeper_operator_last_leader_change_info == 1
              and timestamp(zookeeper_operator_last_leader_change_info)
                == ignoring (planned, cause, old_leader, new_leader) group_left () timestamp(zookeeper_operator_ensemble_epoch)
            )
            * ignoring (planned, cause, old_leader, new_leader) group_left ()
              zookeeper_operator_last_leader_change_timestamp_seconds
            * ignoring (planned, cause, old_leader, new_leader, epoch) group_left (epoch)
              count_values without () ("epoch", zookeeper_operator_ensemble_epoch)
          )
          unless on (namespace, ensemble)
            max by (namespace, ensemble) (zookeeper_operator_ensemble_epoch) > ensemble:zookeeper_epoch:median

      # Each member's report on the latest change. A process that has only seen its first election has none. Neither has a
      # follower that has left because of its own disk or role, or a member that has missed an epoch since a handover: that
      # one's leader may have crashed.
      - record: member:zookeeper_leader_report:timestamp_seconds
        expr: |-
          max by (namespace, ensemble, member, epoch, planned, cause, old_leader, new_leader) (
            label_replace(zookeeper_node_last_leader_change == 1, "cause", "$1", "reason", "(.*)")
            * ignoring (reason, planned, cause) group_left ()
              (zookeeper_node_last_leader_change_timestamp_seconds > 0 and zookeeper_node_without_leader_seconds == 0)
            * ignoring (reason, planned, cause, epoch) group_left (epoch)
              count_values without () ("epoch", zookeeper_node_epoch)
            * ignoring (reason, planned, cause, epoch, old_leader) group_left (old_leader)
              count_values without () ("old_leader", zookeeper_node_previous_leader_id)
            * ignoring (reason, planned, cause, epoch, old_leader, new_leader) group_left (new_leader)
              count_values without () ("new_leader", zookeeper_node_leader_id)
          )
          unless on (namespace, ensemble, member) (
            zookeeper_node_last_leader_change{reason="disk"} == 1
            and ignoring (reason, planned) zookeeper_node_previous_leader_id != zookeeper_node_server_id
            or zookeeper_node_last_leader_change{reason="role"} == 1
            or zookeeper_node_last_leader_change{planned="true"} == 1
            and ignoring (reason, planned) zookeeper_node_epoch > zookeeper_node_previous_epoch + 1
          )

      # A single member can miss a handover. So "unplanned" waits until most members have reported, and up to 90 s for an
      # operator that is running.
      - record: ensemble:zookeeper_leader_report:timestamp_seconds
        labels: {witness: members}
        expr: |-
          min without (member) (
            member:zookeeper_leader_report:timestamp_seconds{planned="true"}
            or (
              member:zookeeper_leader_report:timestamp_seconds
              and on (namespace, ensemble, epoch)
                count_values by (namespace, ensemble) ("epoch", ensemble:zookeeper_epoch:median)
              unless (
                member:zookeeper_leader_report:timestamp_seconds > time() - 90
                and on (namespace, ensemble) zookeeper_operator_ensemble_epoch
                unless on (namespace, ensemble, epoch) ensemble:zookeeper_leader_report:timestamp_seconds{witness="operator"}
              )
            )
          )

      # One series for each leader change of the last hour. Its labels are those of the most reliable report, in the order
      # below. Its value is the earliest time that anyone has reported, so that a late witness does not make old news new.
      # The operator's plan explains the loss of one leader. If the members have lost another, that one came and went between two passes.
      # A leader with a bad disk may return after several changes. So its report needs another that names it as the old leader.
      - record: ensemble:zookeeper_leader_change:timestamp_seconds
        expr: |-
          0 * bottomk by (namespace, ensemble, epoch) (1,
            last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="operator", planned="false", cause!="unknown"}[1h])
            or on (namespace, ensemble, epoch)
              last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="operator", planned="true"}[1h])
              unless on (namespace, ensemble, epoch) (
                last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="members", planned="false"}[1h])
                unless on (namespace, ensemble, epoch, old_leader)
                  last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="operator"}[1h])
              )
            or on (namespace, ensemble, epoch)
              last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="members", planned="true"}[1h])
            or on (namespace, ensemble, epoch)
              last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="members", cause="disk"}[1h])
              and on (namespace, ensemble, epoch, old_leader)
                last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{cause!="disk"}[1h])
            or on (namespace, ensemble, epoch)
              last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="members"}[1h])
            or on (namespace, ensemble, epoch)
              last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds[1h])
          )
          + on (namespace, ensemble, epoch) group_left ()
            min by (namespace, ensemble, epoch) (min_over_time(ensemble:zookeeper_leader_report:timestamp_seconds[1h]))
          > time() - 3600

      # Reports only cover the latest change at each scrape. The operator's count also has a crash that a handover has followed.
      # Its label `witness` keeps it apart from the count of reports, and the greater one wins.
      # A member that hung counts the gap in writes from the moment when it woke. So the old leader's is left out, and the new
      # leader's is the least that the text names. Epochs are counted, not series: after a restart of Prometheus, that of an
      # earlier witness lingers.
      - alert: ZooKeeperUnplannedLeaderChange
        expr: |-
          max by (namespace, ensemble) (
            last_over_time(ensemble:zookeeper_failed_leaders:total{witness="operator"}[15m])
              - min_over_time(ensemble:zookeeper_failed_leaders:total{witness="operator"}[15m])
            or count by (namespace, ensemble) (
              group by (namespace, ensemble, epoch) (ensemble:zookeeper_leader_change:timestamp_seconds{planned="false"} > time() - 900)
            )
          ) >= 1
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lost its leader
          description: >-
            {{ $of := printf "namespace=%q, ensemble=%q" $labels.namespace $labels.ensemble -}}
            {{ range printf "topk(1, ensemble:zookeeper_leader_change:timestamp_seconds{%s, planned='false'} > time() - 1020)" $of | query -}}
            {{ $own := printf "member:zookeeper_leader_report:timestamp_seconds{%s, epoch=%q, member=%q}" $of .Labels.epoch .Labels.old_leader -}}
            {{ $has_survived := printf "last_over_time(%s[17m])" $own | query -}}
            {{ $disk := printf "zookeeper_node_disk{%s, member=%q, state=~'full|stuck'}" $of .Labels.old_leader -}}
            {{ $is_blocked := printf "%s == 1 and on (member) zookeeper_node_epoch{%s} < %s" $disk $of .Labels.epoch | query -}}
            Member {{ .Labels.old_leader }} was the leader and
            {{ if eq .Labels.cause "crash" }}crashed
            {{- else if eq .Labels.cause "partition" }}was cut off or hung
            {{- else if eq .Labels.cause "pressure" }}had to give way on its node
            {{- else if or (eq .Labels.cause "disk") $is_blocked }}could not write to its disk
            {{- else if and $has_survived (match "disconnected|silence" .Labels.cause) }}lost contact with its followers, but did not crash
            {{- else if eq .Labels.cause "disconnected" }}closed its connections without a handover
            {{- else if eq .Labels.cause "silence" }}stopped answering
            {{- else }}was lost{{ end }}
            (cause: {{ .Labels.cause }}, according to the {{ .Labels.witness }}).
            Member {{ .Labels.new_leader }} took over in epoch {{ .Labels.epoch }}.
            {{- $reports := printf "member:zookeeper_leader_report:timestamp_seconds{%s, epoch=%q}" $of .Labels.epoch }}
            {{- $gap := "(zookeeper_node_last_write_gap_seconds{%s, member%s%q} > 0 and on (member) %s)" }}
            {{- $of_new := printf $gap $of "=" .Labels.new_leader $reports }}
            {{- range printf "max(%s or min%s)" $of_new (printf $gap $of "!=" .Labels.old_leader $reports) | query }}
            Writes stood still for {{ .Value | humanizeDuration }}.{{ end }}
            {{- else }}A leader failed, and the leader has changed again since.{{ end }}
            Unplanned changes in the last 15 minutes: {{ $value }}.
          runbook_url: docs/runbooks/ZooKeeperUnplannedLeaderChange.md

      - alert: ZooKeeperLeaderFlapping
        expr: |-
          max by (namespace, ensemble) (
            last_over_time(ensemble:zookeeper_failed_leaders:total{witness="operator"}[1h])
              - min_over_time(ensemble:zookeeper_failed_leaders:total{witness="operator"}[1h])
            or count by (namespace, ensemble) (
              group by (namespace, ensemble, epoch) (ensemble:zookeeper_leader_change:timestamp_seconds{planned="false"} > time() - 3600)
            )
          ) >= 3
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} keeps losing its leader
          description: >-
            The leader failed {{ $value }} times in the last hour, and writes stood still each time. The usual causes are a slow
            disk, too little memory or CPU, and an unreliable network.
          runbook_url: docs/runbooks/ZooKeeperLeaderFlapping.md

      # 0 while any member serves. If no member is scraped, the operator's word counts, unless it is outdated. So does its word
      # that there is a leader if only some are scraped, because the others may be the ones that serve. A member's word is
      # void once a scrape has failed: a Prometheus that has just restarted would keep it for five minutes.
      - record: ensemble:zookeeper_without_leader:seconds
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_leaderless_seconds == 0
            and zookeeper_operator_ensemble_last_pass_timestamp_seconds > time() - 90
            and on (namespace, ensemble) up{member!=""} == 0
          )
          or min by (namespace, ensemble) (zookeeper_node_without_leader_seconds unless up == 0)
          or max by (namespace, ensemble) (
            zookeeper_operator_ensemble_leaderless_seconds
            and zookeeper_operator_ensemble_last_pass_timestamp_seconds > time() - 120
          )

      # The delay is in `for`, because a member that keeps crashing keeps resetting the seconds. A new ensemble gets ten minutes.
      # Members with empty disks look like one. So without the operator's word, the epochs of the last hour count.
      # While no target answers, it goes on if nobody has seen a leader for six minutes. The last word alone would not do: when
      # scrapes begin to fail, it may be that of the one member that does not serve.
      - alert: ZooKeeperEnsembleWithoutLeader
        expr: |-
          (
            ensemble:zookeeper_without_leader:seconds
            or min_over_time(ensemble:zookeeper_without_leader:seconds[6m]) and on (namespace, ensemble) up{member!=""}
          ) > 0
          unless (
            (
              max by (namespace, ensemble) (zookeeper_node_without_leader_seconds or zookeeper_operator_ensemble_leaderless_seconds)
              or last_over_time(ensemble:zookeeper_without_leader:seconds[6m])
            ) < 600
            and max by (namespace, ensemble) (
              zookeeper_operator_ensemble_epoch
              or on (namespace, ensemble) (
                max_over_time(zookeeper_node_epoch[1h]) or last_over_time(zookeeper_operator_ensemble_epoch[7m])
              )
              or zookeeper_node_epoch
            ) == 0
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has no leader
          description: >-
            There has been no leader for at least {{ $value | humanizeDuration }}, so clients can neither write nor read. A majority
            of the voters must run and reach each other.
            {{- range printf "up{namespace=%q, ensemble=%q, member!=''} == 0" $labels.namespace $labels.ensemble | query | sortByLabel "member" }}
            Member {{ .Labels.member }} does not answer.{{ end }}
          runbook_url: docs/runbooks/ZooKeeperEnsembleWithoutLeader.md

      - alert: ZooKeeperEnsembleUnreachable
        expr: |-
          max by (namespace, ensemble) (up{ensemble!="", member!=""}) == 0
          unless ensemble:zookeeper_without_leader:seconds
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No member of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} answers
          description: >-
            Prometheus reaches none of the members, and no operator reports on them. Either the ensemble is down, or its metrics
            are blocked and no other alert on it can fire.
          runbook_url: docs/runbooks/ZooKeeperEnsembleUnreachable.md

      # In a rolling restart one voter is away from start to end, but not the same one. So the time begins anew when a voter
      # that has just started begins to serve. Only the leader counts its followers, so a gap in its scrapes is bridged. Two
      # voters are what is left of three while one is replaced.
      - alert: ZooKeeperQuorumAtRisk
        expr: |-
          (
            max by (namespace, ensemble) (
              last_over_time(synced_followers{ensemble!=""}[150s]) + 1
              < last_over_time(quorum_size[150s])
              == floor(last_over_time(quorum_size[150s]) / 2) + 1
              unless on (namespace, ensemble, member) zookeeper_node_role{role="follower"} == 1
            )
            or max by (namespace, ensemble) (
              (
                zookeeper_operator_ensemble_voters{state="healthy"}
                  < ignoring (state) zookeeper_operator_ensemble_voters{state="committed"}
                  == ignoring (state) floor(zookeeper_operator_ensemble_voters{state="committed"} / 2) + 1
                or zookeeper_operator_ensemble_voters{state="committed"} == 2
                  < ignoring (state) zookeeper_operator_ensemble_voters{state="wanted"}
                  == ignoring (state) zookeeper_operator_ensemble_voters{state="healthy"}
              )
              unless ignoring (state) zookeeper_operator_ensemble_last_pass_timestamp_seconds < time() - 120
            )
          )
          unless on (namespace, ensemble) ensemble:zookeeper_without_leader:seconds > 10
          unless on (namespace, ensemble) (
            zookeeper_node_without_leader_seconds == 0
            and on (namespace, ensemble, member) zookeeper_node_role{role=~"leader|follower"} == 1
            and on (namespace, ensemble, member) uptime < 300000
            unless on (namespace, ensemble, member) zookeeper_node_without_leader_seconds offset 1m == 0
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has no voter to spare
          description: Only {{ $value }} voters are healthy. If one more fails, the ensemble stops. Do not restart or drain any of them.
          runbook_url: docs/runbooks/ZooKeeperQuorumAtRisk.md

      # Without a leader no member serves, and that has an alert of its own. A member in a crash loop counts as down if it is
      # mostly away.
      - alert: ZooKeeperMemberDown
        expr: |-
          (
            max by (namespace, ensemble, member) (up{ensemble!="", member!=""}) == 0
            or min by (namespace, ensemble, member) (zookeeper_node_without_leader_seconds) > 0
            or 0 * max by (namespace, ensemble, member) (
              avg_over_time(up{ensemble!="", member!=""}[30m]) < 0.5 and changes(up[30m]) >= 4
              and min_over_time(up[5m]) == 0 and up
            )
          )
          and on (namespace, ensemble) ensemble:zookeeper_without_leader:seconds == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is down
          description: >-
            {{ if eq $value 0.0 }}Prometheus does not reach the member, or only now and then{{ else }}The member runs, but has not joined the leader for
            {{ $value | humanizeDuration }}{{ end }}. The ensemble has a leader and serves its clients.
          runbook_url: docs/runbooks/ZooKeeperMemberDown.md

      - alert: ZooKeeperEpochsDisagree
        expr: |-
          count by (namespace, ensemble) (
            count_values by (namespace, ensemble) ("epoch", zookeeper_node_epoch and zookeeper_node_without_leader_seconds == 0)
          ) != 1
          or count by (namespace, ensemble) (zookeeper_node_role{role=~"leader|standalone"} == 1) != 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The members of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} follow different leaders
          description: >-
            Members serve clients under {{ $value }} different epochs or leaders, so clients may see different data. Either the
            ensemble has split, or two ensembles have the same labels.
          runbook_url: docs/runbooks/ZooKeeperEpochsDisagree.md

      # For an SLO: the share of the last five minutes in which writes were possible. Scrapes see long outages. Elections
      # between two scrapes are measured by the members.
      - record: ensemble:zookeeper_has_leader:bool
        expr: |-
          ensemble:zookeeper_without_leader:seconds == bool 0
          or max by (namespace, ensemble) (up{ensemble!="", member!=""}) == 0
      - record: ensemble:zookeeper_writes_available:ratio5m
        expr: |-
          avg_over_time(ensemble:zookeeper_has_leader:bool[5m]) < 1
          or clamp_min(1 - max by (namespace, ensemble) (rate(zookeeper_node_write_gap_seconds_sum[5m])), 0)
          or avg_over_time(ensemble:zookeeper_has_leader:bool[5m])

  - name: zookeeper-members
    rules:
      # For an SLO: how long writes stood still in the leader changes of the last hour. Absent if there was none.
      - record: ensemble:zookeeper_failover_seconds:p99_1h
        expr: |-
          histogram_quantile(0.99, sum by (namespace, ensemble, le) (rate(zookeeper_node_write_gap_seconds_bucket[1h]))) >= 0

      - alert: ZooKeeperMemberLagging
        expr: |-
          max by (namespace, ensemble, member, kind) (
            label_replace(zookeeper_node_learner_lag_seconds, "member", "$1", "learner", "(.*)")
          ) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lags behind
          description: The {{ $labels.kind }} is {{ $value | humanizeDuration }} behind the leader. Its clients read old data, and their writes are slow.
          runbook_url: docs/runbooks/ZooKeeperMemberLagging.md

      - alert: ZooKeeperSlowFlush
        expr: |-
          histogram_quantile(0.99, sum by (namespace, ensemble, member, le) (rate(zookeeper_node_flush_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has a slow disk
          description: >-
            One in 100 flushes of its log takes up to about {{ $value | humanizeDuration }}. Every write waits for the disks of a quorum,
            and a leader whose disk hangs gives up.
          runbook_url: docs/runbooks/ZooKeeperSlowFlush.md

      # These series continue when a member gets a new pod.
      - record: member:zookeeper_disk_free:bytes
        expr: |-
          min by (namespace, ensemble, member, dir) (zookeeper_node_disk_free_bytes)
      - record: member:zookeeper_disk_size:bytes
        expr: |-
          min by (namespace, ensemble, member, dir) (zookeeper_node_disk_size_bytes)

      # Logs grow until they are purged, which is once an hour. So the second half compares the lowest points, and needs two hours
      # of them. They say nothing soon after a disk was enlarged, so the first half looks for a fast loss. The 25m must be less than
      # the delay, because a longer gap in the scrapes can hide the lowest points.
      - alert: ZooKeeperDiskFillingUp
        expr: |-
          min by (namespace, ensemble, member) (
            (member:zookeeper_disk_free:bytes < member:zookeeper_disk_size:bytes / 2)
            / (last_over_time(member:zookeeper_disk_free:bytes[5m] offset 1h) - member:zookeeper_disk_free:bytes > 0)
            < 2
            or (min_over_time(member:zookeeper_disk_free:bytes[1h]) < min_over_time(member:zookeeper_disk_size:bytes[1h]) / 2)
            / (min_over_time(member:zookeeper_disk_free:bytes[2h] offset 1h) - min_over_time(member:zookeeper_disk_free:bytes[1h]) > 0)
            and last_over_time(member:zookeeper_disk_free:bytes[25m] offset 2h)
          ) < 12
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is running out of disk space
          description: At the rate of the last hour, its disk is full in {{ printf "%.1f" $value }} hours. The other members probably fill up as fast.
          runbook_url: docs/runbooks/ZooKeeperDiskFillingUp.md

      - alert: ZooKeeperDiskNotWritable
        expr: |-
          max by (namespace, ensemble, member, state) (last_over_time(zookeeper_node_disk{state=~"full|stuck"}[90s])) == 1
          unless on (namespace, ensemble, member) zookeeper_node_disk{state="works"} == 1
        for: 2m
        keep_firing_for: 3m
        labels: {severity: critical}
        annotations:
          summary: The disk of member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is {{ $labels.state }}
          description: The member cannot write its log, so it does not count towards the quorum. If this happens to half of the voters, writes stop.
          runbook_url: docs/runbooks/ZooKeeperDiskNotWritable.md

      # The counter has either name or both, depending on the server's configuration. A new pod may fail before its first scrape.
      - alert: ZooKeeperSnapshotsFailing
        expr: |-
          max by (namespace, ensemble, member) (
            (snapshot_error_count_total{ensemble!=""} or snapshot_error_count{ensemble!=""}) > 0 and uptime < 3600000
            or increase(snapshot_error_count_total{ensemble!=""}[1h])
            or increase(snapshot_error_count{ensemble!=""}[1h])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} could not write a snapshot
          description: A snapshot failed in the last hour. No data is lost, but without new snapshots the log cannot be purged and each start takes longer.
          runbook_url: docs/runbooks/ZooKeeperSnapshotsFailing.md

      - alert: ZooKeeperCertificateEnding
        expr: |-
          min by (namespace, ensemble, member) (
            last_over_time(zookeeper_node_certificate_expiry_timestamp_seconds{ensemble!=""}[150s]) - time()
            < (
              last_over_time(zookeeper_node_certificate_expiry_timestamp_seconds[150s])
              - last_over_time(zookeeper_node_certificate_start_timestamp_seconds[150s])
            ) / 10
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} was not renewed
          description: >-
            {{ if gt $value 0.0 }}It ends in {{ $value | humanizeDuration }}{{ else }}It has ended{{ end }}. Without a valid one, the member
            can make no new connection.
          runbook_url: docs/runbooks/ZooKeeperCertificateEnding.md

      - alert: ZooKeeperRequestsQueueUp
        expr: |-
          max by (namespace, ensemble, member) (outstanding_requests{ensemble!=""}) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests queue up at member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }}
          description: The member has {{ $value }} requests that wait for an answer. Clients send more than the ensemble can handle, or a disk is slow.
          runbook_url: docs/runbooks/ZooKeeperRequestsQueueUp.md

      - alert: ZooKeeperSlowRequests
        expr: |-
          histogram_quantile(0.99, sum by (namespace, ensemble, member, kind, le) (
            label_replace(rate(zookeeper_node_write_seconds_bucket[5m]), "kind", "write", "", "")
            or label_replace(rate(zookeeper_node_read_seconds_bucket[5m]), "kind", "read", "", "")
          )) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} answers {{ $labels.kind }}s slowly
          description: One in 100 {{ $labels.kind }}s takes up to about {{ $value | humanizeDuration }}. Clients that wait for too long give up their connections.
          runbook_url: docs/runbooks/ZooKeeperSlowRequests.md

      - alert: ZooKeeperNearLimit
        expr: |-
          max by (namespace, ensemble, member, limit) (
            label_replace(num_alive_connections / (zookeeper_node_connection_limit > 0), "limit", "maxCnxns", "", "")
            or label_replace(zookeeper_node_busiest_address_connections / zookeeper_node_address_connection_limit, "limit", "maxClientCnxns", "", "")
            or label_replace(zookeeper_node_client_memory_bytes / zookeeper_node_client_memory_limit_bytes, "limit", "clientMemoryLimitInMb", "", "")
          ) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is close to {{ $labels.limit }}
          description: Clients use {{ $value | humanizePercentage }} of what {{ $labels.limit }} allows. At the limit, the member refuses or closes connections.
          runbook_url: docs/runbooks/ZooKeeperNearLimit.md

      # A large node may be read only now and then, so the alert remembers it for an hour.
      - alert: ZooKeeperDataNearMaxBuffer
        expr: |-
          max by (namespace, ensemble, kind) (
            label_replace(max_over_time(zookeeper_node_largest_answer_bytes[1h]), "kind", "answer", "", "")
            or label_replace(max_over_time(zookeeper_node_largest_write_bytes[1h]), "kind", "write", "", "")
          )
          / on (namespace, ensemble) group_left ()
            min by (namespace, ensemble) (last_over_time(zookeeper_node_request_limit_bytes[150s])) > 0.8
        labels: {severity: warning}
        annotations:
          summary: Data in ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is close to jute.maxbuffer
          description: >-
            The largest {{ $labels.kind }} of the last hour had {{ $value | humanizePercentage }} of jute.maxbuffer. Servers refuse
            longer writes, and Java clients refuse longer answers.
          runbook_url: docs/runbooks/ZooKeeperDataNearMaxBuffer.md

      # Left out: `writes` only slows clients down, and `unknown_server` is normal when a pod starts.
      - alert: ZooKeeperLimitReached
        expr: |-
          sum by (namespace, ensemble, limit) (
            increase(zookeeper_node_limits_reached_total{limit!~"writes|unknown_server"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Clients of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} keep reaching the limit "{{ $labels.limit }}"
          description: Requests were refused or connections closed about {{ printf "%.0f" $value }} times in 5 minutes. The members' logs name the clients.
          runbook_url: docs/runbooks/ZooKeeperLimitReached.md
