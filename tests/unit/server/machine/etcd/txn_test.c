#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define CREATE(key)        "\"compare\":[{\"target\":\"CREATE\",\"create_revision\":\"0\",\"key\":\"" key "\"}]"
#define DO_PUT(key, value) "{\"request_put\":{\"key\":\"" key "\",\"value\":\"" value "\"}}"

START_TEST(create_if_absent_succeeds_only_once) {
    struct driver etcd = etcd_driver();
    const char *take = TXN(CREATE("YQ==") ",\"success\":[" DO_PUT("YQ==", "MQ==") "]");
    ck_assert_str_eq(driver_apply(&etcd, take),
                     "{" HEADER("2") ",\"succeeded\":true,\"responses\":[{\"response_put\":{" HEADER("2") "}}]}");
    ck_assert_str_eq(driver_apply(&etcd, take), AT("2"));
    driver_destroy(&etcd);
}
END_TEST

/* The key `a` was put twice: created at 2, modified at 3, version 2, value 5, lease 7. The key `d` does not exist. */
static const struct {
    const char *compare;
    bool holds;
} compares[] = {
    {KEY("YQ==") ",\"version\":2", true},
    {KEY("YQ==") ",\"version\":\"1\",\"result\":\"GREATER\"", true},
    {KEY("YQ==") ",\"target\":0,\"version\":2,\"result\":2", false},
    {KEY("YQ==") ",\"target\":\"CREATE\",\"createRevision\":2", true},
    {KEY("YQ==") ",\"target\":\"MOD\",\"mod_revision\":\"3\"", true},
    {KEY("YQ==") ",\"target\":\"MOD\",\"mod_revision\":3,\"result\":\"NOT_EQUAL\"", false},
    {KEY("YQ==") ",\"target\":\"VALUE\",\"value\":\"NQ==\"", true},
    {KEY("YQ==") ",\"target\":3,\"value\":\"NTU=\",\"result\":\"LESS\"", true},
    {KEY("YQ==") ",\"target\":\"LEASE\",\"lease\":7", true},
    {KEY("YQ==") ",\"target\":\"LEASE\"", false},
    {KEY("YQ==") ",\"target\":9,\"result\":9", true},
    {KEY("ZA==") ",\"version\":0", true},
    {KEY("ZA==") ",\"target\":\"VALUE\",\"result\":\"NOT_EQUAL\"", false},
    {ALL ",\"version\":2", false}, /* Not true for every key. */
    {ALL ",\"version\":0,\"result\":\"GREATER\"", true},
};

START_TEST(comparisons_choose_the_branch) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, "{\"grant\":{\"TTL\":60,\"ID\":7}}");
    driver_apply(&etcd, PUT("YQ==", "NA=="));
    driver_apply(&etcd, "{\"put\":{" KEY("YQ==") ",\"value\":\"NQ==\",\"lease\":7}}");
    driver_apply(&etcd, PUT("Yg==", ""));
    char command[300];
    snprintf(command, sizeof command, TXN("\"compare\":[{%s}]"), compares[_i].compare);
    ck_assert_str_eq(driver_apply(&etcd, command), compares[_i].holds ? "{" HEADER("4") ",\"succeeded\":true}" : AT("4"));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(a_put_can_keep_value_or_lease) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, "{\"grant\":{\"TTL\":60,\"ID\":7}}");
    driver_apply(&etcd, "{\"put\":{" KEY("YQ==") ",\"value\":\"NQ==\",\"lease\":7}}");
    ck_assert_str_eq(
        driver_apply(&etcd, "{\"put\":{" KEY("YQ==") ",\"value\":\"Ng==\",\"ignore_lease\":true,\"prev_kv\":true}}"),
        "{" HEADER("3") ",\"prev_kv\":{\"key\":\"YQ==\",\"create_revision\":\"2\",\"mod_revision\":\"2\","
                        "\"version\":\"1\",\"value\":\"NQ==\",\"lease\":\"7\"}}");
    driver_apply(&etcd, "{\"put\":{" KEY("YQ==") ",\"ignore_value\":true}}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("YQ=="))),
                     "{" HEADER("4") ",\"kvs\":[" KV("YQ==", "2", "4", "3", "Ng==") "],\"count\":\"1\"}");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(nested_comparisons_see_the_state_before_the_transaction) {
    struct driver etcd = etcd_driver();
    ck_assert_str_eq(
        driver_apply(&etcd, TXN("\"success\":[" DO_PUT("YQ==", "MQ==") ",{\"request_txn\":{" CREATE(
                                "YQ==") ",\"success\":[" DO_PUT("Yg==", "MQ==") "]}}]")),
        "{" HEADER("2") ",\"succeeded\":true,\"responses\":[{\"response_put\":{" HEADER(
            "2") "}},{\"response_txn\":{\"header\":{},\"succeeded\":true,\"responses\":[{\"response_put\":{" HEADER("2") "}}]}}]}");
    driver_destroy(&etcd);
}
END_TEST

