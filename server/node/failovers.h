/* Records the steps of the last failover, that is, the last leader change that was not a leadership transfer, as this node
 * saw them and by its own clock. GET /v1/failover merges the records of all members. The record stays in memory until the
 * next failover and is purely diagnostic. */
#ifndef RAFTD_FAILOVERS_H
#define RAFTD_FAILOVERS_H

#include "server/raft/raft.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

enum { FAILOVER_STEPS_MAX = 32 /* Beyond this, only the first and the last steps are kept. */ };

enum failover_step_kind {
    FAILOVER_CONTACT, /* The last message from the old leader, `node`. */
    FAILOVER_LED,     /* This node was the leader and lost leadership. */
    FAILOVER_ASKS,    /* This node requested pre-votes or votes. */
    FAILOVER_VOTES,   /* This node voted for `node`, possibly itself. */
    FAILOVER_LEADS,
    FAILOVER_FOLLOWS, /* This node follows the new leader, `node`. */
    FAILOVER_COMMITS, /* The new leader committed the first entry of its term. */
    FAILOVER_ANSWERS  /* The new leader responded to its first command. */
};
const char *failover_step_name(enum failover_step_kind kind);

struct failover_step {
    uint64_t at_ms;
    enum failover_step_kind kind;
    raft_term term;
    raft_node_id node; /* The other node involved; 0 if there is none. */
};

struct failover {
    raft_term term;      /* The new leader's term; 0 if there was no failover. */
    raft_node_id before; /* The old leader. */
    raft_node_id leader; /* The new leader. */
    size_t count;
    struct failover_step steps[FAILOVER_STEPS_MAX];
};

/* Zero-initialise to begin. */
struct failovers {
    struct failover last; /* The completed failover. Its first commit and response may still be added. */
    struct failover next; /* A failover that may be in progress. Its `before` is the last known leader. */
    uint64_t contact_ms;  /* The time of the last contact with the leader. */
    bool awaits_commit;
    bool awaits_response;
};

/* Records a message from the leader. */
void failovers_contact(struct node *node, raft_node_id leader);
/* Records the vote, if any, in a hard state that is about to be written. */
void failovers_hard_state(struct node *node, const struct raft_hard_state *state);
/* Records that the node responded to a command. */
void failovers_responded(struct node *node);
/* Records changes of role and leader. Call it at the end of a turn. `requested` is true if the election of `term` was
 * caused by a leadership transfer. */
void failovers_turn(struct node *node, enum raft_role role, raft_node_id leader, raft_term term, bool requested);

#endif
