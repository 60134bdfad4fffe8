#include "server/machine/service/runner.h"

#include "echo_program.h"
#include "server/machine/service/service_state.h"
#include "tests/support/check_main.h"
#include "texts.h"

#define DONE "{\"result\":1}"
#define EXIT "{\"exit\":true}"
#define MAY  "\"may_reverse\":true,\"may_schedule\":true,"

static const struct machine *machine;
static void *state;
static struct draft draft;
static struct runner tested;
static struct operation_stats stats;
static struct json_writer outcomes; /* The results and errors of the last run, separated by commas. */
static uint64_t next_index;

static uint64_t read_clock_ms(void *context) {
    (void)context;
    return echo.now_ms;
}

static void set_up(void) {
    operation_stats_init(&stats);
    tested = (struct runner){.driver = echo_open(), .read_clock_ms = read_clock_ms, .stats = &stats};
    machine = service_state_open("shop", NULL, (struct json_span){0});
    state = machine->create();
    draft = draft_of(state);
    next_index = 1;
}

static void tear_down(void) {
    runner_clear(&tested);
    operation_stats_clear(&stats);
    draft_clear(&draft);
    machine->destroy(state);
    json_writer_discard(&outcomes);
}

static void on_outcome(void *context, struct effects *outcome) {
    const struct json_span text = outcome->result.size > 0 ? outcome->result : outcome->refused;
    (void)context;
    draft_add(&draft, outcome, next_index++, 0);
    json_write_raw(&outcomes, outcomes.size > 0 ? "," : "");
    json_write_bytes(&outcomes, text.data, text.size);
}

static const struct runner_client client = {.draft = &draft, .on_outcome = on_outcome};

static void prepare(const struct json_span *commands, size_t count) {
    runner_prepare(&tested, (struct runner_commands){.list = commands, .count = count, .index = next_index}, &client);
}

/* Returns true if the query has an outcome. */
static bool try_query(struct json_span query) {
    const uint64_t index = next_index;
    for (runner_begin_query(&tested, &query, &client); tested.is_querying;) {
        runner_continue_query(&tested, RUNNER_DEADLINE_MS);
    }
    return next_index > index;
}

/* Runs an array of commands to its end, and returns `outcomes`. */
static const char *run_commands(const char *array) {
    struct json_span commands[8];
    size_t count = 0;
    for (struct json_cursor cursor = json_open(json_span_of(array)); json_next_element(&cursor, &commands[count]);) {
        count++;
    }
    outcomes.size = 0;
    for (const uint64_t first = next_index; next_index < first + count;) {
        ck_assert(runner_start(&tested));
        prepare(commands + (next_index - first), first + count - next_index);
    }
    json_write_bytes(&outcomes, "", 1);
    return outcomes.data;
}

static const char *run_query(const char *query) {
    outcomes.size = 0;
    do {
        ck_assert(runner_start(&tested));
    } while (!try_query(json_span_of(query)));
    json_write_bytes(&outcomes, "", 1);
    return outcomes.data;
}

static void assert_contains(const char *text, const char *part) {
    ck_assert_msg(strstr(text, part) != NULL, "%.300s lacks %s", text, part);
}

/* -- Reads and caches -- */

START_TEST(a_read_sees_the_outcomes_that_come_with_it) {
    ck_assert_str_eq(run_commands("[{\"result\":1,\"put\":{\"a\":\"x\"}},{\"get\":[\"a\",\"b\"]}]"),
                     "1,{\"do\":\"continue\",\"count\":1,\"values\":[\"\\\"x\\\"\",null]}");
}
END_TEST

START_TEST(a_scan_keeps_to_its_range_and_omits_large_values) {
    run_commands(expand_text("[{\"result\":1,\"put\":{\"a\":0,\"b1\":1,\"b2\":\"*\",\"b3\":3,\"c\":4}}]", 4095));
    assert_contains(run_query("{\"scan\":{\"prefix\":\"b\",\"start\":\"\",\"limit\":2}}"),
                    "\"entries\":[[\"b1\",\"1\"],[\"b2\",null]],\"more\":true");
    assert_contains(run_query("{\"scan\":{\"prefix\":\"b\",\"start\":\"b2\\u0000\",\"limit\":1}}"),
                    "\"entries\":[[\"b3\",\"3\"]],\"more\":false");
}
END_TEST

