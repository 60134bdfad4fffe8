#include "api/http/library.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

static const char *fake_version; /* NULL: the real one. */

const char *MHD_get_version(void) {
    const char *(*real)(void);
    *(void **)&real = dlsym(RTLD_NEXT, "MHD_get_version");
    return fake_version != NULL ? fake_version : real();
}

START_TEST(an_untested_version_is_logged_once) {
    static const struct {
        const char *version;
        unsigned warnings;
    } cases[] = {{"0.9.75", 0}, {"1.0.0", 0}, {"1.0.1", 0}, {"0.9.77", 1}, {"1.0.10", 1}};
    int ends[2];
    ck_assert_int_eq(pipe(ends), 0);
    struct diagnostics diagnostics = {.descriptor = ends[1], .level = DIAGNOSTICS_WARNING};
    struct harness *harness = harness_create();
    harness->options.diagnostics = &diagnostics;
    fake_version = cases[_i].version;
    harness_start(harness);
    fake_version = NULL;
    harness_end(harness);
    close(ends[1]);
    char log[4096] = "";
    ck_assert_int_ge(read(ends[0], log, sizeof log - 1), 0);
    close(ends[0]);
    unsigned warnings = 0;
    for (const char *at = log; (at = strstr(at, "is untested")) != NULL; at++) {
        warnings++;
    }
    ck_assert_uint_eq(warnings, cases[_i].warnings);
}
END_TEST

START_TEST(many_parameters_take_no_space_in_the_pool) {
    char text[8192];
    char *end = stpcpy(text, "GET /healthz?");
    for (int i = 0; i < 2000; i++) {
        end = stpcpy(end, "a&");
    }
    end = stpcpy(end, " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    struct harness *harness = harness_begin();
    struct reply reply = ask_raw(harness, text, (size_t)(end - text));
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, an_untested_version_is_logged_once, 0, 5);
    tcase_add_test(tcase, many_parameters_take_no_space_in_the_pool);
}

CHECK_MAIN(add_tests)
