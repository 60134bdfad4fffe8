#include "server/machine/plugin/machine_exec.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Tests run in the tree's folder. */
#define FAULTY "tests/support/machines/faulty_program.py"

static struct machine_exec_message message;

static const struct machine *opened(const char *path) {
    const struct machine *machine = machine_exec_open(path, &message);
    ck_assert_msg(machine != NULL, "%s", message.text);
    return machine;
}

static void refused(const char *path, const char *why) {
    ck_assert_ptr_null(machine_exec_open(path, &message));
    ck_assert_msg(strncmp(message.text, "exec:", 5) == 0 && strstr(message.text, path) != NULL, "%s", message.text);
    ck_assert_msg(strstr(message.text, why) != NULL, "%s", message.text);
    ck_assert_ptr_null(strchr(message.text, '\n'));
}

START_TEST(what_cannot_be_run_is_refused) {
    if (!skipped_emulated("QEMU loses why a program cannot be started (program_test)")) {
        refused("/nowhere/at/all", "cannot be started: No such file");
    }
    refused("/bin/false", "has ended with exit code 1");
    refused("/bin/cat", "does not report a name of 1 to 64"); /* It repeats the question, version included. */
}
END_TEST

START_TEST(a_greeting_that_does_not_fit_is_refused) {
    static const char *const faults[][2] = {
        {"version", "speaks version 3 of the protocol, this raftd versions 1 and 2"},
        {"versionless", "answers hello without a version"},
        {"name", "does not report a name of 1 to 64"},
        {"nul", "does not report a name of 1 to 64"},
        {"nameless", "does not report a name of 1 to 64"},
        {"long", "does not report a name of 1 to 64"},
        {"shipped", "calls itself hashmap, which is the name of a built-in state machine"},
        {"deadline", "reports a deadline_ms outside 10 to 60000"},
        {"deadline_max", "reports a deadline_ms outside 10 to 60000"},
    };
    setenv("TEST_FAULT", faults[_i][0], 1);
    refused(FAULTY, faults[_i][1]);
}
END_TEST

/* As a node that could not start is started again. */
START_TEST(a_program_is_opened_again_and_no_other) {
    const struct machine *machine = opened(FAULTY);
    ck_assert_ptr_eq(opened(FAULTY), machine);
    refused("/bin/cat", "already runs another state machine");
}
END_TEST

static enum machine_verdict tell(const struct machine *machine, void *state, bool apply, const char *text,
                                 struct bytes *sink) {
    bytes_free(sink);
    return apply ? machine->apply(state, 1, text, strlen(text), bytes_output(sink))
                 : machine->query(state, text, strlen(text), bytes_output(sink));
}

