# Three nodes with TLS. From the top of the tree:
#
#     make certs && sudo chown -R 8001 certs          # an authority and three nodes, to try it; 8001 is the user in the image
#     docker compose -p raftd-tls -f server/package/docker-compose.tls.yml up -d --build
#     curl --retry 5 --retry-all-errors --cacert certs/ca.pem https://localhost:8001/v1/status
#
# Each node sees only its own key, and the certificate of the authority. --insecure: no passwords; the ports are open on this machine's loopback
# address only.
x-node: &node
  image: raftd
  pull_policy: never
  command: >-
    --listen 0.0.0.0:8001 --insecure
    --cluster 1=https://node1:8001,2=https://node2:8001,3=https://node3:8001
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

# Compose passes these variables from the shell, or from the file .env beside this one, to the nodes. It ignores all others.
x-options: &options {
  RAFTD_MACHINE, RAFTD_LOG_LEVEL, RAFTD_LOG_FORMAT, RAFTD_REPLACE, RAFTD_HEARTBEAT, RAFTD_ELECTION_TIMEOUT, RAFTD_SNAPSHOT_ENTRIES,
  RAFTD_ALLOW_HOST, RAFTD_ALLOW_ORIGIN, RAFTD_MAX_COMMAND_BYTES, RAFTD_MAX_QUERY_BYTES, RAFTD_MAX_NDJSON_BYTES, RAFTD_MAX_CONNECTIONS,
  RAFTD_PREFER_HTTP2, RAFTD_IDLE_TIMEOUT, RAFTD_MAX_QUEUED_BYTES, RAFTD_MAX_QUEUED_COMMANDS, RAFTD_CACHE_BYTES,
  RAFTD_MAX_STATE_BYTES, RAFTD_MAX_TXN_OPS}

x-environment: &environment
  <<: *options
  RAFTD_TLS_CERT: /certs/node.pem
  RAFTD_TLS_KEY: /certs/node.key
  RAFTD_TLS_CA: /certs/ca.pem
  RAFTCTL_ENDPOINTS: https://node1:8001,https://node2:8001,https://node3:8001
  RAFTCTL_TLS_CA: /certs/ca.pem

services:
  node1:
    <<: *node
    build: ../..
    environment:
      <<: *environment
      RAFTD_ID: 1
      RAFTD_CLIENT_URL: https://localhost:8001
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["node1:/var/lib/raftd", "../../certs/node1:/certs:ro"]
  node2:
    <<: *node
    environment:
      <<: *environment
      RAFTD_ID: 2
      RAFTD_CLIENT_URL: https://localhost:8002
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["node2:/var/lib/raftd", "../../certs/node2:/certs:ro"]
  node3:
    <<: *node
    environment:
      <<: *environment
      RAFTD_ID: 3
      RAFTD_CLIENT_URL: https://localhost:8003
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["node3:/var/lib/raftd", "../../certs/node3:/certs:ro"]

volumes:
  node1:
  node2:
  node3:
