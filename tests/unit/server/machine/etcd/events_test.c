#include "server/machine/etcd/events.h"

#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define WATCH(create, from)      "{\"watch\":{\"create_request\":{" create "},\"from\":" from "}}"
#define TOLD(rev, next, changes) "{" HEADER(rev) ",\"changes\":[" changes "],\"next\":\"" next "\"}"
#define CHANGE(rev, events)      "{\"revision\":\"" rev "\",\"events\":[" events "]}"
#define WAS_PUT(kv)              "{\"kv\":" kv "}"
#define WAS_DELETED(key, rev)    "{\"type\":\"DELETE\",\"kv\":{\"key\":\"" key "\",\"mod_revision\":\"" rev "\"}}"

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
     TOLD("4", "5", CHANGE("2", WAS_PUT(A)) "," CHANGE("3", WAS_PUT(B)) "," CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL, "4"), TOLD("4", "5", CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(KEY("Yg=="), "\"1\""), TOLD("4", "5", CHANGE("3", WAS_PUT(B)))},
    {WATCH(ALL ",\"filters\":[\"NOPUT\"]", "1"), TOLD("4", "5", CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL ",\"filters\":[1]", "3"), TOLD("4", "5", CHANGE("3", WAS_PUT(B)))},
    {WATCH(ALL ",\"prev_kv\":true", "4"),
     TOLD("4", "5",
          CHANGE("4", "{\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\",\"mod_revision\":\"4\"},\"prev_kv\":" A "}"))},
    {WATCH("\"range_end\":\"AA==\"", "3"),
     TOLD("4", "5", CHANGE("3", WAS_PUT(B)) "," CHANGE("4", WAS_DELETED("YQ==", "4")))},
    {WATCH(ALL, "0"), TOLD("4", "5", "")},
    {WATCH(ALL, "9"), TOLD("4", "9", "")},
};

START_TEST(watches_are_told_what_came_since) {
    struct driver etcd = with_history();
    ck_assert_str_eq(driver_query(&etcd, watches[_i].query), watches[_i].answer);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(who_asks_for_what_is_forgotten_is_told_so) {
    struct driver etcd = with_history();
    driver_apply(&etcd, "{\"compaction\":{\"revision\":3}}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "2")), "{" HEADER("4") ",\"compact_revision\":\"3\"}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(KEY("Yg=="), "3")), TOLD("4", "5", CHANGE("3", WAS_PUT(B))));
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
        TOLD("5", "6",
             CHANGE("5", "{\"type\":\"DELETE\",\"kv\":{\"key\":\"Yg==\",\"mod_revision\":\"5\"},\"prev_kv\":" B "}")));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(long_histories_are_told_in_parts) {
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

/* How many changes are kept. */
static int kept(int level) {
    return level < 2 ? 20000 : 1000000;
}

START_TEST(history_is_bounded_and_ends_with_whole_revisions) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    char text[200];
    for (int i = 0; i < kept(_i) / 2 + 10; i++) {
        store_begin(etcd.state);
        store_put(etcd.state, (struct json_span){"a", 1}, (struct json_span){"", 0}, 0);
        store_put(etcd.state, (struct json_span){"b", 1}, (struct json_span){"", 0}, 0);
        store_end(etcd.state);
    }
    snprintf(text, sizeof text, "{" HEADER("%d") ",\"compact_revision\":\"12\"}", kept(_i) / 2 + 11);
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "11")), text);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"revision\":11")), COMPACTED);
    snprintf(text, sizeof text, "{" HEADER("%d") ",\"count\":\"2\"}", kept(_i) / 2 + 11);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"revision\":12,\"count_only\":true")), text);
    driver_destroy(&etcd);
}
END_TEST

static void change(struct driver *etcd, uint64_t minute, int times) {
    driver_advance(etcd, minute * 60 * 1000);
    for (int i = 0; i < times; i++) {
        store_begin(etcd->state);
        store_put(etcd->state, (struct json_span){"a", 1}, (struct json_span){"", 0}, 0);
        store_end(etcd->state);
    }
}

/* So that a quiet cluster does not fill its memory in the course of months. A node that began with a snapshot does the
 * same.
 */
START_TEST(beyond_what_was_always_kept_only_the_last_hour_stays) {
    struct driver one = etcd_driver_at(2);
    change(&one, 0, 25000);
    change(&one, 59, 1000);
    const struct store *store = one.state;
    ck_assert_uint_eq(store->history.count, 26000);
    struct bytes snapshot = driver_snapshot(&one);
    struct driver two = etcd_driver();
    ck_assert(driver_restore(&two, snapshot.data, snapshot.size, 1000));
    bytes_free(&snapshot);
    struct driver *both[] = {&one, &two};
    for (size_t i = 0; i < 2; i++) {
        store = both[i]->state;
        change(both[i], 65, 10);
        ck_assert_uint_lt(store->history.count, 26010);
        ck_assert_uint_gt(store->history.count, 20000);
        change(both[i], 65, 100);
        ck_assert_uint_eq(store->history.count, 20000);
        change(both[i], 66, 2000); /* They are young, as are those of minute 59. */
        ck_assert_uint_eq(store->history.count, 20000);
        change(both[i], 66, 20000);
        ck_assert_uint_eq(store->history.count, 23110);
        driver_destroy(both[i]);
    }
}
END_TEST

/* Clients have seen revisions that this state never had: it goes on far above them. */
START_TEST(a_state_that_another_cluster_takes_over_forgets_its_history) {
    struct driver etcd = with_history();
    driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"YQ==\"}}");
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "0")), TOLD("4", "5", ""));
    ck_assert_str_eq(driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"Yg==\"}}"), AT("1000000004"));
    ck_assert_str_eq(driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"Yg==\"}}"), AT("1000000004"));
    ck_assert_str_eq(driver_query(&etcd, WATCH(ALL, "5")),
                     "{" HEADER("1000000004") ",\"compact_revision\":\"1000000004\"}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg=="))), "{" HEADER("1000000004") ",\"kvs\":[" B "],\"count\":\"1\"}");
    ck_assert_str_eq(driver_apply(&etcd, PUT("Yg==", "")), AT("1000000005"));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(only_what_changes_something_is_news) {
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
    tcase_add_loop_test(tcase, watches_are_told_what_came_since, 0, (int)(sizeof watches / sizeof watches[0]));
    tcase_add_test(tcase, who_asks_for_what_is_forgotten_is_told_so);
    tcase_add_test(tcase, the_previous_value_is_that_of_the_revision_before);
    tcase_add_test(tcase, long_histories_are_told_in_parts);
    tcase_add_loop_test(tcase, history_is_bounded_and_ends_with_whole_revisions, 1, 3);
    tcase_add_test(tcase, beyond_what_was_always_kept_only_the_last_hour_stays);
    tcase_add_test(tcase, a_state_that_another_cluster_takes_over_forgets_its_history);
    tcase_add_test(tcase, only_what_changes_something_is_news);
}

CHECK_MAIN(add_tests)
