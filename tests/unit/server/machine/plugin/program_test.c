#include "server/machine/plugin/program.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Only a test that fails waits so long. It is below the 60 s that the scripts sleep, and that Check allows a test. */
enum { DEADLINE_MS = 50000 };

static char path[64];
static struct program_message message;

static void ignore_pipes(void) {
    signal(SIGPIPE, SIG_IGN);
}

static void remove_script(void) {
    unlink(path);
}

/* A program that does what the lines say. */
static struct program *started(const char *lines) {
    snprintf(path, sizeof path, "/tmp/raftd-program-%ld.sh", (long)getpid());
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    fprintf(file, "#!/bin/sh\n%s\n", lines);
    ck_assert_int_eq(fclose(file), 0);
    ck_assert_int_eq(chmod(path, 0700), 0);
    struct program *program = program_start(path, &message);
    ck_assert_msg(program != NULL, "%s", message.text);
    return program;
}

static bool ask(struct program *program, const char *text, struct json_span *out_answer) {
    const struct json_span pieces[] = {{text, 1}, {text + 1, strlen(text) - 1}};
    return program_call(program, pieces, 2, DEADLINE_MS, out_answer, &message);
}

static void answered(struct program *program, const char *text) {
    struct json_span answer;
    ck_assert_msg(ask(program, text, &answer), "%s", message.text);
    ck_assert_uint_eq(answer.size, strlen(text));
    ck_assert_mem_eq(answer.data, text, answer.size);
}

START_TEST(a_large_exchange_proceeds_at_its_events_without_a_wait) {
    enum { SIZE = 1024 * 1024 };
    static char text[SIZE];
    memset(text, ' ', SIZE);
    text[0] = '{';
    text[SIZE - 1] = '}';
    struct program *program = started("head -c 1048585 >/dev/null; printf '2\\n{}\\n'; exec cat");
    struct json_span response;
    program_enqueue(program, &(struct json_span){text, SIZE}, 1);
    ck_assert_int_eq(program_try_receive(program, 0, &response, &message), FRAME_PARTIAL);
    ck_assert_int_eq(program_get_event(program).events, POLLOUT);
    enum frame_status status;
    do {
        struct pollfd event = program_get_event(program);
        ck_assert_int_eq(poll(&event, 1, -1), 1);
        status = program_try_receive(program, 0, &response, &message);
    } while (status == FRAME_PARTIAL);
    ck_assert(status == FRAME_COMPLETE && response.size == 2);
    program_end(program);
}
END_TEST

START_TEST(a_closed_input_is_no_event) {
    struct program *program = started("read size; read text; exec <&-; printf '2\\n{}\\n'; exec sleep 60");
    struct json_span response;
    answered(program, "{}");
    program_enqueue(program, &(struct json_span){"{}", 2}, 1);
    ck_assert_int_eq(program_try_receive(program, 0, &response, &message), FRAME_PARTIAL);
    struct pollfd event = program_get_event(program);
    ck_assert_int_eq(poll(&event, 1, 0), 0);
    program_end(program);
}
END_TEST

START_TEST(the_memory_of_a_program_includes_its_descendants) {
    struct program *program = started("(text=$(head -c 20000000 /dev/zero | tr '\\0' x); cat; :); :");
    answered(program, "{}");
    ck_assert_uint_gt(program_measure_bytes(program), 20000000);
    program_end(program);
}
END_TEST

START_TEST(a_program_is_asked_one_question_after_the_other) {
    struct program *program = started("exec cat");
    answered(program, "{}");
    answered(program, "{\"a\":[1, 1e2]}");
    answered(program, "{\"line\":\n5}");
    program_end(program);
}
END_TEST

START_TEST(questions_and_answers_may_be_larger_than_a_pipe) {
    struct program *program = started("exec cat");
    static char text[5000000];
    memset(text, 'x', sizeof text - 1);
    memcpy(text, "{\"a\":\"", 6);
    memcpy(text + sizeof text - 3, "\"}", 2);
    answered(program, text);
    answered(program, "{}");
    answered(program, text);
    program_end(program);
}
END_TEST

START_TEST(a_program_that_is_not_there_cannot_be_started) {
    if (skipped_emulated("QEMU makes a fork of vfork, so the node does not learn why a program cannot be started")) {
        return;
    }
    ck_assert_ptr_null(program_start("/nowhere/at/all", &message));
    ck_assert_str_eq(message.text, "cannot be started: No such file or directory");
    ck_assert_ptr_null(program_start("/proc/self/status", &message));
    ck_assert_str_eq(message.text, "cannot be started: Permission denied");
}
END_TEST

