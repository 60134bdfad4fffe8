/* Watches and snapshots at the compacted revision, at each feature level. */
#include "server/machine/etcd/watcher_index.h"
#include "server/machine/etcd/store.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#define WATCH_FROM(revision)       "{\"watch\":{\"create_request\":{" ALL "},\"from\":" revision "}}"
#define COMPACT(revision)          "{\"compaction\":{\"revision\":" revision "}}"
#define CANCELLED(revision, first) "{" HEADER(revision) ",\"compact_revision\":\"" first "\"}"
#define PUT_B_DELETE_A             TXN("\"success\":[{\"request_put\":{" KEY("Yg==") "}},{\"request_delete_range\":{" KEY("YQ==") "}}]")

/* Returns a store that was compacted at revision 3, which puts b and deletes a. */
static struct driver compacted_at_delete(uint32_t level) {
    struct driver etcd = etcd_driver_at(level);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, PUT_B_DELETE_A);
    driver_apply(&etcd, COMPACT("3"));
    return etcd;
}

static struct driver copy_by_snapshot(struct driver *etcd) {
    struct bytes snapshot = driver_snapshot(etcd);
    struct driver copy = etcd_driver();
    ck_assert_msg(driver_restore(&copy, snapshot.data, snapshot.size, 1000), "%s", copy.result.data);
    copy.index = etcd->index;
    bytes_free(&snapshot);
    return copy;
}

static void assert_same_snapshot(struct driver *left, struct driver *right) {
    struct bytes first = driver_snapshot(left);
    struct bytes second = driver_snapshot(right);
    ck_assert(bytes_equal(&first, &second));
    bytes_free(&first);
    bytes_free(&second);
}

START_TEST(watch_receives_the_whole_compacted_revision) {
    static const char events[] =
        "{" HEADER("3") ",\"changes\":[{\"revision\":\"3\",\"events\":["
                        "{\"kv\":{\"key\":\"Yg==\",\"create_revision\":\"3\",\"mod_revision\":\"3\",\"version\":\"1\"}},"
                        "{\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\",\"mod_revision\":\"3\"}}]}],\"next\":\"4\"}";
    struct driver etcd = compacted_at_delete(MACHINE_LEVEL_EVENTS);
    struct driver copy = copy_by_snapshot(&etcd);
    ck_assert_str_eq(driver_query(&etcd, WATCH_FROM("3")), events);
    ck_assert_str_eq(driver_query(&copy, WATCH_FROM("3")), events);
    ck_assert_str_eq(driver_query(&etcd, WATCH_FROM("2")), CANCELLED("3", "3"));
    driver_destroy(&copy);
    driver_destroy(&etcd);
}
END_TEST

/* The response names a revision at which a new watch succeeds: clients that resume there must not loop. */
START_TEST(watch_is_cancelled_if_an_older_level_dropped_a_delete) {
    struct driver etcd = compacted_at_delete((uint32_t)_i);
    for (int raised = 0; raised < 2; raised++) {
        struct driver copy = copy_by_snapshot(&etcd);
        ck_assert_str_eq(driver_query(&etcd, WATCH_FROM("3")), CANCELLED("3", "4"));
        ck_assert_str_eq(driver_query(&copy, WATCH_FROM("3")), CANCELLED("3", "4"));
        ck_assert_str_eq(driver_query(&copy, WATCH_FROM("2")), CANCELLED("3", "4"));
        ck_assert_ptr_nonnull(strstr(driver_query(&copy, WATCH_FROM("4")), "\"next\":\"4\""));
        ck_assert_ptr_nonnull(strstr(driver_query(&copy, RANGE(ALL ",\"revision\":3")), "\"count\":\"1\""));
        driver_destroy(&copy);
        etcd.machine->raise(etcd.state, MACHINE_LEVEL_EVENTS, ++etcd.index);
    }
    driver_apply(&etcd, DELETE(ALL));
    driver_apply(&etcd, COMPACT("4"));
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, WATCH_FROM("4")), "DELETE"));
    driver_destroy(&etcd);
}
END_TEST

/* The delete and the compaction are applied before the watchers are checked again. */
START_TEST(waiting_watcher_wakes_up_for_a_compacted_delete) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    struct etcd_watcher_index watchers = {0};
    struct etcd_watcher watcher = {.range = key_range_of(json_span_of("a"), json_span_of(""))};
    etcd_watcher_index_add(&watchers, etcd.state, &watcher, 3);
    driver_apply(&etcd, PUT_B_DELETE_A);
    driver_apply(&etcd, COMPACT("3"));
    etcd_watcher_index_update(&watchers, etcd.state);
    ck_assert_ptr_eq(etcd_watcher_index_next(&watchers), &watcher);
    ck_assert_int_eq(watcher.from, 3);
    driver_destroy(&etcd);
}
END_TEST

