# One node of a cluster on several hosts: the same file on each, and a file .env beside it with the settings of that host.
#
#     ID=1                                     # another one on each host
#     RAFTD_ADVERTISE=https://10.0.0.1:8001    # this host
#     RAFTD_JOIN=https://10.0.0.2:8001         # the next host
#     RAFTD_MACHINE=etcd                       # optional: any variable of x-options
#
# The folder secrets/ beside this file has the files tokens, node.pem, node.key and trusted.pem of the host's bundle, which user 8001 can read
# (docs/containers.md#three-hosts). The folder is mounted, not the files: a container does not see when a mounted file is replaced.
#
# With these settings, an empty node waits. Only the start that creates the cluster gets its list, on each host:
#
#     RAFTD_JOIN= RAFTD_CLUSTER=1=https://10.0.0.1:8001,2=https://10.0.0.2:8001,3=https://10.0.0.3:8001 docker compose up -d

# Compose passes these variables from the shell, or from the file .env beside this one, to the nodes. It ignores all others.
# `make docs` writes the list.
x-options: &options {
  RAFTD_ADVERTISE, RAFTD_CLIENT_URL, RAFTD_MACHINE, RAFTD_JOIN, RAFTD_DISCOVER, RAFTD_EXPECT, RAFTD_LEARNER, RAFTD_REPLACE,
  RAFTD_RESTORE, RAFTD_HEARTBEAT, RAFTD_ELECTION_TIMEOUT, RAFTD_SNAPSHOT_ENTRIES, RAFTD_BACKUP_EVERY, RAFTD_BACKUP_KEEP,
  RAFTD_LOG_LEVEL, RAFTD_LOG_FORMAT, RAFTD_TOKENS_OPTIONAL, RAFTD_AUDIT_LOG, RAFTD_AUDIT_WRITES, RAFTD_ALLOW_HOST,
  RAFTD_ALLOW_ORIGIN, RAFTD_TLS_OPTIONAL, RAFTD_PREFER_HTTP2, RAFTD_MAX_COMMAND_BYTES, RAFTD_MAX_TXN_OPS, RAFTD_MAX_STATE_BYTES,
  RAFTD_HISTORY_BYTES, RAFTD_NODES_PER_HOST, RAFTD_MAX_QUERY_BYTES, RAFTD_MAX_NDJSON_BYTES, RAFTD_MAX_HEADER_BYTES,
  RAFTD_MAX_CONNECTIONS, RAFTD_IDLE_TIMEOUT, RAFTD_MAX_QUEUED_BYTES, RAFTD_MAX_QUEUED_COMMANDS, RAFTD_CACHE_BYTES}

services:
  raftd:
    image: raftd:${VERSION:-latest}
    pull_policy: never # Built on each host by `make image`, or brought there with `docker save` and `docker load`.
    command: --id ${ID:?another one on each host} --listen 0.0.0.0:8001 --advertise ${RAFTD_ADVERTISE:?the URL of this host, as in docs/containers.md}
    environment:
      <<: *options
      RAFTD_CLUSTER: # Not for .env: hosts that have all lost their volumes would create an empty cluster.
      RAFTD_TOKEN_FILE: /secrets/tokens
      RAFTD_BACKUP_DIR: /backups
      # To run without TLS, .env sets these three to nothing, and has RAFTD_INSECURE=true.
      RAFTD_TLS_CERT: ${RAFTD_TLS_CERT-/secrets/node.pem}
      RAFTD_TLS_KEY: ${RAFTD_TLS_KEY-/secrets/node.key}
      RAFTD_TLS_CA: ${RAFTD_TLS_CA-/secrets/trusted.pem}
      RAFTD_INSECURE:
      RAFTCTL_ENDPOINTS: ${RAFTCTL_ENDPOINTS:-localhost:8001}
      RAFTCTL_TLS_CA: ${RAFTD_TLS_CA-/secrets/trusted.pem}
    healthcheck:
      test: [CMD, raftd, health, --ready]
      interval: 5s
      timeout: 24h # The check ends after 5 s, unless a long start makes progress.
      retries: 3
      start_period: 2m # A service starts its program twice.
    restart: unless-stopped
    stop_grace_period: 2m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["8001:8001"]
    volumes: ["data:/var/lib/raftd", "${BACKUPS_MOUNT:-backups}:/backups", "./secrets:/secrets:ro"]

volumes:
  data:
  backups:
