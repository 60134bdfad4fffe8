#include "server/machine/etcd/checkpoints.h"

#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/snapshot.h"
#include "server/machine/etcd/store.h"
#include "tests/support/short_form.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

enum { KEYS = 500, CHANGES = 3 * CHECKPOINTS_DISTANCE + 1000, READS = 40 };

static struct json_span key_of(uint64_t number) {
    static char text[8];
    return (struct json_span){text, (size_t)snprintf(text, sizeof text, "%03d", (int)(number % KEYS))};
}

/* Makes changes in transactions of one to three keys each. */
static void make_changes(struct store *store, uint64_t *random, size_t changes) {
    for (size_t done = 0; done < changes;) {
        store_begin(store);
        for (uint64_t i = draw(random) % 3 + 1; i > 0; i--) {
            struct json_span key = key_of(draw(random));
            if (draw(random) % 4 > 0) {
                store_put(store, key, key, 0);
            } else {
                store_delete(store, key);
            }
        }
        done += store->history.count - store->txn_start;
        store_end(store);
    }
}

static void check_equal(struct cow_tree *left, struct cow_tree *right, const struct key_range *range) {
    struct cow_cursor one = cow_cursor_seek(left, range->begin.data, range->begin.size, false);
    struct cow_cursor two = cow_cursor_seek(right, range->begin.data, range->begin.size, false);
    const struct pair *pair;
    do {
        pair = cow_cursor_next(&one);
        const struct pair *same = cow_cursor_next(&two);
        pair = pair != NULL && key_range_has(range, kv_key(pair)) ? pair : NULL;
        same = same != NULL && key_range_has(range, kv_key(same)) ? same : NULL;
        ck_assert((pair == NULL) == (same == NULL));
        if (pair != NULL) {
            ck_assert_int_eq(key_compare(kv_key(pair), kv_key(same)), 0);
            ck_assert_int_eq(kv_of(pair).mod_revision, kv_of(same).mod_revision);
        }
    } while (pair != NULL);
    cow_tree_clear(left);
    cow_tree_clear(right);
}

/* Compares reads of old revisions with and without checkpoints. */
static void check_views(const struct store *store, uint64_t *random) {
    ck_assert_uint_gt(store->checkpoints.count, 0);
    const int reads = is_short_form() ? READS / 8 : READS;
    for (int i = 0; i < reads; i++) {
        int64_t oldest = store->compacted > 1 ? store->compacted : 1;
        int64_t revision = oldest + (int64_t)(draw(random) % (uint64_t)(store->revision - oldest + 1));
        struct key_range range = key_range_of((struct json_span){"100", 3}, (struct json_span){"3", 1});
        struct cow_tree view = store_view(store, revision, &range);
        struct rewind plain = rewind_begin(NULL, &store->keys, &store->history, revision);
        while (plain.distance != 0) {
            rewind_continue(&plain, &store->history, revision, &range, &(struct work_budget){.limit = WORK_SLICE});
        }
        check_equal(&view, &plain.keys, &range);
    }
}

START_TEST(old_revisions_are_equal_with_and_without_checkpoints) {
    struct driver etcd = etcd_driver_at(2);
    struct store *store = etcd.state;
    uint64_t random = 7;
    make_changes(store, &random, CHANGES);
    ck_assert_uint_ge(store->checkpoints.count, 3);
    check_views(store, &random);
    /* Restoring a snapshot creates checkpoints too. */
    struct bytes snapshot = driver_snapshot(&etcd);
    struct driver other = etcd_driver();
    ck_assert(driver_restore(&other, snapshot.data, snapshot.size, SIZE_MAX));
    ck_assert_uint_ge(((struct store *)other.state)->checkpoints.count, 3);
    check_views(other.state, &random);
    store_compact(store, store->revision / 2);
    check_views(store, &random);
    make_changes(store, &random, CHANGES);
    check_views(store, &random);
    bytes_free(&snapshot);
    driver_destroy(&other);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(checkpoints_cover_the_whole_history) {
    struct driver etcd = etcd_driver_at(2);
    struct store *store = etcd.state;
    uint64_t random = 7;
    make_changes(store, &random, store_limits(store)->changes + CHANGES);
    ck_assert_uint_eq(store->history.count, store_limits(store)->changes);
    ck_assert_uint_ge(store->checkpoints.count, store->history.count / CHECKPOINTS_DISTANCE - 1);
    driver_destroy(&etcd);
}
END_TEST

static void put_new_keys(struct store *store, int count) {
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%07d", i);
        store_begin(store);
        store_put(store, json_span_of(key), json_span_of(""), 0);
        store_end(store);
    }
}

START_TEST(little_memory_trades_checkpoints_for_the_work_of_queries) {
    enum { DENSE_COUNT = 10 };
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    struct store *store = etcd.state;
    checkpoints_fit(512 << 20);
    put_new_keys(store, DENSE_COUNT * CHECKPOINTS_DISTANCE);
    checkpoints_fit(UINT64_MAX);
    ck_assert_uint_eq(store->checkpoints.count, 7); /* Four up to 200,000 keys, and then one for each third more. */
    ck_assert_uint_gt(store_budget(store, false).work.limit, WORK_REQUEST_MAX);
    ck_assert_uint_eq(store_budget(store, true).work.limit, WORK_REQUEST_MAX);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(large_put_frees_much_of_a_compacted_history) {
    static const char value[4 << 20];
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    struct store *store = etcd.state;
    put_new_keys(store, CHECKPOINTS_DISTANCE);
    put_new_keys(store, CHECKPOINTS_DISTANCE / 2);
    store_compact(store, store->revision);
    ck_assert_uint_gt(store->garbage.count, 0);
    store_begin(store);
    store_put(store, json_span_of("large"), (struct json_span){value, sizeof value}, 0);
    store_end(store);
    ck_assert_uint_eq(store->garbage.count, 0);
    ck_assert_uint_le(store->history.block_count, 2);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, little_memory_trades_checkpoints_for_the_work_of_queries);
    tcase_add_test(tcase, large_put_frees_much_of_a_compacted_history);
    tcase_add_test(tcase, old_revisions_are_equal_with_and_without_checkpoints);
    tcase_add_test(tcase, checkpoints_cover_the_whole_history);
}

CHECK_MAIN(add_tests)
