/* What is remembered of the last minutes, on a clock that the test moves. */
#include "api/metrics/samples.h"

#include "api/http/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdlib.h>
#include <string.h>

static void run(struct harness *harness, uint64_t passed_ms) {
    harness->now_ms += passed_ms;
    api_run(harness->api, harness->now_ms, API_READY_ALL);
}

static char *written(const struct harness *harness, unsigned span) {
    struct json_writer writer = {0};
    size_t size;
    samples_write(&harness->api->samples, span, harness->now_ms, &writer);
    json_write_bytes(&writer, "", 1);
    return json_writer_take(&writer, &size);
}

static void check_span(const struct harness *harness, unsigned span, const char *text) {
    char *all = written(harness, span);
    ck_assert_msg(strstr(all, text) != NULL, "no %s in %s", text, all);
    free(all);
}

static void check_has(const struct harness *harness, const char *text) {
    check_span(harness, 0, text);
}

START_TEST(one_is_taken_each_second) {
    struct harness *harness = harness_begin();
    run(harness, 0);
    harness->node->status.raft.commit_index = 50;
    harness->node->status.commands_waiting = 7;
    harness->node->status.snapshot.length = 812;
    run(harness, SAMPLES_MS - 1);
    ck_assert_uint_eq(harness->api->samples.spans[0].count, 1);
    harness->node->status.quota = (struct node_quota_status){.known = true, .bytes = 900, .has_keys = true, .keys = 4};
    http_metrics_count_write(&harness->api->http_metrics, 1504);
    http_metrics_count_read(&harness->api->http_metrics, NODE_STALE, 20);
    http_metrics_count_read(&harness->api->http_metrics, NODE_LINEARIZABLE, 200);
    run(harness, 1);
    ck_assert_uint_eq(harness->api->samples.spans[0].count, 2);
    run(harness, 30);
    check_has(harness, "\"age_ms\":[1030,30],");
    check_has(harness, ",50],\"waiting\":[0,7],\"storage_bytes\":[102400,102400],\"snapshot_bytes\":[");
    check_has(harness,
              ",812],\"served\":[0,0],\"failed\":[0,0],\"reads\":[0,2],\"state_bytes\":[null,900],\"keys\":[null,4],"
              "\"latency_p50_ms\":[null,1.504],\"latency_p99_ms\":[null,1.504],"
              "\"read_latency_p50_ms\":[null,0.020],\"read_latency_p99_ms\":[null,0.204],"
              "\"disk_write_p50_ms\":[0.250,0.250],\"disk_write_p99_ms\":[2.125,2.125]}");
    run(harness, SAMPLES_MS);
    check_has(harness, "\"reads\":[0,2,2],");
    check_has(harness, "\"latency_p99_ms\":[null,1.504,null],\"read_latency_p50_ms\":[null,0.020,null],");
    harness_end(harness);
}
END_TEST

START_TEST(an_old_state_is_unknown) {
    static const struct {
        uint64_t passed_ms;
        raft_index cluster_commit_index;
        raft_index applied_index;
    } steps[] = {
        {0, 0, 10},                                     /* The node replays its log. */
        {1000, 50, 20},                                 /* It catches up. */
        {1000, 60, 40}, {1000, 70, 65},                 /* A follower is always a little behind. */
        {1000, 0, 70},                                  /* It is cut off. */
        {1000, 90, 70}, {1000, 90, 90}, {9000, 90, 90}, /* It was suspended. */
        {1000, 95, 90}, {1000, 95, 95},
    };
    struct harness *harness = harness_begin();
    struct node_status *status = &harness->node->status;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        status->cluster_commit_index = steps[i].cluster_commit_index;
        status->applied_index = steps[i].applied_index;
        status->quota = (struct node_quota_status){.known = true, .bytes = i, .has_keys = true, .keys = i};
        run(harness, steps[i].passed_ms);
    }
    check_has(harness, "\"state_bytes\":[null,null,null,3,null,null,6,null,null,9],"
                       "\"keys\":[null,null,null,3,null,null,6,null,null,9]");
    check_span(harness, 2, "\"state_bytes\":[9],\"keys\":[9]");
    harness_end(harness);
}
END_TEST

