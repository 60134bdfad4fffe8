#include "server/machine/hashmap/hashmap_expiry.h"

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

START_TEST(the_first_items_are_listed_in_the_order_of_their_removal) {
    enum { PAIRS = 500 };
    struct hashmap_expiry queue = {0};
    struct hashmap_expiry_item items[PAIRS];
    uint64_t seed = 7 + (uint64_t)_i;
    for (unsigned i = 0; i < PAIRS; i++) {
        hashmap_expiry_add(&queue, pair_with_ttl((i * 37) % PAIRS, 1 + draw(&seed) % 50));
    }
    const uint64_t until_ms = draw(&seed) % 60;
    const size_t count_max = 1 + draw(&seed) % PAIRS;
    const size_t count = hashmap_expiry_list_first(&queue, until_ms, items, count_max);
    ck_assert_uint_le(count, count_max);
    for (size_t i = 0; queue.count > 0; i++) {
        const struct hashmap_expiry_item first = queue.heap[0];
        ck_assert(i < count ? items[i].pair == first.pair && first.expires_ms <= until_ms
                            : count == count_max || first.expires_ms > until_ms);
        hashmap_expiry_remove(&queue, first.pair);
        pair_release(first.pair);
    }
    hashmap_expiry_clear(&queue);
}
END_TEST

START_TEST(moved_pairs_come_in_the_order_of_their_slots) {
    enum { PAIRS = 101 };
    struct hashmap_expiry queue = {0};
    struct pair *pairs[PAIRS]; /* By their final slot. */
    for (unsigned i = 0; i < PAIRS; i++) {
        pairs[i] = pair_with_ttl(PAIRS - i, (i * 37) % PAIRS);
        hashmap_expiry_add(&queue, pairs[i]);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        const unsigned slot = (i * 59) % PAIRS;
        hashmap_expiry_move(&queue, pairs[slot], slot);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        ck_assert(queue.heap[0].pair == pairs[i] && queue.heap[0].expires_ms == i);
        hashmap_expiry_remove(&queue, pairs[i]);
        pair_release(pairs[i]);
    }
    hashmap_expiry_clear(&queue);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, the_first_items_are_listed_in_the_order_of_their_removal, 0, 20);
    tcase_add_test(tcase, moved_pairs_come_in_the_order_of_their_slots);
    tcase_add_loop_test(tcase, pairs_expire_in_order_after_arbitrary_removals, 0, 5);
}

CHECK_MAIN(add_tests)
