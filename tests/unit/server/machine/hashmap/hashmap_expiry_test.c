#include "server/machine/hashmap/hashmap_expiry.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

static struct pair *mortal(unsigned key, uint64_t expires_ms) {
    char text[16];
    const struct hashmap_life life = {.expires_ms = expires_ms};
    int size = snprintf(text, sizeof text, "%05u", key);
    return pair_create_headed(text, (size_t)size, (struct json_span){"1", 1}, &life, sizeof life);
}

/* Each parent is due before its children, and each pair knows its place. */
static void look_over(const struct hashmap_dues *dues) {
    for (size_t i = 0; i < dues->count; i++) {
        const struct hashmap_life *life = pair_head(dues->heap[i].pair);
        ck_assert_uint_eq(life->place, i);
        ck_assert_uint_eq(life->expires_ms, dues->heap[i].expires_ms);
        ck_assert_uint_ge(dues->heap[i].expires_ms, dues->heap[i == 0 ? 0 : (i - 1) / 2].expires_ms);
    }
}

START_TEST(what_is_due_comes_out_in_order_whatever_was_taken_out_between) {
    enum { PAIRS = 2000 };
    struct hashmap_dues dues = {0};
    struct pair *pairs[PAIRS];
    uint64_t seed = 31 + (uint64_t)_i;
    for (unsigned i = 0; i < PAIRS; i++) {
        pairs[i] = mortal(i, 1 + draw(&seed) % 300);
        hashmap_dues_add(&dues, pairs[i]);
    }
    look_over(&dues);
    for (unsigned i = 0; i < PAIRS; i += 3) {
        hashmap_dues_remove(&dues, pairs[i]);
        look_over(&dues);
    }
    ck_assert_uint_eq(dues.count, PAIRS - (PAIRS + 2) / 3);
    uint64_t last_ms = 0;
    const struct pair *last = NULL;
    while (dues.count > 0) {
        const struct hashmap_due first = dues.heap[0];
        ck_assert(first.expires_ms > last_ms ||
                  (first.expires_ms == last_ms && pair_compare(first.pair->bytes, first.pair->key_size, last) > 0));
        last_ms = first.expires_ms;
        last = first.pair;
        hashmap_dues_remove(&dues, first.pair);
    }
    for (unsigned i = 0; i < PAIRS; i++) {
        pair_release(pairs[i]);
    }
    hashmap_dues_clear(&dues);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, what_is_due_comes_out_in_order_whatever_was_taken_out_between, 0, 5);
}

CHECK_MAIN(add_tests)
