#include "server/machine/service/operation_stats.h"

#include "server/base/text.h"
#include "tests/support/check_main.h"
#include "texts.h"

#include <inttypes.h>

#define SHOP                                                                                                               \
    "{\"operations\":{\"commands\":[{\"op\":\"pay\"}],\"private\":[{\"op\":\"end\"}],\"queries\":[{\"op\":\"pay\"}]}}"
#define DONE "{\"result\":1}"

static struct operation_stats stats;

static void set_up(void) {
    operation_stats_init(&stats);
    operation_stats_declare(&stats, json_span_of(SHOP));
}

static void tear_down(void) {
    operation_stats_clear(&stats);
}

static void count_call(enum operation_kind kind, const char *request, const char *outcome) {
    struct effects effects;
    ck_assert(effects_parse(json_span_of(outcome), &effects));
    operation_stats_count(&stats, &(struct operation_call){json_span_of(request), kind, 7}, &effects);
}

static void add_report(const char *report) {
    operation_stats_add_report(&stats, json_span_of(report), true, 9);
}

enum { TABLE_SIZE = 256 };

static void on_row(void *text, const struct operation_row *row) {
    text_append(text, TABLE_SIZE, "%s %s %" PRIu64 "; ", operation_kind_name(row->kind), row->name, row->calls);
}

/* Returns the kind, name and calls of each row. */
static const char *format_table(void) {
    static char text[TABLE_SIZE];
    text[0] = '\0';
    operation_stats_visit(&stats, on_row, text);
    return text;
}

START_TEST(no_name_or_message_keeps_a_lone_surrogate) {
    operation_stats_declare(&stats,
                            json_span_of("{\"operations\":{\"commands\":[{\"op\":\"\\udc00\"},{\"op\":\"pay\"}]}}"));
    count_call(OPERATION_COMMAND, "{\"op\":\"pay\"}", "{\"refused\":\"\\ud7ff \\ud800\"}");
    ck_assert_str_eq(format_table(), "command pay 1; ");
    ck_assert_str_eq(stats.rows[0].incidents[OPERATION_ERRORS].message, "\ud7ff \ufffd");
}
END_TEST

START_TEST(only_declared_operations_are_counted) {
    static const char *const strays[] = {
        "{\"op\":\"other\"}", "{\"op\":\"end\"}", "{\"op\":\"pay\\u0000\"}", "{\"op\":1}", "{}", "1", "{\"op\":\"*\"}"};
    for (size_t i = 0; i < sizeof strays / sizeof *strays; i++) {
        count_call(OPERATION_COMMAND, expand_text(strays[i], 1000), DONE);
    }
    count_call(OPERATION_COMMAND, "{\"to\":\"other\",\"op\":\"p\\u0061y\"}", DONE);
    count_call(OPERATION_COMMAND, "{\"op\": \"pay\"}", DONE);
    count_call(OPERATION_COMMAND, "{\"op\":\"p\\u0061y\"}", DONE);
    ck_assert_str_eq(format_table(), "private end 0; command pay 3; query pay 0; ");
}
END_TEST

START_TEST(a_timer_counts_for_a_private_or_a_public_command) {
    count_call(OPERATION_PRIVATE, "{\"op\":\"end\"}", DONE);
    count_call(OPERATION_PRIVATE, "{\"op\":\"pay\"}", DONE);
    ck_assert_str_eq(format_table(), "private end 1; command pay 1; query pay 0; ");
}
END_TEST

START_TEST(a_query_does_not_count_for_a_command_of_its_name) {
    operation_stats_declare(&stats, json_span_of("{\"operations\":{\"commands\":[{\"op\":\"pay\"}]}}"));
    count_call(OPERATION_QUERY, "{\"op\":\"pay\"}", DONE);
    ck_assert_str_eq(format_table(), "command pay 0; ");
}
END_TEST

START_TEST(a_refusal_is_no_error_and_an_error_is_one_short_line) {
    count_call(OPERATION_COMMAND, "{\"op\":\"pay\"}",
               expand_text("{\"refused\":\"a\\nb*\xC3\xA4\"}", OPERATION_MESSAGE_SIZE - 5));
    count_call(OPERATION_COMMAND, "{\"op\":\"pay\"}", "{\"refused\":\"no\",\"refusal\":{}}");
    const struct operation_row *row = &stats.rows[1];
    ck_assert_uint_eq(row->refusals, 1);
    ck_assert_uint_eq(row->incidents[OPERATION_ERRORS].count, 1);
    ck_assert_uint_eq(row->incidents[OPERATION_ERRORS].last_ms, 7);
    ck_assert_str_eq(row->incidents[OPERATION_ERRORS].message, expand_text("a b*", OPERATION_MESSAGE_SIZE - 5));
}
END_TEST

