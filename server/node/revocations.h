/* Keeps a request with a revoked token from taking effect after the revocation (docs/architecture.md, "Tokens").
 *
 * A node checks a request's credential whenever it appends or forwards the request: against its table, and against the
 * revocations that are only in its log. So a node that applies nothing, or is replaying its log, checks as well as any.
 *
 * A forwarded request has no credential. It states the index from which the follower's check covers no revocation, and the
 * leader rejects it if its own log has one there or later. The follower then receives that entry, and checks again.
 * That index is `unchecked_from`. It also covers sessions, changes of the tokens, transfers, forwarded queries, and changes
 * of the members until their first entry. A suspended node gets no result for a forwarded query until its own state has the
 * last revocation. A halted follower rejects commands, but forwards changes of the tokens. */
#ifndef RAFTD_REVOCATIONS_H
#define RAFTD_REVOCATIONS_H

#include "server/common/problem.h"
#include "server/raft/raft.h"
#include "server/sessions/token_entry.h"

struct node;
struct node_credential;

struct logged_revocation {
    raft_index index;
    bool is_withdrawal;
    struct token_hash hash;
};

struct revocations {
    /* Owned; the log's revocations and withdrawals, by index. Applied ones stay, because an older state may return. */
    struct logged_revocation *logged;
    size_t count;
    size_t capacity;
    raft_index last_logged; /* The last revocation among them; 0: none. */
    uint64_t changes;       /* Grows whenever one is added or truncated. */
};

void revocations_clear(struct revocations *revocations);
/* Records an entry of any type that has entered the log. The call may be repeated for the last entries. */
void revocations_on_logged(struct node *node, const struct raft_entry *entry);
/* Records that the log has lost the entries from index `from` on. */
void revocations_on_truncated(struct node *node, raft_index from);

/* Returns the index from which this node's checks may miss a revocation; at least 1. */
raft_index revocations_find_unchecked(const struct node *node);
/* Returns true if a request may go on. It has a credential, or a follower's `unchecked_from`, or neither. */
bool revocations_check(const struct node *node, const struct node_credential *credential, raft_index unchecked_from,
                       struct problem *out_problem);

#endif
