/* A follower holds the requests after a gap for long. The leader must fill the gap without waiting for their rejection. */
#include "tests/support/check_main.h"

#include "tests/unit/server/raft/harness.h"

enum {
    WINDOW = 5, /* Requests with entries that may be in flight. */
    MATCH = 2   /* The last entry of server 2 before the requests. */
};

/* Returns a leader with `count` requests in flight to server 2, one entry in each. */
static struct harness *start_pipeline(struct raft_message *out_requests, size_t count) {
    struct harness *h = LEADER(.voters = 3, .in_flight = WINDOW, .batch_entries = 1);
    for (size_t i = 0; i < count; i++) {
        harness_propose(h, 1, 10);
        out_requests[i] = append_to(h, 2);
    }
    return h;
}

/* Checks that the last request to server 2 in the last turn has entry `index`. Returns that request. */
static struct raft_message expect_entry(const struct harness *h, raft_index index) {
    struct raft_message request = append_to(h, 2);
    for (size_t i = 0; i < h->sent_count; i++) {
        if (h->sent[i].to == 2) {
            request = h->sent[i];
        }
    }
    assert_range(request, index - 1, 1);
    return request;
}

/* The host reports a timeout as a failure, too. */
START_TEST(failed_request_of_a_full_window_is_resent_with_the_next_heartbeat) {
    struct raft_message requests[WINDOW];
    struct harness *h = start_pipeline(requests, WINDOW);
    harness_propose(h, 1, 10); /* It must not take the free slot. */
    harness_fail(h, requests[0]);
    harness_pass(h, HEARTBEAT_MS);
    expect_entry(h, MATCH + 1);
    harness_stop(h);
}
END_TEST

START_TEST(request_that_fails_behind_an_earlier_one_is_resent_when_that_succeeds) {
    struct raft_message requests[3];
    struct harness *h = start_pipeline(requests, 3);
    harness_fail(h, requests[1]);
    harness_succeed(h, requests[0]);
    assert_range(append_to(h, 2), MATCH + 1, 1);
    harness_stop(h);
}
END_TEST

START_TEST(request_that_is_rejected_behind_an_earlier_one_is_resent_when_that_succeeds) {
    struct raft_message requests[3];
    struct harness *h = start_pipeline(requests, 3);
    harness_refuse(h, requests[1], ID(MATCH + 1, 0));
    assert_silent(h, 2);
    harness_succeed(h, requests[0]);
    expect_entry(h, MATCH + 2);
    harness_stop(h);
}
END_TEST

START_TEST(gap_gets_the_free_slot_of_a_full_window_before_new_entries) {
    struct raft_message requests[WINDOW];
    struct harness *h = start_pipeline(requests, WINDOW);
    harness_propose(h, 3, 10);
    harness_refuse(h, requests[1], ID(MATCH + 1, 0));
    expect_entry(h, MATCH + WINDOW + 1); /* The window is full again. */
    harness_succeed(h, requests[0]);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_APPEND_ENTRIES), 1);
    expect_entry(h, MATCH + 2);
    harness_stop(h);
}
END_TEST

START_TEST(second_gap_is_filled_after_the_first) {
    struct raft_message requests[WINDOW];
    struct harness *h = start_pipeline(requests, WINDOW);
    harness_refuse(h, requests[1], ID(MATCH + 1, 0));
    harness_refuse(h, requests[3], ID(MATCH + 1, 0));
    harness_succeed(h, requests[0]);
    struct raft_message first_gap = expect_entry(h, MATCH + 2);
    harness_succeed(h, requests[2]); /* The follower has appended it after the first gap, and holds the last request. */
    assert_range(append_to(h, 2), MATCH + 3, 1);
    harness_succeed(h, first_gap);
    assert_silent(h, 2);
    harness_stop(h);
}
END_TEST

/* One probe after the other would take a round trip for each lost request. */
START_TEST(rest_of_a_long_gap_is_pipelined_after_one_probe) {
    struct raft_message requests[WINDOW];
    struct harness *h = start_pipeline(requests, WINDOW);
    for (size_t i = 1; i < WINDOW - 1; i++) {
        harness_refuse(h, requests[i], ID(MATCH + 1, 0));
    }
    harness_succeed(h, requests[0]);
    harness_succeed(h, expect_entry(h, MATCH + 2));
    ck_assert_int_eq(harness_peer(h, 2).state, RAFT_REPLICATE);
    assert_range(h->sent[0], MATCH + 2, 1);
    assert_range(h->sent[1], MATCH + 3, 1);
    harness_stop(h);
}
END_TEST