/* One node knows that the compaction dropped nothing; the other started from a snapshot, and does not. */
START_TEST(nodes_have_the_same_state_after_the_raise) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LIMITS);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, COMPACT("2"));
    struct driver copy = copy_by_snapshot(&etcd);
    etcd.machine->raise(etcd.state, MACHINE_LEVEL_EVENTS, ++etcd.index);
    copy.machine->raise(copy.state, MACHINE_LEVEL_EVENTS, ++copy.index);
    assert_same_snapshot(&etcd, &copy);
    driver_destroy(&copy);
    driver_destroy(&etcd);
}
END_TEST

/* The state that 0.2.0 wrote after: put a; a transaction that puts z and deletes all keys from y on; compact. */
START_TEST(snapshot_of_0_2_0_with_a_dropped_delete_opens) {
    static const char written[] = "raftdetc\0\0\0\2"
                                  "\0\0\0\0\0\0\0\3"
                                  "\0\0\0\0\0\0\0\3"
                                  "\0"
                                  "\0\0\0\0\0\0\0\1"
                                  "\0\1"
                                  "\0\0\0\0\0\0\0\1"
                                  "\0\0\0\0\0\0\0\2"
                                  "\0\0\0\0\0\0\0\2"
                                  "\0\0\0\0\0\0\0\1"
                                  "\0\0\0\0\0\0\0\0"
                                  "a1"
                                  "\0\0\0\0\0\0\0\1"
                                  "\0\0\0\0\0\0\0\3"
                                  "\0"
                                  "\0\1z"
                                  "\0\0\0\0\0\0\0\0"
                                  "\1"
                                  "\0\0\0\0\0\0\0\0"
                                  "\0\0\0\0\0\0\0\3";
    struct driver restored = etcd_driver();
    ck_assert_msg(driver_restore(&restored, written, sizeof written - 1, 1000), "%s", restored.result.data);
    ck_assert_str_eq(driver_query(&restored, RANGE(ALL ",\"revision\":3")),
                     "{" HEADER("3") ",\"kvs\":[" KV("YQ==", "2", "2", "1", "MQ==") "],\"count\":\"1\"}");

    struct driver replayed = etcd_driver_at(MACHINE_LEVEL_LIMITS);
    driver_apply(&replayed, PUT("YQ==", "MQ=="));
    driver_apply(&replayed, TXN("\"success\":[{\"request_put\":{" KEY("eg==") "}},"
                                                                              "{\"request_delete_range\":{" KEY(
                                                                                  "eQ==") ",\"range_end\":\"AA==\"}}]"));
    driver_apply(&replayed, COMPACT("3"));
    assert_same_snapshot(&restored, &replayed);

    /* 0.2.0 cannot read that creation. It can read the deletion of a pair, which takes its place. */
    static const char deletion[] = "\0\0\0\0\0\0\0\3"
                                   "\1"
                                   "\0\1"
                                   "\0\0\0\0\0\0\0\0"
                                   "\0\0\0\0\0\0\0\3"
                                   "\0\0\0\0\0\0\0\3"
                                   "\x7f\xff\xff\xff\xff\xff\xff\xff"
                                   "\0\0\0\0\0\0\0\0"
                                   "z";
    struct bytes rewritten = driver_snapshot(&replayed);
    ck_assert_ptr_nonnull(memmem(rewritten.data, rewritten.size, deletion, sizeof deletion - 1));
    bytes_free(&rewritten);
    driver_destroy(&replayed);
    driver_destroy(&restored);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, watch_receives_the_whole_compacted_revision);
    tcase_add_loop_test(tcase, watch_is_cancelled_if_an_older_level_dropped_a_delete, 1, MACHINE_LEVEL_EVENTS);
    tcase_add_loop_test(tcase, waiting_watcher_wakes_up_for_a_compacted_delete, 1, MACHINE_LEVEL_EVENTS + 1);
    tcase_add_test(tcase, nodes_have_the_same_state_after_the_raise);
    tcase_add_test(tcase, snapshot_of_0_2_0_with_a_dropped_delete_opens);
}

CHECK_MAIN(add_tests)
