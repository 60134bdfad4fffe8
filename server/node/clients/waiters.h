/* The writes that wait at this node (server/node/waiter.h), and the exchange of their notices with the leader's queues.
 * After each change of the leader, they join again in their order. */
#ifndef RAFTD_WAITERS_H
#define RAFTD_WAITERS_H

#include "server/node/waiter.h"

struct waiter_list {
    struct node_waiter *first;
    struct node_waiter *last;
};

struct waiters {
    /* Each waiter is owned by one of these. */
    struct waiter_list waiting;  /* In order of arrival. */
    struct waiter_list decided;  /* Their callbacks are due. */
    struct waiter_list notified; /* They have yet to leave. */
    void *by_id;                 /* A table (server/base/table.h) of all of them. */
    raft_node_id keeper;         /* The node that has their places in `term`; 0: none. */
    raft_term term;
    uint64_t sweep_ms; /* When to check the waiting ones next. */
};

void waiters_clear(struct node *node);
/* Call it after the turn has applied entries, and delivered the outcomes of writes and reads. */
void waiters_turn(struct node *node);
/* Handles a peer's MESSAGE_WAITERS. */
void waiters_receive(struct node *node, const struct message_request *request, uint64_t ticket);

#endif
