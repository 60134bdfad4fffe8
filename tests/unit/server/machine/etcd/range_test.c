#include "tests/unit/server/machine/etcd/etcd.h"

static struct driver three_keys(void) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YQ==", "Mw=="));
    driver_apply(&etcd, PUT("Yg==", "MQ=="));
    driver_apply(&etcd, PUT("Yw==", "Mg=="));
    return etcd;
}

#define A KV("YQ==", "2", "2", "1", "Mw==")
#define B KV("Yg==", "3", "3", "1", "MQ==")
#define C KV("Yw==", "4", "4", "1", "Mg==")

static const struct {
    const char *query;
    const char *answer;
} ranges[] = {
    {RANGE(KEY("YQ==")), "{" HEADER("4") ",\"kvs\":[" A "],\"count\":\"1\"}"},
    {RANGE(KEY("ZA==")), AT("4")},
    {RANGE(ALL), "{" HEADER("4") ",\"kvs\":[" A "," B "," C "],\"count\":\"3\"}"},
    {RANGE("\"key\":\"YQ==\",\"rangeEnd\":\"Yw==\""), "{" HEADER("4") ",\"kvs\":[" A "," B "],\"count\":\"2\"}"},
    {RANGE("\"key\":\"Yw==\",\"range_end\":\"YQ==\""), AT("4")},
    {RANGE(ALL ",\"limit\":2"), "{" HEADER("4") ",\"kvs\":[" A "," B "],\"more\":true,\"count\":\"3\"}"},
    {RANGE(ALL ",\"limit\":\"3\""), "{" HEADER("4") ",\"kvs\":[" A "," B "," C "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"count_only\":true"), "{" HEADER("4") ",\"count\":\"3\"}"},
    {RANGE(KEY("YQ==") ",\"keys_only\":true"),
     "{" HEADER("4") ",\"kvs\":[{\"key\":\"YQ==\",\"create_revision\":\"2\",\"mod_revision\":\"2\",\"version\":\"1\"}],"
                     "\"count\":\"1\"}"},
    {RANGE(ALL ",\"sort_order\":\"DESCEND\""), "{" HEADER("4") ",\"kvs\":[" C "," B "," A "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"sort_order\":1,\"sort_target\":4,\"limit\":1"),
     "{" HEADER("4") ",\"kvs\":[" B "],\"more\":true,\"count\":\"3\"}"},
    {RANGE(ALL ",\"sort_target\":\"VALUE\""), "{" HEADER("4") ",\"kvs\":[" B "," C "," A "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\""),
     "{" HEADER("4") ",\"kvs\":[" C "," B "," A "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"sort_order\":2,\"sort_target\":\"CREATE\""),
     "{" HEADER("4") ",\"kvs\":[" C "," B "," A "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"sort_order\":2,\"sort_target\":\"VERSION\""),
     "{" HEADER("4") ",\"kvs\":[" A "," B "," C "],\"count\":\"3\"}"},
    {RANGE(KEY("YQ==") ",\"revision\":\"null\",\"limit\":-1,\"nonsense\":1,\"keys_only\":null"),
     "{" HEADER("4") ",\"kvs\":[" A "],\"count\":\"1\"}"},
    {RANGE(ALL ",\"min_mod_revision\":3"), "{" HEADER("4") ",\"kvs\":[" B "," C "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"max_create_revision\":\"3\""), "{" HEADER("4") ",\"kvs\":[" A "," B "],\"count\":\"3\"}"},
    {RANGE(ALL ",\"revision\":3"), "{" HEADER("4") ",\"kvs\":[" A "," B "],\"count\":\"2\"}"},
    {RANGE(ALL ",\"revision\":1"), AT("4")},
    {RANGE(ALL ",\"revision\":5"), FUTURE},
};

