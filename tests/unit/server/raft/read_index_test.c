/* ReadIndex on the leader (§6.4), at its edges. */
#include "tests/support/check_main.h"

#include "tests/unit/server/raft/harness.h"

static void assert_answered(const struct harness *h, size_t at, uint64_t ticket, bool ok, raft_index index) {
    ck_assert_uint_lt(at, h->read_count);
    ck_assert_uint_eq(h->reads[at].ticket, ticket);
    ck_assert_int_eq(h->reads[at].ok, ok);
    ck_assert(!ok || h->reads[at].index == index);
}

/* Three voters; committed in its term up to 2, nothing on the way to 2 but what a test asks for. */
static struct harness *start_leader(void) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    return h;
}

START_TEST(who_does_not_lead_takes_no_reads) {
    struct harness *h = START(.voters = 3);
    ck_assert(!raft_read(h->raft, 7));
    harness_campaign(h);
    ck_assert(!raft_read(h->raft, 7));
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 0);
    harness_stop(h);
}
END_TEST

START_TEST(a_read_is_answered_when_a_majority_has_confirmed_the_leader) {
    struct harness *h = start_leader();
    ck_assert(raft_read(h->raft, 7));
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, append_to(h, 2));
    ck_assert_uint_eq(h->read_count, 1);
    assert_answered(h, 0, 7, true, 2);
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 0);
    harness_stop(h);
}
END_TEST

START_TEST(what_was_sent_before_the_read_confirms_nothing) {
    struct harness *h = start_leader();
    harness_pass(h, HEARTBEAT_MS);
    struct raft_message before = append_to(h, 2);
    raft_read(h->raft, 7);
    harness_turn(h);
    struct raft_message after = append_to(h, 2);
    harness_succeed(h, before);
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, after);
    ck_assert_uint_eq(h->read_count, 1);
    harness_stop(h);
}
END_TEST

START_TEST(entries_sent_after_the_read_confirm_it_too) {
    struct harness *h = start_leader();
    harness_pass(h, HEARTBEAT_MS);
    harness_pass(h, HEARTBEAT_MS); /* Both heartbeats that may be out are. */
    raft_read(h->raft, 7);
    harness_propose(h, 1, 10);
    struct raft_message entries = append_to(h, 2);
    ck_assert_uint_eq(entries.append_entries.entry_count, 1);
    harness_succeed(h, entries);
    assert_answered(h, 0, 7, true, 2);
    harness_stop(h);
}
END_TEST

START_TEST(a_refusal_of_this_term_confirms_too) {
    struct harness *h = start_leader();
    raft_read(h->raft, 7);
    harness_turn(h);
    harness_refuse(h, append_to(h, 2), ID(1, 0));
    assert_answered(h, 0, 7, true, 2);
    harness_stop(h);
}
END_TEST

START_TEST(reads_of_one_turn_share_a_round_and_are_answered_in_order) {
    struct harness *h = start_leader();
    for (uint64_t ticket = 1; ticket <= 20; ticket++) {
        raft_read(h->raft, ticket);
    }
    harness_turn(h);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_APPEND_ENTRIES), 1);
    harness_succeed(h, append_to(h, 2));
    ck_assert_uint_eq(h->read_count, 20);
    for (uint64_t ticket = 1; ticket <= 20; ticket++) {
        assert_answered(h, ticket - 1, ticket, true, 2);
    }
    harness_stop(h);
}
END_TEST

START_TEST(a_read_during_a_round_waits_for_the_next) {
    struct harness *h = start_leader();
    raft_read(h->raft, 1);
    harness_turn(h);
    struct raft_message first = append_to(h, 2);
    raft_read(h->raft, 2);
    harness_turn(h);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_APPEND_ENTRIES), 0);
    harness_succeed(h, first);
    ck_assert_uint_eq(h->read_count, 1);
    assert_answered(h, 0, 1, true, 2);
    harness_succeed(h, append_to(h, 2));
    assert_answered(h, 0, 2, true, 2);
    harness_stop(h);
}
END_TEST

