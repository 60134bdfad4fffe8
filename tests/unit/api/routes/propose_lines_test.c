#include "api/routes/propose_lines.h"
#include "api/http/connections.h"

#include "api/http/internal.h"
#include "server/base/memory.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TYPE "Content-Type: application/x-ndjson\r\n"

static struct reply propose(struct harness *harness, const char *body) {
    return ask(harness, "POST", "/v1/propose", TYPE, body);
}

/* Takes the next line off *at. */
static char *next_line(char **at) {
    char *begin = *at;
    char *feed = strchr(begin, '\n');
    ck_assert_msg(feed != NULL, "no line: %s", begin);
    *feed = '\0';
    *at = feed + 1;
    return begin;
}

static void check_line(char **at, const char *expected) {
    ck_assert_str_eq(next_line(at), expected);
}

static void check_problem_line(char **at, const char *code, const char *more) {
    char *line = next_line(at);
    ck_assert_msg(strstr(line, code) != NULL && strstr(line, "\"outcome\":\"rejected\"") != NULL &&
                      strstr(line, more) != NULL,
                  "%s", line);
}

START_TEST(every_line_is_a_command_and_is_answered_in_order) {
    struct harness *harness = harness_begin();
    struct reply reply = propose(harness, "{\"a\":1}\n[2]\r\n\n  \n3");
    ck_assert(reply_has(&reply, "Content-Type", "application/x-ndjson"));
    ck_assert(reply_has(&reply, "Raft-Index", "43"));
    check_reply(&reply, 200,
                "{\"index\":41,\"term\":7,\"result\":{}}\n"
                "{\"index\":42,\"term\":7,\"result\":{}}\n"
                "{\"index\":43,\"term\":7,\"result\":{}}\n");
    struct fake_call *call = fake_node_last(harness->node);
    ck_assert_uint_eq(harness->node->call_count, 1);
    ck_assert_uint_eq(call->count, 3);
    ck_assert_str_eq(call->texts[0], "{\"a\":1}");
    ck_assert_str_eq(call->texts[1], "[2]");
    ck_assert_str_eq(call->texts[2], "3");
    harness_end(harness);
}
END_TEST

START_TEST(a_bad_line_gets_its_problem_and_the_others_go_on) {
    struct harness *harness = harness_begin();
    char body[4096];
    char large[1100];
    memset(large, '1', 1001);
    large[1001] = '\0';
    snprintf(body, sizeof body, "1\n{\"a\":x}\n\"bad\"\n%s\n2\n", large);
    struct reply reply = propose(harness, body);
    ck_assert_uint_eq(reply.status, 422);
    ck_assert(reply_has(&reply, "Raft-Index", "42"));
    char *at = reply.body;
    check_line(&at, "{\"index\":41,\"term\":7,\"result\":{}}");
    check_problem_line(&at, "bad_json", "\"offset\":5");
    check_problem_line(&at, "invalid_command", "422");
    check_problem_line(&at, "too_large", "413");
    check_line(&at, "{\"index\":42,\"term\":7,\"result\":{}}");
    ck_assert_str_eq(at, "");
    reply_free(&reply);
    ck_assert_uint_eq(fake_node_last(harness->node)->count, 2);
    harness_end(harness);
}
END_TEST

START_TEST(a_byte_order_mark_in_front_of_a_line_is_skipped) {
    struct harness *harness = harness_begin();
    struct reply reply = propose(harness, "\xEF\xBB\xBF"
                                          "1\r\n\xEF\xBB\xBF[2]\n\xEF\xBB\xBF[x\n");
    char *at = reply.body;
    check_line(&at, "{\"index\":41,\"term\":7,\"result\":{}}");
    check_line(&at, "{\"index\":42,\"term\":7,\"result\":{}}");
    check_problem_line(&at, "bad_json", "\"offset\":4");
    reply_free(&reply);
    ck_assert_str_eq(fake_node_last(harness->node)->texts[0], "1");
    ck_assert_str_eq(fake_node_last(harness->node)->texts[1], "[2]");
    harness_end(harness);
}
END_TEST

