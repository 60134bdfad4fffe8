/* Decides whether a record in this node's table of sessions may be the response to a retry, outside the log.
 *
 * A record counts if its result is confirmed, the client is permitted, and the request can no longer take effect.
 * Without the last condition, the table could drop the key after the response, and the request would be applied again. */
#ifndef RAFTD_NODE_RETRIES_H
#define RAFTD_NODE_RETRIES_H

#include "server/node/node.h"

/* A request with an idempotency key or a session, whose outcome the log does not deliver. */
struct retry {
    const struct origin *origin;
    struct json_span command; /* May be empty in a session. */
    bool is_rejected; /* It has entered no log. The caller must bring the table up to date with a linearizable read. */

    /* Otherwise it was forwarded, and the response was lost: */
    raft_term term;         /* The only term in which the request can be appended. */
    raft_index first_index; /* The lowest index at which the request can be committed; 0 if that is not known. */
    bool is_settled;        /* This node has applied or rejected the request, as the leader of `term`. */
};

enum retry_verdict {
    RETRY_FOUND,  /* The stored outcome is the response. */
    RETRY_ABSENT, /* The request never takes effect, and the table has no outcome for its client. */
    RETRY_UNKNOWN
};

/* Returns the verdict. Sets `out_outcome` only for RETRY_FOUND; its result is borrowed until the next entry is applied. */
enum retry_verdict retries_find_outcome(const struct node *node, const struct retry *retry,
                                        struct message_outcome *out_outcome);
/* Returns true if waiting will not change RETRY_UNKNOWN for a request of `term`. */
bool retries_is_final(const struct node *node, raft_term term);
/* Returns true if the table would keep a command with this origin from the state machine. */
bool node_is_known_retry(const struct node *node, const struct origin *origin);

#endif