START_TEST(a_list_of_values_ends_after_a_mebibyte) {
    run_commands(expand_text("[{\"result\":1,\"put\":{\"a\":\"*\",\"b\":1}}]", 1 << 20));
    assert_contains(run_query("{\"get\":[\"a\",\"b\"]}"), "x\\\"\"]}");
}
END_TEST

START_TEST(a_request_that_fills_a_pipe_takes_no_further_command) {
    run_commands(expand_text("[{\"result\":\"*\"}," DONE "]", 1 << 16));
    assert_contains(echo.request, "\"commands\":[" DONE "]");
}
END_TEST

START_TEST(the_cache_for_commands_gets_each_expired_key_once) {
    run_commands("[" DONE "]");
    ck_assert_str_eq(echo.request, "{\"do\":\"prepare\",\"cached\":false," MAY "\"index\":1,\"commands\":[" DONE "]}");
    runner_record_expired(&tested, json_span_of("[\"a\"]"));
    runner_record_expired(&tested, json_span_of("[\"b\",\"c\"]"));
    run_commands("[" DONE "]");
    assert_contains(echo.request,
                    "\"cached\":true," MAY "\"index\":2,\"commands\":[" DONE "],\"expired\":[\"a\",\"b\",\"c\"]}");
    run_commands("[" DONE "]");
    assert_contains(echo.request, "\"cached\":true," MAY "\"index\":3,\"commands\":[" DONE "]}");
    runner_record_expired(&tested, json_span_of(expand_text("[\"*\"]", 1 << 20)));
    run_commands("[" DONE "]");
    assert_contains(echo.request, "\"cached\":false," MAY "\"index\":4,\"commands\":[" DONE "]}");
}
END_TEST

START_TEST(the_cache_for_queries_ends_with_a_change_or_the_process) {
    run_query(DONE);
    run_query(DONE);
    ck_assert_str_eq(echo.request, "{\"do\":\"query\",\"cached\":true,\"may_reverse\":true,\"query\":" DONE "}");
    run_commands(_i == 0 ? "[{\"result\":1,\"put\":{\"a\":1}}]" : "[" EXIT "]");
    run_query(DONE);
    assert_contains(echo.request, "\"cached\":false");
}
END_TEST

/* -- Failures -- */

START_TEST(only_the_command_that_ends_the_process_fails) {
    ck_assert_str_eq(run_commands("[" DONE "," EXIT "," DONE "]"), "1,\"the program has exited\",1");
    ck_assert_uint_eq(echo.starts, 3);
    run_commands("[" DONE "," DONE "]");
    assert_contains(echo.request, DONE "," DONE);
}
END_TEST

START_TEST(a_kill_from_outside_fails_no_request) {
    echo.is_killed = true;
    ck_assert_str_eq(run_commands("[" DONE "]"), "1");
    echo.is_killed = true;
    ck_assert_str_eq(run_query(DONE), "1");
    echo.is_killed = true;
    runner_poll(&tested);
    ck_assert_ptr_null(tested.process);
    ck_assert_uint_eq(tested.failures, 3);
}
END_TEST

START_TEST(an_idle_process_for_queries_counts_as_failed_if_it_is_killed_but_not_if_it_exits) {
    tested.runs_only_queries = true;
    ck_assert(runner_start(&tested));
    echo.is_killed = true;
    echo.exits = _i == 1;
    runner_poll(&tested);
    ck_assert_ptr_null(tested.process);
    ck_assert_uint_eq(tested.failures, echo.exits ? 0 : 1);
}
END_TEST

START_TEST(a_suspect_in_quarantine_leaves_no_suspicion_on_later_commands) {
    run_commands("[{\"exit\":true,\"ms\":1},{\"exit\":true,\"ms\":1},{\"exit\":true,\"ms\":1}]");
    echo.is_killed = true;
    ck_assert_str_eq(run_commands("[" DONE "]"), "1");
}
END_TEST

