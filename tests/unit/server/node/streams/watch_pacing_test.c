/* The times at which watched queries may run. */
#include "server/node/streams/watch_pacing.h"

#include "tests/support/check_main.h"

#define NEVER UINT64_MAX

enum { NOW = 1000, TOPICS = 5 };

/* Each run ends at NOW, and was polled 20 ms before. */
static const struct {
    struct paced_run run;
    uint64_t earlier_rest_ms; /* The topic's own rest before the run. */
    uint64_t own_poll_ms;
    uint64_t other_poll_ms;
    uint64_t slow_turn_ms;
} runs[] = {
    {{.duration_ms = 0}, 0, NOW, NOW, 0},
    {{.duration_ms = 249}, 0, NOW + 747, NOW + 747, 0},
    {{.duration_ms = 249, .slow_turns_ms = 4000}, 0, NOW + 747, NOW + 747, 0},
    {{.duration_ms = 249, .was_wanted = true}, 0, NOW, 0, 0},
    {{.duration_ms = 249, .was_wanted = true}, 5000, NOW, 0, 0},
    {{.duration_ms = 250}, 0, NOW + 750, 0, 1000},
    {{.duration_ms = 250, .slow_turns_ms = 4000}, 0, NOW + 4750, 0, 1000},
    {{.duration_ms = 250, .was_wanted = true}, 0, NOW, 0, 0},
    {{.duration_ms = 250, .was_wanted = true}, 5000, 5000, 0, 1000},
};

START_TEST(all_topics_rest_after_a_quick_run_and_a_slow_one_rests_alone) {
    struct watch_pacing pacing = {0};
    struct topic_pacing topic = {.rest_ms = runs[_i].earlier_rest_ms};
    const struct topic_pacing other = {0};
    watch_pacing_record_poll(&topic, NOW - 20);
    watch_pacing_end_run(&pacing, &topic, runs[_i].run, NOW);
    ck_assert_uint_eq(watch_pacing_next_poll_ms(&pacing, &topic, false), runs[_i].own_poll_ms);
    ck_assert_uint_eq(watch_pacing_next_poll_ms(&pacing, &topic, true), NOW);
    ck_assert_uint_eq(watch_pacing_next_poll_ms(&pacing, &other, false), runs[_i].other_poll_ms);
    ck_assert_uint_eq(watch_pacing_slow_turn_ms(&topic, NOW), runs[_i].slow_turn_ms);

    pacing = (struct watch_pacing){0};
    watch_pacing_end_run(&pacing, NULL, runs[_i].run, NOW);
    ck_assert_uint_eq(watch_pacing_next_poll_ms(&pacing, &other, false), runs[_i].other_poll_ms);
}
END_TEST

START_TEST(a_short_rest_does_not_end_a_longer_one) {
    struct watch_pacing pacing = {0};
    watch_pacing_end_round(&pacing, 10500, NOW);
    watch_pacing_end_round(&pacing, 1000, NOW);
    watch_pacing_end_run(&pacing, NULL, (struct paced_run){.duration_ms = 1}, NOW);
    ck_assert_uint_eq(watch_pacing_next_poll_ms(&pacing, &(struct topic_pacing){0}, false), NOW + 31);
}
END_TEST

static const struct {
    struct watch_pacing before;
    struct next_polls polls;
    uint64_t round_ms;
    uint64_t due_ms;
} plans[] = {
    {{0}, {NEVER, NOW + 5}, NOW + 5, NEVER},
    {{0}, {NOW + 5, NOW}, NOW + 5, NOW + 5},
    {{0}, {NOW + 900, NEVER}, NOW + 900, NOW + 900},
    {{0}, {NOW + 900, NOW}, NOW + 20, NOW + 900},
    {{0}, {NOW + 900, NOW + 50}, NOW + 50, NOW + 900},
    {{.settled = 1, .settled_ms = NOW + 5}, {NEVER, NEVER}, NOW + 5, NOW + 5},
    {{.settled = 1, .settled_ms = NEVER, .rest_ms = NOW + 7}, {NEVER, NOW + 20}, NOW + 7, NEVER},
};

