# Each rule in calm and in trouble: `promtool test rules alerts_test.yml`. "1x20 0x40": 1 and 20 times more 1, then the same with 0.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: "RaftdNoLeader: node 3, which is not scraped, leads until 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_role{job="raftd", instance="a", role="leader"}', values: '0x60'}
      - {series: 'raftd_leader{job="raftd", instance="a"}', values: '3x20 0x40'}
      - {series: 'raftd_leader{job="raftd", instance="b"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdNoLeader", alertstate="firing"}', eval_time: 5m30s, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdNoLeader", alertstate="firing"}'
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdNoLeader", alertstate="firing", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdAllDown: all go after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'up{job="raftd", instance="a"}', values: '1x20 0x40'}
      - {series: 'up{job="raftd", instance="b"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdAllDown", alertstate="firing"}', eval_time: 5m30s, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdAllDown", alertstate="firing"}'
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdAllDown", alertstate="firing", severity="critical"}', value: 1}]

  - name: "RaftdNodeDown: one goes after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'up{job="raftd", instance="a"}', values: '1x20 0x40'}
      - {series: 'up{job="raftd", instance="b"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdNodeDown", alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdNodeDown", alertstate="firing"}'
        eval_time: 6m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdNodeDown", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdNoReserve: of five voters, two go after 5 minutes; a learner counts for nothing"
    interval: 15s
    input_series:
      - {series: 'raftd_role{job="raftd", instance="a", role="leader"}', values: '1x140'}
      - {series: 'raftd_role{job="raftd", instance="a", role="follower"}', values: '0x140'}
      - {series: 'raftd_role{job="raftd", instance="b", role="follower"}', values: '1x140'}
      - {series: 'raftd_role{job="raftd", instance="c", role="follower"}', values: '1x140'}
      - {series: 'raftd_role{job="raftd", instance="d", role="follower"}', values: '1x20 stale'}
      - {series: 'raftd_role{job="raftd", instance="e", role="follower"}', values: '1x20 stale'}
      - {series: 'raftd_role{job="raftd", instance="f", role="learner"}', values: '1x140'}
      - {series: 'raftd_voters{job="raftd", instance="a"}', values: '5x140'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdNoReserve", alertstate="firing"}', eval_time: 19m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdNoReserve", alertstate="firing"}'
        eval_time: 21m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdNoReserve", alertstate="firing", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdNotReady: a node is no longer ready after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_ready{job="raftd", instance="a"}', values: '1x20 0x40'}
      - {series: 'raftd_ready{job="raftd", instance="b"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdNotReady", alertstate="firing"}', eval_time: 7m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdNotReady", alertstate="firing"}'
        eval_time: 7m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdNotReady", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdLeaderFlapping: a new leader every minute from 20 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_leader_changes_total{job="raftd", instance="a"}', values: '1x80 1+0.25x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdLeaderFlapping", alertstate="firing"}', eval_time: 19m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdLeaderFlapping", alertstate="firing"}'
        eval_time: 30m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdLeaderFlapping", alertstate="firing", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdLeaderFlapping: three changes are not more than three"
    interval: 17s
    input_series:
      - {series: 'raftd_leader_changes_total{job="raftd", instance="a"}', values: '1x80 2x8 3x8 4x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdLeaderFlapping"}', eval_time: 30m, exp_samples: []}

  - name: "RaftdMemberSilent: node 3 is silent from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_peer_last_contact_seconds{job="raftd", instance="a", peer="2"}', values: '0.05x60'}
      - {series: 'raftd_peer_last_contact_seconds{job="raftd", instance="a", peer="3"}', values: '0.05x20 0+15x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdMemberSilent", alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdMemberSilent", alertstate="firing"}'
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdMemberSilent", alertstate="firing", instance="a", peer="3", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdMemberBehind: node 3 falls behind from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_peer_lag_entries{job="raftd", instance="a", peer="2"}', values: '3x80'}
      - {series: 'raftd_peer_lag_entries{job="raftd", instance="a", peer="3"}', values: '3x20 20000x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdMemberBehind", alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdMemberBehind", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdMemberBehind", alertstate="firing", instance="a", peer="3", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdDiskSlow: every write takes a second from 10 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="0.002048"}', values: '0+10x40 400x120'}
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="0.262144"}', values: '0+10x40 400x120'}
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="1.048576"}', values: '0+10x160'}
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="+Inf"}', values: '0+10x160'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskSlow", alertstate="firing"}', eval_time: 15m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskSlow", alertstate="firing"}'
        eval_time: 25m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskSlow", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdDiskStalled: a disk stalls for a moment after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_disk_stalled{job="raftd", instance="a"}', values: '0x20 1 0x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing"}'
        eval_time: 6m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdDiskStalled: a write takes two seconds after 5 minutes, between two scrapes"
    interval: 15s
    input_series:
      - {series: 'raftd_disk_stalled{job="raftd", instance="a"}', values: '0x60'}
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="1.048576"}', values: '0+7x20 146+7x40'}
      - {series: 'raftd_disk_write_duration_seconds_count{job="raftd", instance="a"}', values: '0+7x20 147+7x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing"}'
        eval_time: 6m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]
      - {expr: 'ALERTS{alertname="RaftdDiskStalled", alertstate="firing"}', eval_time: 9m, exp_samples: []}

  - name: "RaftdDiskStalled: neither a burst of fast writes half an hour after a slow one, nor a restart"
    interval: 17s  # Prometheus extrapolates only if a window does not begin with a sample.
    input_series:
      - {series: 'raftd_disk_write_duration_seconds_bucket{job="raftd", instance="a", le="1.048576"}', values: '10x120 5010+5000x10 0+7x20'}
      - {series: 'raftd_disk_write_duration_seconds_count{job="raftd", instance="a"}', values: '10 11x119 5011+5000x10 0+7x20'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="RaftdDiskStalled"}[35m])', eval_time: 42m, exp_samples: []}

  - name: "RaftdDiskFull: a disk is full after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_storage_full{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskFull", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskFull", alertstate="firing"}'
        eval_time: 5m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskFull", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdDiskUnwritable: a directory is not writable after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_storage_unwritable{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskUnwritable", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskUnwritable", alertstate="firing"}'
        eval_time: 5m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskUnwritable", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdFilesLost: a file is lost after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_storage_files_lost{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdFilesLost", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdFilesLost", alertstate="firing"}'
        eval_time: 5m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdFilesLost", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdDiskFilling: a disk fills from an hour on, 10 MiB each 15 seconds of 10 GiB"
    interval: 15s
    input_series:
      - {series: 'raftd_storage_free_bytes{job="raftd", instance="a"}', values: '10737418240x240 10737418240-10485760x320'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDiskFilling", alertstate="firing"}', eval_time: 60m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDiskFilling", alertstate="firing"}'
        eval_time: 120m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDiskFilling", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdStateNearlyFull, RaftdStateFull: 80 % after 5 minutes, and 100 % after 10; node b has no quota"
    interval: 15s
    input_series:
      - {series: 'raftd_state_bytes{job="raftd", instance="a"}', values: '799x20 800x19 1000x20'}
      - {series: 'raftd_state_max_bytes{job="raftd", instance="a"}', values: '1000x60'}
      - {series: 'raftd_state_full{job="raftd", instance="a"}', values: '0x40 1x20'}
      - {series: 'raftd_state_bytes{job="raftd", instance="b"}', values: '1000x60'}
      - {series: 'raftd_state_max_bytes{job="raftd", instance="b"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdStateNearlyFull", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdStateNearlyFull", alertstate="firing"}'
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdStateNearlyFull", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]
      - {expr: 'ALERTS{alertname="RaftdStateFull", alertstate="firing"}', eval_time: 8m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdStateFull", alertstate="firing"}'
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdStateFull", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdClientsFailing: requests fail for a minute, and on another node from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_clients_failing{job="raftd", instance="a"}', values: '0x3 1x3 0x40'}
      - {series: 'raftd_clients_failing{job="raftd", instance="b"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdClientsFailing", alertstate="firing"}', eval_time: 1m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="RaftdClientsFailing", alertstate="firing"}', eval_time: 7m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdClientsFailing", alertstate="firing"}'
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdClientsFailing", alertstate="firing", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdCommandsRejected: every second command is refused from 10 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_proposals_total{job="raftd", instance="a", outcome="done"}', values: '0+10x160'}
      - {series: 'raftd_proposals_total{job="raftd", instance="a", outcome="rejected"}', values: '0x40 0+10x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdCommandsRejected", alertstate="firing"}', eval_time: 12m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdCommandsRejected", alertstate="firing"}'
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdCommandsRejected", alertstate="firing", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdLimitReached: one connection is rejected after 5 minutes; commands that are too large do not count"
    interval: 15s
    input_series:
      - {series: 'raftd_limit_hits_total{job="raftd", instance="a", limit="connections", kind="node"}', values: '0x20 1x60'}
      - {series: 'raftd_limit_hits_total{job="raftd", instance="a", limit="command_bytes", kind="client"}', values: '0+1x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdLimitReached", alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdLimitReached", alertstate="firing"}'
        eval_time: 7m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdLimitReached", alertstate="firing", instance="a", job="raftd", kind="node", limit="connections", severity="warning"}', value: 1}]
      - {expr: 'ALERTS{alertname="RaftdLimitReached", alertstate="firing"}', eval_time: 12m, exp_samples: []}

  - name: "RaftdQueueLong: ten requests a second are refused from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_http_requests_overloaded_total{job="raftd", instance="a"}', values: '3x20 3+150x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdQueueLong", alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdQueueLong", alertstate="firing"}'
        eval_time: 7m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdQueueLong", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdStateDiverged: a state differs from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_state_diverged{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdStateDiverged", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdStateDiverged", alertstate="firing"}'
        eval_time: 5m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdStateDiverged", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdDivergenceAlarm: nobody knows whose state is right from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_divergence_alarm{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdDivergenceAlarm", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdDivergenceAlarm", alertstate="firing"}'
        eval_time: 5m30s
        exp_samples: [{labels: 'ALERTS{alertname="RaftdDivergenceAlarm", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdSnapshotsFail: a snapshot fails after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_snapshots_failed_total{job="raftd", instance="a"}', values: '2x20 3x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdSnapshotsFail", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdSnapshotsFail", alertstate="firing"}'
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdSnapshotsFail", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdEvenVoters: four voters from 10 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_voters{job="raftd", instance="a"}', values: '3x40 4x400'}
      - {series: 'raftd_voters{job="raftd", instance="b"}', values: '3x40 4x400'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdEvenVoters", alertstate="firing"}', eval_time: 65m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdEvenVoters", alertstate="firing"}'
        eval_time: 75m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdEvenVoters", alertstate="firing", job="raftd", severity="warning"}', value: 1}]
    alert_rule_test:
      - alertname: RaftdEvenVoters
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: raftd, severity: warning}
            exp_annotations:
              findings: even_voters
              summary: "raftd: 4 voters, an even number"
              description: "Add a voter, or remove one: one voter fewer tolerates as many failures."

  - name: "RaftdMixedVersions: one node is another version from 10 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_build_info{job="raftd", instance="a", version="1.0.0"}', values: '1x440'}
      - {series: 'raftd_build_info{job="raftd", instance="b", version="1.0.0"}', values: '1x40 stale'}
      - {series: 'raftd_build_info{job="raftd", instance="b", version="1.1.0"}', values: '_x40 1x400'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdMixedVersions", alertstate="firing"}', eval_time: 65m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdMixedVersions", alertstate="firing"}'
        eval_time: 75m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdMixedVersions", alertstate="firing", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdTwoClusters: one node is of another cluster from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_node_info{job="raftd", instance="a", node="1", cluster="aa", machine="hashmap"}', values: '1x80'}
      - {series: 'raftd_node_info{job="raftd", instance="b", node="2", cluster="", machine="hashmap"}', values: '1x20 stale'}
      - {series: 'raftd_node_info{job="raftd", instance="b", node="2", cluster="bb", machine="hashmap"}', values: '_x20 1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdTwoClusters", alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdTwoClusters", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdTwoClusters", alertstate="firing", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdCertificateExpires: 14 days and 10 minutes are left at the beginning"
    interval: 15s
    input_series:
      - {series: 'raftd_tls_certificate_expires_seconds{job="raftd", instance="a"}', values: '1210200x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdCertificateExpires", alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdCertificateExpires", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdCertificateExpires", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdTokenFileInvalid: a typing mistake after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_token_file_invalid{job="raftd", instance="a"}', values: '0x20 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdTokenFileInvalid", alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdTokenFileInvalid", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdTokenFileInvalid", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdTokensDiffer: a change misses node 2 after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="a", member="1"}', values: '0x80'}
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="a", member="2"}', values: '0x20 1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing"}'
        eval_time: 17m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing", job="raftd", member="2", severity="warning"}', value: 1}]

  - name: "RaftdTokensDiffer: a new leader takes over after 8 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="a", member="2", bundle_host="db2"}', values: '1x32 stale'}
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="b", member="2", bundle_host="db2"}', values: '_x40 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdTokensDiffer", alertstate="firing", job="raftd", member="2", severity="warning"}', value: 1}]

  - name: "A change takes 8 minutes, and ends with a restart of the leader"
    interval: 15s
    input_series:
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="a", member="1", bundle_host="db1"}', values: '1x32 stale'}
      - {series: 'raftd_member_tokens_differ{job="raftd", instance="b", member="1", bundle_host="db1"}', values: '_x35 0x40'}
    promql_expr_test:
      - {expr: 'count(ALERTS{member!="", alertstate="pending"})', eval_time: 8m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'ALERTS{member!=""}', eval_time: 10m, exp_samples: []}

  - name: "RaftdTimersLate: timers fall behind from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'raftd_timer_lateness_seconds{job="raftd", instance="a"}', values: '0x19 0+15x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdTimersLate", alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdTimersLate", alertstate="firing"}'
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdTimersLate", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdAuditFails: a line is lost after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_audit_failures_total{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdAuditFails", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdAuditFails", alertstate="firing"}'
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdAuditFails", alertstate="firing", instance="a", job="raftd", severity="critical"}', value: 1}]

  - name: "RaftdBackupFails: one fails after 5 minutes"
    interval: 15s
    input_series:
      - {series: 'raftd_backups_failed_total{job="raftd", instance="a"}', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdBackupFails", alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdBackupFails", alertstate="firing"}'
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdBackupFails", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]

  - name: "RaftdFilesRunOut: files run out from 5 minutes on"
    interval: 15s
    input_series:
      - {series: 'process_open_fds{job="raftd", instance="a"}', values: '40x20 900x60'}
      - {series: 'process_max_fds{job="raftd", instance="a"}', values: '1024x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="RaftdFilesRunOut", alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'ALERTS{alertname="RaftdFilesRunOut", alertstate="firing"}'
        eval_time: 11m
        exp_samples: [{labels: 'ALERTS{alertname="RaftdFilesRunOut", alertstate="firing", instance="a", job="raftd", severity="warning"}', value: 1}]