START_TEST(a_late_one_does_not_shift_the_next_and_none_are_made_up) {
    struct harness *harness = harness_begin();
    run(harness, 0);
    run(harness, SAMPLES_MS + 300);
    run(harness, SAMPLES_MS - 300);
    run(harness, 60 * SAMPLES_MS); /* The process was stopped. */
    run(harness, 1);
    ck_assert_uint_eq(harness->api->samples.spans[0].count, 4);
    check_has(harness, "\"age_ms\":[62001,60701,60001,1],");
    harness_end(harness);
}
END_TEST

START_TEST(only_the_newest_are_kept) {
    struct harness *harness = harness_begin();
    run(harness, 0);
    for (uint64_t i = 0; i < SAMPLES_KEPT; i++) {
        harness->node->status.commands_waiting = i + 1;
        run(harness, SAMPLES_MS);
    }
    ck_assert_uint_eq(harness->api->samples.spans[0].count, SAMPLES_KEPT + 1);
    check_has(harness, "\"age_ms\":[299000,298000,");
    check_has(harness, ",1000,0],\"commit_index\":");
    check_has(harness, "\"waiting\":[1,2,3,");
    check_has(harness, ",299,300],\"storage_bytes\"");
    harness_end(harness);
}
END_TEST

START_TEST(an_hour_and_a_day_are_kept_in_longer_steps_with_the_largest_of_each) {
    struct harness *harness = harness_begin();
    const uint64_t day_s = 24 * 60 * 60;
    for (uint64_t i = 0; i <= day_s; i++) {
        harness->node->status.raft.commit_index = i;
        harness->node->status.commands_waiting = i % 100 == 50 ? 9 : 2; /* For a second. */
        run(harness, i == 0 ? 0 : SAMPLES_MS);
    }
    check_span(harness, 1, "{\"age_ms\":[3577000,3565000,");
    check_span(harness, 1, ",1000,0],\"commit_index\":[82823,82835,");
    check_span(harness, 1, ",86399,86400],\"waiting\":[");
    check_span(harness, 1, ",2,9,2,");
    check_span(harness, 2, "{\"age_ms\":[85825000,85537000,");
    check_span(harness, 2, ",1000,0],\"commit_index\":[575,863,");
    check_span(harness, 2, ",86399,86400],\"waiting\":[9,9,9,");
    harness_end(harness);
}
END_TEST

START_TEST(while_the_node_was_away_there_is_none_of_any_span) {
    struct harness *harness = harness_begin();
    run(harness, 0);
    run(harness, 5000000);
    run(harness, SAMPLES_MS);
    for (unsigned span = 1; span < SAMPLES_SPANS; span++) {
        check_span(harness, span, "{\"age_ms\":[5001000,0],");
    }
    harness_end(harness);
}
END_TEST

START_TEST(percentiles_are_close_at_every_magnitude) {
    struct latency_window window = {0};
    for (uint64_t taken_us = 0; taken_us <= UINT32_MAX; taken_us += 1 + (taken_us / 50)) {
        double ms[2];
        latency_window_add(&window, taken_us);
        latency_window_take(&window, ms);
        ck_assert_double_eq_tol(ms[1] * 1000, (double)taken_us, 0.001 + ((double)taken_us / 32));
    }
}
END_TEST

START_TEST(a_stall_shows_although_many_fast_requests_follow) {
    struct latency_window window = {0};
    double ms[2];
    for (unsigned i = 0; i < 5000; i++) {
        latency_window_add(&window, i < 64 ? UINT64_MAX : 10);
    }
    latency_window_take(&window, ms);
    ck_assert_double_eq(ms[0], 0.01);
    ck_assert_double_gt(ms[1], 4e6);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, one_is_taken_each_second);
    tcase_add_test(tcase, an_old_state_is_unknown);
    tcase_add_test(tcase, a_late_one_does_not_shift_the_next_and_none_are_made_up);
    tcase_add_test(tcase, percentiles_are_close_at_every_magnitude);
    tcase_add_test(tcase, a_stall_shows_although_many_fast_requests_follow);
    tcase_add_test(tcase, only_the_newest_are_kept);
    tcase_add_test(tcase, an_hour_and_a_day_are_kept_in_longer_steps_with_the_largest_of_each);
    tcase_add_test(tcase, while_the_node_was_away_there_is_none_of_any_span);
}

CHECK_MAIN(add_tests)