/* All writes of a transaction share one revision. Reads before its first write report the previous revision. */
START_TEST(a_transaction_takes_one_revision) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    ck_assert_str_eq(
        driver_apply(&etcd, TXN("\"success\":[{\"request_range\":{" KEY("YQ==") ",\"count_only\":true}}," DO_PUT(
                                "Yg==", "Mg==") ",{\"request_delete_range\":{" KEY("YQ==") ",\"prev_kv\":true}},"
                                                                                           "{\"request_range\":{" ALL
                                                                                           ",\"count_only\":true}}]")),
        "{" HEADER("3") ",\"succeeded\":true,\"responses\":[{\"response_range\":{" HEADER("2") ",\"count\":\"1\"}},{\"response_put\":{" HEADER(
            "3") "}},{\"response_delete_range\":{" HEADER("3") ","
                                                               "\"deleted\":\"1\",\"prev_kvs\":[" KV(
                                                                   "YQ==", "2", "2", "1",
                                                                   "MQ==") "]}},{\"response_range\":{" HEADER("3") ",\"count\":\"1\"}}]}");
    driver_destroy(&etcd);
}
END_TEST

static const struct {
    const char *command;
    const char *answer;
} errors[] = {
    {TXN("\"success\":[" DO_PUT("YQ==", "Mg==") ",{\"request_put\":{" KEY("Yg==") ",\"lease\":9}}]"), NO_LEASE},
    {TXN("\"success\":[" DO_PUT("YQ==", "Mg==") ",{\"request_put\":{" KEY("Yg==") ",\"ignore_value\":true}}]"), NO_KEY},
    {TXN("\"success\":[" DO_PUT("YQ==", "Mg==") ",{\"request_range\":{" KEY("Yg==") ",\"revision\":3}}]"), FUTURE},
    {TXN("\"success\":[" DO_PUT("YQ==", "Mg==") ",{\"request_range\":{" KEY("Yg==") ",\"revision\":1}}]"), COMPACTED},
    {"{\"put\":{" KEY("YQ==") ",\"lease\":9,\"ignore_value\":true}}", NO_LEASE},
};

START_TEST(failed_transaction_changes_nothing) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, "{\"compaction\":{\"revision\":2}}");
    struct bytes before = driver_snapshot(&etcd);
    ck_assert_str_eq(driver_apply(&etcd, errors[_i].command), errors[_i].answer);
    struct bytes after = driver_snapshot(&etcd);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&etcd);
}
END_TEST

/* The rollback includes the keys' attachments to leases. */
START_TEST(too_large_response_rolls_back_the_transaction) {
    enum { VALUE = 900 * 1024, KEYS = 18 };
    struct driver etcd = etcd_driver();
    char *put = memory_alloc(VALUE + 200);
    driver_apply(&etcd, "{\"grant\":{\"TTL\":60,\"ID\":7}}");
    for (int i = 0; i < KEYS; i++) {
        int head = sprintf(put, "{\"put\":{\"key\":\"a%cAA\",\"value\":\"", 'a' + i);
        memset(put + head, 'A', VALUE);
        strcpy(put + head + VALUE, "\"}}");
        driver_apply(&etcd, put);
    }
    free(put);
    struct bytes before = driver_snapshot(&etcd);
    const char *text = driver_apply(
        &etcd, TXN("\"success\":[{\"request_put\":{" KEY("Yg==") ",\"lease\":7}},"
                                                                 "{\"request_delete_range\":{" ALL ",\"prev_kv\":true}}]"));
    ck_assert_str_eq(text,
                     "{\"error\":\"etcdserver: the answer would be too large; ask for less with a limit\",\"code\":8}");
    struct bytes after = driver_snapshot(&etcd);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&etcd);
}
END_TEST

