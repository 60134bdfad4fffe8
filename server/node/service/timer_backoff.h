/* Decides which timers others may pass, and limits the time that their failures take.
 *
 * A timer may be passed if it has failed. All timers of an operation may be passed if three or more of its first attempts
 * in a row have failed, and have cost 3 s together. A few quick failures delay little, and a new leader takes every retry
 * for a first attempt. One failure is enough if the operation was already in quarantine, since each hang delays all later
 * timers by seconds. Such an operation has a lane of its own, so its timers keep their order, and a success restores their
 * places without moving them.
 *
 * After a failure, a lane rests for so long that all these lanes together take about a tenth of the time. But it gets
 * a round each second, since healthy timers may wait in it. After a hang, the quarantine leaves time to other work. */
#ifndef RAFTD_TIMER_BACKOFF_H
#define RAFTD_TIMER_BACKOFF_H

#include "server/node/service/timer_queue.h"

struct timer_lane {
    uint64_t operation_hash;
    unsigned failures; /* The operation's failed first attempts since its last success, up to three. */
    uint64_t cost_us;  /* The time that all of those have taken. */
    uint64_t rest_until_ms;
};

/* A timer's first attempt that has failed. */
struct timer_failure {
    struct json_span command;
    uint64_t cost_us;
    bool has_ended_process; /* It then costs as much as a hang. */
    bool was_quarantined;
};

/* Zero-initialise before use. */
struct timer_backoff {
    struct timer_lane lanes[HASHMAP_TIMER_LANES];
    uint32_t failing; /* The set of lanes that have `failures`. */
};

/* Returns the lane of the command's operation if that has failures, or else TIMER_LANE_NEW. */
unsigned timer_backoff_find_lane(const struct timer_backoff *backoff, struct json_span command);
/* Returns the set of lanes whose timers may be passed. */
uint32_t timer_backoff_find_passable(const struct timer_backoff *backoff);
/* Records a failure. It is ignored if other operations have all lanes, and these are `occupied`. */
void timer_backoff_record_failure(struct timer_backoff *backoff, const struct timer_failure *failure, uint32_t occupied);
void timer_backoff_record_success(struct timer_backoff *backoff, struct json_span command);
/* Lets the passable ones of these lanes rest, after a round with failures that began at `begun_ms`. */
void timer_backoff_begin_rest(struct timer_backoff *backoff, uint32_t lanes, uint32_t occupied, uint64_t begun_ms,
                              uint64_t cost_us);

#endif
