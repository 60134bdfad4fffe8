# Settings of all servers. Each server takes its name and addresses from its environment (PATRONI_NAME, ...).
# Only for a trial: PostgreSQL trusts every client on the containers' network. docs/patroni.md has passwords.
scope: postgres
etcd3:
  hosts: [raftd1:8001, raftd2:8001, raftd3:8001]
restapi:
  listen: 0.0.0.0:8008
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 5
    retry_timeout: 5
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
  initdb: [encoding: UTF8, data-checksums]
  pg_hba:
  - local all all trust
  - host all all all trust
  - host replication all all trust
postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/postgres
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /tmp/pgpass
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
    rewind: {username: rewinder}
  parameters:
    unix_socket_directories: /tmp