#define USAGE     "this must be an object like {\"put\":{\"key\":\"YQ==\",\"value\":\"MQ==\"}}, named as in /v3/kv/put"
#define DUPLICATE "etcdserver: duplicate key given in txn request"
static const struct {
    const char *command;
    const char *sentence;
} refusals[] = {
    {TXN("\"success\":[" DO_PUT("YQ==", "") "," DO_PUT("YQ==", "") "]"), DUPLICATE},
    {TXN("\"failure\":[" DO_PUT("YQ==", "") ",{\"request_delete_range\":{" KEY("YQ==") "}}]"), DUPLICATE},
    {TXN("\"success\":[" DO_PUT("YQ==", "") ",{\"request_txn\":{\"failure\":[" DO_PUT("YQ==", "") "]}}]"), DUPLICATE},
    {TXN("\"success\":[{\"request_txn\":{\"success\":[{\"request_delete_range\":{" KEY(
         "YQ==") "}}],\"failure\":[{"
                 "\"request_delete_range\":{" KEY("Yg==") "}}]}}," DO_PUT("Yg==", "") "]"),
     DUPLICATE},
    {TXN("\"success\":[{}]"), "etcdserver: key not found"},
    {TXN("\"success\":{}"), "json: cannot unmarshal object into Go value of type []json.RawMessage"},
    {TXN("\"success\":[1]"), "json: cannot unmarshal number into Go value of type map[string]json.RawMessage"},
    {"{\"nothing\":{}}", USAGE},
    {"[]", USAGE},
    {"{\"adopt\":{}}", "\"cluster\" must be 1 to 64 bytes"},
    {TXN("\"success\":[{\"request_put\":{}}]"), "etcdserver: key is not provided"},
    {TXN("\"compare\":[{}]"), "etcdserver: key is not provided"},
    {"{\"put\":{" KEY("YQ==") ",\"ignore_value\":true,\"value\":\"YQ==\"}}", "etcdserver: value is provided"},
    {"{\"put\":{" KEY("YQ==") ",\"ignore_lease\":true,\"lease\":1}}", "etcdserver: lease is provided"},
};

START_TEST(check_rejects_invalid_requests) {
    struct driver etcd = etcd_driver();
    ck_assert_str_eq(driver_refusal(&etcd, refusals[_i].command), refusals[_i].sentence);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(malformed_query_is_shown_a_query) {
    struct driver etcd = etcd_driver();
    ck_assert_ptr_nonnull(strstr(driver_query_refusal(&etcd, "{\"op\":\"get\"}"), "like {\"range\":"));
    driver_destroy(&etcd);
}
END_TEST

/* Both branches may put the key, because only one of them runs. */
START_TEST(both_branches_of_a_nested_transaction_may_put_a_key) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, TXN("\"success\":[{\"request_txn\":{\"success\":[" DO_PUT("YQ==", "") "],\"failure\":[" DO_PUT(
                            "YQ==", "") "]}}]"));
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, create_if_absent_succeeds_only_once);
    tcase_add_loop_test(tcase, comparisons_choose_the_branch, 0, (int)(sizeof compares / sizeof compares[0]));
    tcase_add_test(tcase, a_put_can_keep_value_or_lease);
    tcase_add_test(tcase, nested_comparisons_see_the_state_before_the_transaction);
    tcase_add_test(tcase, a_transaction_takes_one_revision);
    tcase_add_loop_test(tcase, failed_transaction_changes_nothing, 0, (int)(sizeof errors / sizeof errors[0]));
    tcase_add_test(tcase, too_large_response_rolls_back_the_transaction);
    tcase_add_loop_test(tcase, check_rejects_invalid_requests, 0, (int)(sizeof refusals / sizeof refusals[0]));
    tcase_add_test(tcase, malformed_query_is_shown_a_query);
    tcase_add_test(tcase, both_branches_of_a_nested_transaction_may_put_a_key);
}

CHECK_MAIN(add_tests)