START_TEST(a_slow_start_does_not_use_up_the_delay_of_a_suspect_operation) {
    const struct json_span similar = json_span_of("{\"op\":\"slow\"}");
    echo.start_ms = 2000;
    run_commands("[{\"op\":\"slow\",\"ms\":9000}]");
    ck_assert(runner_start(&tested));
    ck_assert(quarantine_delays(&tested.quarantine, similar, echo.now_ms + 999));
    ck_assert(!quarantine_delays(&tested.quarantine, similar, echo.now_ms + 1000));
}
END_TEST

START_TEST(a_query_fails_at_its_second_exit_also_after_a_slow_start) {
    ck_assert(runner_start(&tested));
    ck_assert(!try_query(json_span_of(EXIT)));
    echo.start_ms = 50000;
    ck_assert(runner_start(&tested));
    runner_poll(&tested);
    ck_assert_str_eq(run_query(DONE), "1");
    ck_assert_str_eq(run_query(EXIT), "\"the program has exited\"");
    ck_assert_uint_eq(echo.handlers, 3);
}
END_TEST

START_TEST(an_operation_is_delayed_if_its_suspects_never_run_again) {
    const struct json_span commands[] = {
        json_span_of("{\"op\":\"bad\",\"exit\":true,\"id\":1}"), json_span_of("{\"op\":\"good\",\"result\":1}"),
        json_span_of("{\"op\":\"bad\",\"exit\":true,\"id\":2}"), json_span_of("{\"op\":\"good\",\"result\":2}"),
        json_span_of("{\"op\":\"bad\",\"exit\":true,\"id\":3}"), json_span_of("{\"op\":\"good\",\"result\":3}")};
    echo.start_ms = 6000;
    ck_assert(runner_start(&tested));
    for (size_t i = 0; i < 3; i++) {
        prepare(commands + (2 * i), 2);
        ck_assert(runner_start(&tested));
        ck_assert(quarantine_delays(&tested.quarantine, commands[0], echo.now_ms) == (i == 2));
    }
    ck_assert_uint_eq(outcomes.size, 0);
    ck_assert(!quarantine_has_operation(&tested.quarantine, commands[1], echo.now_ms));
    run_commands("[" DONE "," DONE "," DONE "]");
    assert_contains(echo.request, "[" DONE "," DONE "]");
    prepare(&commands[4], 1); /* Only this failure counts against the request. */
    ck_assert_ptr_null(quarantine_find_error(&tested.quarantine, commands[4], echo.now_ms));
}
END_TEST

START_TEST(an_abandoned_suspect_leaves_no_suspicion_on_other_commands) {
    const struct json_span abandoned = json_span_of(_i == 0 ? EXIT : DONE);
    ck_assert(runner_start(&tested));
    echo.is_killed = true;
    prepare(&abandoned, 1);
    echo.now_ms += _i == 0 ? 0 : SUSPECTS_DURATION_MS;
    echo.is_killed = true;
    ck_assert_str_eq(run_commands("[" DONE "]"), "1");
}
END_TEST

/* A client that times out during a slow start sends its command again, behind newer ones. */
START_TEST(a_suspect_behind_other_commands_fails_at_its_second_run) {
    const char *guilty = _i == 0 ? EXIT : "{\"ms\":9000}";
    const struct json_span first_batch[] = {json_span_of(guilty), json_span_of(DONE)};
    ck_assert(runner_start(&tested));
    prepare(first_batch, 2);
    char second_batch[64];
    snprintf(second_batch, sizeof second_batch, "[{\"result\":2},%s,{\"result\":3}]", guilty);
    assert_contains(run_commands(second_batch), "2,\"the program has");
    ck_assert_uint_eq(tested.failures, 2);
}
END_TEST

START_TEST(a_request_that_a_stuck_process_has_not_read_runs_again) {
    echo.is_stuck = true;
    ck_assert_str_eq(_i == 0 ? run_commands("[" DONE "]") : run_query(DONE), "1");
    ck_assert_uint_eq(echo.starts, 2);
}
END_TEST

START_TEST(a_command_that_has_used_its_time_twice_does_not_run_again_soon) {
    const char *slow = _i == 0 ? "[{\"ms\":9000}]" : "[{\"ms\":3000,\"refused\":\"not done within 3 s\"}]";
    assert_contains(run_commands(slow), "within 3 s");
    run_commands(slow);
    assert_contains(run_commands(slow), "not run again so soon");
    ck_assert_uint_eq(echo.handlers, 2);
    echo.now_ms += 60000;
    run_commands(slow);
    ck_assert_uint_eq(echo.handlers, 3);
}
END_TEST