START_TEST(a_round_is_planned_for_the_earliest_topic) {
    struct watch_pacing pacing = plans[_i].before;
    watch_pacing_plan_round(&pacing, plans[_i].polls, TOPICS, NOW);
    ck_assert_uint_eq(pacing.next_ms, plans[_i].round_ms);
    ck_assert(pacing.is_behind == (plans[_i].due_ms != NEVER));
    ck_assert_uint_eq(watch_pacing_begin_round(&pacing, false, plans[_i].due_ms - 1), TOPICS);
    struct watch_pacing copy = pacing;
    ck_assert_uint_eq(watch_pacing_begin_round(&copy, true, NOW), 0);
    ck_assert_uint_eq(watch_pacing_begin_round(&pacing, false, plans[_i].due_ms), 0);
}
END_TEST

static const struct {
    size_t wanted; /* TOPICS if none is. */
    size_t removed;
    size_t first_polled;
} removals[] = {{TOPICS, 1, TOPICS - 1}, {TOPICS - 1, 1, 1}, {2, 3, 2}};

START_TEST(a_round_skips_no_wanted_topic_after_a_removal) {
    struct watch_pacing pacing = {0};
    watch_pacing_plan_round(&pacing, (struct next_polls){NEVER, NEVER}, TOPICS, NOW);
    if (removals[_i].wanted < TOPICS) {
        watch_pacing_request(&pacing, &(struct topic_pacing){.next_ms = NOW + 3}, removals[_i].wanted);
        ck_assert(pacing.is_behind);
        ck_assert_uint_eq(pacing.next_ms, NOW + 3);
    }
    watch_pacing_remove(&pacing, removals[_i].removed, TOPICS - 1);
    ck_assert_uint_eq(watch_pacing_begin_round(&pacing, false, NOW), removals[_i].first_polled);
}
END_TEST

START_TEST(each_refresh_comes_once_at_its_own_time_unless_the_query_has_run) {
    static const uint64_t expected_ms[TOPICS] = {NOW + 10000, NOW + 17919, NOW + 25838, 0, NOW + 1};
    struct watch_pacing pacing = {0};
    struct topic_pacing topics[TOPICS] = {{0}};
    for (size_t i = 0; i < TOPICS; i++) {
        watch_pacing_plan_refresh(&pacing, &topics[i], i, NOW);
        watch_pacing_plan_refresh(&pacing, &topics[i], i, NOW + 1);
    }
    watch_pacing_begin_run(&topics[3]);
    watch_pacing_set_refresh(&pacing, &topics[4], NOW + 1);
    size_t scans = 0;
    for (uint64_t now_ms = NOW + 1; now_ms < NOW + 60000; now_ms++) {
        if (now_ms < watch_pacing_next_refresh_ms(&pacing)) {
            continue;
        }
        scans++;
        watch_pacing_begin_refreshes(&pacing, TOPICS);
        while (pacing.unswept > 0) {
            const size_t i = --pacing.unswept;
            ck_assert(watch_pacing_take_refresh(&pacing, &topics[i], now_ms) == (now_ms == expected_ms[i]));
        }
    }
    ck_assert_uint_eq(scans, 4);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, all_topics_rest_after_a_quick_run_and_a_slow_one_rests_alone, 0, sizeof runs / sizeof *runs);
    tcase_add_test(tcase, a_short_rest_does_not_end_a_longer_one);
    tcase_add_loop_test(tcase, a_round_is_planned_for_the_earliest_topic, 0, sizeof plans / sizeof *plans);
    tcase_add_loop_test(tcase, a_round_skips_no_wanted_topic_after_a_removal, 0, sizeof removals / sizeof *removals);
    tcase_add_test(tcase, each_refresh_comes_once_at_its_own_time_unless_the_query_has_run);
}

CHECK_MAIN(add_tests)
