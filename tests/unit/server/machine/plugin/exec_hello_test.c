#include "server/machine/plugin/exec_hello.h"

#include "tests/support/check_main.h"

#define HELLO(members) "{\"version\":2,\"name\":\"shop\"" members "}"
#define PARALLEL       ",\"parallel\":true"

static const struct {
    const char *response;
    bool is_parallel;
} responses[] = {
    {HELLO(""), false},
    {HELLO(",\"parallel\":false,\"operations\":{\"queries\":[{\"op\":\"list\"}]}"), false},
    {HELLO(PARALLEL ",\"operations\":{\"queries\":[{\"op\":\"list\"}]}"), true},
    {HELLO(PARALLEL ",\"operations\":{\"queries\":[]}"), false},
    /* These programs do not list their queries. */
    {HELLO(PARALLEL), true},
    {HELLO(PARALLEL ",\"operations\":{\"commands\":[]}"), true},
    {HELLO(PARALLEL ",\"operations\":{\"queries\":null}"), true},
};

START_TEST(service_gets_a_second_process_if_it_allows_one_and_may_have_queries) {
    struct exec_hello hello;
    struct program_message message;
    ck_assert_msg(exec_hello_parse(json_span_of(responses[_i].response), &hello, &message), "%s", message.text);
    ck_assert_int_eq(hello.features.is_parallel, responses[_i].is_parallel);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, service_gets_a_second_process_if_it_allows_one_and_may_have_queries, 0,
                        sizeof responses / sizeof *responses);
}

CHECK_MAIN(add_tests)
