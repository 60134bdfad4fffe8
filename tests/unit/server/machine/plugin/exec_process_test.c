#include "server/machine/plugin/exec_process.h"

#include "tests/support/check_main.h"

START_TEST(process_that_ends_before_hello_reports_its_exit_code) {
    const struct exec_hello first = {.name = "shop"};
    struct exec_process *process = exec_process_start("/bin/sh -c 'read -r hello; exit 1'", &first);
    ck_assert_str_eq(exec_process_failure(process), "the program has ended with exit code 1");
    ck_assert_str_eq(exec_process_hello(process)->name, "shop");
    exec_process_destroy(process);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, process_that_ends_before_hello_reports_its_exit_code);
}

CHECK_MAIN(add_tests)
