# The etcd services of Milvus, Patroni and APISIX, with raftd in the lines `image:`. VOLUMES is a folder of the test.
x-patroni: &patroni
  image: raftd
  environment:
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
    ETCD_INITIAL_CLUSTER_STATE: new
    ETCD_INITIAL_CLUSTER_TOKEN: tutorial
    ETCD_UNSUPPORTED_ARCH: arm64

services:
  milvus:
    image: raftd
    environment:
      - ETCD_AUTO_COMPACTION_MODE=revision
      - ETCD_AUTO_COMPACTION_RETENTION=1000
      - ETCD_QUOTA_BACKEND_BYTES=4294967296
      - ETCD_SNAPSHOT_COUNT=50000
    volumes:
      - ${VOLUMES}/milvus:/etcd
    command: etcd -advertise-client-urls=http://127.0.0.1:2379 -listen-client-urls http://0.0.0.0:2379 --data-dir /etcd
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      interval: 2s
      retries: 30

  etcd1:
    <<: *patroni
    command: etcd --name etcd1 --initial-advertise-peer-urls http://etcd1:2380
  etcd2:
    <<: *patroni
    command: /usr/local/bin/etcd --name etcd2 --initial-advertise-peer-urls http://etcd2:2380
  etcd3:
    <<: *patroni
    entrypoint: /usr/local/bin/etcd
    command: --name etcd3 --initial-advertise-peer-urls http://etcd3:2380

  apisix:
    image: raftd
    volumes:
      - apisix:/bitnami/etcd
    environment:
      ETCD_ENABLE_V2: "true"
      ALLOW_NONE_AUTHENTICATION: "yes"
      ETCD_ADVERTISE_CLIENT_URLS: http://apisix:2379

  secured:
    image: raftd
    volumes:
      - secured:/bitnami/etcd
    environment:
      ETCD_ROOT_PASSWORD: secret

volumes:
  apisix:
  secured:
