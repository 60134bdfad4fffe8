#include "server/machine/etcd/watcher_index.h"

#include "tests/unit/server/machine/etcd/etcd.h"

#include "server/base/work.h"
#include "server/machine/etcd/store.h"

#include <stdio.h>

/* A watcher with a name. All keys are one letter long. */
struct watch {
    struct etcd_watcher watcher;
    const char *name;
};

static struct watch watch_of(const char *name, const char *key, const char *end) {
    struct json_span range_end = end != NULL ? json_span_of(end) : (struct json_span){.data = "", .size = 1};
    return (struct watch){.name = name, .watcher.range = key_range_of(json_span_of(key), range_end)};
}

static int compare_names(const void *left, const void *right) {
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* Updates the index, and returns the ready watchers as " name:revision", sorted by name. */
static const char *ready_watchers(struct etcd_watcher_index *index, const void *state) {
    static char text[256];
    static char names[8][32];
    const char *order[8];
    size_t count = 0;
    struct etcd_watcher *watcher;
    etcd_watcher_index_update(index, state);
    while ((watcher = etcd_watcher_index_next(index)) != NULL) {
        ck_assert_uint_lt(count, 8);
        snprintf(names[count], sizeof names[count], " %s:%lld", ((struct watch *)watcher->owner)->name,
                 (long long)watcher->from);
        order[count] = names[count];
        count++;
    }
    qsort(order, count, sizeof *order, compare_names);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        strcat(text, order[i]);
    }
    return text;
}

static void put_key(struct driver *etcd, const char *key) {
    struct store *store = etcd->state;
    store_begin(store);
    store_put(store, json_span_of(key), json_span_of("value"), 0);
    store_end(store);
}

START_TEST(write_wakes_only_the_watchers_of_its_key) {
    struct driver etcd = etcd_driver();
    struct watch watches[] = {watch_of("one", "b", ""), watch_of("some", "b", "d"), watch_of("rest", "c", NULL),
                              watch_of("other", "x", "y"), watch_of("none", "d", "b")};
    enum { COUNT = sizeof watches / sizeof watches[0] };
    struct etcd_watcher_index index = {0};
    for (size_t i = 0; i < COUNT; i++) {
        watches[i].watcher.owner = &watches[i];
        etcd_watcher_index_add(&index, etcd.state, &watches[i].watcher, 2);
    }
    ck_assert_str_eq(ready_watchers(&index, etcd.state), "");
    put_key(&etcd, "a");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), "");
    ck_assert_int_eq(index.revision, 2);
    put_key(&etcd, "b");
    put_key(&etcd, "c");
    put_key(&etcd, "b");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " one:3 rest:4 some:3");
    put_key(&etcd, "b");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), "");
    etcd_watcher_index_add(&index, etcd.state, &watches[0].watcher, 7);
    etcd_watcher_index_remove(&index, &watches[3].watcher);
    put_key(&etcd, "b");
    put_key(&etcd, "x");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " one:7");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(lagging_watcher_is_ready_at_once_and_can_be_removed) {
    struct driver etcd = etcd_driver();
    struct etcd_watcher_index index = {0};
    struct watch first = watch_of("first", "b", "");
    struct watch second = watch_of("second", "c", "");
    struct watch third = watch_of("third", "d", "");
    first.watcher.owner = &first;
    second.watcher.owner = &second;
    third.watcher.owner = &third;
    put_key(&etcd, "a");
    etcd_watcher_index_add(&index, etcd.state, &first.watcher, 2);
    etcd_watcher_index_add(&index, etcd.state, &second.watcher, 1);
    etcd_watcher_index_add(&index, etcd.state, &third.watcher, 2);
    ck_assert_int_eq(first.watcher.from, 2);
    etcd_watcher_index_remove(&index, &second.watcher);
    etcd_watcher_index_remove(&index, &second.watcher);
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " first:2 third:2");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(watcher_waits_for_its_start_revision) {
    struct driver etcd = etcd_driver();
    struct etcd_watcher_index index = {0};
    struct watch watch = watch_of("watch", "b", "");
    watch.watcher.owner = &watch;
    etcd_watcher_index_add(&index, etcd.state, &watch.watcher, 4);
    put_key(&etcd, "b");
    put_key(&etcd, "b");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), "");
    ck_assert_int_eq(index.revision, 3);
    put_key(&etcd, "b");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " watch:4");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(compaction_wakes_watchers_that_may_have_missed_changes) {
    struct driver etcd = etcd_driver();
    struct etcd_watcher_index index = {0};
    struct watch watch = watch_of("watch", "b", "");
    struct watch later = watch_of("later", "b", "");
    watch.watcher.owner = &watch;
    later.watcher.owner = &later;
    etcd_watcher_index_add(&index, etcd.state, &watch.watcher, 2);
    etcd_watcher_index_add(&index, etcd.state, &later.watcher, 7);
    for (int i = 0; i < 4; i++) {
        put_key(&etcd, "a");
    }
    store_compact(etcd.state, 4);
    ((struct store *)etcd.state)->tail.begin = 3; /* As if the tail had reached its limit. */
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " watch:2");
    put_key(&etcd, "b");
    put_key(&etcd, "b");
    ck_assert_str_eq(ready_watchers(&index, etcd.state), " later:7");
    driver_destroy(&etcd);
}
END_TEST

/* -- Slices of work -- */

enum { MANY = 10000 };

/* Updates the index until it has caught up. Each watcher that wakes waits again at once. Returns their number. */
static size_t wake_in_slices(struct etcd_watcher_index *index, const struct store *store, int64_t from) {
    size_t woken = 0;
    size_t slices = 0;
    for (bool is_done = false; !is_done; slices++) {
        uint64_t before = work_done;
        is_done = etcd_watcher_index_update(index, store);
        ck_assert_uint_lt(work_done - before, WORK_SLICE + 2000);
        for (struct etcd_watcher *watcher; (watcher = etcd_watcher_index_next(index)) != NULL; woken++) {
            ck_assert(watcher->from == from);
            etcd_watcher_index_add(index, store, watcher, store->revision + 1);
        }
    }
    ck_assert(slices > 1 && slices < 100);
    ck_assert_int_eq(index->revision, store->revision);
    return woken;
}

/* With `_i`, the change has left the history. */
START_TEST(many_watchers_of_one_key_wake_once_in_several_slices) {
    static struct etcd_watcher watchers[MANY];
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    struct etcd_watcher_index index = {0};
    for (size_t i = 0; i < MANY; i++) {
        watchers[i] = watch_of("", "b", "").watcher;
        etcd_watcher_index_add(&index, store, &watchers[i], 2);
    }
    put_key(&etcd, "b");
    put_key(&etcd, "a");
    if (_i == 1) {
        store_compact(store, 3);
        store->tail.begin = 3;
    }
    ck_assert_uint_eq(wake_in_slices(&index, store, 2), MANY);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(update_continues_within_a_large_revision) {
    static char keys[MANY / 10][PAIR_KEY_SIZE_MAX / 2];
    static struct etcd_watcher watchers[MANY / 10];
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    struct etcd_watcher_index index = {0};
    for (size_t i = 0; i < MANY / 10; i++) {
        memcpy(keys[i], &i, sizeof i);
        watchers[i] = (struct etcd_watcher){.range.begin = {keys[i], sizeof keys[i]}};
        etcd_watcher_index_add(&index, store, &watchers[i], 2);
    }
    store_begin(store);
    for (size_t i = 0; i < MANY / 10; i++) {
        store_put(store, watchers[i].range.begin, json_span_of(""), 0);
    }
    store_end(store);
    ck_assert_uint_eq(wake_in_slices(&index, store, 2), MANY / 10);
    driver_destroy(&etcd);
}
END_TEST

/* An index that lagged would lose the deletion to the compaction, and wake all watchers to be cancelled. */
START_TEST(large_deletion_takes_one_update_and_spares_other_watchers) {
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    struct etcd_watcher_index index = {0};
    struct watch watches[] = {watch_of("other", "a", ""), watch_of("all", "k", "l"), watch_of("one", "k\x40\x40", ""),
                              watch_of("absent", "k\x20\x20x", "")};
    store_raise(store, MACHINE_LEVEL_EVENTS); /* For a longer history. */
    store_begin(store);
    for (uint32_t i = 0; i < 2 * HISTORY_TAIL_CHANGES_MAX; i++) {
        const char key[] = {'k', (char)(i >> 8), (char)i};
        store_put(store, (struct json_span){key, sizeof key}, json_span_of(""), 0);
    }
    store_end(store);
    for (size_t i = 0; i < sizeof watches / sizeof watches[0]; i++) {
        watches[i].watcher.owner = &watches[i];
        etcd_watcher_index_add(&index, store, &watches[i].watcher, 3);
    }
    store_begin(store);
    store_delete_range(store, &watches[1].watcher.range);
    store_end(store);
    work_slice = WORK_SLICE / 25; /* The same share as for a million keys. */
    const char *ready = ready_watchers(&index, store);
    work_slice = WORK_SLICE;
    ck_assert_str_eq(ready, " all:3 one:3");
    put_key(&etcd, "x");
    store_compact(store, 4);
    ck_assert_str_eq(ready_watchers(&index, store), "");
    driver_destroy(&etcd);
}
END_TEST

/* -- Comparison with a linear scan -- */

enum { RANDOM_WATCHES = 200, RANDOM_STEPS = 4000 };

START_TEST(random_watchers_agree_with_a_linear_scan) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz";
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    struct etcd_watcher_index index = {0};
    static struct etcd_watcher watchers[RANDOM_WATCHES];
    bool waits[RANDOM_WATCHES] = {false};
    memset(watchers, 0, sizeof watchers);
    uint64_t seed = (uint64_t)_i + 1;
    for (int step = 0; step < RANDOM_STEPS; step++) {
        size_t at = draw(&seed) % RANDOM_WATCHES;
        struct etcd_watcher *watcher = &watchers[at];
        if (waits[at]) {
            etcd_watcher_index_remove(&index, watcher);
        } else {
            struct json_span begin = {.data = letters + draw(&seed) % 26, .size = 1};
            struct json_span end = {.data = letters + draw(&seed) % 26, .size = draw(&seed) % 3 > 0};
            watcher->range = draw(&seed) % 50 == 0 ? key_range_of(begin, (struct json_span){.data = "", .size = 1})
                                                   : key_range_of(begin, end);
            etcd_watcher_index_add(&index, store, watcher, store->revision + 1);
        }
        waits[at] = !waits[at];
        if (draw(&seed) % 4 > 0) {
            continue;
        }
        struct json_span key = {.data = letters + draw(&seed) % 26, .size = 1};
        store_begin(store);
        store_put(store, key, key, 0);
        store_end(store);
        etcd_watcher_index_update(&index, store);
        size_t expected = 0;
        for (size_t i = 0; i < RANDOM_WATCHES; i++) {
            expected += waits[i] && key_range_has(&watchers[i].range, key);
        }
        while ((watcher = etcd_watcher_index_next(&index)) != NULL) {
            ck_assert(waits[watcher - watchers] && key_range_has(&watcher->range, key));
            ck_assert_int_eq(watcher->from, store->revision);
            waits[watcher - watchers] = false;
            expected--;
        }
        ck_assert_uint_eq(expected, 0);
    }
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, write_wakes_only_the_watchers_of_its_key);
    tcase_add_test(tcase, lagging_watcher_is_ready_at_once_and_can_be_removed);
    tcase_add_test(tcase, watcher_waits_for_its_start_revision);
    tcase_add_test(tcase, compaction_wakes_watchers_that_may_have_missed_changes);
    tcase_add_loop_test(tcase, many_watchers_of_one_key_wake_once_in_several_slices, 0, 2);
    tcase_add_test(tcase, update_continues_within_a_large_revision);
    tcase_add_test(tcase, large_deletion_takes_one_update_and_spares_other_watchers);
    tcase_add_loop_test(tcase, random_watchers_agree_with_a_linear_scan, 0, 5);
}

CHECK_MAIN(add_tests)
