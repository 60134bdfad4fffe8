/* Commit notices: when a leader reports a new commit index to idle followers. Only harness_pass advances the clock. */
#include "tests/support/check_main.h"

#include "server/raft/commit_pacer.h"
#include "server/raft/progress.h"
#include "tests/unit/server/raft/harness.h"

enum { FIRST_INDEX = 3 /* The index of the first proposal, after the configuration and the leader's no-op. */ };

/* Returns a leader of three voters with no request in flight and no burst in progress. Its heartbeats have just left. */
static struct harness *start_idle_leader(size_t learners) {
    struct harness *h = START(.voters = 3, .learners = learners);
    harness_lead(h);
    harness_succeed_all(h);
    harness_pass(h, HEARTBEAT_MS);
    harness_succeed_all(h);
    return h;
}

/* Proposes an entry and writes it to the leader's disk. The last turn has the requests with the entry. */
static void propose_entry(struct harness *h) {
    harness_propose(h, 1, 10);
    raft_persisted(h->raft, h->last_write);
}

/* Commits an entry with the acknowledgement of server 2. The last turn is that of the commit. */
static void commit_entry(struct harness *h) {
    propose_entry(h);
    harness_succeed(h, append_to(h, 2));
    ck_assert_uint_eq(h->commit_index, raft_last_index(h->raft));
}

/* Checks that the last turn sent a notice of `index` to server `to`, and nothing else. Returns the notice. */
static struct raft_message expect_notice(const struct harness *h, raft_node_id to, raft_index index) {
    ck_assert_uint_eq(harness_sent_count(h, to, RAFT_APPEND_ENTRIES), 1);
    struct raft_message notice = append_to(h, to);
    assert_range(notice, index, 0);
    ck_assert_uint_eq(notice.append_entries.leader_commit, index);
    return notice;
}

/* Commits as many entries as get prompt notices, and one more, whose notice must wait. */
static void commit_burst(struct harness *h) {
    for (int i = 0; i < COMMIT_PACER_PROMPT_COMMITS; i++) {
        commit_entry(h);
        harness_succeed(h, expect_notice(h, 2, h->commit_index));
    }
    commit_entry(h);
    assert_silent(h, 2);
}

/* -- Recipients -- */

START_TEST(follower_that_completes_the_majority_is_notified_at_once) {
    struct harness *h = start_idle_leader(0);
    commit_entry(h);
    expect_notice(h, 2, FIRST_INDEX);
    assert_silent(h, 3); /* It has not acknowledged the entry, so a heartbeat could not commit it there. */
    harness_stop(h);
}
END_TEST

START_TEST(follower_that_acknowledges_last_is_notified_at_once) {
    struct harness *h = start_idle_leader(0);
    propose_entry(h);
    struct raft_message late = append_to(h, 3);
    harness_succeed(h, append_to(h, 2));
    harness_succeed(h, late);
    expect_notice(h, 3, FIRST_INDEX);
    harness_stop(h);
}
END_TEST

START_TEST(learner_is_notified_at_once) {
    struct harness *h = start_idle_leader(1);
    propose_entry(h);
    struct raft_message to_voter = append_to(h, 2);
    harness_succeed(h, append_to(h, 4));
    assert_silent(h, 4); /* A learner's acknowledgement commits nothing. */
    harness_succeed(h, to_voter);
    expect_notice(h, 4, FIRST_INDEX);
    harness_stop(h);
}
END_TEST

START_TEST(commit_by_the_leaders_own_write_is_reported_at_once) {
    struct harness *h = start_idle_leader(0);
    harness_propose(h, 1, 10);
    harness_succeed(h, append_to(h, 2));
    assert_silent(h, 2);
    harness_persist(h);
    expect_notice(h, 2, FIRST_INDEX);
    harness_stop(h);
}
END_TEST

START_TEST(first_commit_of_a_new_leader_is_reported_at_once) {
    struct harness *h = START(.voters = 3, .log = "112");
    harness_lead(h);
    harness_succeed(h, append_to(h, 2));
    expect_notice(h, 2, 4);
    harness_stop(h);
}
END_TEST

/* -- No needless requests -- */

START_TEST(entries_of_the_same_turn_replace_the_notice) {
    struct harness *h = start_idle_leader(0);
    propose_entry(h);
    struct raft_message request = append_to(h, 2);
    struct raft_entry next = {.type = RAFT_COMMAND};
    ck_assert(raft_propose(h->raft, &next, 1));
    harness_succeed(h, request);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_APPEND_ENTRIES), 1);
    assert_range(append_to(h, 2), FIRST_INDEX, 1);
    ck_assert_uint_eq(append_to(h, 2).append_entries.leader_commit, FIRST_INDEX);
    harness_pass(h, COMMIT_PACER_PAUSE_MS);
    assert_silent(h, 2);
    harness_stop(h);
}
END_TEST

