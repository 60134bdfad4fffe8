/* Chooses the timers that a leader runs, and handles their outcomes.
 *
 * A timer is a key whose value is a command. The entry with the command's effects also deletes the key, and names its base,
 * so the timer takes effect exactly once. A timer that fails gets no entry. The leader only postpones its item in the heap
 * of timers, which is no part of the replicated state. */
#ifndef RAFTD_TIMERS_H
#define RAFTD_TIMERS_H

#include "server/node/node.h"
#include "server/node/service/service_batch.h"

enum { TIMERS_ROUND_MAX = 500 };

struct timers {
    struct json_writer failed_key; /* The last timer that has failed. */
    uint64_t failed_modified;      /* The last change of its key; 0 if no timer has failed. */
    char error[NODE_FAILURE_SIZE];
};

/* The timers of one `prepare`. Their pairs are borrowed from the applied state. */
struct timer_round {
    struct service_batch *batch;
    const struct pair *pairs[TIMERS_ROUND_MAX];
    struct json_span commands[TIMERS_ROUND_MAX];
    size_t count;

    size_t done; /* The number of timers that have an outcome. */
    const struct pair *failed[TIMERS_ROUND_MAX];
    size_t failed_count;
    struct problem problem; /* The last failure. */
    struct json_writer key;
};

void timers_clear(struct timers *timers);
/* Returns true if a timer is due. Otherwise schedules a turn for the next one. */
bool timers_are_due(struct node *node);
/* Collects the due timers that the batch's draft still has, in the order of their times. A timer waits for the commands
 * that arrived before it fell due: none has waited longer than `waited_ms`. */
void timers_collect(struct node *node, uint64_t waited_ms, struct timer_round *round);
/* Runs some of the timers, and adds their entries to the batch. It does not use the node, like service_batch_prepare. */
void timers_prepare(struct timer_round *round, struct runner *runner);
/* Postpones the timers that have failed. If `problem` is set, that includes those whose entries were dropped. */
void timers_finish(struct node *node, struct timer_round *round, const struct problem *problem);
/* Writes the key and error of the last failed timer, if this node leads, and still has it. Otherwise writes "". */
void timers_describe_failure(const struct node *node, char out_text[NODE_FAILURE_SIZE]);

#endif
