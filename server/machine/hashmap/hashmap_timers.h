/* The timers of a service, in several queues, or lanes. Each timer begins in lane 0, at its own time. Only a leader moves
 * timers (server/node/service/timer_queue.h), so their places are no part of the replicated state. */
#ifndef RAFTD_MACHINE_HASHMAP_TIMERS_H
#define RAFTD_MACHINE_HASHMAP_TIMERS_H

#include "server/machine/hashmap/hashmap_expiry.h"

enum { HASHMAP_TIMER_LANES = 32 }; /* A set of lanes is a uint32_t, with a bit for each. */

/* Zero-initialise before use. */
struct hashmap_timers {
    struct hashmap_expiry lanes[HASHMAP_TIMER_LANES];
    uint32_t occupied; /* The set of lanes that have timers. */
    size_t count;
};

struct timer_place {
    struct hashmap_expiry_item item;
    unsigned lane;
};

void hashmap_timers_clear(struct hashmap_timers *timers);
void hashmap_timers_add(struct hashmap_timers *timers, struct pair *pair);
/* Removes a timer. Returns the place that it had. */
struct timer_place hashmap_timers_remove(struct hashmap_timers *timers, const struct pair *pair);
/* Changes the lane of a timer, and the time by which it is ordered there. */
void hashmap_timers_move(struct hashmap_timers *timers, const struct pair *pair, unsigned lane, uint64_t slot_ms);
/* Replaces `inout_first` with the first timer in a set of lanes, if that is earlier, or if its pair is NULL. */
void hashmap_timers_find_first(const struct hashmap_timers *timers, uint32_t lanes, struct timer_place *inout_first);

#endif