/* A response must not cause the next notice, or a follower that is down would be called in a loop. */
START_TEST(notice_is_sent_once_however_it_ends) {
    enum { ACKNOWLEDGED, REJECTED, LOST };
    struct harness *h = start_idle_leader(0);
    commit_entry(h);
    struct raft_message notice = expect_notice(h, 2, FIRST_INDEX);
    harness_turn(h);
    assert_silent(h, 2);
    if (_i == ACKNOWLEDGED) {
        harness_succeed(h, notice);
    } else if (_i == REJECTED) {
        harness_refuse(h, notice, ID(1, 0));
    } else {
        harness_fail(h, notice);
    }
    assert_silent(h, 2);
    harness_pass(h, HEARTBEAT_MS - 1);
    assert_silent(h, 2);
    harness_pass(h, 1); /* The next heartbeat repeats the index. */
    ck_assert_uint_eq(append_to(h, 2).append_entries.leader_commit, FIRST_INDEX);
    harness_stop(h);
}
END_TEST

START_TEST(notices_in_flight_are_limited) {
    struct harness *h = start_idle_leader(0);
    struct raft_message notice;
    for (int i = 0; i < PROGRESS_NOTICES_IN_FLIGHT; i++) {
        commit_entry(h);
        notice = expect_notice(h, 2, h->commit_index);
    }
    commit_entry(h);
    assert_silent(h, 2);
    harness_succeed(h, notice);
    expect_notice(h, 2, h->commit_index);
    harness_stop(h);
}
END_TEST

/* On a distant link, a client that writes and then reads would wait for two round trips. */
START_TEST(read_does_not_wait_for_notices_in_flight) {
    struct harness *h = start_idle_leader(0);
    for (int i = 0; i < PROGRESS_NOTICES_IN_FLIGHT; i++) {
        commit_entry(h);
    }
    ck_assert(raft_read(h->raft, 7));
    harness_turn(h);
    assert_range(append_to(h, 2), h->commit_index, 0);
    harness_stop(h);
}
END_TEST

START_TEST(notice_does_not_wait_for_heartbeats_in_flight) {
    struct harness *h = start_idle_leader(0);
    for (int i = 0; i < RAFT_HEARTBEATS_IN_FLIGHT; i++) {
        harness_pass(h, HEARTBEAT_MS);
    }
    commit_entry(h);
    expect_notice(h, 2, FIRST_INDEX);
    harness_stop(h);
}
END_TEST

/* A host of the library may have space for no more requests than raft.h names. */
START_TEST(notices_do_not_raise_the_total_of_requests_in_flight) {
    struct harness *h = LEADER(.voters = 3, .in_flight = 1);
    harness_pass(h, HEARTBEAT_MS);
    harness_succeed_all(h);
    for (int i = 0; i < PROGRESS_NOTICES_IN_FLIGHT; i++) {
        commit_entry(h);
    }
    harness_pass(h, HEARTBEAT_MS);
    struct raft_message heartbeat = append_to(h, 2);
    propose_entry(h);
    assert_silent(h, 2);
    harness_succeed(h, heartbeat);
    assert_range(append_to(h, 2), h->commit_index, 1);
    harness_stop(h);
}
END_TEST

START_TEST(idle_leader_wakes_and_sends_only_for_heartbeats) {
    struct harness *h = start_idle_leader(0);
    propose_entry(h);
    harness_succeed_all(h);
    harness_pass(h, HEARTBEAT_MS);
    for (int i = 0; i < 5; i++) {
        ck_assert_uint_eq(h->sent_count, 2);
        struct raft_message to_3 = append_to(h, 3);
        harness_succeed(h, append_to(h, 2));
        ck_assert_uint_eq(h->sent_count, 0);
        harness_succeed(h, to_3);
        ck_assert_uint_eq(h->sent_count, 0);
        ck_assert_uint_eq(raft_next_deadline_ms(h->raft), h->now_ms + HEARTBEAT_MS);
        harness_pass(h, HEARTBEAT_MS);
    }
    harness_stop(h);
}
END_TEST

/* -- Bursts -- */

