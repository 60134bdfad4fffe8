#include "server/machine/hashmap/hashmap_timers.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

static struct pair *pair_with_ttl(unsigned key, uint64_t expires_ms) {
    char text[16];
    const struct hashmap_ttl_head head = {.expires_ms = expires_ms};
    int size = snprintf(text, sizeof text, "%05u", key);
    return pair_create_headed(text, (size_t)size, (struct json_span){"1", 1}, &head, sizeof head);
}

/* Checks that no parent expires after its children, and that each pair records its position. */
static void assert_heap_invariant(const struct hashmap_expiry *queue) {
    for (size_t i = 0; i < queue->count; i++) {
        const struct hashmap_ttl_head *head = pair_head(queue->heap[i].pair);
        ck_assert_uint_eq(head->position, i);
        ck_assert_uint_eq(head->expires_ms, queue->heap[i].expires_ms);
        ck_assert_uint_ge(queue->heap[i].expires_ms, queue->heap[i == 0 ? 0 : (i - 1) / 2].expires_ms);
    }
}

START_TEST(pairs_expire_in_order_after_arbitrary_removals) {
    enum { PAIRS = 2000 };
    struct hashmap_expiry queue = {0};
    struct pair *pairs[PAIRS];
    uint64_t seed = 31 + (uint64_t)_i;
    for (unsigned i = 0; i < PAIRS; i++) {
        pairs[i] = pair_with_ttl(i, 1 + draw(&seed) % 300);
        hashmap_expiry_add(&queue, pairs[i]);
    }
    assert_heap_invariant(&queue);
    for (unsigned i = 0; i < PAIRS; i += 3) {
        hashmap_expiry_remove(&queue, pairs[i]);
        assert_heap_invariant(&queue);
    }
    ck_assert_uint_eq(queue.count, PAIRS - (PAIRS + 2) / 3);
    uint64_t last_ms = 0;
    const struct pair *last = NULL;
    while (queue.count > 0) {
        const struct hashmap_expiry_item first = queue.heap[0];
        ck_assert(first.expires_ms > last_ms ||
                  (first.expires_ms == last_ms && pair_compare(first.pair->bytes, first.pair->key_size, last) > 0));
        last_ms = first.expires_ms;
        last = first.pair;
        hashmap_expiry_remove(&queue, first.pair);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        pair_release(pairs[i]);
    }
    hashmap_expiry_clear(&queue);
}
END_TEST

START_TEST(moved_timers_come_in_the_order_of_their_slots_across_lanes) {
    enum { PAIRS = 101 };
    struct hashmap_timers timers = {0};
    struct pair *pairs[PAIRS]; /* By their final slot. */
    for (unsigned i = 0; i < PAIRS; i++) {
        pairs[i] = pair_with_ttl(PAIRS - i, (i * 37) % PAIRS);
        hashmap_timers_add(&timers, pairs[i]);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        const unsigned slot = (i * 59) % PAIRS;
        hashmap_timers_move(&timers, pairs[slot], slot % HASHMAP_TIMER_LANES, slot);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        struct timer_place first = {0};
        hashmap_timers_find_first(&timers, UINT32_MAX, &first);
        ck_assert(first.item.pair == pairs[i] && first.item.expires_ms == i);
        ck_assert_uint_eq(hashmap_timers_remove(&timers, pairs[i]).lane, i % HASHMAP_TIMER_LANES);
        pair_release(pairs[i]);
    }
    ck_assert(timers.count == 0 && timers.occupied == 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, moved_timers_come_in_the_order_of_their_slots_across_lanes);
    tcase_add_loop_test(tcase, pairs_expire_in_order_after_arbitrary_removals, 0, 5);
}

CHECK_MAIN(add_tests)
