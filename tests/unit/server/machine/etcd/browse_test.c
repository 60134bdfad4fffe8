#include "tests/unit/server/machine/etcd/etcd.h"

#define BROWSE(rest) "{\"browse\":{" rest "}}"

/* The keys are a/1, a/2, and the single byte ff, which sorts last. */
static const struct {
    const char *query;
    const char *answer;
} pages[] = {
    {BROWSE("\"folders\":\"Lw==\""),
     "{" HEADER(
         "4") ",\"entries\":[{\"folder\":\"YS8=\",\"count\":\"2\"},{\"key\":\"/w==\",\"mod_revision\":\"4\"}],\"count\":\"3\"}"},
    {BROWSE("\"folders\":\"Lw==\",\"limit\":1"),
     "{" HEADER(
         "4") ",\"entries\":[{\"folder\":\"YS8=\",\"count\":\"2\"}],\"more\":true,\"after\":\"YS8=\",\"count\":\"3\"}"},
    {BROWSE("\"folders\":\"Lw==\",\"after\":\"YS8=\",\"prefix\":\"/w==\""),
     "{" HEADER("4") ",\"entries\":[{\"key\":\"/w==\",\"mod_revision\":\"4\"}],\"count\":\"1\"}"},
    {BROWSE("\"prefix\":\"YS8=\",\"longest\":2"),
     "{" HEADER("4") ",\"entries\":[{\"key\":\"YS8x\",\"mod_revision\":\"2\",\"value\":\"MTI=\"},"
                     "{\"key\":\"YS8y\",\"mod_revision\":\"3\",\"bytes\":\"3\"}],\"count\":\"2\"}"},
    {BROWSE("\"contains\":\"Mg==\""),
     "{" HEADER("4") ",\"entries\":[{\"key\":\"YS8y\",\"mod_revision\":\"3\",\"value\":\"MTIz\"}],\"count\":\"3\"}"},
};

START_TEST(browse_lists_folders_with_their_key_counts) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YS8x", "MTI="));
    driver_apply(&etcd, PUT("YS8y", "MTIz"));
    driver_apply(&etcd, PUT("/w==", ""));
    ck_assert_str_eq(driver_query(&etcd, pages[_i].query), pages[_i].answer);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(browse_is_rejected_as_a_command) {
    struct driver etcd = etcd_driver();
    ck_assert_str_eq(driver_query_refusal(&etcd, BROWSE("\"limit\":1001")), "\"limit\" must be 1 to 1000");
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, browse_lists_folders_with_their_key_counts, 0, sizeof pages / sizeof pages[0]);
    tcase_add_test(tcase, browse_is_rejected_as_a_command);
}

CHECK_MAIN(add_tests)