START_TEST(command_is_split_into_words_without_expansion) {
    static const char *const cases[][2] = {
        {"  a \t b ", "<a><b>"},
        {"'a b' \"c d\" e\\ f --g=\"h 'i'\"j", "<a b><c d><e f><--g=h 'i'j>"},
        {"'' \"\" x", "<><><x>"},
        {"$HOME * ~ ; `x` '\\n' \"\\n\\\\\" \\", "<$HOME><*><~><;><`x`><\\n><\\n\\><\\>"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char command[256];
        setenv("EXPECTED", cases[i][1], 1);
        snprintf(command, sizeof command, "sh -c '[ \"$(printf \"<%%s>\" \"$@\")\" = \"$EXPECTED\" ] && exec cat' sh %s",
                 cases[i][0]);
        struct program *program = program_start(command, &message);
        ck_assert_msg(program != NULL, "%s", message.text);
        answered(program, "{}");
        program_end(program);
    }
}
END_TEST

#define STRAY(text)                                                                                                        \
    "has written \"" text                                                                                                  \
    "\" to standard output, which is only for responses, each after a line with its length; print to standard error instead"

static const struct {
    const char *lines;
    const char *why;
} endings[] = {
    {"exit 7", "has ended with exit code 7"},
    {"kill -9 $$", "was ended by signal 9"},
    {"exec >&-; read line; sleep 60", "has closed its input or output"},
    {"read line; echo x", STRAY("x")},
    {"echo starting; sleep 60", STRAY("starting")},
    {"read line; echo; sleep 60", STRAY("")},
    {"read line; printf 123456789012345; sleep 60", STRAY("123456789012345")},
    {"read line; printf '1000\\n2\\n{}\\n'; sleep 60", STRAY("1000")},
    {"read line; printf '2\\n{}\\ndone\\n'; sleep 60", STRAY("done")},
    {"read line; printf '\\n\\033\\377\"\\r\\nmore\\n'; sleep 60", STRAY("\\u001b\xEF\xBF\xBD\\\"\\r")},
    {"read line; echo 1073741825; sleep 60", "answers with a frame of 1073741825 bytes, but the limit is 1073741824"},
    {"read line; read line; printf '2\\n{}\\n2\\n{}\\n'; sleep 60", "writes output that was not requested"},
    {"read line; read line; printf '2\\n{}x'; sleep 60",
     "answers with a frame that does not end in a line feed after its declared length"},
    {"read line; read line; echo 4; echo '{\"a}'; sleep 60", "answers with invalid JSON at byte 4"},
    {"read line; read line; echo 0; echo; sleep 60", "answers with invalid JSON at byte 0"},
    {"read line; read line; echo 2; echo '[]'; sleep 60", "answers with JSON that is not an object"},
};

START_TEST(what_is_no_answer_is_told) {
    struct program *program = started(endings[_i].lines);
    struct json_span answer;
    ck_assert(!ask(program, "{}", &answer));
    ck_assert_str_eq(message.text, endings[_i].why);
    program_end(program);
}
END_TEST

START_TEST(an_answer_before_the_question_is_told) {
    struct program *program = started("read line; echo 2; echo '{}'; sleep 60");
    static char text[1000000];
    memset(text, ' ', sizeof text - 1);
    struct json_span answer;
    ck_assert(!ask(program, text, &answer));
    ck_assert_str_eq(message.text, "answers before it has read the whole request");
    program_end(program);
}
END_TEST

START_TEST(what_was_said_unasked_is_no_answer) {
    sigset_t said;
    int signal;
    sigemptyset(&said);
    sigaddset(&said, SIGUSR1);
    sigprocmask(SIG_BLOCK, &said, NULL);
    struct program *program = started("echo 2; echo '{}'; kill -USR1 $PPID; sleep 60");
    sigwait(&said, &signal);
    struct json_span answer;
    ck_assert(!ask(program, "{}", &answer));
    ck_assert_str_eq(message.text, "writes output that was not requested");
    program_end(program);
}
END_TEST

static const char *const slow[] = {"sleep 60", "read line; while :; do sleep 0.01; done",
                                   "read line; echo 100000000; while :; do printf 0; sleep 0.02; done",
                                   "read line; echo 100000000; while :; do printf 0; done"};

START_TEST(an_answer_has_its_time_however_it_comes) {
    struct program *program = started(slow[_i]);
    const struct json_span piece = {"{}", 2};
    struct json_span answer;
    ck_assert(!program_call(program, &piece, 1, 150, &answer, &message));
    ck_assert_str_eq(message.text, "has not answered within 150 ms");
    program_end(program);
}
END_TEST

/* Not once it is a zombie: whoever inherits orphans may take its time. */
static bool lives(pid_t process) {
    char stat_path[64], line[256] = "";
    snprintf(stat_path, sizeof stat_path, "/proc/%ld/stat", (long)process);
    FILE *file = fopen(stat_path, "r");
    if (file == NULL) {
        return false;
    }
    bool read = fgets(line, sizeof line, file) != NULL;
    fclose(file);
    return read && strstr(line, ") Z ") == NULL && strstr(line, ") X ") == NULL;
}

START_TEST(it_ends_with_all_that_it_has_started) {
    struct program *program = started("read line; sleep 60 & echo 21; printf '{\"child\":%11d}\\n' $!; wait");
    struct json_span answer, child;
    ck_assert_msg(ask(program, "{}", &answer), "%s", message.text);
    ck_assert(json_member(answer, "child", &child));
    pid_t process = (pid_t)strtol(child.data, NULL, 10);
    ck_assert(lives(process));
    program_end(program);
    while (lives(process)) {
        sched_yield();
    }
}
END_TEST

START_TEST(that_it_has_ended_is_seen_unasked) {
    struct program *program = started("exec cat");
    answered(program, "{}");
    ck_assert(program_check_idle(program, &message));
    program_end(program);
    program = started("exit 7");
    while (program_check_idle(program, &message)) {
        sched_yield();
    }
    ck_assert_str_eq(message.text, "has ended with exit code 7");
    program_end(program);
}
END_TEST

START_TEST(print_while_idle_is_quoted) {
    struct program *program = started("echo tick; sleep 60");
    while (program_check_idle(program, &message)) {
        sched_yield();
    }
    ck_assert_str_eq(message.text, STRAY("tick"));
    program_end(program);
}
END_TEST

START_TEST(pipelined_requests_may_exceed_both_pipes) {
    enum { COUNT = 50000 };
    struct program *program = started("exec cat");
    char text[32];
    for (int i = 0; i < COUNT; i++) {
        const struct json_span request = {text, (size_t)snprintf(text, sizeof text, "{\"n\":%d}", i)};
        program_enqueue(program, &request, 1);
    }
    uint64_t received = 0, number;
    struct json_span response;
    while (received < COUNT && program_receive(program, DEADLINE_MS, &response, &message) &&
           json_member_uint64(response, "n", COUNT, &number) && number == received) {
        received++;
    }
    ck_assert_uint_eq(received, COUNT);
    answered(program, "{}");
    program_end(program);
}
END_TEST

static const char *const claims[] = {"echo >&3; echo early; echo late; exec cat >&3",
                                     "echo early; sleep 0.1; echo >&3; echo late; exec cat >&3"};

START_TEST(output_is_logged_after_a_claim_of_the_response_pipe) {
    int log[2];
    const int errors = dup(STDERR_FILENO);
    ck_assert_int_eq(pipe(log), 0);
    dup2(log[1], STDERR_FILENO);
    struct program *program = started(claims[_i]);
    answered(program, "{}");
    answered(program, "{\"a\":1}");
    char text[sizeof "early\nlate\n"] = "";
    for (size_t i = 0; i < sizeof text - 1; i++) {
        ck_assert_int_eq(read(log[0], &text[i], 1), 1);
    }
    dup2(errors, STDERR_FILENO);
    ck_assert_str_eq(text, "early\nlate\n");
    program_end(program);
}
END_TEST

START_TEST(only_an_end_with_an_exit_code_counts_as_an_exit) {
    const bool exits = _i == 0;
    struct program *program = started(exits ? "exit 7" : "kill -KILL $$");
    while (program_check_idle(program, &message) || strstr(message.text, exits ? "exit code 7" : "signal 9") == NULL) {
        sched_yield();
    }
    ck_assert_int_eq(program_has_exited(program), exits);
    program_end(program);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, ignore_pipes, remove_script);
    tcase_add_test(tcase, a_large_exchange_proceeds_at_its_events_without_a_wait);
    tcase_add_test(tcase, a_closed_input_is_no_event);
    tcase_add_test(tcase, the_memory_of_a_program_includes_its_descendants);
    tcase_add_test(tcase, a_program_is_asked_one_question_after_the_other);
    tcase_add_test(tcase, questions_and_answers_may_be_larger_than_a_pipe);
    tcase_add_test(tcase, command_is_split_into_words_without_expansion);
    tcase_add_test(tcase, a_program_that_is_not_there_cannot_be_started);
    tcase_add_loop_test(tcase, what_is_no_answer_is_told, 0, (int)(sizeof endings / sizeof endings[0]));
    tcase_add_test(tcase, an_answer_before_the_question_is_told);
    tcase_add_test(tcase, what_was_said_unasked_is_no_answer);
    tcase_add_loop_test(tcase, an_answer_has_its_time_however_it_comes, 0, (int)(sizeof slow / sizeof slow[0]));
    tcase_add_test(tcase, it_ends_with_all_that_it_has_started);
    tcase_add_test(tcase, that_it_has_ended_is_seen_unasked);
    tcase_add_test(tcase, print_while_idle_is_quoted);
    tcase_add_test(tcase, pipelined_requests_may_exceed_both_pipes);
    tcase_add_loop_test(tcase, output_is_logged_after_a_claim_of_the_response_pipe, 0, 2);
    tcase_add_loop_test(tcase, only_an_end_with_an_exit_code_counts_as_an_exit, 0, 2);
}

CHECK_MAIN(add_tests)
