#include "tests/unit/server/sessions_driver.h"

#include "tests/support/check_main.h"

#include <stdio.h>

enum { BUDGET_BYTES = 80000 };

static enum sessions_verdict propose_numbered(struct log *log, unsigned number, size_t result_size) {
    char key[16];
    snprintf(key, sizeof key, "%010u", number);
    const struct json_span result = literal_of(result_size);
    enum sessions_verdict verdict =
        log_propose(log, (struct sessions_origin){.key = key, .key_size = strlen(key)}, json_span_of("{}"), &result);
    literal_free(result);
    return verdict;
}

static void restart_from_snapshot(struct log *log) {
    struct bytes snapshot = sessions_snapshot(log->sessions);
    struct bytes why = bytes_empty();
    struct sessions *restored = sessions_table_create(log->sessions->limits);
    ck_assert(sessions_fill(restored, snapshot.data, snapshot.size, snapshot.size, &why));
    sessions_destroy(log->sessions);
    log->sessions = restored;
    bytes_free(&snapshot);
    bytes_free(&why);
}

/* Either the fixed limit or the budget leaves space for five long results. */
START_TEST(long_results_are_dropped_and_keys_stay) {
    struct log log = _i == 0 ? log_begin() : log_begin_limited((struct sessions_limits){10, 100, 50000, 10000});
    sessions_set_budget(log.sessions, _i == 0 ? BUDGET_BYTES : SESSIONS_BUDGET_MAX);
    for (unsigned i = 0; i <= 21; i++) {
        propose_numbered(&log, i, i % 21 == 0 ? SESSIONS_SHORT_RESULT_MAX : 10000);
    }
    restart_from_snapshot(&log);
    for (unsigned i = 0; i <= 21; i++) {
        ck_assert_int_eq(propose_numbered(&log, i, 2), SESSIONS_DUPLICATE);
        ck_assert_uint_eq(log.answer.id.index, i + 1);
        ck_assert(log.answer.omitted == (i >= 1 && i <= 15));
    }
    ck_assert_int_eq(log_key(&log, "0000000001", "[]", "1"), SESSIONS_KEY_REUSED);
    ck_assert_uint_eq(sessions_retention_ms(log.sessions, 0), SESSIONS_EXPIRY_MS);
    log_end(&log);
}
END_TEST

START_TEST(retention_is_the_age_of_the_last_dropped_key) {
    struct log log = log_begin();
    sessions_set_budget(log.sessions, BUDGET_BYTES);
    for (unsigned i = 0; i < 300; i++) { /* Each takes 200 of 50,000 bytes. */
        log.time_ms += 1000;
        propose_numbered(&log, i, 20);
    }
    restart_from_snapshot(&log);
    ck_assert_uint_eq(sessions_retention_ms(log.sessions, 0), 250000);
    ck_assert_uint_eq(sessions_retention_ms(log.sessions, 7), 250007);
    ck_assert_uint_eq(sessions_retention_ms(log.sessions, SESSIONS_EXPIRY_MS), SESSIONS_EXPIRY_MS);
    ck_assert_int_eq(propose_numbered(&log, 50, 20), SESSIONS_DUPLICATE);
    ck_assert_int_eq(propose_numbered(&log, 49, 20), SESSIONS_APPLY);
    log_end(&log);
}
END_TEST

START_TEST(more_keys_fit_from_level_6_on) {
    struct log log = log_begin();
    sessions_set_budget(log.sessions, BUDGET_BYTES);
    for (unsigned level = 5; level <= 6; level++) {
        sessions_set_level(log.sessions, level);
        for (unsigned i = 0; i < 400; i++) {
            propose_numbered(&log, (level * 1000) + i, 20);
        }
        ck_assert_uint_eq(sessions_key_count(log.sessions), 50000 / (level == 5 ? 200U : 142U));
    }
    log_end(&log);
}
END_TEST

START_TEST(key_is_unused_only_after_the_last_dropped_one) {
    struct log log = log_begin();
    sessions_set_budget(log.sessions, BUDGET_BYTES);
    for (unsigned i = 1; i <= 300; i++) {
        propose_numbered(&log, i, 20);
    }
    if (_i == 1) {
        restart_from_snapshot(&log);
        sessions_set_restored_index(log.sessions, 300);
    }
    const struct sessions_origin other = {.key = "other", .key_size = 5};
    const struct sessions_origin used = {.key = "0000000200", .key_size = 10};
    ck_assert(!sessions_is_key_unused(log.sessions, &other, 50) && sessions_is_key_unused(log.sessions, &other, 51));
    sessions_advance(log.sessions, log.time_ms + SESSIONS_EXPIRY_MS); /* It removes only a few of the expired keys. */
    ck_assert(!sessions_is_key_unused(log.sessions, &used, 200) && sessions_is_key_unused(log.sessions, &used, 201));
    log_end(&log);
}
END_TEST

START_TEST(lower_budget_drops_results_of_sessions_but_no_session) {
    struct log log = log_begin();
    const uint64_t first = log_open(&log);
    const uint64_t second = log_open(&log);
    log_session(&log, first, 1, "11");
    log_session(&log, second, 1, "22");
    sessions_set_budget(log.sessions, 400);
    ck_assert_int_eq(log_session(&log, first, 1, "0"), SESSIONS_DUPLICATE);
    log_answered(&log, 3, 1, NULL);
    ck_assert_int_eq(log_session(&log, second, 1, "0"), SESSIONS_DUPLICATE);
    log_answered(&log, 4, 1, "22");
    log_end(&log);
}
END_TEST

/* A snapshot lacks the expired keys, and without a budget also the time of the last dropped key. */
START_TEST(restored_table_drops_the_same_as_the_original) {
    struct log logs[2];
    for (size_t i = 0; i < 2; i++) {
        struct log *log = &logs[i];
        *log = log_begin_limited((struct sessions_limits){10, 200, 50000, 10000});
        for (unsigned key = 0; key < 300; key++) {
            propose_numbered(log, key, 20);
        }
        log->time_ms += SESSIONS_EXPIRY_MS;
        propose_numbered(log, 300, 10000);
        if (i == 1) {
            restart_from_snapshot(log);
        }
        sessions_set_budget(log->sessions, BUDGET_BYTES / 2);
    }
    sessions_are_equal(logs[0].sessions, logs[1].sessions);
    log_end(&logs[0]);
    log_end(&logs[1]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, long_results_are_dropped_and_keys_stay, 0, 2);
    tcase_add_test(tcase, retention_is_the_age_of_the_last_dropped_key);
    tcase_add_test(tcase, more_keys_fit_from_level_6_on);
    tcase_add_loop_test(tcase, key_is_unused_only_after_the_last_dropped_one, 0, 2);
    tcase_add_test(tcase, lower_budget_drops_results_of_sessions_but_no_session);
    tcase_add_test(tcase, restored_table_drops_the_same_as_the_original);
}

CHECK_MAIN(add_tests)
