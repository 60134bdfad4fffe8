#include "server/machine/plugin/machine_library.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The libraries lie beside this program: BUILD/tests/unit/server/machine/plugin/machine_library_test,
 * BUILD/tests/support/machines/NAME.so. */
static const char *library(const char *name) {
    static char path[PATH_MAX + 64];
    char self[PATH_MAX];
    ssize_t size = readlink("/proc/self/exe", self, sizeof self - 1);
    ck_assert(size > 0);
    self[size] = '\0';
    *strrchr(self, '/') = '\0';
    snprintf(path, sizeof path, "%s/../../../../../%s/%s.so", self,
             strcmp(name, "counter") == 0 || strcmp(name, "queue") == 0 ? "machines" : "tests/support/machines", name);
    return path;
}

static void refused(const char *path, const char *why) {
    struct machine_library_message message = {.text = ""};
    ck_assert_ptr_null(machine_library_open(path, &message));
    ck_assert_msg(strstr(message.text, why) != NULL, "%s", message.text);
    ck_assert_msg(strstr(message.text, path) != NULL, "%s", message.text);
    ck_assert_ptr_null(strchr(message.text, '\n'));
}

static const struct machine *opened(const char *name) {
    struct machine_library_message message = {.text = ""};
    const struct machine *machine = machine_library_open(library(name), &message);
    ck_assert_msg(machine != NULL, "%s", message.text);
    return machine;
}

START_TEST(what_is_no_library_is_refused) {
    refused("/nowhere/mine.so", "No such file");
    refused("java -jar /nowhere/m.jar", "put exec: before it");
    refused("/proc/self/status", "");
    refused(library("no_machine"), "no function raftd_machine");
}
END_TEST

START_TEST(a_table_that_does_not_fit_is_refused) {
    static const char *const faults[][2] = {
        {"version", "compiled for version 2 of the machine interface, this raftd has version 1"},
        {"size", "has a table of 80 bytes, but version 1 of the machine interface needs 88 to 200"},
        {"later", "has a table of 208 bytes, but version 1 of the machine interface needs 88 to 200"},
        {"name", "name must be 1 to 64"},
        {"long", "name must be 1 to 64"},
        {"empty", "name must be 1 to 64"},
        {"nameless", "name must be 1 to 64"},
        {"shipped", "calls itself hashmap, which is the name of a built-in state machine"},
        {"function", "lacks a function"},
        {"time", "has only some of advance, due and expire"},
        {"release", "version must be 1 to 64"},
        {"table", "returned NULL"},
    };
    setenv("TEST_FAULT", faults[_i][0], 1);
    refused(library("faulty"), faults[_i][1]);
}
END_TEST

START_TEST(a_process_runs_one_machine) {
    const struct machine *machine = opened("faulty");
    ck_assert_str_eq(machine->name, "faulty");
    ck_assert_ptr_eq(opened("faulty"), machine);
    refused(library("counter"), "can run only one state machine");
}
END_TEST

START_TEST(a_table_of_a_later_version_may_be_longer) {
    setenv("TEST_FAULT", "longer", 1);
    ck_assert_str_eq(opened("faulty")->name, "faulty");
}
END_TEST

START_TEST(a_table_of_an_earlier_version_may_be_shorter) {
    setenv("TEST_FAULT", "short", 1);
    const struct machine *machine = opened("faulty");
    ck_assert_str_eq(machine->name, "faulty");
    ck_assert(machine->restore != NULL);
    /* What the library has behind its table is no part of it. */
    ck_assert(machine->advance == NULL && machine->due == NULL && machine->expire == NULL);
}
END_TEST

static void count_written_keys(void *context, const struct machine_keys *keys) {
    *(size_t *)context += keys->written && keys->key_size == 1 ? 1 : 0;
}

START_TEST(keys_is_used_only_if_the_table_includes_it) {
    setenv("TEST_FAULT", _i == 0 ? "keyless" : "", 1);
    const struct machine *machine = opened("faulty");
    size_t count = 0;
    ck_assert(_i == 0 ? machine->keys == NULL
                      : machine->keys("1", 1, false, (struct machine_keys_output){count_written_keys, &count}));
    ck_assert_uint_eq(count, (size_t)_i);
}
END_TEST

