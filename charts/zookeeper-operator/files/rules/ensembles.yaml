# Prometheus rules for ensembles. This is a plain rule file, and it works without the operator. The chart installs the same rules.
#
# Each member's target needs the labels `namespace`, `ensemble` and `member` (its server id).
# If an alert's expression ends with `> N`, `>= N` or `< N`, that number is its threshold.
groups:
  # The rules of this group build on each other, so their order matters.
  - name: zookeeper-leaders
    interval: 10s
    rules:
      # 1 for an ensemble that has had no target and no operator for five minutes. Alerts on its last hour would outlive it.
      - record: ensemble:zookeeper_deleted:bool
        expr: |-
          group by (namespace, ensemble) (
            last_over_time(zookeeper_node_epoch[2h]) or last_over_time(zookeeper_operator_ensemble_epoch[2h])
          ) unless on (namespace, ensemble) (
            up or last_over_time(zookeeper_node_epoch[5m]) or last_over_time(zookeeper_operator_ensemble_epoch[5m])
          )

      # 1 silences the alerts on the ensemble. It outlasts a change of the operator, and gives the members time to start again.
      # The first leader ends that time for good, which is why the rule reads its own last value.
      - record: ensemble:zookeeper_suspended:bool
        expr: |-
          ensemble:zookeeper_deleted:bool
          or max by (namespace, ensemble) (zookeeper_operator_ensemble_suspended) == 0
            and on (namespace, ensemble) (zookeeper_operator_ensemble_leader > 0 or ensemble:zookeeper_suspended:bool == 0)
          or max by (namespace, ensemble) (max_over_time(zookeeper_operator_ensemble_suspended[5m]))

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

      # The operator's verdict on the latest change. It waits for the members, because only they know how long writes stood still.
      - record: ensemble:zookeeper_leader_report:timestamp_seconds
        labels: {witness: operator}
        expr: |-
          max by (namespace, ensemble, epoch, planned, cause, old_leader, new_leader) (
            zookeeper_operator_leader_verdict_timestamp_seconds
          )
          unless on (namespace, ensemble)
            max by (namespace, ensemble) (zookeeper_operator_ensemble_epoch) > ensemble:zookeeper_epoch:median

      # Each member's latest change, with the same labels. `count_values` turns a number into a label.
      - record: member:zookeeper_last_leader_change:timestamp_seconds
        expr: |-
          (zookeeper_node_last_leader_change_timestamp_seconds > 0 and zookeeper_node_without_leader_seconds == 0)
          * ignoring (epoch) group_left (epoch) count_values without () ("epoch", zookeeper_node_epoch)
          * ignoring (epoch, old_leader) group_left (old_leader)
            count_values without () ("old_leader", zookeeper_node_previous_leader_id)
          * ignoring (epoch, old_leader, new_leader) group_left (new_leader)
            count_values without () ("new_leader", zookeeper_node_leader_id)
          * ignoring (epoch, old_leader, new_leader, reason, planned, cause) group_left (planned, cause)
            label_replace(zookeeper_node_last_leader_change{reason!="role"} == 1, "cause", "$1", "reason", "(.*)")

      # A follower that has left because of its own disk knows nothing of the leader. A handover only explains the very next epoch.
      - record: member:zookeeper_leader_report:timestamp_seconds
        expr: |-
          max by (namespace, ensemble, member, epoch, planned, cause, old_leader, new_leader) (
            member:zookeeper_last_leader_change:timestamp_seconds
          ) unless on (namespace, ensemble, member) (
            zookeeper_node_last_leader_change{reason="disk"} == 1
              and ignoring (reason, planned) zookeeper_node_previous_leader_id != zookeeper_node_server_id
            or zookeeper_node_last_leader_change{planned="true"} == 1
              and ignoring (reason, planned) zookeeper_node_epoch > zookeeper_node_previous_epoch + 1
          )

      # The members judge once most of them serve in the new epoch, unless the operator has done so. If it runs, it gets 90 s.
      - record: ensemble:zookeeper_leader_report:timestamp_seconds
        labels: {witness: members}
        expr: |-
          min without (member) (member:zookeeper_leader_report:timestamp_seconds)
          and on (namespace, ensemble, epoch) count_values by (namespace, ensemble) ("epoch", ensemble:zookeeper_epoch:median)
          unless on (namespace, ensemble, epoch) (
            last_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="operator"}[1h])
            or min without (member) (member:zookeeper_leader_report:timestamp_seconds) > time() - 90
              and on (namespace, ensemble) zookeeper_operator_ensemble_epoch
          )

      # One series for each leader change of the last hour. A member can miss a handover, so one that has seen it is enough.
      # Otherwise the earliest report stands, so that a member or an operator that returns does not make old news new.
      - record: ensemble:zookeeper_leader_change:timestamp_seconds
        expr: |-
          bottomk by (namespace, ensemble, epoch) (1,
            min_over_time(ensemble:zookeeper_leader_report:timestamp_seconds{witness="members", planned="true"}[1h])
            or on (namespace, ensemble, epoch) min_over_time(ensemble:zookeeper_leader_report:timestamp_seconds[1h])
          ) > time() - 3600

      # The same series, with the time for which writes stood still, or 0. It is the median, because a member that hung is wrong.
      - record: ensemble:zookeeper_leader_change:write_gap_seconds
        expr: |-
          0 * ensemble:zookeeper_leader_change:timestamp_seconds
          + on (namespace, ensemble, epoch) group_left () quantile by (namespace, ensemble, epoch) (0.5,
            0 * member:zookeeper_leader_report:timestamp_seconds
            + on (namespace, ensemble, member) group_left ()
              max by (namespace, ensemble, member) (zookeeper_node_last_write_gap_seconds)
          )
          or 0 * ensemble:zookeeper_leader_change:timestamp_seconds

      # Reports only cover the latest change at each scrape. The operator's count also has a crash that a handover has followed.
      # The greater number wins. Epochs are counted, not series: after a restart of Prometheus, an outdated one lingers.
      - alert: ZooKeeperUnplannedLeaderChange
        expr: |-
          (max by (namespace, ensemble) (
            last_over_time(ensemble:zookeeper_failed_leaders:total[15m])
              - min_over_time(ensemble:zookeeper_failed_leaders:total[15m])
            or count by (namespace, ensemble) (group by (namespace, ensemble, epoch) (
              ensemble:zookeeper_leader_change:timestamp_seconds{planned="false"} > time() - 900
            ))
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) >= 1
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lost its leader
          description: >-
            {{ $of := printf "namespace=%q, ensemble=%q, planned='false'" $labels.namespace $labels.ensemble -}}
            {{ $latest := printf "topk(1, ensemble:zookeeper_leader_change:timestamp_seconds{%s} > time() - 1020)" $of -}}
            {{ range printf "ensemble:zookeeper_leader_change:write_gap_seconds and %s" $latest | query -}}
            Member {{ .Labels.old_leader }} was the leader and
            {{ if eq .Labels.cause "crash" }}crashed
            {{- else if eq .Labels.cause "partition" }}was cut off or hung
            {{- else if eq .Labels.cause "pressure" }}had to give way on its node
            {{- else if eq .Labels.cause "disk" }}could not write to its disk
            {{- else if match "disconnected|silence" .Labels.cause }}lost contact with its followers
            {{- else }}was lost{{ end }}
            (cause: {{ .Labels.cause }}, according to the {{ .Labels.witness }}).
            Member {{ .Labels.new_leader }} took over in epoch {{ .Labels.epoch }}.
            {{- with .Value }} Writes stood still for {{ humanizeDuration . }}.{{ end }}
            {{- else }}A leader failed, and the leader has changed again since.{{ end }}
            Unplanned changes in the last 15 minutes: {{ $value }}.
          runbook_url: docs/runbooks/ZooKeeperUnplannedLeaderChange.md

      - alert: ZooKeeperLeaderFlapping
        expr: |-
          (max by (namespace, ensemble) (
            last_over_time(ensemble:zookeeper_failed_leaders:total[1h])
              - min_over_time(ensemble:zookeeper_failed_leaders:total[1h])
            or count by (namespace, ensemble) (group by (namespace, ensemble, epoch) (
              ensemble:zookeeper_leader_change:timestamp_seconds{planned="false"} > time() - 3600
            ))
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) >= 3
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
          min by (namespace, ensemble) (
            (zookeeper_node_without_leader_seconds unless up == 0)
            or zookeeper_operator_ensemble_leaderless_seconds == 0 and on (namespace, ensemble) up{member!=""} == 0
              and zookeeper_operator_ensemble_last_pass_timestamp_seconds > time() - 90
          ) or max by (namespace, ensemble) (
            zookeeper_operator_ensemble_leaderless_seconds
              and zookeeper_operator_ensemble_last_pass_timestamp_seconds > time() - 120
          )

      # 0 if the ensemble has never had a leader. Members with empty disks say 0, too. So without the operator's word, the
      # epochs of the last hour count.
      - record: ensemble:zookeeper_epoch:max
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_epoch
            or on (namespace, ensemble) (
              max_over_time(zookeeper_node_epoch[1h]) or last_over_time(zookeeper_operator_ensemble_epoch[7m])
            )
            or zookeeper_node_epoch
          )

      # The longest time for which a member or the operator has waited for a leader.
      - record: ensemble:zookeeper_longest_wait:seconds
        expr: |-
          max by (namespace, ensemble) (zookeeper_node_without_leader_seconds or zookeeper_operator_ensemble_leaderless_seconds)
          or last_over_time(ensemble:zookeeper_without_leader:seconds[6m])

      # The delay is in `for`, because a member that keeps crashing keeps resetting the seconds. A new ensemble gets ten minutes.
      # While no target answers, it goes on if nobody has seen a leader for six minutes. The last word alone would not do: when
      # scrapes begin to fail, it may be that of the one member that does not serve. Lost volumes have a page of their own.
      # But once this one fires, it must not look resolved. A site has no leader of its own, and another alert.
      - alert: ZooKeeperEnsembleWithoutLeader
        expr: |-
          (ensemble:zookeeper_without_leader:seconds
            or min_over_time(ensemble:zookeeper_without_leader:seconds[6m]) and on (namespace, ensemble) up{member!=""}
          ) > 0
          unless (ensemble:zookeeper_epoch:max == 0 and ensemble:zookeeper_longest_wait:seconds < 600)
          unless on (namespace, ensemble) (ALERTS{alertname="ZooKeeperQuorumLost"}
            unless on (namespace, ensemble) ALERTS{alertname="ZooKeeperEnsembleWithoutLeader", alertstate="firing"})
          unless on (namespace, ensemble) zookeeper_operator_site_healthy{side="site"}
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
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
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No member of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} answers
          description: >-
            Prometheus reaches none of the members, and no operator reports on them. Either the ensemble is down, or its metrics
            are blocked and no other alert on it can fire.
          runbook_url: docs/runbooks/ZooKeeperEnsembleUnreachable.md

      - alert: ZooKeeperEnsembleNotScraped
        expr: |-
          max by (namespace, ensemble) (zookeeper_operator_ensemble_leader) > 0
          unless on (namespace, ensemble) up{member!=""} == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Prometheus scrapes no member of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }}
          description: The operator sees a leader, but no metrics of a member arrive. So no alert on its disks, memory or certificates can fire.
          runbook_url: docs/runbooks/ZooKeeperEnsembleNotScraped.md

      # The number of healthy voters, if some are away and the rest are just a quorum. Only the leader counts its followers,
      # so a gap in its scrapes is bridged.
      - record: ensemble:zookeeper_bare_quorum:voters
        labels: {witness: members}
        expr: |-
          max by (namespace, ensemble) (
            last_over_time(synced_followers{ensemble!=""}[150s]) + 1
              < last_over_time(quorum_size[150s])
              == floor(last_over_time(quorum_size[150s]) / 2) + 1
            unless on (namespace, ensemble, member) zookeeper_node_role{role="follower"} == 1
          )

      # The same by the operator's count, unless that is outdated. Two voters are what is left of three while one is replaced.
      - record: ensemble:zookeeper_bare_quorum:voters
        labels: {witness: operator}
        expr: |-
          max by (namespace, ensemble) (
            zookeeper_operator_ensemble_voters{state="healthy"}
              < ignoring (state) zookeeper_operator_ensemble_voters{state="committed"}
              == ignoring (state) floor(zookeeper_operator_ensemble_voters{state="committed"} / 2) + 1
            or zookeeper_operator_ensemble_voters{state="committed"} == 2
              < ignoring (state) zookeeper_operator_ensemble_voters{state="wanted"}
              == ignoring (state) zookeeper_operator_ensemble_voters{state="healthy"}
          ) unless max by (namespace, ensemble) (zookeeper_operator_ensemble_last_pass_timestamp_seconds) < time() - 120

      # Voters that have just started, and have begun to serve in the last minute. A restart can fall between two scrapes.
      - record: ensemble:zookeeper_returned_voters:count
        expr: |-
          count by (namespace, ensemble) (
            zookeeper_node_without_leader_seconds == 0 and uptime < 300000
            and ignoring (role) zookeeper_node_role{role=~"leader|follower"} == 1
            unless (zookeeper_node_without_leader_seconds offset 1m == 0 and uptime >= 60000)
          )

      # In a rolling restart one voter is away from start to end, but not the same one. So the time begins anew when a voter
      # returns. If no member is scraped, the operator's next restart shows that.
      - alert: ZooKeeperQuorumAtRisk
        expr: |-
          max by (namespace, ensemble) (ensemble:zookeeper_bare_quorum:voters)
          unless ensemble:zookeeper_without_leader:seconds > 10
          unless ensemble:zookeeper_returned_voters:count
          unless on (namespace, ensemble) (
            zookeeper_operator_steps_total{kind="RestartMember", outcome="done"} > zookeeper_operator_steps_total offset 1m
            unless on (namespace, ensemble) zookeeper_node_without_leader_seconds
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has no voter to spare
          description: Only {{ $value }} voters are healthy. If one more fails, the ensemble stops. Do not restart or drain any of them.
          runbook_url: docs/runbooks/ZooKeeperQuorumAtRisk.md

      # Without a leader no member serves, and that has an alert of its own. A member in a crash loop counts as down if it is
      # mostly away.
      - record: member:zookeeper_down:seconds
        expr: |-
          ( max by (namespace, ensemble, member) (up{ensemble!="", member!=""}) == 0
            or min by (namespace, ensemble, member) (zookeeper_node_without_leader_seconds) > 0
            or 0 * max by (namespace, ensemble, member) (
              avg_over_time(up{ensemble!="", member!=""}[30m]) < 0.5 and changes(up[30m]) >= 4
              and min_over_time(up[5m]) == 0 and up
            )
          ) and on (namespace, ensemble) ensemble:zookeeper_without_leader:seconds == 0

      # A member that is down reports no role, so its past has to tell.
      - record: member:zookeeper_down_observer:seconds
        expr: |-
          member:zookeeper_down:seconds
          unless on (namespace, ensemble, member) max_over_time(zookeeper_node_role{role=~"leader|follower"}[6h]) == 1

      - alert: ZooKeeperObserversDown
        expr: |-
          (count by (namespace, ensemble) (member:zookeeper_down_observer:seconds)
            unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} observers of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} are down'
          description: The ensemble has a leader. The clients of these observers have moved to the other members, which carry more load.
          runbook_url: docs/runbooks/ZooKeeperObserversDown.md

      # The alert above stands for all its observers. If it is turned off, each has its own.
      - alert: ZooKeeperMemberDown
        expr: |-
          member:zookeeper_down:seconds unless (
            member:zookeeper_down_observer:seconds
            and on (namespace, ensemble) ALERTS{alertname="ZooKeeperObserversDown", alertstate="firing"}
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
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
          (count by (namespace, ensemble) (
            count_values by (namespace, ensemble) ("epoch", zookeeper_node_epoch and zookeeper_node_without_leader_seconds == 0)
          ) != 1
          or count by (namespace, ensemble) (zookeeper_node_role{role=~"leader|standalone"} == 1) != 1)
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The members of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} follow different leaders
          description: >-
            Members serve clients under {{ $value }} different epochs or leaders, so clients may see different data. Either the
            ensemble has split, or two ensembles have the same labels.
          runbook_url: docs/runbooks/ZooKeeperEpochsDisagree.md

      # For an SLO: the share of the last five minutes in which writes were possible. Scrapes see long outages. Elections
      # between two scrapes are measured by the members. Nobody waits for a new or suspended ensemble, or for a drill's copy.
      - record: ensemble:zookeeper_has_leader:bool
        expr: |-
          ( ensemble:zookeeper_without_leader:seconds{ensemble!~".+-drill"} == bool 0
            or max by (namespace, ensemble) (up{ensemble!~"|.+-drill", member!=""}) == 0
          ) unless ensemble:zookeeper_epoch:max == 0 unless ensemble:zookeeper_suspended:bool == 1
      - record: ensemble:zookeeper_writes_available:ratio5m
        expr: |-
          avg_over_time(ensemble:zookeeper_has_leader:bool[5m]) < 1
          or clamp_min(1 - max by (namespace, ensemble) (rate(zookeeper_node_write_gap_seconds_sum[5m])), 0)
            and ensemble:zookeeper_has_leader:bool
          or avg_over_time(ensemble:zookeeper_has_leader:bool[5m])

  - name: zookeeper-members
    rules:
      # For an SLO: how long writes stood still in the leader changes of the last hour. Absent if there was none.
      - record: ensemble:zookeeper_failover_seconds:p99_1h
        expr: |-
          histogram_quantile(0.99, sum by (namespace, ensemble, le) (rate(zookeeper_node_write_gap_seconds_bucket[1h]))) >= 0

      - record: member:zookeeper_lag:seconds
        expr: |-
          max by (namespace, ensemble, member, kind) (
            label_replace(zookeeper_node_learner_lag_seconds, "member", "$1", "learner", "(.*)")
          )

      # The lag of the sixth slowest, so that the threshold is a time, as for one member.
      - alert: ZooKeeperObserversLagging
        expr: |-
          (min by (namespace, ensemble, kind) (topk by (namespace, ensemble) (6, member:zookeeper_lag:seconds{kind="observer"}))
            and count by (namespace, ensemble, kind) (member:zookeeper_lag:seconds) >= 6
            unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Many observers of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lag behind
          description: Six or more are at least {{ $value | humanizeDuration }} behind. Their clients read old data, and their writes are slow.
          runbook_url: docs/runbooks/ZooKeeperObserversLagging.md

      - alert: ZooKeeperMemberLagging
        expr: |-
          (member:zookeeper_lag:seconds
            unless on (namespace, ensemble, kind) ALERTS{alertname="ZooKeeperObserversLagging", alertstate="firing"}
            unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} lags behind
          description: The {{ $labels.kind }} is {{ $value | humanizeDuration }} behind the leader. Its clients read old data, and their writes are slow.
          runbook_url: docs/runbooks/ZooKeeperMemberLagging.md

      - alert: ZooKeeperSlowFlush
        expr: |-
          (histogram_quantile(0.99, sum by (namespace, ensemble, member, le) (
            rate(zookeeper_node_flush_seconds_bucket[5m])
          )) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0.5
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
          (min by (namespace, ensemble, member) (
            (member:zookeeper_disk_free:bytes < member:zookeeper_disk_size:bytes / 2)
            / (last_over_time(member:zookeeper_disk_free:bytes[5m] offset 1h) - member:zookeeper_disk_free:bytes > 0) < 2
            or (min_over_time(member:zookeeper_disk_free:bytes[1h]) < min_over_time(member:zookeeper_disk_size:bytes[1h]) / 2)
            / (min_over_time(member:zookeeper_disk_free:bytes[2h] offset 1h)
              - min_over_time(member:zookeeper_disk_free:bytes[1h]) > 0)
            and last_over_time(member:zookeeper_disk_free:bytes[25m] offset 2h)
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) < 12
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is running out of disk space
          description: At the rate of the last hour, its disk is full in {{ printf "%.1f" $value }} hours. The other members probably fill up as fast.
          runbook_url: docs/runbooks/ZooKeeperDiskFillingUp.md

      # It has no delay, because an application that runs away can fill the rest in a minute.
      - alert: ZooKeeperMemoryFillingUp
        expr: |-
          (max by (namespace, ensemble) (
            predict_linear(zookeeper_node_tree_bytes[15m], 3600) / zookeeper_node_tree_limit_bytes > 1
            and zookeeper_node_tree_bytes > zookeeper_node_tree_limit_bytes / 2 and uptime > 1200000
            or zookeeper_node_tree_bytes / zookeeper_node_tree_limit_bytes
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0.8
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is running out of memory
          description: Its data is close to what a member can hold, or reaches that within an hour. Then writes that add data are refused.
          runbook_url: docs/runbooks/ZooKeeperMemoryFillingUp.md

      - alert: ZooKeeperMemoryFull
        expr: |-
          (sum by (namespace, ensemble) (increase(zookeeper_node_limits_reached_total{limit="tree"}[5m]))
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} refuses writes, because its memory is full
          description: Writes that add data fail with SystemError. Reads, deletes and locks go on. Delete znodes, or raise the memory limit.
          runbook_url: docs/runbooks/ZooKeeperMemoryFull.md

      - alert: ZooKeeperDiskNotWritable
        expr: |-
          max by (namespace, ensemble, member, state) (last_over_time(zookeeper_node_disk{state=~"full|stuck"}[90s])) == 1
          unless on (namespace, ensemble, member) zookeeper_node_disk{state="works"} == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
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
          (max by (namespace, ensemble, member) (
            (snapshot_error_count_total{ensemble!=""} or snapshot_error_count{ensemble!=""}) > 0 and uptime < 3600000
            or increase(snapshot_error_count_total{ensemble!=""}[1h])
            or increase(snapshot_error_count{ensemble!=""}[1h])
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} could not write a snapshot
          description: A snapshot failed in the last hour. No data is lost, but without new snapshots the log cannot be purged and each start takes longer.
          runbook_url: docs/runbooks/ZooKeeperSnapshotsFailing.md

      - alert: ZooKeeperDigestMismatch
        expr: |-
          (max by (namespace, ensemble, member) (
            (digest_mismatches_count_total{ensemble!=""} or digest_mismatches_count{ensemble!=""}) > 0 and uptime < 3600000
            or increase(digest_mismatches_count_total{ensemble!=""}[1h])
            or increase(digest_mismatches_count{ensemble!=""}[1h])
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has other data than its leader
          description: The digest of its tree has differed from that of its leader in the last hour. Clients may have read wrong data, even if the member has repaired itself.
          runbook_url: docs/runbooks/ZooKeeperDigestMismatch.md

      # Only a leader counts, so the sum has each session once.
      - alert: ZooKeeperSessionsExpiring
        expr: |-
          (sum by (namespace, ensemble) (increase(stale_sessions_expired{ensemble!=""}[5m]))
            > 0.2 * max by (namespace, ensemble) (max_over_time(global_sessions{ensemble!=""}[10m]))
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 10
        labels: {severity: warning}
        annotations:
          summary: Many sessions of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} have expired
          description: Their clients have lost their locks and ephemeral nodes. `zke sessions` names each client, and the cause.
          runbook_url: docs/runbooks/ZooKeeperSessionsExpiring.md

      # Watches move between members with their clients, so only their sum tells.
      - record: ensemble:zookeeper_held:count
        labels: {kind: watches}
        expr: sum by (namespace, ensemble) (watch_count{ensemble!=""})
      - record: ensemble:zookeeper_held:count
        labels: {kind: ephemeral nodes}
        expr: max by (namespace, ensemble) (ephemerals_count{ensemble!=""})

      # A step, as when an application starts, is no leak: each half of the hour must have added its part.
      - alert: ZooKeeperClientLeak
        expr: |-
          (ensemble:zookeeper_held:count > 1000 > 2 * (ensemble:zookeeper_held:count offset 1h)
            and ensemble:zookeeper_held:count > 1.2 * (ensemble:zookeeper_held:count offset 30m)
            and ensemble:zookeeper_held:count offset 30m > 1.2 * (ensemble:zookeeper_held:count offset 1h)
            and on (namespace, ensemble) max by (namespace, ensemble) (global_sessions{ensemble!=""})
              <= 1.5 * max by (namespace, ensemble) (global_sessions{ensemble!=""} offset 1h))
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Clients of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} pile up {{ $labels.kind }}
          description: Their number keeps growing, and that of the sessions does not. `zke top` names the clients that hold them.
          runbook_url: docs/runbooks/ZooKeeperClientLeak.md

      - alert: ZooKeeperWritesLost
        expr: |-
          (max by (namespace, ensemble, member) (
            zookeeper_node_diverged_histories{ensemble!=""}
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has lost acknowledged writes
          description: Member {{ $labels.member }} had writes that its leader lacks. It has set its files aside, and they may be the last copy. Do not delete its pod or its volume.
          runbook_url: docs/runbooks/ZooKeeperWritesLost.md

      - alert: ZooKeeperCertificateEnding
        expr: |-
          min by (namespace, ensemble, member) (
            last_over_time(zookeeper_node_certificate_expiry_timestamp_seconds{ensemble!=""}[150s]) - time()
            < (
              last_over_time(zookeeper_node_certificate_expiry_timestamp_seconds[150s])
              - last_over_time(zookeeper_node_certificate_start_timestamp_seconds[150s])
            ) / 10
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1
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
          (max by (namespace, ensemble, member) (outstanding_requests{ensemble!=""})
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests queue up at member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }}
          description: The member has {{ $value }} requests that wait for an answer. Clients send more than the ensemble can handle, or a disk is slow.
          runbook_url: docs/runbooks/ZooKeeperRequestsQueueUp.md

      - alert: ZooKeeperSlowRequests
        expr: |-
          (histogram_quantile(0.99, sum by (namespace, ensemble, member, kind, le) (
            label_replace(rate(zookeeper_node_write_seconds_bucket[5m]), "kind", "write", "", "")
            or label_replace(rate(zookeeper_node_read_seconds_bucket[5m]), "kind", "read", "", "")
          )) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} answers {{ $labels.kind }}s slowly
          description: One in 100 {{ $labels.kind }}s takes up to about {{ $value | humanizeDuration }}. Clients that wait for too long give up their connections.
          runbook_url: docs/runbooks/ZooKeeperSlowRequests.md

      - alert: ZooKeeperNearLimit
        expr: |-
          (max by (namespace, ensemble, member, limit) (
            label_replace(num_alive_connections / (zookeeper_node_connection_limit > 0), "limit", "maxCnxns", "", "")
            or label_replace(zookeeper_node_busiest_address_connections / zookeeper_node_address_connection_limit,
              "limit", "maxClientCnxns", "", "")
            or label_replace(zookeeper_node_client_memory_bytes / zookeeper_node_client_memory_limit_bytes,
              "limit", "clientMemoryLimitInMb", "", "")
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.member }} of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is close to {{ $labels.limit }}
          description: Clients use {{ $value | humanizePercentage }} of what {{ $labels.limit }} allows. At the limit, the member refuses or closes connections.
          runbook_url: docs/runbooks/ZooKeeperNearLimit.md

      # A large node may be read only now and then, so the alert remembers it for an hour.
      - alert: ZooKeeperDataNearMaxBuffer
        expr: |-
          (max by (namespace, ensemble, kind) (
            label_replace(max_over_time(zookeeper_node_largest_answer_bytes[1h]), "kind", "answer", "", "")
            or label_replace(max_over_time(zookeeper_node_largest_write_bytes[1h]), "kind", "write", "", "")
          )
          / on (namespace, ensemble) group_left ()
            min by (namespace, ensemble) (last_over_time(zookeeper_node_request_limit_bytes[150s]))
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0.8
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
          (sum by (namespace, ensemble, limit) (
            increase(zookeeper_node_limits_reached_total{limit!~"writes|unknown_server|soft_quota|tree"}[5m])
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Clients of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} keep reaching the limit "{{ $labels.limit }}"
          description: Requests were refused or connections closed about {{ printf "%.0f" $value }} times in 5 minutes. The members' logs name the clients.
          runbook_url: docs/runbooks/ZooKeeperLimitReached.md

  # The shipper's target needs the labels `namespace` and `ensemble`, and no `member`.
  - name: zookeeper-backups
    rules:
      # After a suspension, the shipper needs a little longer than the election.
      - alert: ZooKeeperBackupBehind
        expr: |-
          (time() - max by (namespace, ensemble) (zookeeper_backup_complete_until_timestamp_seconds > 0)
          unless on (namespace, ensemble) max_over_time(ensemble:zookeeper_suspended:bool[2m]) == 1
          unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 300
        labels: {severity: warning}
        annotations:
          summary: The backup of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is behind
          description: >-
            It lacks the writes of the last {{ $value | humanizeDuration }}, and a disaster would lose them. The shipper cannot reach
            the bucket or the members.
          runbook_url: docs/runbooks/ZooKeeperBackupBehind.md

      # A shipper that restarts forgets its last proof. If none has succeeded, the time counts from its first upload.
      - alert: ZooKeeperBackupNotProved
        expr: |-
          (time() - (
            (
              max by (namespace, ensemble) (max_over_time(zookeeper_backup_proved_timestamp_seconds[1d])) > 0
              or min by (namespace, ensemble) (min_over_time((zookeeper_backup_complete_until_timestamp_seconds > 0)[1d:1m]))
            ) and on (namespace, ensemble) last_over_time(zookeeper_backup_complete_until_timestamp_seconds[10m])
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 10800
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The backup of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} is not proved
          description: >-
            No replay has succeeded for at least {{ $value | humanizeDuration }}. A restore may fail, and old objects are not deleted.
          runbook_url: docs/runbooks/ZooKeeperBackupNotProved.md

      # A new shipper may find the gap before its first scrape.
      - alert: ZooKeeperBackupGap
        expr: |-
          (max by (namespace, ensemble) (
            (zookeeper_backup_gaps_total unless last_over_time(zookeeper_backup_gaps_total[1h] offset 1h))
            or increase(zookeeper_backup_gaps_total[1h])
            or last_over_time(zookeeper_operator_ensemble_condition{reason="Gap"}[1h])
          ) unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1) > 0
        labels: {severity: warning}
        annotations:
          summary: The backup of ZooKeeper ensemble {{ $labels.namespace }}/{{ $labels.ensemble }} has a gap
          description: >-
            The shipper has begun a new history, because transactions were missing or damaged. Some earlier points cannot be restored.
          runbook_url: docs/runbooks/ZooKeeperBackupGap.md