START_TEST(commands_and_queries_are_passed_on) {
    const struct machine *machine = opened(FAULTY);
    ck_assert_str_eq(machine->name, "faulty.program");
    void *one = machine->create(), *other = machine->create();
    struct bytes sink = bytes_empty();
    ck_assert_int_eq(tell(machine, one, true, "[1,\n{}]", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[1, {}]");
    ck_assert_int_eq(tell(machine, one, false, "null", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[[1, {}]]");
    ck_assert_int_eq(tell(machine, one, true, "\"refuse\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "it says no");
    ck_assert_int_eq(tell(machine, one, true, "\"rude\"", &sink), MACHINE_REFUSED);
    ck_assert_str_eq(sink.data, "the machine faulty.program does not say why");
    ck_assert_int_eq(tell(machine, other, false, "null", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[]"); /* Each state is a process of its own. */
    bytes_free(&sink);
    machine->destroy(one);
    machine->destroy(other);
    machine->destroy(NULL);
}
END_TEST

START_TEST(a_program_that_wants_time_is_told_it) {
    setenv("TEST_FAULT", "time", 1);
    const struct machine *machine = opened(FAULTY);
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    ck_assert_uint_eq(machine->due(state), UINT64_MAX);
    machine->advance(state, 1000);
    tell(machine, state, true, "{\"due\":1500}", &sink);
    ck_assert_str_eq(sink.data, "{\"do\": \"apply\", \"index\": 1, \"time_ms\": 1000, \"command\": {\"due\": 1500}}");
    ck_assert_uint_eq(machine->due(state), 1500);
    machine->advance(state, 1600);
    tell(machine, state, false, "{}", &sink);
    ck_assert_str_eq(sink.data, "{\"do\": \"query\", \"time_ms\": 1600, \"query\": {}}");
    ck_assert_uint_eq(machine->due(state), 1500);
    bytes_free(&sink);
    machine->expire(state, 2, bytes_output(&sink));
    ck_assert_str_eq(sink.data, "{\"do\": \"expire\", \"index\": 2, \"time_ms\": 1600}");
    ck_assert_uint_eq(machine->due(state), UINT64_MAX);
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(a_program_without_time_hears_nothing_of_it) {
    const struct machine *machine = opened(FAULTY);
    ck_assert(machine->advance == NULL && machine->due == NULL && machine->expire == NULL);
}
END_TEST

START_TEST(results_that_clients_cannot_read_are_replaced) {
    static const char *const faults[][2] = {
        {"\"deep\"", "{\"raftd_error\":\"the machine faulty.program answered with bytes that are no JSON\"}"},
        {"\"huge\"", "{\"raftd_error\":\"the machine faulty.program answered with more than 16777216 bytes\"}"}};
    const struct machine *machine = opened(FAULTY);
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq(tell(machine, state, true, faults[i][0], &sink), MACHINE_DONE);
        ck_assert_str_eq(sink.data, faults[i][1]);
        ck_assert_int_eq(tell(machine, state, false, faults[i][0], &sink), MACHINE_REFUSED);
    }
    ck_assert_int_eq(tell(machine, state, true, "5", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "5");
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

static const char *const ends[][2] = {
    {"\"exit\"", "the program has ended with exit code 7"},
    {"\"die\"", "the program was ended by signal 9"},
    {"\"hang\"", "the program has not answered within 200 ms"},
    {"\"junk\"", "the program has written \"no frame\" to standard output"},
    {"\"mute\"", "the program answers neither a result nor a refusal"},
};
enum { ENDS = sizeof ends / sizeof ends[0] };

/* Checks that the state is lost, and that no call succeeds or changes the reason. Destroys the state. */
static void expect_lost(const struct machine *machine, void *state, const char *reason) {
    const char *failure = machine_failure(machine, state);
    ck_assert_ptr_nonnull(failure);
    struct bytes sink = bytes_empty();
    ck_assert_int_eq(tell(machine, state, true, "1", &sink), MACHINE_REFUSED);
    ck_assert_int_eq(tell(machine, state, false, "1", &sink), MACHINE_REFUSED);
    machine_exec_look(state);
    void *frozen = machine->freeze(state);
    ck_assert(!machine->write(frozen, bytes_output(&sink)));
    machine->release(state, frozen);
    bytes_free(&sink);
    struct source source = {"[]", 2, 0, 100};
    ck_assert(!machine->restore(state, source_input(&source), bytes_output(&sink)));
    ck_assert_str_eq(sink.data, failure);
    ck_assert_msg(strncmp(failure, reason, strlen(reason)) == 0, "%s", failure);
    bytes_free(&sink);
    machine->destroy(state);
}

START_TEST(failed_program_is_killed_and_loses_its_state) {
    const char *const *end = ends[_i % ENDS];
    setenv("TEST_FAULT", strcmp(end[0], "\"hang\"") == 0 ? "hasty" : "", 1);
    const struct machine *machine = opened(FAULTY);
    void *state = machine->create();
    ck_assert_ptr_null(machine_failure(machine, state));
    struct bytes sink = bytes_empty();
    tell(machine, state, _i < ENDS, end[0], &sink);
    bytes_free(&sink);
    siginfo_t child;
    ck_assert_int_eq(waitid(P_ALL, 0, &child, WEXITED | WNOWAIT), 0);
    ck_assert_int_eq(child.si_status, _i % ENDS == 0 ? 7 : SIGKILL);
    expect_lost(machine, state, end[1]);
}
END_TEST

START_TEST(response_without_a_snapshot_loses_the_state) {
    setenv("TEST_FAULT", "snapshot", 1);
    const struct machine *machine = opened(FAULTY);
    void *state = machine->create();
    machine->release(state, machine->freeze(state));
    expect_lost(machine, state, "the program answers without a snapshot");
}
END_TEST

START_TEST(second_process_with_an_invalid_hello_is_lost) {
    const struct machine *machine = opened(FAULTY);
    setenv("TEST_FAULT", "name", 1);
    expect_lost(machine, machine->create(), "the program does not report a name");
}
END_TEST

static void bytes_say(struct bytes *bytes, const char *words) {
    bytes_append(bytes, words, strlen(words));
}

static struct bytes snapshot_of(const struct machine *machine, void *state) {
    struct bytes sink = bytes_empty();
    void *frozen = machine->freeze(state);
    struct bytes more = bytes_empty();
    tell(machine, state, true, "\"later\"", &more); /* What comes after is not in it. */
    bytes_free(&more);
    ck_assert(machine->write(frozen, bytes_output(&sink)));
    machine->release(state, frozen);
    return sink;
}

START_TEST(a_snapshot_is_what_the_program_says) {
    const struct machine *machine = opened(FAULTY);
    void *one = machine->create(), *other = machine->create();
    struct bytes sink = bytes_empty();
    tell(machine, one, true, "{\"a\":1}", &sink);
    tell(machine, one, true, "2", &sink);
    struct bytes snapshot = snapshot_of(machine, one);
    ck_assert_str_eq(snapshot.data, "[{\"a\": 1}, 2]");
    struct source source = {snapshot.data, snapshot.size, 0, 3};
    bytes_free(&sink);
    ck_assert(machine->restore(other, source_input(&source), bytes_output(&sink)));
    ck_assert_int_eq(tell(machine, other, false, "null", &sink), MACHINE_DONE);
    ck_assert_str_eq(sink.data, "[{\"a\": 1}, 2]");
    bytes_free(&sink);
    bytes_free(&snapshot);
    machine->destroy(one);
    machine->destroy(other);
}
END_TEST

static const char *const bad_snapshots[][2] = {
    {"", "it is not valid JSON"},
    {"{", "it is not valid JSON"},
    {"[\"refuse\"]", "it says no"},
};

START_TEST(a_snapshot_that_cannot_be_restored_is_refused_with_its_reason) {
    setenv("TEST_FAULT", "restore", 1);
    const struct machine *machine = opened(FAULTY);
    void *state = machine->create();
    struct source source = {bad_snapshots[_i][0], strlen(bad_snapshots[_i][0]), 0, 100};
    struct bytes sink = bytes_empty();
    ck_assert(!machine->restore(state, source_input(&source), bytes_output(&sink)));
    ck_assert_str_eq(sink.data, bad_snapshots[_i][1]);
    ck_assert_ptr_null(machine_failure(machine, state));
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(a_program_that_fails_to_restore_is_no_verdict_on_the_snapshot) {
    static const char *const snapshots[] = {"[\"exit\"]", "[\"mute\"]"};
    setenv("TEST_FAULT", "restore", 1);
    const struct machine *machine = opened(FAULTY);
    struct source source = {snapshots[_i], strlen(snapshots[_i]), 0, 100};
    struct bytes sink = bytes_empty();
    void *state = machine->create();
    ck_assert(!machine->restore(state, source_input(&source), bytes_output(&sink)));
    ck_assert_pstr_eq(sink.data, machine_failure(machine, state));
    bytes_free(&sink);
    expect_lost(machine, state, _i == 0 ? "the program has ended with exit code 7" : "the program answers with neither");
}
END_TEST

START_TEST(the_example_keeps_tags) {
    const struct machine *machine = opened("server/machine/examples/tags.py");
    ck_assert_str_eq(machine->name, "tags");
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    static const struct {
        const char *text, *result;
        bool apply;
        enum machine_verdict verdict;
    } told[] = {
        {"{\"tag\":\"red\",\"thing\":\"apple\"}", "1", true, MACHINE_DONE},
        {"{\"tag\":\"round\",\"thing\":\"apple\"}", "2", true, MACHINE_DONE},
        {"{\"tag\":\"red\",\"thing\":\"apple\"}", "2", true, MACHINE_DONE},
        {"{\"tag\":\"red\",\"thing\":\"\\u0000\"}", "1", true, MACHINE_DONE},
        {"{\"tag\":\"red\"}", "[\"\\u0000\", \"apple\"]", false, MACHINE_DONE},
        {"{\"untag\":\"red\",\"thing\":\"apple\"}", "1", true, MACHINE_DONE},
        {"{\"untag\":\"round\",\"thing\":\"apple\"}", "0", true, MACHINE_DONE},
        {"{\"untag\":\"round\",\"thing\":\"apple\"}", "0", true, MACHINE_DONE},
        {"{\"thing\":\"apple\"}", "[]", false, MACHINE_DONE},
        {"{\"tag\":5,\"thing\":\"apple\"}", "tag must be a string", true, MACHINE_REFUSED},
        {"[]", "thing must be a string", true, MACHINE_REFUSED},
        {"{\"tag\":[]}", "tag must be a string", false, MACHINE_REFUSED},
    };
    for (size_t i = 0; i < sizeof told / sizeof told[0]; i++) {
        enum machine_verdict verdict = tell(machine, state, told[i].apply, told[i].text, &sink);
        ck_assert_msg(verdict == told[i].verdict && strcmp(sink.data, told[i].result) == 0, "%s: %s", told[i].text,
                      sink.data);
    }
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

START_TEST(the_example_with_time_frees_what_is_not_paid_for) {
    const struct machine *machine = opened("server/machine/examples/seats.py");
    void *state = machine->create(), *restored = machine->create();
    struct bytes sink = bytes_empty(), snapshot = bytes_empty();
    static const struct {
        const char *command, *result;
        uint64_t due_ms;
    } told[] = {
        {"{\"reserve\":\"4A\",\"by\":\"Ada\",\"ms\":60000}", "true", 61000},
        {"{\"reserve\":\"4A\",\"by\":\"Bob\",\"ms\":1}", "false", 61000},
        {"{\"reserve\":\"4B\",\"by\":\"Bob\",\"ms\":500}", "true", 1500},
        {"{\"reserve\":\"4B\",\"by\":\"Bob\"}", "ms must be a number from 1 to 86400000", 1500},
        {"{\"pay\":\"4A\",\"by\":\"Bob\"}", "false", 1500},
        {"{\"pay\":\"4A\",\"by\":\"Ada\"}", "true", 1500},
    };
    machine->advance(state, 1000);
    for (size_t i = 0; i < sizeof told / sizeof told[0]; i++) {
        tell(machine, state, true, told[i].command, &sink);
        ck_assert_str_eq(sink.data, told[i].result);
        ck_assert_uint_eq(machine->due(state), told[i].due_ms);
    }
    void *frozen = machine->freeze(state);
    ck_assert(machine->write(frozen, bytes_output(&snapshot)));
    machine->release(state, frozen);
    struct source source = {snapshot.data, snapshot.size, 0, 100};
    ck_assert(machine->restore(restored, source_input(&source), bytes_output(&sink)));
    ck_assert_uint_eq(machine->due(restored), 1500);
    machine->advance(restored, 1500);
    bytes_free(&sink);
    machine->expire(restored, 9, bytes_output(&sink));
    ck_assert_str_eq(sink.data, "[\"4B\"]");
    ck_assert_uint_eq(machine->due(restored), UINT64_MAX);
    tell(machine, restored, false, "null", &sink);
    ck_assert_str_eq(sink.data, "{\"4A\": \"Ada\"}");
    bytes_free(&sink);
    bytes_free(&snapshot);
    machine->destroy(state);
    machine->destroy(restored);
}
END_TEST

/* A command that did would do so on every node, again at each start. */
START_TEST(no_json_ends_the_example) {
    enum { LONG = 1000000, DEEP = JSON_DEPTH_MAX - 1 };
    static const struct {
        const char *before, *again, *between, *after;
        int times;
    } values[] = {
        {"", "1", "", "", LONG},         {"-", "1", "", "", LONG},       {"0.", "1", "", "", LONG},
        {"1e", "9", "", "", LONG},       {"1e-", "9", "", "", LONG},     {"", "[", "", "]", DEEP},
        {"", "{\"a\":", "1", "}", DEEP}, {"\"\\ud800\"", "", "", "", 0},
    };
    const struct machine *machine = opened("server/machine/examples/tags.py");
    void *state = machine->create();
    struct bytes sink = bytes_empty();
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct bytes value = bytes_empty(), command = bytes_empty();
        bytes_say(&value, values[i].before);
        for (int n = 0; n < values[i].times; n++) {
            bytes_say(&value, values[i].again);
        }
        bytes_say(&value, values[i].between);
        for (int n = 0; n < values[i].times; n++) {
            bytes_say(&value, values[i].after);
        }
        bytes_say(&command, "{\"tag\":\"red\",\"thing\":\"\\ud800\",\"more\":");
        bytes_say(&command, value.data);
        bytes_say(&command, "}");
        driver_scan(command.data);
        ck_assert_int_eq(tell(machine, state, true, command.data, &sink), MACHINE_DONE);
        ck_assert_str_eq(sink.data, "1");
        ck_assert_int_eq(tell(machine, state, false, command.data, &sink), MACHINE_DONE);
        ck_assert_str_eq(sink.data, "[\"\\ud800\"]");
        ck_assert_int_eq(tell(machine, state, true, value.data, &sink), MACHINE_REFUSED);
        bytes_free(&value);
        bytes_free(&command);
    }
    bytes_free(&sink);
    machine->destroy(state);
}
END_TEST

static void ignore_pipes(void) {
    signal(SIGPIPE, SIG_IGN);
}

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, ignore_pipes, NULL);
    tcase_add_test(tcase, what_cannot_be_run_is_refused);
    tcase_add_loop_test(tcase, a_greeting_that_does_not_fit_is_refused, 0, 9);
    tcase_add_test(tcase, a_program_is_opened_again_and_no_other);
    tcase_add_test(tcase, commands_and_queries_are_passed_on);
    tcase_add_test(tcase, a_program_that_wants_time_is_told_it);
    tcase_add_test(tcase, a_program_without_time_hears_nothing_of_it);
    tcase_add_test(tcase, results_that_clients_cannot_read_are_replaced);
    tcase_add_loop_test(tcase, failed_program_is_killed_and_loses_its_state, 0, 2 * ENDS);
    tcase_add_test(tcase, response_without_a_snapshot_loses_the_state);
    tcase_add_test(tcase, second_process_with_an_invalid_hello_is_lost);
    tcase_add_test(tcase, a_snapshot_is_what_the_program_says);
    tcase_add_loop_test(tcase, a_snapshot_that_cannot_be_restored_is_refused_with_its_reason, 0, 3);
    tcase_add_loop_test(tcase, a_program_that_fails_to_restore_is_no_verdict_on_the_snapshot, 0, 2);
    tcase_add_test(tcase, the_example_keeps_tags);
    tcase_add_test(tcase, the_example_with_time_frees_what_is_not_paid_for);
    tcase_add_test(tcase, no_json_ends_the_example);
}

CHECK_MAIN_APART(add_tests)