/* As jq and editors write an array: one of its elements stands on a line as a command would. */
START_TEST(a_value_over_several_lines_is_refused_as_a_whole) {
    struct harness *harness = harness_begin();
    static const char *const spread[] = {
        "[\n1,\n2\n]\n",
        "\n [1,\r\n2,\r\n3]\r\n\r\n",
        "\xEF\xBB\xBF[\n  {\"a\":1},\n  {\"a\":2}\n]",
        "{\n\"a\":\n1\n}\n{\n\"a\":\n2\n}",
        "[\n1,\n2,\n]",
    };
    for (size_t i = 0; i < sizeof spread / sizeof spread[0]; i++) {
        struct reply reply = propose(harness, spread[i]);
        ck_assert_msg(strstr(reply.body, "over several lines") != NULL && strstr(reply.body, "\"offset\":") != NULL, "%s",
                      reply.body);
        check_problem(&reply, 400, "bad_json", "rejected");
    }
    ck_assert_uint_eq(harness->node->call_count, 0);
    /* Whole arrays are commands, and a line that is cut off is one bad line. */
    static const char *const lines[] = {"[1]\n[2]\n", "[\n1\n", "[1,\n[2]\n", "{\n[2]\n"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct reply reply = propose(harness, lines[i]);
        ck_assert_uint_eq(reply.status, i == 0 ? 200 : 422);
        reply_free(&reply);
        ck_assert_uint_eq(harness->node->call_count, i + 1);
    }
    harness_end(harness);
}
END_TEST

static void check_joined(struct reply reply, unsigned status, const char *code, const char *outcome) {
    ck_assert_msg(strstr(reply.body, "use --data-binary") != NULL, "%s", reply.body);
    check_problem(&reply, status, code, outcome);
}

