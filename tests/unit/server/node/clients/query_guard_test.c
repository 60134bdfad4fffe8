/* A query that changes the state of a built-in state machine ends the process. */
#include "server/node/program/queries.h"

#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#include <signal.h>

static const struct {
    const char *machine;
    const char *setup;
    const char *query;
    const char *change;
} cases[] = {
    {"hashmap", PUT("a", "1"), GET("a"), PUT("a", "2")},
    {"hashmap", PUT("a", "1"), GET("a"), "{\"op\":\"delete\",\"key\":\"a\"}"},
    {"register", "{\"op\":\"write\",\"value\":1}", "{\"op\":\"read\"}", "{\"op\":\"write\",\"value\":2}"},
    {"etcd", "{\"put\":{\"key\":\"YQ==\"}}", "{\"range\":{\"key\":\"YQ==\"}}", "{\"put\":{\"key\":\"Yg==\"}}"},
};
enum { CASE_COUNT = sizeof cases / sizeof cases[0] };

static const struct machine *built_in;
static void *writable_state;
static size_t result_size;
static const char *change; /* The command that the next query applies, or NULL. */

static void apply(const char *command) {
    struct json_writer result = {0};
    ck_assert_int_eq(built_in->apply(writable_state, 100, command, strlen(command), applier_output(&result)), MACHINE_DONE);
    json_writer_discard(&result);
}

static enum machine_verdict faulty_query(const void *state, const char *query, size_t size, struct machine_output result) {
    if (change != NULL) {
        apply(change);
    }
    return built_in->query(state, query, size, result);
}

static void on_end(struct node *node, uint64_t ticket, const struct query_end *end) {
    (void)node;
    (void)ticket;
    result_size = end->response.result.size;
}

static void run_query(int i, bool changes_state) {
    built_in = machine_by_name(cases[i].machine);
    writable_state = built_in->create();
    apply(cases[i].setup);
    change = changes_state ? cases[i].change : NULL;

    struct machine faulty = *built_in;
    faulty.query = faulty_query;
    struct node node = {.options.machine = &faulty, .applier.state = writable_state};
    result_size = 0;
    queries_begin(&node, &(struct query_request){.text = json_span_of(cases[i].query)}, on_end, 0);
    ck_assert_uint_gt(result_size, 0);
    built_in->destroy(writable_state);
}

START_TEST(a_query_that_only_reads_returns_its_result) {
    run_query(_i, false);
}
END_TEST

START_TEST(a_query_that_changes_the_state_aborts) {
    run_query(_i, true);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, a_query_that_only_reads_returns_its_result, 0, CASE_COUNT);
    tcase_add_loop_test_raise_signal(tcase, a_query_that_changes_the_state_aborts, SIGABRT, 0, CASE_COUNT);
}

CHECK_MAIN_APART(add_tests)
