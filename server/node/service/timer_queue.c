#include "server/node/service/timer_queue.h"

#include "server/base/memory.h"

#include <stdlib.h>

uint64_t timer_queue_get_index(const struct timer_queue *queue, const struct pair *pair) {
    return hashmap_modified(&queue->state->map.now, pair);
}

static bool is_applied(const struct timer_queue *queue, const struct pair *pair) {
    return timer_queue_get_index(queue, pair) <= queue->state->changed_index;
}

void timer_queue_clear(struct timer_queue *queue) {
    for (size_t i = 0; i < queue->count; i++) {
        pair_release(hashmap_timers_remove(&queue->unapplied, queue->pairs[i]).item.pair);
    }
    free(queue->pairs);
    queue->pairs = NULL;
    queue->count = queue->capacity = 0;
}

void timer_queue_begin(struct timer_queue *queue, struct service_state *state) {
    queue->state = state;
    timer_queue_drop_applied(queue);
    timer_queue_clear(queue);
    for (const struct hashmap_expiry *taken = &state->map.timers.lanes[TIMER_LANE_TAKEN]; taken->count > 0;) {
        timer_queue_move(queue, taken->heap[0].pair, TIMER_LANE_NEW, taken->heap[0].expires_ms);
    }
}

void timer_queue_take_new(struct timer_queue *queue, struct draft *draft) {
    for (size_t i = 0; i < draft->new_timer_count; i++) {
        struct pair *pair = draft->new_timers[i];
        if (draft_get(draft, (struct json_span){pair->bytes, pair->key_size}) == pair) {
            queue->pairs = memory_grow(queue->pairs, &queue->capacity, queue->count + 1, sizeof(struct pair *));
            queue->pairs[queue->count++] = pair_retain(pair);
            hashmap_timers_add(&queue->unapplied, pair);
        }
    }
    draft_drop_new_timers(draft);
}

/* Gives the place of a draft's pair to the state's, if the state has that timer. */
static void transfer_place(struct timer_queue *queue, const struct timer_place *place) {
    const struct pair *pair = place->item.pair;
    if (place->lane == TIMER_LANE_NEW && place->item.expires_ms == hashmap_timer_ms(pair)) {
        return;
    }
    const struct pair *applied = cow_tree_get(&queue->state->map.now.tree, pair->bytes, pair->key_size);
    if (applied != NULL && timer_queue_get_index(queue, applied) == timer_queue_get_index(queue, pair)) {
        timer_queue_move(queue, applied, place->lane, place->item.expires_ms);
    }
}

void timer_queue_drop_applied(struct timer_queue *queue) {
    size_t dropped = 0;
    for (; dropped < queue->count && is_applied(queue, queue->pairs[dropped]); dropped++) {
        const struct timer_place place = hashmap_timers_remove(&queue->unapplied, queue->pairs[dropped]);
        transfer_place(queue, &place);
        pair_release(place.item.pair);
    }
    if (dropped > 0) {
        queue->count -= dropped;
        memmove(queue->pairs, queue->pairs + dropped, queue->count * sizeof(struct pair *));
    }
}

struct timer_place timer_queue_find_first(const struct timer_queue *queue, uint32_t skipped) {
    const uint32_t lanes = ~(skipped | 1U << TIMER_LANE_TAKEN);
    struct timer_place first = {.item.expires_ms = UINT64_MAX};
    hashmap_timers_find_first(&queue->state->map.timers, lanes, &first);
    hashmap_timers_find_first(&queue->unapplied, lanes, &first);
    return first;
}

void timer_queue_move(struct timer_queue *queue, const struct pair *pair, unsigned lane, uint64_t slot_ms) {
    hashmap_timers_move(is_applied(queue, pair) ? &queue->state->map.timers : &queue->unapplied, pair, lane, slot_ms);
}

size_t timer_queue_count_taken(const struct timer_queue *queue) {
    return queue->state->map.timers.lanes[TIMER_LANE_TAKEN].count + queue->unapplied.lanes[TIMER_LANE_TAKEN].count;
}

uint32_t timer_queue_get_occupied(const struct timer_queue *queue) {
    return queue->state->map.timers.occupied | queue->unapplied.occupied;
}