/* Responses overtake each other, too. That is no gap. */
START_TEST(acknowledgements_in_any_order_cause_no_retransmission) {
    static const size_t orders[][3] = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
    struct raft_message requests[3];
    struct harness *h = start_pipeline(requests, 3);
    for (size_t i = 0; i < 3; i++) {
        harness_succeed(h, requests[orders[_i][i]]);
        assert_silent(h, 2);
        ck_assert_int_eq(harness_peer(h, 2).state, RAFT_REPLICATE);
    }
    harness_stop(h);
}
END_TEST

START_TEST(gap_needs_no_probe_if_nothing_is_in_flight) {
    struct raft_message requests[3];
    struct harness *h = start_pipeline(requests, 3);
    harness_refuse(h, requests[1], ID(MATCH + 1, 0));
    harness_refuse(h, requests[2], ID(MATCH + 1, 0));
    harness_succeed(h, requests[0]);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_APPEND_ENTRIES), 2);
    assert_range(append_to(h, 2), MATCH + 1, 1);
    harness_stop(h);
}
END_TEST

/* The follower has crashed, and lost the entries that its rejection reported. It holds a probe that follows them, and with
 * a longer election timeout than the leader's, it would hold each repetition until that has timed out. */
START_TEST(failed_probe_is_repeated_after_the_last_acknowledged_entry) {
    struct raft_message requests[3];
    struct harness *h = start_pipeline(requests, 3);
    harness_fail(h, requests[0]);
    harness_fail(h, requests[1]);
    harness_refuse(h, requests[2], ID(MATCH + 2, 0));
    harness_pass(h, HEARTBEAT_MS);
    harness_fail(h, expect_entry(h, MATCH + 2));
    harness_pass(h, HEARTBEAT_MS);
    expect_entry(h, MATCH + 1);
    harness_stop(h);
}
END_TEST

/* A probe after the last acknowledged entry would need a snapshot, although the follower has reported a longer log. */
START_TEST(failed_probe_is_repeated_where_it_was_if_the_acknowledged_entry_is_compacted) {
    struct harness *h = START(.voters = 3, .batch_entries = 1);
    harness_lead(h);
    harness_succeed_all(h);
    harness_propose(h, 3, 10);
    const struct raft_message requests[] = {h->sent[0], h->sent[1], h->sent[2]};
    harness_succeed(h, append_to(h, 3));
    harness_persist(h);
    harness_fail(h, requests[0]);
    harness_fail(h, requests[1]);
    harness_refuse(h, requests[2], ID(MATCH + 2, 0));
    raft_compact(h->raft, MATCH + 1);
    harness_pass(h, HEARTBEAT_MS);
    harness_fail(h, expect_entry(h, MATCH + 2));
    harness_pass(h, HEARTBEAT_MS);
    expect_entry(h, MATCH + 2);
    harness_stop(h);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, failed_request_of_a_full_window_is_resent_with_the_next_heartbeat);
    tcase_add_test(tcase, request_that_fails_behind_an_earlier_one_is_resent_when_that_succeeds);
    tcase_add_test(tcase, request_that_is_rejected_behind_an_earlier_one_is_resent_when_that_succeeds);
    tcase_add_test(tcase, gap_gets_the_free_slot_of_a_full_window_before_new_entries);
    tcase_add_test(tcase, second_gap_is_filled_after_the_first);
    tcase_add_test(tcase, rest_of_a_long_gap_is_pipelined_after_one_probe);
    tcase_add_loop_test(tcase, acknowledgements_in_any_order_cause_no_retransmission, 0, 6);
    tcase_add_test(tcase, failed_probe_is_repeated_after_the_last_acknowledged_entry);
    tcase_add_test(tcase, failed_probe_is_repeated_where_it_was_if_the_acknowledged_entry_is_compacted);
    tcase_add_test(tcase, gap_needs_no_probe_if_nothing_is_in_flight);
}

CHECK_MAIN(add_tests)
