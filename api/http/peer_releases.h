/* Rejects the requests of nodes that run a release before the previous one (server/base/level.h). Such a node may not keep
 * the rules that this one relies on: a leader before 0.5.0 can apply a forwarded write twice.
 *
 * A node names its release in User-Agent, except on its connections for AppendEntries. It opens those only after a request
 * with that field, so a sender stays rejected until it names a newer release. */
#ifndef RAFTD_PEER_RELEASES_H
#define RAFTD_PEER_RELEASES_H

#include "server/common/problem.h"
#include "server/peers/message.h"

/* Zero-initialize to begin. */
struct peer_releases {
    /* The incarnations whose last User-Agent was too old. An ID would not do: a stray node may have that of a member. */
    char outdated[RAFT_MEMBERS_MAX][STORAGE_INCARNATION_SIZE + 1];
    size_t count;
};

/* Returns false with a problem if the sender must be rejected. `agent` is the request's User-Agent, or nullptr. */
bool peer_releases_check(struct peer_releases *releases, const struct message_address *address, const char *agent,
                         struct problem *out_problem);

#endif
