# Alerts: critical is worth waking somebody, warning can wait until tomorrow. The job of the nodes is "raftd", one job for each cluster;
# alerts_test.yml tries each rule: `promtool test rules alerts_test.yml`.
# The annotation `findings` has the codes under which `raftd doctor` reports the same cause.
groups:
  - name: raftd
    rules:
      # Fires if there has been no leader for 30 s.
      - alert: RaftdNoLeader
        expr: max by (job) (raftd_leader{job="raftd"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          findings: no_leader
          summary: "{{ $labels.job }}: there is no leader, so nothing can be written"
          description: "No majority of the voters can reach each other. Start the nodes that are down; /readyz of each node says what it waits for."

      # Fires if Prometheus has reached no node for 30 s.
      - alert: RaftdAllDown
        expr: absent(up{job="raftd"} == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          findings: member_silent
          summary: "No raftd node responds to Prometheus"
          description: "All nodes are down, or Prometheus cannot reach them, or they reject its token or certificate."

      # Fires if Prometheus has not reached a node for 1 minute.
      - alert: RaftdNodeDown
        expr: up{job="raftd"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          findings: member_silent
          summary: "{{ $labels.instance }} does not respond to Prometheus"
          description: "Start it, and look at its log: `journalctl -u raftd`. Writes continue while a majority of the voters is up."

      # Fires if for 15 minutes, one more failure would stop a cluster of three or more voters.
      - alert: RaftdNoReserve
        expr: |
          count by (job) (raftd_role{job="raftd", role=~"leader|follower|candidate|pre_candidate"} == 1)
            <= on (job) floor(max by (job) (raftd_voters{job="raftd"}) / 2) + 1
            and on (job) max by (job) (raftd_voters{job="raftd"}) > 2
        for: 15m
        labels: {severity: critical}
        annotations:
          findings: member_silent
          summary: "{{ $labels.job }}: {{ $value }} voters are up; if one more fails, nothing can be written"
          description: "Bring the others back, or replace them (docs/troubleshooting.md, \"When a node dies\")."

      # Fires if `/readyz` of a node has failed for 2 minutes.
      - alert: RaftdNotReady
        expr: raftd_ready{job="raftd"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          findings: not_ready
          summary: "{{ $labels.instance }} has no leader, has not caught up, or is halted"
          description: "`curl {{ $labels.instance }}/readyz` says why."

      # Fires if the leader changed more than 3 times in 15 minutes.
      - alert: RaftdLeaderFlapping
        expr: round(max by (job) (increase(raftd_leader_changes_total{job="raftd"}[15m]))) > 3
        labels: {severity: warning}
        annotations:
          findings: leader_changes
          summary: "{{ $labels.job }}: the leader changed {{ $value | humanize }} times within 15 minutes"
          description: "Nodes are overloaded, their disks slow, or the network between them loses packets. raftd_elections_total shows which nodes start elections; a longer --election-timeout helps on slow networks."

      # Fires if the leader has had no contact with a member for 90 s.
      - alert: RaftdMemberSilent
        expr: raftd_peer_last_contact_seconds{job="raftd"} > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          findings: member_silent member_without_contact
          summary: "Node {{ $labels.peer }} has not answered the leader for {{ $value | humanizeDuration }}"
          description: "It is down or cut off. Start it; if it will not come back, remove it: DELETE /v1/members/{{ $labels.peer }}."

      # Fires if a follower has lagged by more than 10,000 entries for 5 minutes.
      - alert: RaftdMemberBehind
        expr: raftd_peer_lag_entries{job="raftd"} > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          findings: member_behind
          summary: "Node {{ $labels.peer }} lacks {{ $value | humanize }} entries of the leader's log"
          description: "Its disk or network is too slow, or it is down. Meanwhile it does not count for the majority of new writes."

      # Fires if the 99th percentile of disk writes has been above 0.25 s for 10 minutes.
      - alert: RaftdDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(raftd_disk_write_duration_seconds_bucket{job="raftd"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          findings: disk_slow
          summary: "{{ $labels.instance }}: one in 100 synced writes takes more than {{ $value | humanizeDuration }}"
          description: "See which other program uses that disk. Every command waits for the disks of a majority."

      # The next rule subtracts first, because Prometheus extrapolates each `increase` by itself.
      # Fires if a disk completed no write for an election timeout, or took longer than a second for one.
      - alert: RaftdDiskStalled
        expr: |
          max_over_time(raftd_disk_stalled{job="raftd"}[2m]) == 1
            or increase((raftd_disk_write_duration_seconds_count{job="raftd"}
              - ignoring (le) raftd_disk_write_duration_seconds_bucket{job="raftd", le="1.048576"})[2m:15s]) > 0
        labels: {severity: critical}
        annotations:
          findings: disk_stalled disk_paused
          summary: "{{ $labels.instance }}: the disk completed no write for an election timeout, or one took longer than a second"
          description: "Look at the disk and the kernel's log. Until the disk has recovered, the node leads only if no other can."

      # Fires if a disk has no space for commands.
      - alert: RaftdDiskFull
        expr: raftd_storage_full{job="raftd"} == 1
        labels: {severity: critical}
        annotations:
          findings: disk_full
          summary: "{{ $labels.instance }}: no disk space for commands"
          description: "Free or add space; the node continues by itself. Commands are rejected (507) while the leader or a majority is out of disk space."

      # Fires if a node cannot write to its data directory, although the disk has space.
      - alert: RaftdDiskUnwritable
        expr: raftd_storage_unwritable{job="raftd"} == 1
        labels: {severity: critical}
        annotations:
          findings: disk_unwritable
          summary: "{{ $labels.instance }} cannot write to its data directory"
          description: "`raftctl doctor` names the error. Check the directory's owner, its permissions and its mount."

      # Fires if a node has lost a file that it needs to start.
      - alert: RaftdFilesLost
        expr: raftd_storage_files_lost{job="raftd"} == 1
        labels: {severity: critical}
        annotations:
          findings: files_deleted
          summary: "{{ $labels.instance }}: files were deleted or truncated, so it could not start again"
          description: "Do not restart it. Take a backup now: `raftctl snapshot save --consistency stale FILE`."

      # Fires if for 15 minutes, a disk has been filling at a rate that leaves it 6 hours.
      - alert: RaftdDiskFilling
        expr: predict_linear(raftd_storage_free_bytes{job="raftd"}[1h], 6 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          findings: disk_filling
          summary: "{{ $labels.instance }}: at this rate, the disk is full within six hours"
          description: "Add space, or see what fills it; raftd_storage_bytes is raftd's own part."

      # Fires if the state has had 80 % of its quota for 1 minute.
      - alert: RaftdStateNearlyFull
        expr: raftd_state_bytes{job="raftd"} / (raftd_state_max_bytes{job="raftd"} > 0) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          findings: state_nearly_full
          summary: "{{ $labels.instance }}: the state has {{ $value | humanizePercentage }} of its quota"
          description: "Delete data, or give each node more memory and a higher --max-state-bytes."

      # Fires if the state has reached its quota.
      - alert: RaftdStateFull
        expr: raftd_state_full{job="raftd"} == 1
        labels: {severity: critical}
        annotations:
          findings: state_full
          summary: "{{ $labels.instance }}: the state has reached its quota"
          description: "Commands that would grow the state are rejected (507). Delete data, or raise --max-state-bytes."

      # Fires if requests of clients have kept failing for 2 minutes.
      - alert: RaftdClientsFailing
        expr: max by (job) (raftd_clients_failing{job="raftd"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          findings: clients_failing
          summary: "{{ $labels.job }}: requests of clients keep failing"
          description: "raftd doctor names the cause and gives advice. raftd_client_requests_failed_total has the failures by code."

      # Fires if for 5 minutes, more than 5 % of the commands had the outcome `rejected` or `unknown`.
      - alert: RaftdCommandsRejected
        expr: |
          sum by (job) (rate(raftd_proposals_total{job="raftd", outcome=~"rejected|unknown"}[5m]))
            / sum by (job) (rate(raftd_proposals_total{job="raftd"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          findings: clients_failing
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of the commands are rejected or have an unknown outcome"
          description: "There is no leader, too much load (429), a full disk (507) or a timeout. The other alerts and the leader's log say which."

      # Fires if in the last 5 minutes, a node has turned clients away because it was at its capacity. For the queue, see `RaftdQueueLong`.
      - alert: RaftdLimitReached
        expr: increase(raftd_limit_hits_total{job="raftd", kind="node", limit!="queue"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          findings: limit_hit
          summary: "{{ $labels.instance }}: the limit {{ $labels.limit }} turns clients away"
          description: "{{ if $labels.option }}Raise {{ $labels.option }}. {{ end }}raftd doctor and the node's log give advice."

      # Fires if a node has rejected more than 1 request a second as overloaded for 1 minute.
      - alert: RaftdQueueLong
        expr: rate(raftd_http_requests_overloaded_total{job="raftd"}[1m]) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          findings: limit_hit
          summary: "{{ $labels.instance }}: {{ $value | humanize }} requests a second are rejected, because too many are queued (429)"
          description: "Clients send more than the disks of a majority or the state machine can take."

      # Fires if the state of a node differs from the majority's.
      - alert: RaftdStateDiverged
        expr: raftd_state_diverged{job="raftd"} == 1
        labels: {severity: warning}
        annotations:
          findings: diverged
          summary: "{{ $labels.instance }}: its state differs from the majority's"
          description: "A snapshot repairs it, and until then it serves no queries. The state machine is not deterministic, or memory is faulty; raftd doctor gives advice."

      # Fires if no majority agrees on a state.
      - alert: RaftdDivergenceAlarm
        expr: raftd_divergence_alarm{job="raftd"} == 1
        labels: {severity: critical}
        annotations:
          findings: divergence_alarm
          summary: "{{ $labels.job }}: states differ, and no majority agrees on one"
          description: "The cluster serves only stale reads. Start any voter that is down, or choose a state (docs/troubleshooting.md, \"When a node's state differs\"). The state machine is not deterministic, or memory is faulty."

      # Fires if a snapshot failed in the last hour.
      - alert: RaftdSnapshotsFail
        expr: increase(raftd_snapshots_failed_total{job="raftd"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          findings: snapshot_failed
          summary: "{{ $labels.instance }}: a snapshot could not be written"
          description: "Its log says why. Until a snapshot succeeds, the data directory grows."

      # Fires if the number of voters has been even for 1 hour.
      - alert: RaftdEvenVoters
        expr: max by (job) (raftd_voters{job="raftd"}) > 0 and max by (job) (raftd_voters{job="raftd"}) % 2 == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          findings: even_voters
          summary: "{{ $labels.job }}: {{ $value }} voters, an even number"
          description: "Add a voter, or remove one: one voter fewer tolerates as many failures."

      # Fires if nodes have run different versions for 1 hour.
      - alert: RaftdMixedVersions
        expr: count by (job) (count by (job, version) (raftd_build_info{job="raftd"})) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          findings: mixed_versions
          summary: "{{ $labels.job }}: nodes run {{ $value }} versions"
          description: "Finish the upgrade. raftd_build_info says which node runs which version."

      # Fires if nodes of the job have belonged to two clusters for 5 minutes.
      - alert: RaftdTwoClusters
        expr: count by (job) (count by (job, cluster) (raftd_node_info{job="raftd", cluster!=""})) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          findings: other_cluster
          summary: "{{ $labels.job }}: the nodes belong to {{ $value }} clusters"
          description: "Some were bootstrapped or restored separately. raftd_node_info says which node belongs to which cluster."

      # Fires if a service's oldest due timer has been a minute or more late for 5 minutes.
      - alert: RaftdTimersLate
        expr: raftd_timer_lateness_seconds{job="raftd"} >= 60
        for: 5m
        labels: {severity: warning}
        annotations:
          findings: timers_late
          summary: "{{ $labels.instance }}: a timer is {{ $value | humanizeDuration }} late"
          description: "Timers fail, fall due faster than their handlers run, or wait because the leader's clock is wrong. raftctl doctor names a timer that fails."

      # Fires if a certificate expires within 14 days.
      - alert: RaftdCertificateExpires
        expr: raftd_tls_certificate_expires_seconds{job="raftd"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          findings: certificate_expires
          summary: "{{ $labels.instance }}: its certificate expires within {{ $value | humanizeDuration }}"
          description: "With bundles, run `raftd-bundle --install` in the folder of secrets. Otherwise replace the file of --tls-cert; raftd reloads it automatically."

      # Fires if a node has been unable to load its token file for 5 minutes.
      - alert: RaftdTokenFileInvalid
        expr: raftd_token_file_invalid{job="raftd"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          findings: token_file_invalid
          summary: "{{ $labels.instance }} cannot load all of its token file, so it rejects some or all clients"
          description: "Correct the error that its log names. Until then the node cannot start again."

      # The next rule looks back 3 minutes, because a new leader has this metric only from its second scrape on.
      # Once it reports 0, the last value of the previous leader no longer counts.
      # Fires if a member has had another token file than the rest for 10 minutes.
      - alert: RaftdTokensDiffer
        expr: |
          max by (job, member) (last_over_time(raftd_member_tokens_differ{job="raftd"}[3m])) == 1
            unless on (job, member) raftd_member_tokens_differ{job="raftd"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          findings: tokens_differ
          summary: "Node {{ $labels.member }} has another token file than the rest, so some tokens work only on some nodes"
          description: "Find out which token file is current, and give it to all nodes. With bundles, run `raftd-bundle --install` in the folder of secrets. If the difference is intended, silence this alert."

      # Fires if lines of the audit log were lost.
      - alert: RaftdAuditFails
        expr: increase(raftd_audit_failures_total{job="raftd"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          findings: audit_failed
          summary: "{{ $labels.instance }}: lines of the audit log are lost"
          description: "The file of --audit-log cannot be written."

      # Fires if a backup failed in the last 15 minutes.
      - alert: RaftdBackupFails
        expr: increase(raftd_backups_failed_total{job="raftd"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          findings: backup_failed
          summary: "{{ $labels.instance }}: backups cannot be written"
          description: "Its log says why; look at the folder of --backup-dir."

      # Fires if a node has used 80 % of its file descriptors for 5 minutes.
      - alert: RaftdFilesRunOut
        expr: process_open_fds{job="raftd"} / process_max_fds{job="raftd"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          findings: few_descriptors
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of the file descriptors are in use"
          description: "Raise the limit (LimitNOFILE=), or lower --max-connections."