/* curl -d @file sends such a body. */
START_TEST(one_line_with_several_values_is_rejected_with_any_content_type) {
    struct harness *harness = harness_begin();
    static const char *const joined[] = {"{\"a\":1}{\"a\":2}", "\n[1] [2]\r\n\n", "\xEF\xBB\xBF{}\r{}\r", "\"a\"\"b\"",
                                         "{}{"};
    for (size_t i = 0; i < sizeof joined / sizeof joined[0]; i++) {
        check_joined(propose(harness, joined[i]), 400, "bad_json", "rejected");
        check_joined(post(harness, "/v1/propose", joined[i]), 400, "bad_json", "rejected");
        check_joined(post(harness, "/v1/query", joined[i]), 400, "bad_json", NULL);
    }
    char large[1203] = ""; /* Larger than one command may be. */
    for (size_t i = 0; i + 1 < sizeof large; i++) {
        large[i] = "{}"[i % 2];
    }
    check_joined(propose(harness, large), 400, "bad_json", "rejected");
    check_joined(post(harness, "/v1/propose", large), 413, "too_large", "rejected");
    ck_assert_uint_eq(harness->node->call_count, 0);
    struct reply reply = propose(harness, "{}{}\n{}\n"); /* Among other lines, it fails alone. */
    ck_assert_uint_eq(reply.status, 422);
    ck_assert_ptr_nonnull(strstr(reply.body, "where a second value begins"));
    ck_assert_uint_eq(harness->node->call_count, 1);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(a_line_at_the_command_limit_is_taken) {
    struct harness *harness = harness_begin();
    char line[1001];
    memset(line, '1', 1000);
    line[1000] = '\0';
    struct reply reply = propose(harness, line);
    check_reply(&reply, 200, "{\"index\":41,\"term\":7,\"result\":{}}\n");
    harness_end(harness);
}
END_TEST

START_TEST(white_space_around_a_command_at_the_limit_does_not_count) {
    struct harness *harness = harness_begin();
    char lines[2100];
    char digits[1001];
    memset(digits, '1', 1000);
    digits[1000] = '\0';
    snprintf(lines, sizeof lines, " \t%s \r\n%s1\r\n", digits, digits);
    struct reply reply = propose(harness, lines);
    char *at = reply.body;
    check_line(&at, "{\"index\":41,\"term\":7,\"result\":{}}");
    check_problem_line(&at, "too_large", "413");
    ck_assert_uint_eq(fake_node_last(harness->node)->sizes[0], 1000);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(a_body_without_a_command_is_answered_with_nothing) {
    struct harness *harness = harness_begin();
    const char *bodies[] = {"", "\n", " \r\n\n"};
    for (size_t i = 0; i < 3; i++) {
        struct reply reply = propose(harness, bodies[i]);
        ck_assert(reply_has(&reply, "Raft-Index", "40"));
        check_reply(&reply, 200, "");
    }
    ck_assert_uint_eq(harness->node->call_count, 0);
    struct reply reply = propose(harness, "x");
    ck_assert_uint_eq(reply.status, 422);
    char *at = reply.body;
    check_problem_line(&at, "bad_json", "\"offset\":0");
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(a_result_stays_on_its_line) {
    struct harness *harness = harness_begin();
    harness->node->result = "{\r\n\"a\\n\": [1,\n2]}";
    struct reply reply = propose(harness, "1");
    check_reply(&reply, 200, "{\"index\":41,\"term\":7,\"result\":{  \"a\\n\": [1, 2]}}\n");
    harness_end(harness);
}
END_TEST

START_TEST(problems_of_the_node_are_lines_too) {
    struct harness *harness = harness_begin();
    problem_set(&harness->node->problem, PROBLEM_TIMEOUT, true, "not committed in time");
    struct reply reply = propose(harness, "1\n2");
    ck_assert_uint_eq(reply.status, 422);
    ck_assert(reply_has(&reply, "Raft-Index", "40"));
    char *at = reply.body;
    for (int i = 0; i < 2; i++) {
        char *line = next_line(&at);
        ck_assert(strstr(line, "\"code\":\"timeout\"") != NULL && strstr(line, "\"outcome\":\"unknown\"") != NULL);
    }
    reply_free(&reply);
    reply = get(harness, "/v1/status"); /* It lists the failure by its cause, not by the status 422. */
    ck_assert_msg(strstr(reply.body, "\"failures\":[{\"status\":504,\"code\":\"timeout\"") != NULL, "%s", reply.body);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(failed_batch_closes_its_connection_only_in_an_outage) {
    struct harness *harness = harness_begin();
    fake_node_begin_outage(harness->node, _i == 1 ? NODE_OUTAGE_NOT_READY : NODE_OUTAGE_NONE, harness->now_ms);
    problem_set(&harness->node->problem, PROBLEM_NO_LEADER, false, "no leader");
    struct reply reply = propose(harness, "1\n2");
    ck_assert_uint_eq(reply.status, 422);
    ck_assert(reply_has(&reply, "Connection", "close") == (_i == 1));
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(the_index_told_is_the_highest_that_was_reached) {
    struct harness *harness = harness_begin();
    problem_set(&harness->node->problem, PROBLEM_LEADERSHIP_LOST, true, "deposed");
    harness->node->good_lines = 2;
    struct reply reply = propose(harness, "1\n2\n3\n4");
    ck_assert_uint_eq(reply.status, 422);
    ck_assert(reply_has(&reply, "Raft-Index", "42"));
    char *at = reply.body;
    check_line(&at, "{\"index\":41,\"term\":7,\"result\":{}}");
    check_line(&at, "{\"index\":42,\"term\":7,\"result\":{}}");
    for (int i = 0; i < 2; i++) {
        ck_assert_ptr_nonnull(strstr(next_line(&at), "\"code\":\"leadership_lost\""));
    }
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(who_is_not_to_forward_refuses_the_whole) {
    struct harness *harness = harness_begin();
    problem_set(&harness->node->problem, PROBLEM_NO_LEADER, false, "no leader");
    struct reply reply = ask(harness, "POST", "/v1/propose?forward=false", TYPE, "1\n2");
    ck_assert(reply_has(&reply, "Retry-After", "1"));
    check_problem(&reply, 503, "no_leader", "rejected");
    reply = propose(harness, "1\n2");
    ck_assert_uint_eq(reply.status, 422);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

static char *many_lines(size_t count) {
    char *body = malloc(2 * count + 1);
    for (size_t i = 0; i < count; i++) {
        memcpy(body + 2 * i, "1\n", 2);
    }
    body[2 * count] = '\0';
    return body;
}

START_TEST(as_many_lines_as_may_be_are_taken_and_one_more_is_413) {
    struct harness *harness = harness_begin();
    char *body = many_lines(API_NDJSON_LINES_MAX);
    struct reply reply = propose(harness, body);
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_uint_eq(fake_node_last(harness->node)->count, API_NDJSON_LINES_MAX);
    reply_free(&reply);
    free(body);
    body = many_lines(API_NDJSON_LINES_MAX + 1);
    reply = propose(harness, body);
    check_problem(&reply, 413, "too_large", "rejected");
    free(body);
    harness_end(harness);
}
END_TEST

START_TEST(the_body_has_a_limit_of_its_own) {
    struct harness *harness = harness_create();
    harness->options.limits.ndjson_bytes_max = 2000;
    harness_start(harness);
    char *body = many_lines(1000);
    struct reply reply = propose(harness, body);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    free(body);
    body = many_lines(1001);
    reply = propose(harness, body);
    check_problem(&reply, 413, "too_large", "rejected");
    free(body);
    harness_end(harness);
}
END_TEST

static bool is_cancelled(void *context) {
    return fake_node_last(context)->cancelled;
}

START_TEST(a_client_that_is_gone_leaves_nothing_behind) {
    struct harness *harness = harness_begin();
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client,
                     "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\n" TYPE "Content-Length: 9\r\n\r\n1\n\"bad\"\n2");
    harness_until_calls(harness, 1);
    close(client);
    harness_turn(harness);
    harness->now_ms += CONNECTIONS_FAREWELL_MS + 200;
    harness_until(harness, is_cancelled, harness->node);
    harness_end(harness);
}
END_TEST

START_TEST(large_body_is_judged_over_several_turns) {
    enum { LINES = 1200, LINE_BYTES = 1000 };
    static char body[(LINES * LINE_BYTES) + 1];
    for (size_t i = 0; i < LINES; i++) {
        snprintf(body + (i * LINE_BYTES), LINE_BYTES + 1, "1%0*d\n", LINE_BYTES - 2, 0);
    }
    struct harness *harness = harness_create();
    harness->options.limits.ndjson_bytes_max = sizeof body;
    harness_start(harness);
    struct reply reply = propose(harness, body);
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_uint_eq(harness->node->call_count, 3);
    ck_assert_uint_eq(fake_node_last(harness->node)->count, LINES);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(half_close_does_not_cancel_a_batch_that_is_still_judged) {
    enum { LINES = 1200, LINE_BYTES = 1000 };
    static char text[(LINES * LINE_BYTES) + 200];
    char *body = text + sprintf(text, "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\n" TYPE "Content-Length: %d\r\n\r\n",
                                LINES * LINE_BYTES);
    for (size_t i = 0; i < LINES; i++) {
        snprintf(body + (i * LINE_BYTES), LINE_BYTES + 1, "1%0*d\n", LINE_BYTES - 2, 0);
    }
    struct harness *harness = harness_create();
    harness->options.limits.ndjson_bytes_max = sizeof text;
    harness_start(harness);
    harness->node->hold = true;
    int client = client_open(harness);
    client_send_text(harness, client, text);
    harness_until_calls(harness, 1);
    shutdown(client, SHUT_WR);
    for (size_t slice = 0; slice < 2; slice++) {
        harness_turn(harness);
        harness->now_ms += CONNECTIONS_FAREWELL_MS * 3 / 4;
        harness_turn(harness);
        harness_turn(harness);
        ck_assert(!fake_node_last(harness->node)->cancelled);
        fake_node_answer_last(harness->node);
    }
    ck_assert_uint_eq(fake_node_last(harness->node)->count, LINES);
    close(client);
    harness_end(harness);
}
END_TEST

START_TEST(room_for_the_answers_lines_is_there_before_anything_is_appended) {
    struct harness *harness = harness_create();
    harness->options.limits.ndjson_bytes_max = (size_t)3 * API_NDJSON_LINES_MAX;
    harness_start(harness);
    harness->node->hold = true;
    enum { FIT = 2 };
    harness->api->account.size = (size_t)(FIT + 1) * API_NDJSON_LINES_MAX * API_LINE_BYTES;
    char *body = memory_alloc(2 * API_NDJSON_LINES_MAX + 1);
    for (size_t i = 0; i < API_NDJSON_LINES_MAX; i++) {
        memcpy(body + 2 * i, "1\n", 3);
    }
    char head[256];
    snprintf(
        head, sizeof head,
        "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n",
        2 * API_NDJSON_LINES_MAX);
    int clients[FIT];
    for (size_t i = 0; i < FIT; i++) {
        clients[i] = client_open(harness);
        client_send_text(harness, clients[i], head);
        client_send_text(harness, clients[i], body);
        harness_until_calls(harness, i + 1);
    }
    struct reply reply = ask(harness, "POST", "/v1/propose", "Content-Type: application/x-ndjson\r\n", body);
    ck_assert(reply_has(&reply, "Retry-After", "1"));
    check_problem(&reply, 429, "overloaded", "rejected");
    ck_assert_uint_eq(harness->node->call_count, FIT);
    for (size_t i = 0; i < FIT; i++) {
        close(clients[i]);
    }
    harness_end(harness);
    free(body);
}
END_TEST

static void check_lines(const char *body, const char *const *expected, size_t count) {
    struct lines lines = lines_open(body, strlen(body));
    const char *line;
    size_t size;
    for (size_t i = 0; i < count; i++) {
        ck_assert(lines_next(&lines, &line, &size));
        ck_assert_uint_eq(size, strlen(expected[i]));
        ck_assert(memcmp(line, expected[i], size) == 0);
    }
    ck_assert(!lines_next(&lines, &line, &size));
    ck_assert(!lines_next(&lines, &line, &size));
}

START_TEST(lines_end_at_a_line_feed_or_at_the_end) {
    check_lines("1\n2\n3", (const char *const[]){"1", "2", "3"}, 3);
    check_lines("1\n2\n", (const char *const[]){"1", "2"}, 2);
}
END_TEST

START_TEST(blank_lines_are_passed_over) {
    check_lines("\n\n 1\n \t\r\n\n2 \n\r\n", (const char *const[]){" 1", "2 "}, 2);
}
END_TEST

START_TEST(a_carriage_return_stays_with_its_line) {
    check_lines("1\r\n2\r3\n", (const char *const[]){"1\r", "2\r3"}, 2);
}
END_TEST

START_TEST(nothing_has_no_lines) {
    check_lines("", NULL, 0);
    check_lines("\n", NULL, 0);
    check_lines("  \r", NULL, 0);
}
END_TEST

START_TEST(queued_body_is_charged_and_a_small_node_accepts_many_lines) {
    enum { BYTES = 1000000, LINES = 10000 };
    struct harness *harness = harness_create();
    harness->options.limits.ndjson_bytes_max = BYTES;
    harness->options.limits.account_bytes = BYTES + (BYTES / 4);
    harness_start(harness);
    char *body = memory_zalloc(BYTES + 1);
    memset(body, ' ', BYTES);
    for (size_t i = 0; i < LINES; i++) {
        body[2 * i] = '1';
        body[(2 * i) + 1] = '\n';
    }
    struct reply reply = ask(harness, "POST", "/v1/propose", "Content-Type: application/x-ndjson\r\n", body);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    harness->node->hold = true;
    size_t calls = harness->node->call_count;
    memset(body + 2, ' ', BYTES - 2);
    int client = client_open(harness);
    client_send_text(harness, client,
                     "POST /v1/propose HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
                     "Content-Length: 1000000\r\n\r\n");
    client_send_text(harness, client, body);
    harness_until_calls(harness, calls + 1);
    ck_assert_uint_ge(harness->api->account.used, BYTES - API_LINE_BYTES);
    close(client);
    harness_end(harness);
    free(body);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, large_body_is_judged_over_several_turns);
    tcase_add_test(tcase, half_close_does_not_cancel_a_batch_that_is_still_judged);
    tcase_add_test(tcase, room_for_the_answers_lines_is_there_before_anything_is_appended);
    tcase_add_test(tcase, every_line_is_a_command_and_is_answered_in_order);
    tcase_add_test(tcase, a_bad_line_gets_its_problem_and_the_others_go_on);
    tcase_add_test(tcase, a_byte_order_mark_in_front_of_a_line_is_skipped);
    tcase_add_test(tcase, a_value_over_several_lines_is_refused_as_a_whole);
    tcase_add_test(tcase, one_line_with_several_values_is_rejected_with_any_content_type);
    tcase_add_test(tcase, a_line_at_the_command_limit_is_taken);
    tcase_add_test(tcase, white_space_around_a_command_at_the_limit_does_not_count);
    tcase_add_test(tcase, a_body_without_a_command_is_answered_with_nothing);
    tcase_add_test(tcase, a_result_stays_on_its_line);
    tcase_add_test(tcase, problems_of_the_node_are_lines_too);
    tcase_add_loop_test(tcase, failed_batch_closes_its_connection_only_in_an_outage, 0, 2);
    tcase_add_test(tcase, the_index_told_is_the_highest_that_was_reached);
    tcase_add_test(tcase, who_is_not_to_forward_refuses_the_whole);
    tcase_add_test(tcase, as_many_lines_as_may_be_are_taken_and_one_more_is_413);
    tcase_add_test(tcase, the_body_has_a_limit_of_its_own);
    tcase_add_test(tcase, a_client_that_is_gone_leaves_nothing_behind);
    tcase_add_test(tcase, lines_end_at_a_line_feed_or_at_the_end);
    tcase_add_test(tcase, blank_lines_are_passed_over);
    tcase_add_test(tcase, a_carriage_return_stays_with_its_line);
    tcase_add_test(tcase, nothing_has_no_lines);
    tcase_add_test(tcase, queued_body_is_charged_and_a_small_node_accepts_many_lines);
}

CHECK_MAIN(add_tests)
