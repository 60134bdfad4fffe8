/* A service's refusals in the table of sessions. Each test runs with an idempotency key, and in a session. */
#include "server/node/outcomes.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/service/texts.h"
#include "tests/unit/server/sessions_driver.h"

static const struct sessions_origin origins[] = {{.key = "k", .key_size = 1}, {.session = 3, .sequence = 1}};
static struct sessions *sessions;

static void set_up(void) {
    sessions = sessions_create();
    sessions_set_budget(sessions, SESSIONS_BUDGET_MAX);
    sessions_open(sessions, 3, 0);
}

static void tear_down(void) {
    sessions_destroy(sessions);
}

static struct message_outcome record_entry(const struct sessions_origin *origin, const char *text) {
    struct message_outcome outcome = {.id = {.index = 5, .term = 7}};
    struct sessions_answer first;
    struct effects effects;
    ck_assert(effects_parse(json_span_of(text), &effects));
    ck_assert_int_eq(sessions_begin(sessions, origin, effects.command, &first), SESSIONS_APPLY);
    outcomes_record(sessions, origin, &effects, &outcome);
    return outcome;
}

static struct message_outcome retry_after_snapshot(const struct sessions_origin *origin) {
    struct bytes snapshot = sessions_snapshot(sessions);
    struct bytes why = bytes_empty();
    struct sessions_answer first;
    sessions_destroy(sessions);
    sessions = sessions_create();
    ck_assert(sessions_fill(sessions, snapshot.data, snapshot.size, SIZE_MAX, &why));
    bytes_free(&snapshot);
    bytes_free(&why);
    ck_assert_int_eq(sessions_begin(sessions, origin, json_span_of("1"), &first), SESSIONS_DUPLICATE);
    const struct message_outcome outcome = outcomes_of_duplicate(&first);
    ck_assert(outcome.duplicate && outcome.id.index == 5 && outcome.id.term == 7);
    return outcome;
}

/* `refusal` is NULL unless the refusal is deliberate. */
static void assert_refused(struct message_outcome outcome, const char *detail, const char *refusal) {
    ck_assert(outcome.problem.code == PROBLEM_INVALID_COMMAND && outcome.problem.is_recorded);
    ck_assert_str_eq(outcome.problem.detail, detail);
    ck_assert(outcome.problem.is_deliberate == (refusal != NULL));
    ck_assert(refusal != NULL ? json_span_is(outcome.result, refusal) : outcome.result.size == 0);
}

START_TEST(a_retry_gets_the_same_refusal) {
    assert_refused(record_entry(&origins[_i], "{\"command\":1,\"refused\":\"no\\nseat\",\"refusal\":{\"data\":1}}"),
                   "no seat", "{\"data\":1}");
    assert_refused(retry_after_snapshot(&origins[_i]), "no seat", "{\"data\":1}");
}
END_TEST

START_TEST(an_error_is_stored_with_the_highest_bit_of_its_term) {
    static const char id[] = "\0\0\0\0\0\0\0\5\x80\0\0\0\0\0\0\7";
    static const char reason[] = "{\"refused\":\"TypeError\"}";
    record_entry(&origins[_i], "{\"command\":1,\"refused\":\"TypeError\"}");
    struct bytes snapshot = sessions_snapshot(sessions);
    ck_assert_ptr_nonnull(memmem(snapshot.data, snapshot.size, id, sizeof id - 1));
    ck_assert_ptr_nonnull(memmem(snapshot.data, snapshot.size, reason, sizeof reason - 1));
    bytes_free(&snapshot);
    assert_refused(retry_after_snapshot(&origins[_i]), "TypeError", NULL);
}
END_TEST

START_TEST(a_refusal_stays_one_after_its_reason_is_dropped) {
    record_entry(&origins[_i], expand_text("{\"command\":1,\"refused\":\"no\",\"refusal\":{\"data\":\"*\"}}", 5000));
    sessions_set_budget(sessions, 2000);
    assert_refused(retry_after_snapshot(&origins[_i]), "the command was refused, and the reason was not kept", NULL);
}
END_TEST

START_TEST(a_result_that_resembles_a_refusal_stays_a_result) {
    record_entry(&origins[_i], "{\"command\":1,\"result\":{\"refused\":\"no\"}}");
    const struct message_outcome outcome = retry_after_snapshot(&origins[_i]);
    ck_assert(outcome.problem.code == PROBLEM_NONE && json_span_is(outcome.result, "{\"refused\":\"no\"}"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_retry_gets_the_same_refusal, 0, 2);
    tcase_add_loop_test(tcase, an_error_is_stored_with_the_highest_bit_of_its_term, 0, 2);
    tcase_add_loop_test(tcase, a_refusal_stays_one_after_its_reason_is_dropped, 0, 2);
    tcase_add_loop_test(tcase, a_result_that_resembles_a_refusal_stays_a_result, 0, 2);
}

CHECK_MAIN(add_tests)
