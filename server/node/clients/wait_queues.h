/* The leader's queues of waiting writes, one for each key (server/node/waiter.h). They are not replicated.
 *
 *     join ---> WAITING --- first whose condition holds ---> GRANTED --- done ---> removed
 *                |   ^                                          |
 *      over, or  |   | an equal command joins                   | leave, or no news in time
 *         leave  v   |                                          |
 *                VACANT <---------------------------------------+
 *
 * A vacant place is skipped. It lets a client wait in short rounds, and so notice a frozen node, without going to the
 * end of the queue. The waiters of a node that does not respond are passed over, and keep their places. */
#ifndef RAFTD_WAIT_QUEUES_H
#define RAFTD_WAIT_QUEUES_H

#include "server/peers/wait_notice.h"
#include "server/raft/raft.h"

struct node;
struct wait_queue;

constexpr uint64_t WAIT_QUEUES_VACANT_MS = 10000;
constexpr size_t WAIT_QUEUES_VACANT_BYTES_MAX = 8 * 1024 * 1024; /* Beyond this, a place is not kept. */

struct wait_queues {
    struct wait_queue *list;    /* Owned; the queues that have a place. */
    struct wait_queue *changed; /* A stack of those that may have a waiter to grant. */
    void *by_key;               /* A table (server/base/table.h) of the queues. */
    void *by_waiter;            /* A table of the places that are not vacant. */
    void *vacant;               /* A table of the others, by their commands. */
    size_t place_count;
    size_t waiter_count; /* The places that are not vacant. */
    size_t vacant_bytes;
    uint64_t next_number;
    uint64_t sweep_ms; /* When to check the deadlines next. */

    /* A wait ends only after a linearizable read that began after its deadline, since a deposed leader's state is old. */
    uint64_t read_ticket; /* 0: no read is in progress. */
    uint64_t read_begun_ms;
    uint64_t confirmed_ms; /* The start of the last read that has succeeded. */
};

/* Drops all places. */
void wait_queues_clear(struct node *node);
/* Handles a join, a done or a leave of a waiter at the node `from`. */
void wait_queues_receive(struct node *node, raft_node_id from, const struct wait_notice *notice);
/* Report that the key, or any key, has changed. These do not read the state. */
void wait_queues_on_change(struct wait_queues *queues, struct json_span key);
void wait_queues_on_invalidated(struct wait_queues *queues);
/* Posts the grants, and ends the waits that are over. The node must not be busy. */
void wait_queues_turn(struct node *node);

void wait_queues_check_invariants(const struct wait_queues *queues);

#endif