START_TEST(wrong_argument_is_marked_and_hides_no_recent_failure) {
    static const char pay[] = "{\"op\":\"pay\"}";
    static const char invalid[] = "{\"refused\":\"typo\",\"invalid\":true}";
    const struct operation_incidents *errors = &stats.rows[1].incidents[OPERATION_ERRORS];
    count_call(OPERATION_COMMAND, pay, invalid);
    ck_assert(errors->is_invalid);
    count_call(OPERATION_COMMAND, pay, "{\"refused\":\"bug\"}");
    count_call(OPERATION_COMMAND, pay, invalid);
    ck_assert(!errors->is_invalid);
    ck_assert_str_eq(errors->message, "bug");
    ck_assert_uint_eq(errors->count, 3);
    struct effects effects;
    ck_assert(effects_parse(json_span_of(invalid), &effects));
    operation_stats_count(&stats, &(struct operation_call){json_span_of(pay), OPERATION_COMMAND, 7 + OPERATION_FAILURE_MS},
                          &effects);
    ck_assert(errors->is_invalid);
    count_call(OPERATION_PRIVATE, pay, invalid);
    ck_assert(!errors->is_invalid);
}
END_TEST

START_TEST(a_report_adds_times_and_tracebacks) {
    add_report(
        "[{\"command\":\"pay\",\"time_us\":249999,\"traceback\":\"a\\n\\u001bb\"},{\"command\":\"end\",\"time_us\":250000},"
        "{\"query\":\"pay\",\"traceback\":\"late\"}]");
    ck_assert_uint_eq(stats.rows[1].time_us, 249999);
    ck_assert_uint_eq(stats.rows[1].incidents[OPERATION_DELAYS].count, 0);
    ck_assert_str_eq(stats.rows[1].traceback, "a\n b");
    ck_assert_str_eq(stats.rows[0].incidents[OPERATION_DELAYS].message, "a call took 250 ms");
    ck_assert_str_eq(stats.rows[2].traceback, "late");
}
END_TEST

START_TEST(the_invalid_parts_of_a_report_are_ignored) {
    add_report("{}");
    add_report("[1,{},{\"command\":\"other\",\"time_us\":1},{\"command\":\"pay\",\"time_us\":-1,\"traceback\":[]}]");
    ck_assert_uint_eq(stats.count, 3);
    ck_assert_uint_eq(stats.rows[1].time_us, 0);
    ck_assert_ptr_null(stats.rows[1].traceback);
}
END_TEST

START_TEST(a_new_process_replaces_its_rows_and_keeps_their_counts) {
    static const char next[] =
        "{\"operations\":{\"commands\":[{\"op\":\"pay\"},{\"op\":\"buy\"},{\"op\":\"buy\"}],\"queries\":[{\"op\":\"sum\"}]}}";
    count_call(OPERATION_COMMAND, "{\"op\":\"pay\"}", DONE);
    add_report("[{\"command\":\"pay\",\"traceback\":\"kept\"},{\"command\":\"end\",\"traceback\":\"dropped\"}]");
    operation_stats_declare(&stats, json_span_of(next));
    ck_assert_str_eq(format_table(), "command buy 0; command pay 1; query sum 0; ");
    ck_assert_str_eq(stats.rows[1].traceback, "kept");
    operation_stats_declare(&stats, json_span_of("{\"operations\":{\"commands\":1}}"));
    ck_assert_str_eq(format_table(), "");
}
END_TEST

START_TEST(the_table_is_bounded) {
    struct json_writer hello = {0};
    json_write_raw(&hello, expand_text("{\"operations\":{\"commands\":[{\"op\":\"*\"}", OPERATION_NAME_SIZE));
    for (unsigned i = 0; i < 2 * OPERATION_ROWS_MAX; i++) {
        char example[32];
        snprintf(example, sizeof example, ",{\"op\":\"%03u\"}", i);
        json_write_raw(&hello, example);
    }
    json_write_raw(&hello, "]}}");
    operation_stats_declare(&stats, (struct json_span){hello.data, hello.size});
    ck_assert_uint_eq(stats.count, OPERATION_ROWS_MAX);
    ck_assert_str_eq(stats.rows[OPERATION_ROWS_MAX - 1].name, "255");
    json_writer_discard(&hello);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, no_name_or_message_keeps_a_lone_surrogate);
    tcase_add_test(tcase, only_declared_operations_are_counted);
    tcase_add_test(tcase, a_timer_counts_for_a_private_or_a_public_command);
    tcase_add_test(tcase, a_query_does_not_count_for_a_command_of_its_name);
    tcase_add_test(tcase, a_refusal_is_no_error_and_an_error_is_one_short_line);
    tcase_add_test(tcase, wrong_argument_is_marked_and_hides_no_recent_failure);
    tcase_add_test(tcase, a_report_adds_times_and_tracebacks);
    tcase_add_test(tcase, the_invalid_parts_of_a_report_are_ignored);
    tcase_add_test(tcase, a_new_process_replaces_its_rows_and_keeps_their_counts);
    tcase_add_test(tcase, the_table_is_bounded);
}

CHECK_MAIN(add_tests)
