# Rules on etcd's series. metrics_test.py evaluates them with promtool, on the scrapes of a real cluster.
groups:
  - name: etcd-series
    rules:
      - alert: NoLeader
        expr: min by (instance) (etcd_server_has_leader) < 1
        for: 1m
      - alert: QuotaNear
        expr: sum by (instance) (etcd_mvcc_db_total_size_in_bytes) > 0.95 * sum by (instance) (etcd_server_quota_backend_bytes)
      - alert: MemberUnreachable
        expr: count(sum by (To) (increase(etcd_network_peer_sent_failures_total[10m])) > 0)
      - alert: CallsFail
        expr: sum by (grpc_method) (increase(grpc_server_handled_total{grpc_code="Unavailable"}[10m])) > 0
