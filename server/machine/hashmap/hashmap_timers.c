#include "server/machine/hashmap/hashmap_timers.h"

#include <assert.h>

void hashmap_timers_clear(struct hashmap_timers *timers) {
    for (unsigned lane = 0; lane < HASHMAP_TIMER_LANES; lane++) {
        hashmap_expiry_clear(&timers->lanes[lane]);
    }
    *timers = (struct hashmap_timers){0};
}

static void count_timer(struct hashmap_timers *timers, unsigned lane) {
    timers->occupied |= 1U << lane;
    timers->count++;
}

void hashmap_timers_add(struct hashmap_timers *timers, struct pair *pair) {
    hashmap_expiry_add(&timers->lanes[0], pair);
    count_timer(timers, 0);
}

struct timer_place hashmap_timers_remove(struct hashmap_timers *timers, const struct pair *pair) {
    struct timer_place place = {0};
    while (!hashmap_expiry_find(&timers->lanes[place.lane], pair, &place.item)) {
        place.lane++;
        assert(place.lane < HASHMAP_TIMER_LANES);
    }
    struct hashmap_expiry *queue = &timers->lanes[place.lane];
    hashmap_expiry_remove(queue, pair);
    if (queue->count == 0) {
        hashmap_expiry_clear(queue); /* Otherwise each lane could keep the memory for all timers. */
        timers->occupied &= ~(1U << place.lane);
    }
    timers->count--;
    return place;
}

void hashmap_timers_move(struct hashmap_timers *timers, const struct pair *pair, unsigned lane, uint64_t slot_ms) {
    struct hashmap_expiry_item item = hashmap_timers_remove(timers, pair).item;
    item.expires_ms = slot_ms;
    hashmap_expiry_insert(&timers->lanes[lane], item);
    count_timer(timers, lane);
}

void hashmap_timers_find_first(const struct hashmap_timers *timers, uint32_t lanes, struct timer_place *inout_first) {
    for (uint32_t rest = lanes & timers->occupied; rest != 0; rest &= rest - 1) {
        const unsigned lane = (unsigned)__builtin_ctz(rest);
        const struct hashmap_expiry_item *item = &timers->lanes[lane].heap[0];
        if (inout_first->item.pair == NULL || hashmap_expiry_is_before(item, &inout_first->item)) {
            *inout_first = (struct timer_place){*item, lane};
        }
    }
}
