# Identical nodes that find each other under the service's name. From the top of the tree:
#
#     docker compose -p raftd-scale -f server/package/docker-compose.scale.yml up -d --build
#     docker compose -p raftd-scale -f server/package/docker-compose.scale.yml port --index 1 raftd 8001
#
# NODES in the environment or in server/package/.env says how many (3). To change it later: server/package/scale.sh NODES, which writes that
# file. Do not start more than five empty nodes together, and later one or two at a time (docs/containers.md).

# Compose passes these variables from the shell, or from the file .env beside this one, to the nodes. It ignores all others.
x-options: &options {
  RAFTD_MACHINE, RAFTD_LOG_LEVEL, RAFTD_LOG_FORMAT, RAFTD_HEARTBEAT, RAFTD_ELECTION_TIMEOUT, RAFTD_SNAPSHOT_ENTRIES,
  RAFTD_ALLOW_HOST, RAFTD_ALLOW_ORIGIN, RAFTD_MAX_COMMAND_BYTES, RAFTD_MAX_QUERY_BYTES, RAFTD_MAX_NDJSON_BYTES, RAFTD_MAX_CONNECTIONS,
  RAFTD_PREFER_HTTP2, RAFTD_IDLE_TIMEOUT, RAFTD_MAX_QUEUED_BYTES, RAFTD_MAX_QUEUED_COMMANDS, RAFTD_CACHE_BYTES,
  RAFTD_MAX_STATE_BYTES, RAFTD_MAX_TXN_OPS}

services:
  raftd:
    build: ../..
    image: raftd
    pull_policy: never # It is built here, not in a registry.
    scale: ${NODES:-3}
    # --insecure: no passwords; the ports are open on this machine's loopback address only.
    command: --listen 0.0.0.0:8001 --insecure --discover raftd:8001 --expect 3
    environment: *options
    healthcheck:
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
    ports: ["127.0.0.1::8001"]
    # One for each container, kept by `stop`, `start` and `up`. After `down` the containers are new ones, with empty volumes.
    volumes: ["/var/lib/raftd"]
