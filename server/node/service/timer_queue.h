/* The order of the timers in a leader's draft: those of the applied state, and those that unapplied entries have set.
 *
 * The draft and the state have separate pairs for the same timer. Once its entry is applied, the state's pair takes over
 * the place of the draft's. */
#ifndef RAFTD_TIMER_QUEUE_H
#define RAFTD_TIMER_QUEUE_H

#include "server/machine/service/draft.h"

enum {
    TIMER_LANE_NEW,
    TIMER_LANE_TAKEN,     /* Timers that are running, or that an unapplied entry ends or replaces. */
    TIMER_LANE_FAILED,    /* Timers that have failed, by the time of their next attempt. */
    TIMER_LANE_DELAYED,   /* Failed timers that the quarantine has delayed, so that other retries can pass them. */
    TIMER_LANE_OPERATIONS /* The first of the lanes for failing operations (timer_backoff.h). */
};

/* Zero-initialise before use. */
struct timer_queue {
    struct service_state *state; /* Borrowed: the state of the draft. */
    struct hashmap_timers unapplied;
    struct pair **pairs; /* Owned, with a reference each: the pairs of `unapplied`, in the order of their entries. */
    size_t count;
    size_t capacity;
};

void timer_queue_clear(struct timer_queue *queue);
/* Prepares the queue for a new draft of this state. Timers whose entries were lost are due again. */
void timer_queue_begin(struct timer_queue *queue, struct service_state *state);
/* Takes the timers that were added to the draft since the last call. */
void timer_queue_take_new(struct timer_queue *queue, struct draft *draft);
/* Drops the pairs that the state has by now. After entries were applied, call it before the functions below. */
void timer_queue_drop_applied(struct timer_queue *queue);

/* Returns the first timer that is neither taken nor in the set of lanes `skipped`. If there is none, the place has no pair,
 * and the time UINT64_MAX. The draft may have replaced the timer. */
struct timer_place timer_queue_find_first(const struct timer_queue *queue, uint32_t skipped);
void timer_queue_move(struct timer_queue *queue, const struct pair *pair, unsigned lane, uint64_t slot_ms);
size_t timer_queue_count_taken(const struct timer_queue *queue);
/* Returns the set of lanes that have timers. */
uint32_t timer_queue_get_occupied(const struct timer_queue *queue);
/* Returns the index of the entry that has set a timer. */
uint64_t timer_queue_get_index(const struct timer_queue *queue, const struct pair *pair);

#endif
