/* Life, proposals, and what can be seen from outside. */
#include "tests/support/check_main.h"

#include "tests/unit/server/raft/harness.h"

#include <string.h>

START_TEST(destroying_nothing_is_nothing) {
    raft_destroy(NULL);
}
END_TEST

START_TEST(a_server_starts_as_a_follower_that_knows_no_leader) {
    struct harness *h = START(.voters = 3, .log = "1223", .hard_state = {7, 3});
    struct raft_status status;
    raft_status(h->raft, &status);
    ck_assert_int_eq(status.role, RAFT_FOLLOWER);
    ck_assert_uint_eq(status.hard_state.term, 7);
    ck_assert_uint_eq(status.hard_state.voted_for, 3);
    ck_assert_uint_eq(status.leader, 0);
    ck_assert_uint_eq(status.first_index, 1);
    ck_assert_uint_eq(status.last.index, 4);
    ck_assert_uint_eq(status.last.term, 3);
    ck_assert_uint_eq(status.commit_index, 0);
    ck_assert_uint_eq(status.persisted_index, 4);
    ck_assert_uint_eq(status.configuration_index, 1);
    ck_assert(!status.has_committed_in_term);
    ck_assert_uint_eq(status.peer_count, 0);
    harness_turn(h);
    ck_assert_uint_eq(h->write, 0);
    ck_assert_uint_eq(h->sent_count, 0);
    harness_stop(h);
}
END_TEST

START_TEST(a_leaders_status_shows_every_other_server) {
    struct harness *h = START(.voters = 3, .learners = 1);
    harness_lead(h);
    struct raft_status status;
    raft_status(h->raft, &status);
    ck_assert_int_eq(status.role, RAFT_LEADER);
    ck_assert_uint_eq(status.leader, 1);
    ck_assert_uint_eq(status.peer_count, 3);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(status.peers[i].id, i + 2);
        ck_assert_int_eq(status.peers[i].state, RAFT_PROBE);
        ck_assert_uint_eq(status.peers[i].next_index, 2);
        ck_assert_uint_eq(status.peers[i].last_contact_ms, h->now_ms);
    }
    ck_assert(!status.has_committed_in_term);
    harness_succeed(h, harness_sent(h, 2, RAFT_APPEND_ENTRIES));
    raft_status(h->raft, &status);
    ck_assert(status.has_committed_in_term);
    ck_assert_int_eq(status.peers[0].state, RAFT_REPLICATE);
    ck_assert_uint_eq(status.peers[0].match_index, 2);
    harness_stop(h);
}
END_TEST

START_TEST(who_does_not_lead_takes_no_proposals) {
    struct harness *h = START(.voters = 3);
    ck_assert(!harness_propose(h, 1, 10));
    harness_campaign(h);
    ck_assert(!harness_propose(h, 1, 10));
    harness_assert_log(h, "1");
    harness_stop(h);
}
END_TEST

START_TEST(proposals_get_the_next_indexes_and_the_leaders_term) {
    struct harness *h = START(.voters = 3);
    harness_lead(h);
    struct raft_entry entries[2] = {{.type = RAFT_COMMAND}, {.type = RAFT_COMMAND}};
    ck_assert(raft_propose(h->raft, entries, 2));
    ck_assert_uint_eq(entries[0].id.index, 3);
    ck_assert_uint_eq(entries[1].id.index, 4);
    ck_assert_uint_eq(entries[1].id.term, 2);
    ck_assert(raft_propose(h->raft, NULL, 0));
    harness_turn(h);
    ck_assert_uint_eq(h->written_count, 2);
    harness_assert_log(h, "1222");
    harness_stop(h);
}
END_TEST

START_TEST(proposed_bytes_come_out_once_and_are_given_back) {
    struct harness *h = START(.voters = 1);
    harness_pass(h, 1);
    harness_persist(h);
    struct buffer *buffer = buffer_copy("abc", 3);
    struct raft_entry entry = {.type = RAFT_COMMAND, .size = 3, .data = buffer->data, .buffer = buffer};
    ck_assert(raft_propose(h->raft, &entry, 1));
    const struct raft_actions *actions = raft_take_actions(h->raft);
    ck_assert_uint_eq(actions->entry_count, 1);
    ck_assert_mem_eq(actions->entries[0].data, "abc", 3);
    ck_assert_uint_eq(raft_take_actions(h->raft)->entry_count, 0);
    ck_assert_uint_eq(buffer->references, 1);
    buffer_release(buffer);
    harness_stop(h);
}
END_TEST

