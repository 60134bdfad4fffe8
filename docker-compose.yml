# Three nodes, each with its own volume: docker compose up -d, then http://localhost:8001/ (or 8002, 8003). More: docs/containers.md
# server/package/resize.sh 5 grows the cluster, and resize.sh 3 shrinks it again. The nodes may start in any order, and their addresses may
# change: they call each other by name.
x-node: &node
  image: raftd
  pull_policy: never # It is built here, not in a registry.
  # --insecure: no passwords. The nodes reach each other on the network of this file, and from this machine only its loopback address is open
  # (see ports). Before you change the ports, use tokens: server/package/docker-compose.host.yml.
  command: >-
    --listen 0.0.0.0:8001 --insecure
    --cluster 1=http://node1:8001,2=http://node2:8001,3=http://node3:8001
  healthcheck: # Healthy: clients can use it. So depends_on waits for a cluster that serves.
    test: [CMD, raftd, health, --ready]
    interval: 5s
    timeout: 24h # The check ends after 5 s, unless a long start makes progress.
    retries: 3
    start_period: 30s
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# In .env, each variable may name a directory of this machine, such as ./backups, to mount in place of the volume.
x-backups: &backups ${BACKUPS_MOUNT:-backups}:/backups
x-secrets: &secrets ${SECRETS_MOUNT:-secrets}:/secrets:ro

# Compose passes these variables from the shell, or from the file .env beside this one, to the nodes. It ignores all others.
# `make docs` writes the list.
x-options: &options {
  RAFTD_MACHINE, RAFTD_REPLACE, RAFTD_HEARTBEAT, RAFTD_ELECTION_TIMEOUT, RAFTD_SNAPSHOT_ENTRIES, RAFTD_BACKUP_DIR,
  RAFTD_BACKUP_EVERY, RAFTD_BACKUP_KEEP, RAFTD_LOG_LEVEL, RAFTD_LOG_FORMAT, RAFTD_TOKEN_FILE, RAFTD_TOKENS_OPTIONAL,
  RAFTD_AUDIT_LOG, RAFTD_AUDIT_WRITES, RAFTD_ALLOW_HOST, RAFTD_ALLOW_ORIGIN, RAFTD_PREFER_HTTP2, RAFTD_MAX_COMMAND_BYTES,
  RAFTD_MAX_TXN_OPS, RAFTD_MAX_STATE_BYTES, RAFTD_MAX_QUERY_BYTES, RAFTD_MAX_NDJSON_BYTES, RAFTD_MAX_HEADER_BYTES,
  RAFTD_MAX_CONNECTIONS, RAFTD_IDLE_TIMEOUT, RAFTD_MAX_QUEUED_BYTES, RAFTD_MAX_QUEUED_COMMANDS, RAFTD_CACHE_BYTES}

# RAFTD_REPLACE=true docker compose up -d --no-deps node2 replaces a node whose volume is lost.
services:
  node1:
    <<: *node
    build: . # Once, for all nodes.
    environment:
      <<: *options
      RAFTD_ID: 1
      RAFTD_RESTORE: # A file in /backups. server/package/restore.sh FILE copies it there, and sets this.
      RAFTD_CLIENT_URL: http://localhost:8001
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["node1:/var/lib/raftd", *backups, *secrets]
  node2:
    <<: *node
    environment:
      <<: *options
      RAFTD_ID: 2
      RAFTD_CLIENT_URL: http://localhost:8002
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["node2:/var/lib/raftd", *backups, *secrets]
  node3:
    <<: *node
    environment:
      <<: *options
      RAFTD_ID: 3
      RAFTD_CLIENT_URL: http://localhost:8003
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["node3:/var/lib/raftd", *backups, *secrets]

  # These run only after server/package/resize.sh 5. They join the running cluster, so they are not in the list of --cluster.
  node4:
    <<: *node
    profiles: [node4]
    command: --listen 0.0.0.0:8001 --insecure --advertise http://node4:8001 --join http://node1:8001
    environment:
      <<: *options
      RAFTD_ID: 4
      RAFTD_CLIENT_URL: http://localhost:8004
    ports: ["127.0.0.1:8004:8001"]
    volumes: ["node4:/var/lib/raftd", *backups, *secrets]
  node5:
    <<: *node
    profiles: [node5]
    command: --listen 0.0.0.0:8001 --insecure --advertise http://node5:8001 --join http://node1:8001
    environment:
      <<: *options
      RAFTD_ID: 5
      RAFTD_CLIENT_URL: http://localhost:8005
    ports: ["127.0.0.1:8005:8001"]
    volumes: ["node5:/var/lib/raftd", *backups, *secrets]

volumes:
  node1:
  node2:
  node3:
  node4:
  node5:
  backups:
  secrets:
