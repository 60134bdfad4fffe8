/* etcd's v3 API on top of the state machine `etcd`. It is served over gRPC, and as JSON under `/v3` (and the older prefixes
 * `/v3beta` and `/v3alpha`), together with `/version`, `/health` and `/livez`.
 *
 * The state machine parses the requests and writes most of the responses. This module adds the header fields that differ
 * between nodes: cluster, member and term. A JSON request waits at most GATEWAY_TIMEOUT_MS for a leader, because clients
 * give up and retry soon after that. If it has found no leader by then, it never takes effect.
 *
 * A cluster that was restored or recovered from another cluster's state must not continue that cluster's revisions: clients
 * have seen them, and they may mean something else here. So the state records its cluster ID, and the first request that
 * finds a foreign ID waits until the state is adopted (server/machine/etcd/store.h). This happens only if an earlier
 * version created the cluster; this version adopts the state at once (server/bootstrap/new_cluster.h). */
#ifndef RAFTD_API_ETCD_GATEWAY_H
#define RAFTD_API_ETCD_GATEWAY_H

#include "api/http/extension_api.h"

enum {
    GATEWAY_TIMEOUT_MS = 2400, /* Below Patroni's default 2.5 s per attempt with two nodes. */
    GATEWAY_PROGRESS_MS = 5000 /* Idle time until a progress notification, as kubeadm sets it in etcd. */
};

/* The etcd version that is reported to clients. The version of a cluster has no patch level. */
#define GATEWAY_VERSION         "3.5.24"
#define GATEWAY_CLUSTER_VERSION "3.5.0"

extern const struct extension_api gateway_api;

#endif