START_TEST(later_notices_of_a_burst_wait_for_a_pause) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), h->now_ms + COMMIT_PACER_PAUSE_MS);
    harness_pass(h, COMMIT_PACER_PAUSE_MS - 1);
    assert_silent(h, 2);
    harness_pass(h, 1);
    expect_notice(h, 2, h->commit_index);
    harness_stop(h);
}
END_TEST

START_TEST(each_commit_postpones_the_pause) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    harness_pass(h, COMMIT_PACER_PAUSE_MS - 1);
    commit_entry(h);
    harness_pass(h, COMMIT_PACER_PAUSE_MS - 1);
    assert_silent(h, 2);
    harness_pass(h, 1);
    expect_notice(h, 2, h->commit_index);
    harness_stop(h);
}
END_TEST

/* With 64 clients and two cores, the next batch follows a commit after about that time. */
START_TEST(gap_between_the_batches_of_a_busy_leader_is_no_pause) {
    enum { GAP_MS = 3 };
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    harness_pass(h, GAP_MS);
    assert_silent(h, 2);
    commit_entry(h);
    assert_silent(h, 2);
    harness_stop(h);
}
END_TEST

START_TEST(pause_with_everything_committed_ends_the_burst) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    harness_pass(h, COMMIT_PACER_PAUSE_MS);
    harness_succeed(h, expect_notice(h, 2, h->commit_index));
    commit_burst(h);
    harness_stop(h);
}
END_TEST

/* A busy leader with slow disks pauses between any two commits. */
START_TEST(pause_with_uncommitted_entries_does_not_end_the_burst) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    propose_entry(h);
    struct raft_message request = append_to(h, 2);
    harness_pass(h, COMMIT_PACER_PAUSE_MS);
    harness_succeed(h, request);
    ck_assert_uint_eq(h->commit_index, raft_last_index(h->raft));
    assert_silent(h, 2);
    harness_pass(h, COMMIT_PACER_PAUSE_MS);
    expect_notice(h, 2, h->commit_index);
    harness_stop(h);
}
END_TEST

/* Its readers must not wait for entries that may take long to commit. */
START_TEST(pause_with_uncommitted_entries_releases_the_notice) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    propose_entry(h);
    struct raft_message request = append_to(h, 2);
    propose_entry(h);
    harness_succeed(h, request);
    assert_silent(h, 2);
    harness_pass(h, COMMIT_PACER_PAUSE_MS);
    expect_notice(h, 2, raft_last_index(h->raft) - 1);
    harness_stop(h);
}
END_TEST

START_TEST(burst_does_not_outlast_the_term) {
    struct harness *h = start_idle_leader(0);
    commit_burst(h);
    APPEND(h, .term = 3, .prev = ID(1, 1));
    harness_lead(h);
    harness_succeed(h, append_to(h, 2));
    expect_notice(h, 2, raft_last_index(h->raft));
    harness_stop(h);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, follower_that_completes_the_majority_is_notified_at_once);
    tcase_add_test(tcase, follower_that_acknowledges_last_is_notified_at_once);
    tcase_add_test(tcase, learner_is_notified_at_once);
    tcase_add_test(tcase, commit_by_the_leaders_own_write_is_reported_at_once);
    tcase_add_test(tcase, first_commit_of_a_new_leader_is_reported_at_once);
    tcase_add_test(tcase, entries_of_the_same_turn_replace_the_notice);
    tcase_add_loop_test(tcase, notice_is_sent_once_however_it_ends, 0, 3);
    tcase_add_test(tcase, notices_in_flight_are_limited);
    tcase_add_test(tcase, read_does_not_wait_for_notices_in_flight);
    tcase_add_test(tcase, notice_does_not_wait_for_heartbeats_in_flight);
    tcase_add_test(tcase, notices_do_not_raise_the_total_of_requests_in_flight);
    tcase_add_test(tcase, idle_leader_wakes_and_sends_only_for_heartbeats);
    tcase_add_test(tcase, later_notices_of_a_burst_wait_for_a_pause);
    tcase_add_test(tcase, each_commit_postpones_the_pause);
    tcase_add_test(tcase, gap_between_the_batches_of_a_busy_leader_is_no_pause);
    tcase_add_test(tcase, pause_with_everything_committed_ends_the_burst);
    tcase_add_test(tcase, pause_with_uncommitted_entries_does_not_end_the_burst);
    tcase_add_test(tcase, pause_with_uncommitted_entries_releases_the_notice);
    tcase_add_test(tcase, burst_does_not_outlast_the_term);
}

CHECK_MAIN(add_tests)