START_TEST(an_operation_that_has_timed_out_keeps_its_deadline) {
    run_commands("[{\"op\":\"a\",\"ms\":9000}]");
    run_commands("[{\"op\":\"a\",\"ms\":9001}]");
    ck_assert_str_eq(run_commands("[{\"op\":\"a\",\"ms\":2999,\"result\":1}]"), "1");
    ck_assert_uint_eq(tested.failures, 2);
}
END_TEST

START_TEST(a_handler_that_reads_after_a_standstill_keeps_its_process) {
    echo.standstill_ms = 10000;
    assert_contains(run_commands("[{\"get\":[\"a\"]}]"), "continue");
    ck_assert_uint_eq(tested.failures, 0);
}
END_TEST

START_TEST(a_timeout_that_a_standstill_has_caused_is_no_outcome) {
    const struct json_span requests[] = {json_span_of(DONE), json_span_of("{\"op\":\"a\",\"refused\":\"timed out\"}")};
    ck_assert(runner_start(&tested));
    const uint64_t index = next_index;
    echo.standstill_ms = RUNNER_HANDLER_MS;
    prepare(requests, 2);
    ck_assert_uint_eq(next_index, index + 1);
    echo.standstill_ms = RUNNER_HANDLER_MS;
    ck_assert(!try_query(requests[1]));
    ck_assert(!quarantine_has_operation(&tested.quarantine, requests[1], echo.now_ms));
    ck_assert_uint_eq(tested.failures, 0);
}
END_TEST

/* A library reports a timeout as a plain error, and ends the exchange with it. */
START_TEST(only_a_final_error_can_be_a_timeout) {
    static const char *const batches[] = {
        "[{\"ms\":3000,\"result\":1},{\"op\":\"a\",\"refused\":\"taken\",\"refusal\":{}}]",
        "[{\"op\":\"a\",\"refused\":\"invalid\"},{\"ms\":3000,\"result\":1}]",
        "[{\"op\":\"a\",\"refused\":\"invalid\"},{\"ms\":3000,\"get\":[\"a\"]}]",
    };
    run_commands(batches[_i]);
    ck_assert_uint_eq(echo.handlers, 2);
    ck_assert(!quarantine_has_operation(&tested.quarantine, json_span_of("{\"op\":\"a\"}"), echo.now_ms));
}
END_TEST

START_TEST(an_operation_that_has_timed_out_runs_alone) {
    run_commands("[{\"op\":\"a\",\"ms\":9000}]");
    ck_assert_str_eq(run_commands("[{\"op\":\"a\",\"result\":2}," DONE "]"), "2,1");
    assert_contains(echo.request, "\"commands\":[" DONE "]");
}
END_TEST

static const struct {
    const char *commands;
    const char *error;
} violations[] = {
    {"[{\"respond\":{}}]", "neither an outcome nor a read"},
    {"[{\"respond\":{\"outcomes\":[1]}}]", "the wrong form"},
    {"[{\"get\":\"a\"}]", "an invalid read"},
    {"[{\"scan\":1}]", "an invalid read"},
    {"[{\"refused\":\"\",\"put\":{\"a\":1}}]", "a refusal that has changes"},
    {"[{\"result\":1,\"put\":{\"a\":\"*\"}}]", "the limit is 8388608"},
};

START_TEST(an_invalid_response_fails_its_command_and_changes_nothing) {
    assert_contains(run_commands(expand_text(violations[_i].commands, EFFECTS_BYTES_MAX)), violations[_i].error);
    ck_assert_ptr_null(tested.process);
    ck_assert_uint_eq(draft.count, 0);
}
END_TEST

START_TEST(a_surplus_outcome_ends_the_process) {
    ck_assert_str_eq(run_commands("[{\"respond\":{\"outcomes\":[" DONE "," DONE "]}}]"), "1");
    ck_assert_ptr_null(tested.process);
}
END_TEST

