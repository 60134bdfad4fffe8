#include "server/machine/etcd/events.h"

#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define WATCH(create, from)        "{\"watch\":{\"create_request\":{" create "},\"from\":" from "}}"
#define EVENTS(rev, next, changes) "{" HEADER(rev) ",\"changes\":[" changes "],\"next\":\"" next "\"}"
#define CHANGE(rev, events)        "{\"revision\":\"" rev "\",\"events\":[" events "]}"
#define WAS_PUT(kv)                "{\"kv\":" kv "}"
#define WAS_DELETED(key, rev)      "{\"type\":\"DELETE\",\"kv\":{\"key\":\"" key "\",\"mod_revision\":\"" rev "\"}}"

static struct driver with_history(void) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, PUT("Yg==", "Mg=="));
    driver_apply(&etcd, DELETE(KEY("YQ==")));
    return etcd;
}

#define A KV("YQ==", "2", "2", "1", "MQ==")
#define B KV("Yg==", "3", "3", "1", "Mg==")

static const struct {
    const char *query;
    const char *answer;
} watches[] = {
    {WATCH(ALL, "2"),
     EVENTS("4", "5", CHANGE("2", WAS_PUT(A)) "," CHANGE("3", WAS_PUT(B)) "," CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL, "4"), EVENTS("4", "5", CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(KEY("Yg=="), "\"1\""), EVENTS("4", "5", CHANGE("3", WAS_PUT(B)))},
    {WATCH(ALL ",\"filters\":[\"NOPUT\"]", "1"), EVENTS("4", "5", CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL ",\"filters\":[1]", "3"), EVENTS("4", "5", CHANGE("3", WAS_PUT(B)))},
    {WATCH(ALL ",\"prev_kv\":true", "4"),
     EVENTS("4", "5",
            CHANGE("4", "{\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\",\"mod_revision\":\"4\"},\"prev_kv\":" A "}"))},
    {WATCH("\"range_end\":\"AA==\"", "3"),
     EVENTS("4", "5", CHANGE("3", WAS_PUT(B)) "," CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL, "0"), EVENTS("4", "5", "")},
    {WATCH(ALL, "9"), EVENTS("4", "9", "")},
};

START_TEST(watch_returns_events_from_its_start_revision) {
    struct driver etcd = with_history();
    ck_assert_str_eq(driver_query(&etcd, watches[_i].query), watches[_i].answer);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(watch_of_a_compacted_revision_reports_the_compaction) {
    struct driver etcd = with_history();
    driver_apply(&etcd, "{\"compaction\":{\"revision\":3}}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "2")), "{" HEADER("4") ",\"compact_revision\":\"3\"}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(KEY("Yg=="), "3")), EVENTS("4", "5", CHANGE("3", WAS_PUT(B))));
    driver_destroy(&etcd);
}
END_TEST

/* One transaction can delete a key and put it again: `prev_kv` is of the revision before. */
START_TEST(the_previous_value_is_that_of_the_revision_before) {
    struct driver etcd = with_history();
    driver_apply(&etcd, TXN("\"success\":[{\"request_txn\":{\"success\":[{\"request_put\":{" KEY(
                            "Yg==") "}}]}},"
                                    "{\"request_delete_range\":{" KEY("Yg==") ",\"range_end\":\"AA==\"}}]"));
    ck_assert_str_eq(
        driver_query(&etcd, WATCH(ALL ",\"prev_kv\":true,\"filters\":[\"NOPUT\"]", "5")),
        EVENTS("5", "6",
               CHANGE("5", "{\"type\":\"DELETE\",\"kv\":{\"key\":\"Yg==\",\"mod_revision\":\"5\"},\"prev_kv\":" B "}")));
    driver_destroy(&etcd);
}
END_TEST

#define DELETE_FROM_B "{\"request_delete_range\":{" KEY("Yg==") ",\"range_end\":\"AA==\"}}"
#define B_DELETED     "{\"type\":\"DELETE\",\"kv\":{\"key\":\"Yg==\",\"mod_revision\":\"5\"},\"prev_kv\":" B "}"

START_TEST(second_deletion_in_a_txn_has_the_previous_value) {
    struct driver etcd = with_history();
    driver_apply(&etcd, TXN("\"success\":[" DELETE_FROM_B ",{\"request_put\":{" KEY("Yg==") "}}," DELETE_FROM_B "]"));
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL ",\"prev_kv\":true,\"filters\":[\"NOPUT\"]", "5")),
                     EVENTS("5", "6", CHANGE("5", B_DELETED "," B_DELETED)));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(long_history_is_returned_in_pages) {
    struct driver etcd = etcd_driver();
    for (int i = 0; i < EVENTS_REVISIONS_MAX + 5; i++) {
        driver_apply(&etcd, PUT("YQ==", "MQ=="));
    }
    const char *text = driver_query(&etcd, WATCH(ALL, "2"));
    ck_assert_ptr_nonnull(strstr(text, "\"next\":\"1002\"}"));
    text = driver_query(&etcd, WATCH(ALL, "1002"));
    ck_assert_ptr_nonnull(strstr(text, "{" HEADER("1006") ",\"changes\":[{\"revision\":\"1002\","));
    ck_assert_ptr_nonnull(strstr(text, "\"next\":\"1007\"}"));
    driver_destroy(&etcd);
}
END_TEST

/* Returns the number of changes that the history keeps at this level. */
static int history_limit(int level) {
    return level < 2 ? 20000 : 1000000;
}

START_TEST(history_is_bounded_and_ends_with_whole_revisions) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    char text[200];
    for (int i = 0; i < history_limit(_i) / 2 + 10; i++) {
        store_begin(etcd.state);
        store_put(etcd.state, (struct json_span){"a", 1}, (struct json_span){"", 0}, 0);
        store_put(etcd.state, (struct json_span){"b", 1}, (struct json_span){"", 0}, 0);
        store_end(etcd.state);
    }
    snprintf(text, sizeof text, "{" HEADER("%d") ",\"compact_revision\":\"12\"}", history_limit(_i) / 2 + 11);
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "11")), text);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"revision\":11")), COMPACTED);
    snprintf(text, sizeof text, "{" HEADER("%d") ",\"count\":\"2\"}", history_limit(_i) / 2 + 11);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"revision\":12,\"count_only\":true")), text);
    driver_destroy(&etcd);
}
END_TEST

static void put_at_minute(struct driver *etcd, uint64_t minute, int times) {
    driver_advance(etcd, minute * 60 * 1000);
    for (int i = 0; i < times; i++) {
        store_begin(etcd->state);
        store_put(etcd->state, (struct json_span){"a", 1}, (struct json_span){"", 0}, 0);
        store_end(etcd->state);
    }
}

/* Otherwise a quiet cluster would fill its memory over months. A node that restored a snapshot drops the same changes. */
START_TEST(history_beyond_the_lower_limit_keeps_only_the_last_hour) {
    struct driver one = etcd_driver_at(2);
    put_at_minute(&one, 0, 25000);
    put_at_minute(&one, 59, 1000);
    const struct store *store = one.state;
    ck_assert_uint_eq(store->history.count, 26000);
    struct bytes snapshot = driver_snapshot(&one);
    struct driver two = etcd_driver();
    ck_assert(driver_restore(&two, snapshot.data, snapshot.size, 1000));
    bytes_free(&snapshot);
    struct driver *both[] = {&one, &two};
    for (size_t i = 0; i < 2; i++) {
        store = both[i]->state;
        put_at_minute(both[i], 65, 10);
        ck_assert_uint_lt(store->history.count, 26010);
        ck_assert_uint_gt(store->history.count, 20000);
        put_at_minute(both[i], 65, 100);
        ck_assert_uint_eq(store->history.count, 20000);
        put_at_minute(both[i], 66, 2000); /* These are recent, like those of minute 59. */
        ck_assert_uint_eq(store->history.count, 20000);
        put_at_minute(both[i], 66, 20000);
        ck_assert_uint_eq(store->history.count, 23110);
        driver_destroy(both[i]);
    }
}
END_TEST

/* Clients may have seen revisions that this state never had, so the revision jumps far above them. */
START_TEST(adoption_by_another_cluster_drops_the_history) {
    struct driver etcd = with_history();
    driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"YQ==\"}}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "0")), EVENTS("4", "5", ""));
    ck_assert_str_eq(driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"Yg==\"}}"), AT("1000000004"));
    ck_assert_str_eq(driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"Yg==\"}}"), AT("1000000004"));
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "5")),
                     "{" HEADER("1000000004") ",\"compact_revision\":\"1000000004\"}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg=="))), "{" HEADER("1000000004") ",\"kvs\":[" B "],\"count\":\"1\"}");
    ck_assert_str_eq(driver_apply(&etcd, PUT("Yg==", "")), AT("1000000005"));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(may_have_changed_ignores_commands_without_effect) {
    struct driver etcd = with_history();
    const struct machine *machine = etcd.machine;
    ck_assert(!machine->may_have_changed(etcd.state, "1", 1, etcd.index));
    driver_apply(&etcd, DELETE(KEY("eA==")));
    ck_assert(!machine->may_have_changed(etcd.state, "1", 1, etcd.index - 1));
    driver_apply(&etcd, PUT("eA==", ""));
    ck_assert(machine->may_have_changed(etcd.state, "1", 1, etcd.index - 1));
    ck_assert(machine->may_have_changed(etcd.state, "{\"leases\":{}}", 13, etcd.index));
    ck_assert(machine->may_have_changed(etcd.state, "{\"timetolive\":{\"ID\":5}}", 23, etcd.index));
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, watch_returns_events_from_its_start_revision, 0, (int)(sizeof watches / sizeof watches[0]));
    tcase_add_test(tcase, watch_of_a_compacted_revision_reports_the_compaction);
    tcase_add_test(tcase, the_previous_value_is_that_of_the_revision_before);
    tcase_add_test(tcase, second_deletion_in_a_txn_has_the_previous_value);
    tcase_add_test(tcase, long_history_is_returned_in_pages);
    tcase_add_loop_test(tcase, history_is_bounded_and_ends_with_whole_revisions, 1, 3);
    tcase_add_test(tcase, history_beyond_the_lower_limit_keeps_only_the_last_hour);
    tcase_add_test(tcase, adoption_by_another_cluster_drops_the_history);
    tcase_add_test(tcase, may_have_changed_ignores_commands_without_effect);
}

CHECK_MAIN(add_tests)
