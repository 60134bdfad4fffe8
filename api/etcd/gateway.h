/* etcd's v3 API: the calls, answers and errors that clients of etcd know, over the state machine `etcd`. By gRPC, and as
 * JSON below `/v3` (and the older names `/v3beta` and `/v3alpha`), with `/version` and `/health`.
 *
 * The machine reads requests as they were sent and writes most of the answers. What is added here differs between nodes:
 * cluster, member and term in each header. A request waits at most GATEWAY_TIMEOUT_MS for a leader, and then surely does
 * nothing: the clients of this interface give up, and repeat what they wanted, soon after that.
 *
 * A cluster that was founded on another one's state (restored or recovered) must not go on with that one's revisions, which
 * clients have seen and which may mean something else here. So the state says whose it is, and the first request that finds
 * another cluster's name there waits until the state was adopted (server/machine/etcd/store.h). That happens
 * only if an earlier version created the cluster: this one adopts the state at once (server/bootstrap/new_revisions.h). */
#ifndef RAFTD_API_GATEWAY_H
#define RAFTD_API_GATEWAY_H

#include "api/http/extension_api.h"

enum {
    GATEWAY_TIMEOUT_MS = 2400,    /* Below what Patroni gives one of two nodes. */
    GATEWAY_PROGRESS_MS = 5000,   /* Between two empty messages to a watch that wants them, as kubeadm sets etcd. */
    GATEWAY_LOST_ELECTIONS = 2,   /* Without a leader for so many election timeouts, a node leaves clients to the others. */
    GATEWAY_LEADERLESS_MS = 10000 /* After which a watch is told, and ended: another node may know more. */
};

/* What etcd this is like, for clients that look at the version. */
#define GATEWAY_VERSION "3.5.24"

extern const struct other_api gateway_api;

#endif
