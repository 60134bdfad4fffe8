#include "server/replies/findings.h"

#include "tests/support/check_main.h"

#include <stdlib.h>
#include <string.h>

static bool healthy;
static enum findings_form form = FINDINGS_FULL;

/* What is told of an answer; NULL: it is none. Free it. */
static char *told(const char *answer) {
    char *text;
    size_t size;
    FILE *file = open_memstream(&text, &size);
    cJSON *value = response_json_parse(answer, strlen(answer));
    bool well = findings_show(value, form, file, &healthy);
    cJSON_Delete(value);
    fclose(file);
    if (!well) {
        ck_assert_str_eq(text, "");
        free(text);
        return NULL;
    }
    return text;
}

START_TEST(each_finding_has_its_evidence_and_what_to_do) {
    char *text = told("{\"node\":1,\"healthy\":false,\"findings\":["
                      "{\"severity\":\"problem\",\"problem\":\"a\",\"evidence\":\"b\",\"command\":\"c\"},"
                      "{\"severity\":\"warning\",\"problem\":\"d\",\"evidence\":\"e\",\"command\":\"f\"},"
                      "{\"severity\":\"hint\",\"problem\":\"g\",\"evidence\":\"h\",\"command\":\"i\"}]}");
    ck_assert_str_eq(text, "PROBLEM  a\n         evidence: b\n         do:       c\n"
                           "WARNING  d\n         evidence: e\n         do:       f\n"
                           "HINT     g\n         evidence: h\n         do:       i\n");
    ck_assert(!healthy);
    free(text);
}
END_TEST

START_TEST(a_lost_majority_is_printed_as_one_problem) {
    char *text =
        told("{\"healthy\":false,\"findings\":["
             "{\"severity\":\"problem\",\"code\":\"no_leader\",\"problem\":\"a\",\"evidence\":\"b\",\"command\":\"c\"},"
             "{\"code\":\"member_silent\",\"problem\":\"d\",\"evidence\":\"e\",\"command\":\"f\"},"
             "{\"code\":\"refused\",\"problem\":\"g\",\"evidence\":\"h\",\"command\":\"i\"},"
             "{\"code\":\"clients_failing\",\"problem\":\"j\",\"evidence\":\"k\",\"command\":\"l\"}]}");
    ck_assert_str_eq(text, "PROBLEM  a\n         evidence: b\n                   d; e\n                   j; k\n"
                           "         do:       c\n"
                           "HINT     g\n         evidence: h\n         do:       i\n");
    free(text);
}
END_TEST

START_TEST(short_form_has_one_cause_and_its_cure) {
    form = FINDINGS_SHORT;
    char *text = told("{\"healthy\":false,\"findings\":["
                      "{\"severity\":\"problem\",\"code\":\"no_leader\",\"problem\":\"a\",\"evidence\":\"b\","
                      "\"steps\":[{\"command\":\"c\",\"remark\":\"d\"}]},"
                      "{\"code\":\"lost_disk\",\"problem\":\"e\",\"evidence\":\"f\",\"steps\":[{\"command\":\"g\"}]},"
                      "{\"code\":\"refused\",\"problem\":\"h\",\"evidence\":\"i\",\"steps\":[{\"command\":\"j\"}]}]}");
    form = FINDINGS_FULL;
    ck_assert_str_eq(text,
                     "PROBLEM  a\n         c\n         # d\nHINT     h\n         j\n(--evidence shows the details)\n");
    free(text);
}
END_TEST

static void assert_prints_steps(const char *code, const char *steps, enum findings_form wanted_form, const char *expected) {
    char response[512];
    snprintf(response, sizeof response,
             "{\"healthy\":false,\"findings\":[{\"code\":\"%s\",\"problem\":\"p\",\"command\":\"line\",\"steps\":[%s]}]}",
             code, steps);
    form = wanted_form;
    char *text = told(response);
    form = FINDINGS_FULL;
    ck_assert_msg(strstr(text, expected) != NULL, "%s", text);
    free(text);
}

#define ONE_STEP    "{\"words\":\"a\",\"command\":\"b\",\"remark\":\"c\"}"
#define THREE_STEPS ONE_STEP ",{\"command\":\"d\"},{\"words\":\"e\\u001b\"}"

START_TEST(terminal_gets_numbered_steps_with_each_command_on_its_own_line) {
    assert_prints_steps("refused", THREE_STEPS, FINDINGS_SHORT,
                        "p\n"
                        "         1. a:\n"
                        "              b\n"
                        "              # c\n"
                        "         2. d\n"
                        "         3. e \n(");
    assert_prints_steps("refused", ONE_STEP, FINDINGS_SHORT, "p\n         a:\n           b\n           # c\n(");
    assert_prints_steps("refused", THREE_STEPS, FINDINGS_EVIDENCE, "do:       1. a:\n                        b\n");
}
END_TEST

START_TEST(pipe_gets_each_cure_as_one_line) {
    assert_prints_steps("refused", THREE_STEPS, FINDINGS_FULL, "do:       line\n");
    assert_prints_steps("no_leader", THREE_STEPS, FINDINGS_FULL, "do:       line\n");
}
END_TEST

START_TEST(health_is_told) {
    char *text = told(" {\"findings\":[],\"healthy\":true} ");
    ck_assert_str_eq(text, "nothing wrong was found\n");
    ck_assert(healthy);
    free(text);
    text = told("{\"findings\":[],\"healthy\":true,\"leader\":9007199254740991}");
    ck_assert_str_eq(text, "nothing wrong was found; node 9007199254740991 leads\n");
    free(text);
    text = told("{\"findings\":[{\"code\":\"operation_fails\"},{\"code\":\"wall_clock\"}],\"healthy\":true,\"leader\":2}");
    ck_assert_ptr_nonnull(strstr(text, "\nthe nodes are up, but an operation fails; node 2 leads\n"));
    ck_assert(healthy);
    free(text);
}
END_TEST

START_TEST(a_terminal_gets_no_control_characters) {
    char *text = told("{\"healthy\":false,\"findings\":[{\"severity\":1,\"problem\":\"a\\u001b[2Jb\\u007f\\u009b\"},7]}");
    ck_assert_str_eq(text, "HINT     a [2Jb  \n         evidence: \n         do:       \n");
    free(text);
}
END_TEST

START_TEST(it_can_be_judged_without_a_word) {
    static const char text[] = "{\"healthy\":true,\"findings\":[]}";
    healthy = false;
    cJSON *value = response_json_parse(text, sizeof text - 1);
    ck_assert(findings_show(value, form, NULL, &healthy));
    cJSON_Delete(value);
    ck_assert(healthy);
}
END_TEST

START_TEST(what_is_no_diagnosis_is_none) {
    static const char *const none[] = {
        "", "{", "[]", "{\"healthy\":true}", "{\"findings\":[]}", "{\"healthy\":true,\"findings\":{}}"};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        ck_assert_ptr_null(told(none[i]));
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, each_finding_has_its_evidence_and_what_to_do);
    tcase_add_test(tcase, a_lost_majority_is_printed_as_one_problem);
    tcase_add_test(tcase, short_form_has_one_cause_and_its_cure);
    tcase_add_test(tcase, terminal_gets_numbered_steps_with_each_command_on_its_own_line);
    tcase_add_test(tcase, pipe_gets_each_cure_as_one_line);
    tcase_add_test(tcase, health_is_told);
    tcase_add_test(tcase, a_terminal_gets_no_control_characters);
    tcase_add_test(tcase, it_can_be_judged_without_a_word);
    tcase_add_test(tcase, what_is_no_diagnosis_is_none);
}

CHECK_MAIN(add_tests)
