/* Follows a service's operations and sources from the statuses of two nodes to the doctor's hints. */
#include "api/routes/doctor/checkup.h"
#include "server/base/text.h"
#include "server/replies/response_json.h"

#include "tests/support/check_main.h"

static struct checkup checkup = {.count = 2, .nodes = {{.id = 1, .member = true}, {.id = 2, .member = true}}};
static struct checkup_findings findings;

/* Takes a status with these members, and runs the doctor. Returns the number of findings. */
static size_t take_status(unsigned id, const char *members) {
    char text[2048] = "";
    ck_assert(text_append(text, sizeof text, "{\"id\":%u,%s}", id, members));
    cJSON *status = response_json_parse(text, strlen(text));
    ck_assert(checkup_take_status(&checkup, id - 1, 0, status, &(struct checkup_clock){.known = false}));
    cJSON_Delete(status);
    findings.count = 0;
    checkup_operations(&checkup, &findings);
    ck_assert(!checkup_is_bad(&findings));
    return findings.count;
}

/* Gives a node `queries` failing queries. The first has `count` errors, and each further one has one more. */
static size_t take_errors(unsigned id, unsigned queries, unsigned count, unsigned ago_ms) {
    char members[1024] = "\"operations\":[";
    for (unsigned i = 0; i < queries; i++) {
        text_append(members, sizeof members,
                    "%s{\"op\":\"q%u\",\"kind\":\"query\",\"errors\":{\"count\":%u,\"ago_ms\":%u}}", i > 0 ? "," : "", i,
                    count + i, ago_ms);
    }
    text_append(members, sizeof members, "]");
    return take_status(id, members);
}

START_TEST(recent_errors_give_one_hint_for_the_node_that_has_the_most) {
    ck_assert_uint_eq(take_errors(1, 1, 3, 0), 1);
    ck_assert_uint_eq(take_errors(2, 1, 7, CHECKUP_INCIDENT_MS - 1), 1);
    ck_assert_uint_eq(findings.list[0].node, 2);
    ck_assert_uint_eq(take_errors(2, 1, 7, CHECKUP_INCIDENT_MS), 1);
    ck_assert_uint_eq(findings.list[0].node, 1);
    ck_assert_uint_eq(take_errors(1, 1, 3, CHECKUP_INCIDENT_MS), 0);
}
END_TEST

START_TEST(recent_delays_of_watches_give_a_hint_with_the_operation) {
    ck_assert_uint_eq(
        take_status(1, "\"operations\":[{\"op\":\"rank\",\"kind\":\"query\",\"watch_delays\":{\"count\":3}}]"), 1);
    ck_assert_ptr_nonnull(strstr(findings.list[0].problem, "the query \"rank\" keeps other watches waiting"));
    ck_assert_uint_eq(take_status(1, "\"operations\":[{\"watch_delays\":{\"count\":3,\"ago_ms\":300000}}]"), 0);
}
END_TEST

START_TEST(the_operations_with_the_most_errors_are_kept) {
    ck_assert_uint_eq(take_errors(1, 8, 1, 0), CHECKUP_OPERATIONS_MAX);
    ck_assert_str_eq(checkup_find_culprit(&checkup, OPERATION_ERRORS, NULL).operation->title, "the query \"q7\"");
}
END_TEST

START_TEST(an_exception_outranks_more_frequent_errors) {
    char members[1024] = "\"operations\":[{\"op\":\"pay\",\"has_traceback\":true,\"errors\":{\"count\":1}}";
    for (unsigned i = 0; i < CHECKUP_OPERATIONS_MAX; i++) {
        text_append(members, sizeof members, ",{\"op\":\"q%u\",\"errors\":{\"count\":9}}", i);
    }
    text_append(members, sizeof members, "]");
    take_status(1, members);
    ck_assert_ptr_nonnull(strstr(findings.list[0].problem, "\"pay\""));
}
END_TEST

START_TEST(a_node_without_a_hash_is_no_evidence_of_other_code) {
    ck_assert_uint_eq(take_status(1, "\"sources\":\"a\""), 0);
    ck_assert_uint_eq(take_status(2, "\"service\":true"), 0);
    ck_assert_uint_eq(take_status(2, "\"sources\":\"b\""), 1);
    ck_assert_str_eq(findings.list[0].code, "mixed_sources");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, recent_errors_give_one_hint_for_the_node_that_has_the_most);
    tcase_add_test(tcase, recent_delays_of_watches_give_a_hint_with_the_operation);
    tcase_add_test(tcase, the_operations_with_the_most_errors_are_kept);
    tcase_add_test(tcase, an_exception_outranks_more_frequent_errors);
    tcase_add_test(tcase, a_node_without_a_hash_is_no_evidence_of_other_code);
}

CHECK_MAIN(add_tests)
