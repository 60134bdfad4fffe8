/* Lets a conditional write wait until its condition holds, in order of arrival at the leader.
 * See docs/architecture.md, "Writes that wait".
 *
 * The write stays at the node that has received it, and only its condition goes to the leader's queue of that key. The
 * leader grants one waiter of a key at a time. The caller then proposes the write like any other, and leaves the queue. So
 * waiting has no effect, and a wrong grant costs only a write whose condition fails.
 *
 *     the client's node    --- join, done, leave --->    the leader
 *     clients/waiters.h    <------ grant, over ------    clients/wait_queues.h */
#ifndef RAFTD_NODE_WAITER_H
#define RAFTD_NODE_WAITER_H

#include "server/machine/key_condition.h"
#include "server/node/node.h"

struct node_waiter;

struct node_waiting_write {
    struct key_condition condition; /* Its bytes must outlive the waiter. */
    struct json_span command;       /* An equal command gets the place that this one has left without effect. */
    const struct origin *origin;    /* Must outlive the waiter; may be nullptr. A retry of an applied command is granted. */
    uint32_t wait_ms;               /* From 1 to NODE_TIMEOUT_MAX_MS. */
    struct node_wait wait;          /* The time beyond `wait_ms` in which the leader must decide. */
};

/* Receives PROBLEM_NONE for a grant, and PROBLEM_CONDITION_FAILED if the leader has ended the wait. No problem has an
 * unknown outcome. */
typedef void (*node_wait_done)(void *context, const struct problem *problem);

/* Queues a write. The state machine must have a key source. `done` is called once, in a later turn, unless the waiter
 * leaves first. */
struct node_waiter *node_join_queue(struct node *node, const struct node_waiting_write *write, node_wait_done done,
                                    void *context);
/* Frees the waiter. Call it once for each waiter, at any time. After a grant, the next one waits for this call. */
void node_leave_queue(struct node *node, struct node_waiter *waiter, bool has_taken_effect);

#endif
