/* The arguments of `raftd replay`. tests/cluster/replay_test.py runs it. */
#include "server/subcommands/replay.h"

#include "tests/support/check_main.h"

static struct replay_request request;
static struct options_message message;

/* `argument` may be NULL. */
static enum options_end read_argument(const char *argument) {
    return replay_read((const char *const[]){argument, NULL}, (const char *const[]){NULL}, &request, &message);
}

START_TEST(whole_log_is_replayed_by_default) {
    ck_assert_int_eq(read_argument(NULL), OPTIONS_RUN);
    ck_assert_uint_eq(request.until, REPLAY_ALL);
    ck_assert_ptr_null(request.machine);
}
END_TEST

START_TEST(until_is_a_log_index) {
    ck_assert_int_eq(read_argument("--until= 7\r"), OPTIONS_RUN);
    ck_assert_uint_eq(request.until, 7);
    ck_assert_int_eq(read_argument("--until=end"), OPTIONS_WRONG);
    ck_assert_str_eq(message.text, "--until: 'end' is not a log index");
}
END_TEST

START_TEST(machine_is_read_as_the_node_reads_it) {
    ck_assert_int_eq(read_argument("--machine= Register"), OPTIONS_RUN);
    ck_assert_str_eq(request.machine, "register");
    ck_assert_int_eq(read_argument("--machine=exec:./Run"), OPTIONS_RUN);
    ck_assert_str_eq(request.machine, "exec:./Run");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, whole_log_is_replayed_by_default);
    tcase_add_test(tcase, until_is_a_log_index);
    tcase_add_test(tcase, machine_is_read_as_the_node_reads_it);
}

CHECK_MAIN(add_tests)