START_TEST(range_responses_match_etcd) {
    struct driver etcd = three_keys();
    ck_assert_str_eq(driver_query(&etcd, ranges[_i].query), ranges[_i].answer);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(limit_without_sort_order_applies_before_sorting) {
    struct driver etcd = three_keys();
    driver_apply(&etcd, PUT("ZA==", "MA=="));
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"limit\":1,\"sort_target\":\"VALUE\"")),
                     "{" HEADER("5") ",\"kvs\":[" B "],\"more\":true,\"count\":\"4\"}");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(old_revisions_can_be_read_until_they_are_compacted) {
    struct driver etcd = three_keys();
    driver_apply(&etcd, PUT("YQ==", "eA=="));
    driver_apply(&etcd, DELETE(KEY("Yg==")));
    driver_apply(&etcd, PUT("Yg==", "eQ=="));
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"revision\":4")),
                     "{" HEADER("7") ",\"kvs\":[" A "," B "," C "],\"count\":\"3\"}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg==") ",\"revision\":6")), AT("7"));
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg=="))),
                     "{" HEADER("7") ",\"kvs\":[" KV("Yg==", "7", "7", "1", "eQ==") "],\"count\":\"1\"}");
    ck_assert_str_eq(driver_apply(&etcd, "{\"compaction\":{\"revision\":\"6\"}}"), AT("7"));
    ck_assert_str_eq(driver_apply(&etcd, "{\"compaction\":{\"revision\":6}}"), COMPACTED);
    ck_assert_str_eq(driver_apply(&etcd, "{\"compaction\":{\"revision\":8}}"), FUTURE);
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg==") ",\"revision\":5")), COMPACTED);
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg==") ",\"revision\":6")), AT("7"));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(base64_may_have_escapes_and_line_breaks) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("\\u0059Q==", "AAAA\\/\\/\\/\\/\\r\\nYQ=="));
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("YQ=="))),
                     "{" HEADER("2") ",\"kvs\":[" KV("YQ==", "2", "2", "1", "AAAA////YQ==") "],\"count\":\"1\"}");
    driver_destroy(&etcd);
}
END_TEST

static const struct {
    const char *query;
    const char *sentence;
} refusals[] = {
    {RANGE(""), "etcdserver: key is not provided"},
    {RANGE("\"key\":\"***\""), "illegal base64 data at input byte 0"},
    {RANGE(KEY("\\/\\/*")), "illegal base64 data at input byte 2"},
    {RANGE("\"key\":1"), "json: cannot unmarshal number into Go value of type []uint8"},
    {RANGE(KEY("YQ==") ",\"limit\":1.5"), "json: cannot unmarshal number 1.5 into Go value of type int64"},
    {RANGE(KEY("YQ==") ",\"limit\":9223372036854775808"),
     "json: cannot unmarshal number 9223372036854775808 into Go value of type int64"},
    {RANGE(KEY("YQ==") ",\"limit\":true"), "json: cannot unmarshal bool into Go value of type int64"},
    {RANGE(KEY("YQ==") ",\"sort_order\":3000000000"),
     "json: cannot unmarshal number 3000000000 into Go value of type etcdserverpb.RangeRequest_SortOrder"},
    {"{\"watch\":{}}", "\"create_request\" says what is watched"},
    {"{\"watch\":{\"create_request\":{\"filters\":1}}}",
     "json: cannot unmarshal number into Go value of type []json.RawMessage"},
    {"{\"watch\":{\"create_request\":{\"filters\":[\"ALL\"]}}}",
     "unknown value \"ALL\" for enum etcdserverpb.WatchCreateRequest_FilterType"},
    {RANGE(KEY("YQ==") ",\"limit\":\"x\""), "invalid character 'x' looking for beginning of value"},
    {RANGE(KEY("YQ==") ",\"limit\":\"\""), "unexpected end of JSON input"},
    {RANGE(ALL ",\"sort_order\":2,\"sort_target\":9"), "etcdserver: invalid sort option"},
    {RANGE(KEY("YQ==") ",\"sort_order\":\"UP\""), "unknown value \"UP\" for enum etcdserverpb.RangeRequest_SortOrder"},
    {RANGE(KEY("YQ==") ",\"serializable\":\"true\""), "json: cannot unmarshal string into Go value of type bool"},
    {"{\"range\":[]}", "json: cannot unmarshal array into Go value of type map[string]json.RawMessage"},
};

START_TEST(malformed_request_is_rejected_with_the_message_of_go) {
    struct driver etcd = etcd_driver();
    ck_assert_str_eq(driver_query_refusal(&etcd, refusals[_i].query), refusals[_i].sentence);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, range_responses_match_etcd, 0, (int)(sizeof ranges / sizeof ranges[0]));
    tcase_add_test(tcase, limit_without_sort_order_applies_before_sorting);
    tcase_add_test(tcase, old_revisions_can_be_read_until_they_are_compacted);
    tcase_add_test(tcase, base64_may_have_escapes_and_line_breaks);
    tcase_add_loop_test(tcase, malformed_request_is_rejected_with_the_message_of_go, 0,
                        (int)(sizeof refusals / sizeof refusals[0]));
}

CHECK_MAIN(add_tests)