START_TEST(every_decision_is_traced_and_tracing_may_be_off) {
    struct harness *h = START(.voters = 3);
    harness_lead(h);
    ck_assert_uint_gt(h->line_count, 2);
    ck_assert_ptr_nonnull(strstr(h->line, "becomes leader"));
    harness_stop(h);
    struct raft_options silent = {.id = 1,
                                  .heartbeat_ms = 1,
                                  .election_timeout_ms = 2,
                                  .max_in_flight = 1,
                                  .max_batch_entries = 1,
                                  .max_batch_bytes = 1};
    struct raft *raft = raft_create(&silent, (struct raft_hard_state){1, 0}, 0);
    struct raft_configuration configuration = harness_configuration(2, 0);
    raft_restore_entry(raft,
                       &(struct raft_entry){.id = {1, 1}, .type = RAFT_CONFIGURATION, .configuration = &configuration});
    raft_tick(raft, 10);
    ck_assert_int_eq(raft_role(raft), RAFT_PRE_CANDIDATE);
    raft_destroy(raft);
}
END_TEST

START_TEST(a_server_may_remember_what_was_committed) {
    const struct raft_options options = {.id = 1,
                                         .heartbeat_ms = 10,
                                         .election_timeout_ms = 20,
                                         .max_in_flight = 1,
                                         .max_batch_entries = 1,
                                         .max_batch_bytes = 1};
    struct raft *raft = raft_create(&options, (struct raft_hard_state){1, 0}, 0);
    struct raft_configuration configuration = harness_configuration(3, 0);
    raft_restore_entry(raft,
                       &(struct raft_entry){.id = {1, 1}, .type = RAFT_CONFIGURATION, .configuration = &configuration});
    raft_restore_entry(raft, &(struct raft_entry){.id = {2, 1}, .type = RAFT_NOOP});
    raft_restore_entry(raft, &(struct raft_entry){.id = {3, 1}, .type = RAFT_COMMAND});
    raft_restore_commit(raft, 2);
    raft_restore_commit(raft, 1); /* Nothing new. */
    ck_assert_uint_eq(raft_commit_index(raft), 2);
    ck_assert_uint_eq(raft_take_actions(raft)->commit_index, 2);
    raft_destroy(raft);
}
END_TEST

START_TEST(the_configuration_may_be_asked_for_without_its_index) {
    struct harness *h = START(.voters = 3);
    ck_assert_uint_eq(raft_current_configuration(h->raft, NULL)->voter_count, 3);
    harness_stop(h);
}
END_TEST

START_TEST(a_later_term_in_an_answer_ends_leadership) {
    struct harness *h = START(.voters = 3);
    harness_lead(h);
    struct raft_message answer = harness_sent(h, 2, RAFT_APPEND_ENTRIES);
    answer.term = 9;
    harness_refuse(h, answer, ID(1, 0));
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    ck_assert_uint_eq(h->hard_state.term, 9);
    ck_assert_uint_eq(h->hard_state.voted_for, 0);
    ck_assert_uint_eq(raft_leader(h->raft), 0);
    harness_stop(h);
}
END_TEST

/* §3.3. Only a granted pre-vote names a term that its sender is not in. */
START_TEST(later_term_in_a_granted_vote_ends_the_campaign) {
    struct harness *h = START(.voters = 3);
    harness_win_pre_votes(h);
    harness_answer_vote(h, harness_sent(h, 2, RAFT_REQUEST_VOTE), 9, true);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    ck_assert_uint_eq(h->hard_state.term, 9);
    harness_stop(h);
}
END_TEST

/* The host may report the fitness in every turn. If that restarted the timer, the server would never campaign. */
START_TEST(unchanged_fitness_does_not_postpone_the_election) {
    struct harness *h = START(.voters = 3);
    const uint64_t deadline_ms = raft_next_deadline_ms(h->raft);
    harness_pass(h, deadline_ms - h->now_ms - 1);
    raft_set_unfit(h->raft, false);
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), deadline_ms);
    harness_stop(h);
}
END_TEST

/* A candidate knows no leader either, but a hint must not cut its election short. */
START_TEST(only_a_follower_takes_the_hint_that_there_is_no_leader) {
    struct harness *h = START(.voters = 3);
    harness_win_pre_votes(h);
    const uint64_t deadline_ms = raft_next_deadline_ms(h->raft);
    raft_hint_gone(h->raft, 0);
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), deadline_ms);
    harness_stop(h);
}
END_TEST

/* The smallest of many random delays would be the same on all followers, and they would split the vote. */
START_TEST(repeated_hint_that_the_leader_is_gone_is_ignored) {
    struct harness *h = START(.voters = 3);
    APPEND(h, .term = 1, .prev = ID(1, 1));
    raft_hint_gone(h->raft, 2);
    const uint64_t deadline_ms = raft_next_deadline_ms(h->raft);
    const size_t line_count = h->line_count;
    for (int i = 0; i < 10; i++) {
        raft_hint_gone(h->raft, 2);
    }
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), deadline_ms);
    ck_assert_uint_eq(h->line_count, line_count);
    harness_stop(h);
}
END_TEST

/* The hint comes with a response from the network, so it may arrive after an election, or name any entry. */
START_TEST(commit_hint_is_ignored_beyond_the_log_and_by_a_leader) {
    struct harness *h = START(.voters = 3);
    raft_hint_committed(h->raft, ID(2, 0)); /* 0 is also the term of every index outside the log. */
    ck_assert_uint_eq(raft_commit_index(h->raft), 0);
    harness_lead(h);
    raft_hint_committed(h->raft, ID(1, 1));
    ck_assert_uint_eq(raft_commit_index(h->raft), 0);
    harness_stop(h);
}
END_TEST

/* The host relies on this before it changes the voters: an older response does not show that the follower is still live. */
START_TEST(only_a_response_to_a_later_request_passes_a_liveness_check) {
    struct harness *h = LEADER(.voters = 3);
    harness_propose(h, 1, 10);
    const struct raft_message earlier = append_to(h, 2);
    const raft_round round = raft_send_heartbeats(h->raft);
    harness_turn(h);
    const struct raft_message heartbeat = append_to(h, 2);
    ck_assert_uint_eq(harness_sent_count(h, 3, RAFT_APPEND_ENTRIES), 1);
    harness_succeed(h, earlier);
    ck_assert(!raft_has_responded(h->raft, 2, round));
    harness_succeed(h, heartbeat);
    ck_assert(raft_has_responded(h->raft, 2, round));
    ck_assert(!raft_has_responded(h->raft, 3, round));
    ck_assert(!raft_has_responded(h->raft, 9, round));
    APPEND(h, .term = 3, .prev = ID(1, 1));
    ck_assert(!raft_has_responded(h->raft, 2, round));
    harness_stop(h);
}
END_TEST

START_TEST(the_largest_configuration_elects_and_commits) {
    struct harness *h = START(.voters = RAFT_MEMBERS_MAX);
    harness_lead(h);
    struct raft_message requests[RAFT_MEMBERS_MAX];
    for (raft_node_id to = 2; to <= RAFT_MEMBERS_MAX; to++) {
        requests[to - 1] = harness_sent(h, to, RAFT_APPEND_ENTRIES);
    }
    for (raft_node_id to = 2; to <= 1 + RAFT_MEMBERS_MAX / 2; to++) {
        ck_assert_uint_eq(raft_commit_index(h->raft), 0);
        harness_succeed(h, requests[to - 1]);
    }
    ck_assert_uint_eq(h->commit_index, 2);
    harness_stop(h);
}
END_TEST

START_TEST(a_learner_of_the_largest_configuration_knows_the_other_thirty_one) {
    struct harness *h = START(.voters = RAFT_MEMBERS_MAX, .id = 99);
    ck_assert(APPEND(h, .term = 1, .prev = ID(1, 1)).append_answer.success);
    harness_stop(h);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, destroying_nothing_is_nothing);
    tcase_add_test(tcase, a_server_starts_as_a_follower_that_knows_no_leader);
    tcase_add_test(tcase, a_leaders_status_shows_every_other_server);
    tcase_add_test(tcase, who_does_not_lead_takes_no_proposals);
    tcase_add_test(tcase, proposals_get_the_next_indexes_and_the_leaders_term);
    tcase_add_test(tcase, proposed_bytes_come_out_once_and_are_given_back);
    tcase_add_test(tcase, every_decision_is_traced_and_tracing_may_be_off);
    tcase_add_test(tcase, a_server_may_remember_what_was_committed);
    tcase_add_test(tcase, the_configuration_may_be_asked_for_without_its_index);
    tcase_add_test(tcase, a_later_term_in_an_answer_ends_leadership);
    tcase_add_test(tcase, later_term_in_a_granted_vote_ends_the_campaign);
    tcase_add_test(tcase, unchanged_fitness_does_not_postpone_the_election);
    tcase_add_test(tcase, only_a_follower_takes_the_hint_that_there_is_no_leader);
    tcase_add_test(tcase, repeated_hint_that_the_leader_is_gone_is_ignored);
    tcase_add_test(tcase, commit_hint_is_ignored_beyond_the_log_and_by_a_leader);
    tcase_add_test(tcase, only_a_response_to_a_later_request_passes_a_liveness_check);
    tcase_add_test(tcase, the_largest_configuration_elects_and_commits);
    tcase_add_test(tcase, a_learner_of_the_largest_configuration_knows_the_other_thirty_one);
}

CHECK_MAIN(add_tests)