START_TEST(what_expires_answers_json) {
    const struct machine *machine = opened("faulty");
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    machine->expire(state, 2, bytes_output(&sink));
    ck_assert_str_eq(sink.data, "[1]");
    bytes_free(&sink);
    machine->expire(state, 1, bytes_output(&sink));
    ck_assert_str_eq(sink.data, "{\"raftd_error\":\"the machine faulty answered with bytes that are no JSON\"}");
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(check_may_be_left_out) {
    setenv("TEST_FAULT", "check", 1);
    ck_assert(opened("faulty")->check == NULL);
}
END_TEST

/* What comes of a command or query: verdict and what was said. */
static enum machine_verdict ask(const struct machine *machine, bool apply, const char *text, struct bytes *sink) {
    void *state = machine->create();
    bytes_free(sink);
    enum machine_verdict verdict = apply ? machine->apply(state, 1, text, strlen(text), bytes_output(sink))
                                         : machine->query(state, text, strlen(text), bytes_output(sink));
    machine->destroy(state);
    return verdict;
}

START_TEST(good_answers_pass_as_they_are) {
    const struct machine *machine = opened("faulty");
    struct bytes sink = bytes_empty();
    ck_assert_int_eq(ask(machine, true, "[1, 1e2]", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[1, 1e2]");
    ck_assert_int_eq(ask(machine, false, "[1, 1e2]", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[1, 1e2]");
    ck_assert_int_eq(ask(machine, true, "\"no\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "it says no");
    bytes_free(&sink);
}
END_TEST

START_TEST(answers_that_are_none_are_replaced_by_what_says_so) {
    const struct machine *machine = opened("faulty");
    struct bytes sink = bytes_empty();
    static const char *const junk = "{\"raftd_error\":\"the machine faulty answered with bytes that are no JSON\"}";
    ck_assert_int_eq(ask(machine, true, "\"junk\"", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, junk);
    ck_assert_int_eq(ask(machine, true, "\"empty\"", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, junk);
    ck_assert_int_eq(ask(machine, true, "\"odd\"", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "{\"raftd_error\":\"the machine faulty answered with the verdict 7, which is none\"}");
    ck_assert_int_eq(ask(machine, true, "\"huge\"", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "{\"raftd_error\":\"the machine faulty answered with more than 16777216 bytes\"}");
    static const char *const silent[] = {"\"mute\"", "\"rude\""};
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq(ask(machine, true, silent[i], &sink), MACHINE_REFUSED);
        ck_assert_str_eq(sink.data, "the machine faulty does not say why");
    }
    ck_assert_int_eq(ask(machine, false, "\"junk\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "the machine faulty answered with bytes that are no JSON");
    ck_assert_int_eq(ask(machine, false, "\"huge\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "the machine faulty answered with more than 16777216 bytes");
    ck_assert_int_eq(ask(machine, false, "\"odd\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "the machine faulty does not say why");
    bytes_free(&sink);
}
END_TEST

START_TEST(a_file_that_takes_no_more_is_no_fault_of_the_machine) {
    const struct machine *machine = opened("faulty");
    struct bytes full = bytes_limited(0);
    ck_assert(!machine->write(machine, bytes_output(&full)));
    struct bytes sink = bytes_empty();
    ck_assert(machine->write(machine, bytes_output(&sink)));
    ck_assert_uint_eq(sink.size, 1);
    bytes_free(&sink);
}
END_TEST

START_TEST(a_snapshot_that_is_not_finished_fails) {
    setenv("TEST_FAULT", "write", 1);
    const struct machine *machine = opened("faulty");
    struct bytes sink = bytes_empty();
    ck_assert(!machine->write(machine, bytes_output(&sink)));
    bytes_free(&sink);
}
END_TEST

static size_t nothing(void *context, void *bytes, size_t capacity) {
    (void)context;
    (void)bytes;
    (void)capacity;
    return 0;
}

START_TEST(a_snapshot_refused_without_a_word_gets_one) {
    setenv("TEST_FAULT", "restore", 1);
    const struct machine *machine = opened("faulty");
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    ck_assert(!machine->restore(state, (struct machine_input){nothing, NULL}, bytes_output(&sink)));
    ck_assert_str_eq(sink.data, "the machine faulty does not say why");
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(the_counter_counts) {
    const struct machine *machine = opened("counter");
    ck_assert_str_eq(machine->name, "counter");
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    static const char *const commands[][2] = {
        {"5", "5"}, {"-2", "3"}, {"9223372036854775807", "-9223372036854775806"}, {"-9223372036854775807", "3"}};
    for (size_t i = 0; i < 4; i++) {
        bytes_free(&sink);
        ck_assert_int_eq(machine->apply(state, i + 1, commands[i][0], strlen(commands[i][0]), bytes_output(&sink)),
                         MACHINE_DONE);
        ck_assert_str_eq(sink.data, commands[i][1]);
    }
    static const char *const others[] = {"1.5",  "\"5\"", "9223372036854775808",
                                         "null", "[1]",   "1000000000000000000000000000000000000000000"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        bytes_free(&sink);
        ck_assert_int_eq(machine->check(others[i], strlen(others[i]), bytes_output(&sink)), MACHINE_REFUSED);
        bytes_free(&sink);
        ck_assert_int_eq(machine->apply(state, 9, others[i], strlen(others[i]), bytes_output(&sink)), MACHINE_REFUSED);
    }
    bytes_free(&sink);
    ck_assert_int_eq(machine->query(state, "null", 4, bytes_output(&sink)), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "3");
    bytes_free(&sink);
    ck_assert_int_eq(machine->query(state, "0", 1, bytes_output(&sink)), MACHINE_REFUSED);
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(queue_rejects_a_snapshot_with_an_invalid_size) {
    static const char *const snapshots[] = {"-0000001aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "0000001x1"};
    const struct machine *machine = opened("queue");
    struct driver driver = driver_create(machine);
    ck_assert(!driver_restore(&driver, snapshots[_i], strlen(snapshots[_i]), 100));
    driver_destroy(&driver);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, what_is_no_library_is_refused);
    tcase_add_loop_test(tcase, a_table_that_does_not_fit_is_refused, 0, 12);
    tcase_add_test(tcase, a_process_runs_one_machine);
    tcase_add_test(tcase, a_table_of_a_later_version_may_be_longer);
    tcase_add_test(tcase, a_table_of_an_earlier_version_may_be_shorter);
    tcase_add_loop_test(tcase, keys_is_used_only_if_the_table_includes_it, 0, 2);
    tcase_add_test(tcase, what_expires_answers_json);
    tcase_add_test(tcase, check_may_be_left_out);
    tcase_add_test(tcase, good_answers_pass_as_they_are);
    tcase_add_test(tcase, answers_that_are_none_are_replaced_by_what_says_so);
    tcase_add_test(tcase, a_file_that_takes_no_more_is_no_fault_of_the_machine);
    tcase_add_test(tcase, a_snapshot_that_is_not_finished_fails);
    tcase_add_test(tcase, a_snapshot_refused_without_a_word_gets_one);
    tcase_add_test(tcase, the_counter_counts);
    tcase_add_loop_test(tcase, queue_rejects_a_snapshot_with_an_invalid_size, 0, 2);
}

CHECK_MAIN_APART(add_tests)