static void declare_pay(void) {
    echo.features.hello = json_span_of("{\"operations\":{\"commands\":[{\"op\":\"pay\"}]}}");
}

START_TEST(a_command_that_runs_again_counts_once) {
    declare_pay();
    run_commands("[{\"op\":\"pay\",\"result\":1},{\"op\":\"pay\",\"exit\":true}]");
    ck_assert_uint_gt(echo.handlers, 2);
    ck_assert_uint_eq(stats.rows[0].calls, 2);
    ck_assert_uint_eq(stats.rows[0].incidents[OPERATION_ERRORS].count, 1);
}
END_TEST

START_TEST(a_handler_that_the_node_ends_gets_its_time) {
    declare_pay();
    run_commands("[{\"op\":\"pay\",\"ms\":9000}]");
    ck_assert_uint_eq(stats.rows[0].time_us, UINT64_C(1000) * RUNNER_DEADLINE_MS);
}
END_TEST

START_TEST(a_reported_time_counts_unless_the_node_has_stood_still) {
    declare_pay();
    echo.standstill_ms = _i == 0 ? 0 : 1000;
    run_commands("[{\"respond\":{\"outcomes\":[" DONE "],\"report\":[{\"command\":\"pay\",\"time_us\":5}]}}]");
    ck_assert_uint_eq(stats.rows[0].time_us, _i == 0 ? 5 : 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, a_read_sees_the_outcomes_that_come_with_it);
    tcase_add_test(tcase, a_scan_keeps_to_its_range_and_omits_large_values);
    tcase_add_test(tcase, a_list_of_values_ends_after_a_mebibyte);
    tcase_add_test(tcase, a_request_that_fills_a_pipe_takes_no_further_command);
    tcase_add_test(tcase, the_cache_for_commands_gets_each_expired_key_once);
    tcase_add_loop_test(tcase, the_cache_for_queries_ends_with_a_change_or_the_process, 0, 2);
    tcase_add_test(tcase, only_the_command_that_ends_the_process_fails);
    tcase_add_test(tcase, a_kill_from_outside_fails_no_request);
    tcase_add_test(tcase, an_operation_is_delayed_if_its_suspects_never_run_again);
    tcase_add_test(tcase, a_suspect_in_quarantine_leaves_no_suspicion_on_later_commands);
    tcase_add_test(tcase, a_slow_start_does_not_use_up_the_delay_of_a_suspect_operation);
    tcase_add_test(tcase, a_query_fails_at_its_second_exit_also_after_a_slow_start);
    tcase_add_loop_test(tcase, an_abandoned_suspect_leaves_no_suspicion_on_other_commands, 0, 2);
    tcase_add_loop_test(tcase, a_suspect_behind_other_commands_fails_at_its_second_run, 0, 2);
    tcase_add_loop_test(tcase, a_request_that_a_stuck_process_has_not_read_runs_again, 0, 2);
    tcase_add_loop_test(tcase, a_command_that_has_used_its_time_twice_does_not_run_again_soon, 0, 2);
    tcase_add_loop_test(tcase, an_invalid_response_fails_its_command_and_changes_nothing, 0,
                        sizeof violations / sizeof *violations);
    tcase_add_test(tcase, an_operation_that_has_timed_out_keeps_its_deadline);
    tcase_add_test(tcase, a_handler_that_reads_after_a_standstill_keeps_its_process);
    tcase_add_test(tcase, a_timeout_that_a_standstill_has_caused_is_no_outcome);
    tcase_add_loop_test(tcase, only_a_final_error_can_be_a_timeout, 0, 3);
    tcase_add_test(tcase, an_operation_that_has_timed_out_runs_alone);
    tcase_add_test(tcase, a_surplus_outcome_ends_the_process);
    tcase_add_test(tcase, a_command_that_runs_again_counts_once);
    tcase_add_test(tcase, a_handler_that_the_node_ends_gets_its_time);
    tcase_add_loop_test(tcase, a_reported_time_counts_unless_the_node_has_stood_still, 0, 2);
    tcase_add_loop_test(tcase, an_idle_process_for_queries_counts_as_failed_if_it_is_killed_but_not_if_it_exits, 0, 2);
}

CHECK_MAIN(add_tests)