START_TEST(a_read_sees_what_is_committed_when_it_is_asked) {
    struct harness *h = start_leader();
    harness_propose(h, 1, 10);
    struct raft_message entry = append_to(h, 2);
    raft_persisted(h->raft, h->last_write);
    harness_succeed(h, entry);
    ck_assert_uint_eq(h->commit_index, 3);
    raft_read(h->raft, 7);
    harness_turn(h);
    harness_succeed(h, append_to(h, 2));
    assert_answered(h, 0, 7, true, 3);
    harness_stop(h);
}
END_TEST

START_TEST(before_the_first_commit_of_the_term_reads_wait) {
    struct harness *h = START(.voters = 3, .log = "112");
    harness_lead(h);
    struct raft_message probe = append_to(h, 2);
    ck_assert(raft_read_for(h->raft, 7, _i == 0 ? 0 : 2)); /* Its own, or a follower's. */
    harness_pass(h, 1);
    struct raft_message heartbeat = append_to(h, 2);
    harness_succeed(h, heartbeat); /* Confirms the leader, but not what is committed. */
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, probe);
    ck_assert_uint_eq(h->commit_index, 4);
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, append_to(h, 2));
    assert_answered(h, 0, 7, true, 4);
    harness_stop(h);
}
END_TEST

START_TEST(one_of_five_confirms_nothing) {
    struct harness *h = START(.voters = 5);
    harness_lead(h);
    struct raft_message to_3 = append_to(h, 3);
    harness_succeed(h, append_to(h, 2));
    harness_succeed(h, to_3);
    raft_read(h->raft, 7);
    harness_turn(h);
    to_3 = append_to(h, 3);
    harness_succeed(h, append_to(h, 2));
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, to_3);
    ck_assert_uint_eq(h->read_count, 1);
    harness_stop(h);
}
END_TEST

static size_t asked(const struct harness *h, size_t voters) {
    size_t count = 0;
    for (raft_node_id id = 2; id <= voters; id++) {
        count += harness_sent_count(h, id, RAFT_APPEND_ENTRIES);
    }
    return count;
}

START_TEST(as_many_are_asked_as_make_a_majority_and_all_when_that_brings_no_answer_soon) {
    struct harness *h = START(.voters = 5);
    harness_lead(h);
    harness_succeed_all(h); /* The first entry, and its commit notices. */
    harness_pass(h, 1);
    harness_succeed_all(h); /* The first heartbeats. */
    harness_pass(h, 5);
    raft_read(h->raft, 7);
    harness_turn(h);
    ck_assert_uint_eq(asked(h, 5), 2);
    append_to(h, 4); /* Those who have answered last. */
    append_to(h, 5);
    harness_pass(h, HEARTBEAT_MS / 10);
    ck_assert_uint_eq(asked(h, 5), 0);
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), h->now_ms + 1);
    harness_pass(h, 1);
    ck_assert_uint_eq(asked(h, 5), 4);
    harness_pass(h, 1);
    ck_assert_uint_eq(asked(h, 5), 0); /* Once. */
    harness_stop(h);
}
END_TEST

START_TEST(all_are_asked_when_one_cannot_be) {
    struct harness *h = start_leader();
    raft_read(h->raft, 7);
    harness_turn(h);
    ck_assert_uint_eq(asked(h, 3), 1);
    harness_fail(h, append_to(h, 2));
    ck_assert_uint_eq(asked(h, 3), 2);
    harness_fail(h, append_to(h, 2));
    ck_assert_uint_eq(asked(h, 3), 0);
    harness_stop(h);
}
END_TEST

/* Otherwise every read would cost a heartbeat to all followers, only later. */
START_TEST(confirmed_read_causes_no_further_heartbeats) {
    struct harness *h = start_leader();
    harness_pass(h, HEARTBEAT_MS);
    harness_succeed_all(h);
    raft_read(h->raft, 7);
    harness_turn(h);
    harness_succeed_all(h);
    assert_answered(h, 0, 7, true, 2);
    harness_pass(h, HEARTBEAT_MS - 1);
    ck_assert_uint_eq(asked(h, 3), 0);
    harness_stop(h);
}
END_TEST

START_TEST(a_sole_voter_answers_in_the_same_turn) {
    struct harness *h = START(.voters = 1, .learners = 1);
    harness_pass(h, 1);
    harness_persist(h);
    harness_persist(h);
    raft_read(h->raft, 7);
    harness_turn(h);
    assert_answered(h, 0, 7, true, 2);
    harness_stop(h);
}
END_TEST

/* No response will start another turn. */
START_TEST(sole_voter_confirms_a_waiting_read_in_the_turn_of_its_first_commit) {
    struct harness *h = START(.voters = 1);
    harness_pass(h, 1);
    harness_persist(h);
    ck_assert(raft_read(h->raft, 7));
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 0);
    harness_persist(h);
    assert_answered(h, 0, 7, true, 2);
    harness_stop(h);
}
END_TEST

START_TEST(reads_fail_when_leadership_is_lost) {
    struct harness *h = start_leader();
    raft_read(h->raft, 1);
    harness_turn(h);
    struct raft_message request = append_to(h, 2);
    raft_read(h->raft, 2);
    RECEIVE(h, .from = 3, .term = 3, .prev = ID(2, 2));
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 2);
    assert_answered(h, 0, 1, false, 0);
    assert_answered(h, 1, 2, false, 0);
    harness_succeed(h, request);
    ck_assert_uint_eq(h->read_count, 0);
    harness_stop(h);
}
END_TEST

START_TEST(reads_fail_when_no_majority_is_heard_any_more) {
    struct harness *h = start_leader();
    raft_read(h->raft, 1);
    harness_pass(h, ELECTION_MS);
    assert_answered(h, 0, 1, false, 0);
    harness_stop(h);
}
END_TEST

START_TEST(a_followers_question_confirms_the_leader_of_three) {
    struct harness *h = start_leader();
    ck_assert(raft_read_for(h->raft, 7, 2));
    harness_turn(h);
    assert_answered(h, 0, 7, true, 2);
    ck_assert_uint_eq(asked(h, 3), 0);
    harness_stop(h);
}
END_TEST

START_TEST(the_question_of_who_is_no_voter_confirms_nothing) {
    static const raft_node_id others[] = {4, 9, 1}; /* A learner, a stranger, nobody but the leader. */
    struct harness *h = START(.voters = 3, .learners = 1);
    harness_lead_and_commit(h);
    ck_assert(raft_read_for(h->raft, 7, others[_i]));
    harness_turn(h);
    ck_assert_uint_eq(h->read_count, 0);
    harness_succeed(h, append_to(h, 2));
    assert_answered(h, 0, 7, true, 2);
    harness_stop(h);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, who_does_not_lead_takes_no_reads);
    tcase_add_test(tcase, a_read_is_answered_when_a_majority_has_confirmed_the_leader);
    tcase_add_test(tcase, what_was_sent_before_the_read_confirms_nothing);
    tcase_add_test(tcase, entries_sent_after_the_read_confirm_it_too);
    tcase_add_test(tcase, a_refusal_of_this_term_confirms_too);
    tcase_add_test(tcase, reads_of_one_turn_share_a_round_and_are_answered_in_order);
    tcase_add_test(tcase, a_read_during_a_round_waits_for_the_next);
    tcase_add_test(tcase, a_read_sees_what_is_committed_when_it_is_asked);
    tcase_add_loop_test(tcase, before_the_first_commit_of_the_term_reads_wait, 0, 2);
    tcase_add_test(tcase, one_of_five_confirms_nothing);
    tcase_add_test(tcase, as_many_are_asked_as_make_a_majority_and_all_when_that_brings_no_answer_soon);
    tcase_add_test(tcase, all_are_asked_when_one_cannot_be);
    tcase_add_test(tcase, confirmed_read_causes_no_further_heartbeats);
    tcase_add_test(tcase, a_sole_voter_answers_in_the_same_turn);
    tcase_add_test(tcase, sole_voter_confirms_a_waiting_read_in_the_turn_of_its_first_commit);
    tcase_add_test(tcase, reads_fail_when_leadership_is_lost);
    tcase_add_test(tcase, reads_fail_when_no_majority_is_heard_any_more);
    tcase_add_test(tcase, a_followers_question_confirms_the_leader_of_three);
    tcase_add_loop_test(tcase, the_question_of_who_is_no_voter_confirms_nothing, 0, 3);
}

CHECK_MAIN(add_tests)
