# Three nodes that run this folder's state machine, on 127.0.0.1:8001-8003: docker compose up --build
# After an edit, press Ctrl-C and repeat that command. The data stays until docker compose down --volumes.
x-node: &node
  build: .
  # --insecure: no tokens, so the ports below are open to this machine alone.
  command: >-
    --listen 0.0.0.0:8001 --insecure
    --cluster 1=http://node1:8001,2=http://node2:8001,3=http://node3:8001
  healthcheck:
    test: [CMD, raftd, health, --ready]
  restart: unless-stopped
  stop_grace_period: 2m # A node writes a snapshot when it stops, and edited code starts from that.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  node1:
    <<: *node
    environment:
      RAFTD_ID: 1
      RAFTD_CLIENT_URL: http://localhost:8001
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["node1:/var/lib/raftd"]
  node2:
    <<: *node
    environment:
      RAFTD_ID: 2
      RAFTD_CLIENT_URL: http://localhost:8002
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["node2:/var/lib/raftd"]
  node3:
    <<: *node
    environment:
      RAFTD_ID: 3
      RAFTD_CLIENT_URL: http://localhost:8003
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["node3:/var/lib/raftd"]

volumes:
  node1:
  node2:
  node3:
