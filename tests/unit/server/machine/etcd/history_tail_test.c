#include "server/machine/etcd/events.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include "server/base/memory.h"

#include <stdlib.h>

/* Puts the key "a" `count` times in one revision. */
static void put_many(struct store *store, size_t count, struct json_span value) {
    store_begin(store);
    for (size_t i = 0; i < count; i++) {
        store_put(store, json_span_of("a"), value, 0);
    }
    store_end(store);
}

/* Returns the revision with which a synced watch from `from` is cancelled, or 0. */
static int64_t find_cancellation(const struct store *store, int64_t from) {
    struct etcd_arena arena = {0};
    struct etcd_watch_create create = {.key = json_span_of("a")};
    const struct etcd_watch watch = {.create_request = &create, .from = from, .synced = true};
    struct etcd_changes changes = etcd_events_read(store, &watch, SIZE_MAX, &arena);
    ck_assert(changes.compact_revision != 0 || (changes.count > 0 && changes.list[0].revision == from));
    etcd_arena_free(&arena);
    return changes.compact_revision;
}

/* The loop's index chooses between one compaction and several. */
START_TEST(watch_is_cancelled_beyond_the_limit_of_changes) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    struct store *store = etcd.state;
    const size_t counts[] = {2, HISTORY_TAIL_CHANGES_MAX - 2, 1, 1};
    for (size_t i = 0; i < 4; i++) {
        put_many(store, counts[i], json_span_of(""));
        if (_i == 1 || i == 3) {
            store_compact(store, store->revision);
        }
    }
    ck_assert_int_eq(find_cancellation(store, 2), 5);
    ck_assert_int_eq(find_cancellation(store, 3), 0);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(watch_is_cancelled_beyond_the_limit_of_bytes) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    struct store *store = etcd.state;
    enum { SIZE = 1024 * 1024 };
    char *value = memory_zalloc(SIZE);
    for (int i = 0; i < HISTORY_TAIL_BYTES_MAX / SIZE + 2; i++) {
        put_many(store, 1, (struct json_span){value, SIZE});
    }
    free(value);
    store_compact(store, store->revision);
    ck_assert_uint_le(store->tail.changes.bytes, HISTORY_TAIL_BYTES_MAX);
    ck_assert_int_eq(find_cancellation(store, 3), store->revision);
    ck_assert_int_eq(find_cancellation(store, 4), 0);
    driver_destroy(&etcd);
}
END_TEST

/* Below level 3, a compaction drops the deletions of its own revision, so the tail ends before a gap. */
START_TEST(watch_never_skips_a_gap_after_the_tail) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LIMITS);
    struct store *store = etcd.state;
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, DELETE(KEY("YQ==")));
    store_compact(store, 3);
    ck_assert_int_eq(find_cancellation(store, 2), 4);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    store_compact(store, 5);
    ck_assert_int_eq(find_cancellation(store, 3), 5);
    ck_assert_int_eq(find_cancellation(store, 4), 0);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, watch_is_cancelled_beyond_the_limit_of_changes, 0, 2);
    tcase_add_test(tcase, watch_is_cancelled_beyond_the_limit_of_bytes);
    tcase_add_test(tcase, watch_never_skips_a_gap_after_the_tail);
}

CHECK_MAIN(add_tests)
