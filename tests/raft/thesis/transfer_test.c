/* Handing leadership over: §3.10, and §4.2.3 about whom a living leader does not protect itself from. */
#include "tests/support/check_main.h"

#include "tests/unit/server/raft/fellows.h"

/* The leader of this term tells the server to campaign; the turn ends. */
static void tell_to_campaign(struct harness *h, raft_node_id from, raft_term term) {
    struct raft_message request = {.type = RAFT_TIMEOUT_NOW,
                                   .from = from,
                                   .to = 1,
                                   .term = term,
                                   .round = h->next_round++,
                                   .ticket = h->next_ticket++};
    raft_receive(h->raft, &request);
    harness_turn(h);
    struct raft_message answer = harness_sent(h, from, RAFT_TIMEOUT_NOW_ANSWER);
    ck_assert_uint_eq(answer.ticket, request.ticket);
    ck_assert_uint_eq(answer.round, request.round);
}

static bool ask_vote_by_transfer(struct harness *h, raft_node_id from, raft_term term, struct raft_entry_id last,
                                 bool pre_vote) {
    struct raft_message request = {.type = RAFT_REQUEST_VOTE,
                                   .from = from,
                                   .to = 1,
                                   .term = term,
                                   .round = h->next_round++,
                                   .ticket = h->next_ticket++,
                                   .request_vote = {.pre_vote = pre_vote, .transfer = true, .last_log = last}};
    raft_receive(h->raft, &request);
    harness_turn(h);
    return harness_sent(h, from, RAFT_VOTE_ANSWER).vote_answer.vote_granted;
}

static bool transfer(struct harness *h, raft_node_id to) {
    bool taken = raft_transfer(h->raft, to);
    harness_turn(h);
    return taken;
}

/* A heartbeat to 2 and its answer: the leader keeps its majority. */
static void hear_from_second(struct harness *h) {
    harness_succeed(h, harness_sent(h, 2, RAFT_APPEND_ENTRIES));
}

/* §3.10 step 2: first the target's log is brought up to date. */
START_TEST(a_target_that_is_behind_is_caught_up_first) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    ck_assert(harness_propose(h, 1, 0));
    struct raft_message append = harness_sent(h, 2, RAFT_APPEND_ENTRIES);
    ck_assert(transfer(h, 2));
    ck_assert_uint_eq(raft_transferring(h->raft), 2);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_TIMEOUT_NOW), 0);
    harness_succeed(h, append);
    ck_assert_uint_eq(harness_sent(h, 2, RAFT_TIMEOUT_NOW).term, raft_current_term(h->raft));
    ck_assert_uint_eq(harness_sent_count(h, 3, RAFT_TIMEOUT_NOW), 0);
    /* It is told once. */
    harness_turn(h);
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_TIMEOUT_NOW), 0);
    harness_stop(h);
}
END_TEST

START_TEST(a_target_that_has_the_whole_log_is_told_at_once) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    ck_assert(transfer(h, 2));
    ck_assert_uint_eq(harness_sent_count(h, 2, RAFT_TIMEOUT_NOW), 1);
    harness_stop(h);
}
END_TEST

/* §3.10 step 1: meanwhile nothing is proposed. Given up after an election time-out, it leads on. */
START_TEST(proposals_are_refused_until_it_is_given_up_after_an_election_timeout) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    ck_assert(transfer(h, 3));
    ck_assert_uint_eq(harness_sent_count(h, 3, RAFT_TIMEOUT_NOW), 0);
    raft_index last = raft_last_index(h->raft);
    ck_assert(!harness_propose(h, 1, 0));
    ck_assert_uint_eq(raft_last_index(h->raft), last);
    for (int ms = 0; ms < ELECTION_MS - HEARTBEAT_MS; ms += HEARTBEAT_MS) {
        harness_pass(h, HEARTBEAT_MS);
        hear_from_second(h);
    }
    harness_pass(h, HEARTBEAT_MS - 1);
    ck_assert_uint_eq(raft_transferring(h->raft), 3);
    ck_assert(!harness_propose(h, 1, 0));
    ck_assert_uint_le(raft_next_deadline_ms(h->raft), h->now_ms + 1);
    harness_pass(h, 1);
    ck_assert_uint_eq(raft_transferring(h->raft), 0);
    ck_assert_int_eq(harness_role(h), RAFT_LEADER);
    ck_assert(harness_propose(h, 1, 0));
    harness_stop(h);
}
END_TEST

START_TEST(it_is_given_up_in_time_also_between_two_heartbeats) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    ck_assert(transfer(h, 3));
    uint64_t deadline_ms = h->now_ms + ELECTION_MS;
    harness_pass(h, HEARTBEAT_MS / 2);
    while (h->now_ms + HEARTBEAT_MS < deadline_ms) {
        harness_pass(h, HEARTBEAT_MS);
        hear_from_second(h);
    }
    ck_assert_uint_eq(raft_transferring(h->raft), 3);
    ck_assert_uint_eq(raft_next_deadline_ms(h->raft), deadline_ms);
    harness_pass(h, deadline_ms - h->now_ms);
    ck_assert_uint_eq(raft_transferring(h->raft), 0);
    ck_assert_uint_gt(raft_next_deadline_ms(h->raft), deadline_ms);
    harness_stop(h);
}
END_TEST

START_TEST(a_target_that_cannot_be_told_is_given_up_at_once) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    transfer(h, 2);
    struct raft_message told = harness_sent(h, 2, RAFT_TIMEOUT_NOW);
    harness_fail(h, told);
    ck_assert_uint_eq(raft_transferring(h->raft), 0);
    ck_assert(harness_propose(h, 1, 0));
    /* And may be tried again. */
    struct raft_message append = harness_sent(h, 2, RAFT_APPEND_ENTRIES);
    ck_assert(transfer(h, 2));
    harness_succeed(h, append);
    ck_assert_uint_gt(harness_sent(h, 2, RAFT_TIMEOUT_NOW).round, told.round);
    harness_stop(h);
}
END_TEST

/* The leader would accept proposals again while its target is about to campaign, and clients would lose them. */
START_TEST(failure_of_another_request_does_not_abort_the_transfer) {
    struct harness *h = LEADER(.voters = 3);
    harness_pass(h, HEARTBEAT_MS);
    struct raft_message heartbeat = append_to(h, 2);
    ck_assert(raft_transfer(h->raft, 2));
    raft_send_failed(h->raft, 2, 0); /* No request has this round, and TimeoutNow has none yet. */
    harness_turn(h);
    struct raft_message timeout_now = harness_sent(h, 2, RAFT_TIMEOUT_NOW);
    harness_fail(h, heartbeat);
    raft_send_failed(h->raft, 3, timeout_now.round);
    ck_assert_uint_eq(raft_transferring(h->raft), 2);
    harness_stop(h);
}
END_TEST

START_TEST(only_a_leader_hands_over_and_only_to_another_voter_and_to_one_at_a_time) {
    struct harness *h = START(.voters = 3, .learners = 1);
    ck_assert(!transfer(h, 2));
    harness_lead_and_commit(h);
    ck_assert(!transfer(h, 1));
    ck_assert(!transfer(h, 4));
    ck_assert(!transfer(h, 9));
    ck_assert(harness_propose(h, 1, 0));
    ck_assert(transfer(h, 2));
    ck_assert(!transfer(h, 3));
    ck_assert(!transfer(h, 2));
    ck_assert_uint_eq(raft_transferring(h->raft), 2);
    harness_stop(h);
}
END_TEST

START_TEST(without_a_name_it_is_the_voter_that_is_the_furthest) {
    struct harness *h = START(.voters = 3);
    harness_lead(h);
    harness_succeed(h, harness_sent(h, 3, RAFT_APPEND_ENTRIES));
    ck_assert(transfer(h, 0));
    ck_assert_uint_eq(raft_transferring(h->raft), 3);
    harness_stop(h);
}
END_TEST

START_TEST(a_sole_voter_has_nobody_to_hand_over_to) {
    struct harness *h = START(.voters = 1, .learners = 1);
    harness_pass(h, 1);
    harness_persist(h);
    ck_assert_int_eq(harness_role(h), RAFT_LEADER);
    ck_assert(!transfer(h, 0));
    ck_assert(!transfer(h, 2));
    harness_stop(h);
}
END_TEST

/* Returns a leader whose first entry is committed. The servers in `dead` have never responded to it. */
static struct fellows *start_leader_without(struct raft_configuration configuration, const char *dead) {
    struct fellows *f = fellows_start_with(configuration);
    fellows_elect(f);
    fellows_kill(f, dead);
    fellows_answer(f);
    return f;
}

START_TEST(learner_with_the_longest_log_is_not_chosen) {
    struct fellows *f = start_leader_without(fellows_configuration("123", "4"), "");
    fellows_kill(f, "23");
    harness_propose(f->h, 1, 0);
    fellows_answer(f);
    ck_assert(transfer(f->h, 0));
    ck_assert_uint_eq(raft_transferring(f->h->raft), 2);
    fellows_stop(f);
}
END_TEST

/* A transfer to a dead server would block proposals for an election timeout. */
START_TEST(voter_that_is_silent_for_an_election_timeout_is_not_chosen) {
    static const struct {
        uint64_t silence_ms;
        raft_node_id chosen;
    } rows[] = {{ELECTION_MS - 1, 2}, {ELECTION_MS, 3}};
    struct fellows *f = start_leader_without(fellows_configuration("123", NULL), "");
    fellows_kill(f, "2");
    fellows_pass(f, ELECTION_MS - HEARTBEAT_MS);
    harness_pass(f->h, rows[_i].silence_ms - (ELECTION_MS - HEARTBEAT_MS));
    ck_assert(transfer(f->h, 0));
    ck_assert_uint_eq(raft_transferring(f->h->raft), rows[_i].chosen);
    fellows_stop(f);
}
END_TEST

/* Removes the leader from the configuration, and returns the server that gets its TimeoutNow. */
static raft_node_id remove_leader(struct fellows *f, struct raft_configuration target) {
    ck_assert_int_eq(fellows_change(f, target), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert_int_eq(harness_role(f->h), RAFT_FOLLOWER);
    return f->told_to_campaign;
}

/* §4.2.2: a voter that lags would lose the election, and the cluster would wait for a timeout. */
START_TEST(removed_leader_hands_over_to_the_voter_with_the_longest_log) {
    struct fellows *f = start_leader_without(fellows_configuration("1234", NULL), "2");
    ck_assert_uint_eq(remove_leader(f, fellows_configuration("234", NULL)), 3);
    fellows_stop(f);
}
END_TEST

/* Server 5 once acknowledged more entries than the log has now. Another leader has overwritten them since. */
START_TEST(acknowledgements_of_an_earlier_term_do_not_choose_the_successor) {
    enum { TRANSFER, REMOVAL };
    struct fellows *f = start_leader_without(fellows_configuration("12345", NULL), "");
    struct harness *h = f->h;
    fellows_kill(f, "234");
    harness_propose(h, 8, 0);
    fellows_answer(f);
    ck_assert_uint_eq(harness_peer(h, 5).match_index, 10);

    harness_chunk(h, 2, 3);
    ck_assert(harness_install_with(h, ID(4, 3), 4, fellows_configuration("1245", NULL)));
    fellows_revive(f, "24");
    fellows_kill(f, "5");
    raft_hint_gone(h->raft, 2);
    f->length[2] = f->length[4] = 4;
    fellows_elect(f);
    fellows_answer(f);
    if (_i == TRANSFER) {
        ck_assert(transfer(h, 0));
        ck_assert_uint_eq(raft_transferring(h->raft), 2);
    } else {
        ck_assert_uint_eq(remove_leader(f, fellows_configuration("245", NULL)), 2);
    }
    fellows_stop(f);
}
END_TEST

/* Returns an unfit leader of three voters whose TimeoutNow to server 3 has just failed. Server 2 lags. */
static struct harness *fail_first_attempt(void) {
    struct harness *h = START(.voters = 3);
    harness_lead(h);
    harness_succeed(h, append_to(h, 3));
    raft_set_unfit(h->raft, true);
    harness_turn(h);
    harness_fail(h, harness_sent(h, 3, RAFT_TIMEOUT_NOW)); /* Of the untried voters, the longest log goes first. */
    return h;
}

/* Proposals are accepted only between the attempts, and a server that is down must not be called in a loop. */
START_TEST(unfit_leader_waits_a_heartbeat_interval_between_attempts) {
    struct harness *h = fail_first_attempt();
    harness_pass(h, HEARTBEAT_MS - 1);
    ck_assert_uint_eq(raft_transferring(h->raft), 0);
    harness_pass(h, 1);
    ck_assert_uint_eq(raft_transferring(h->raft), 2);
    harness_stop(h);
}
END_TEST

/* Only an unfit leader takes the voters in turn. */
START_TEST(requested_transfer_chooses_the_longest_log_despite_earlier_attempts) {
    struct harness *h = fail_first_attempt();
    raft_set_unfit(h->raft, false);
    ck_assert(transfer(h, 0));
    ck_assert_uint_eq(raft_transferring(h->raft), 3);
    harness_stop(h);
}
END_TEST

/* The wait counts from the start of an attempt, so it has long passed. */
START_TEST(unfit_leader_tries_the_next_voter_as_soon_as_an_attempt_times_out) {
    struct fellows *f = start_leader_without(fellows_configuration("123", NULL), "");
    struct harness *h = f->h;
    raft_set_unfit(h->raft, true);
    harness_pass(h, HEARTBEAT_MS / 2); /* No later tick coincides with the timeout. */
    fellows_pass(f, ELECTION_MS - HEARTBEAT_MS);
    ck_assert_uint_eq(raft_transferring(h->raft), 2);
    harness_pass(h, HEARTBEAT_MS / 2);
    ck_assert_uint_eq(raft_transferring(h->raft), 3);
    fellows_stop(f);
}
END_TEST

/* Alone it has made no attempt, so it has no reason to wait. */
START_TEST(unfit_sole_voter_hands_over_as_soon_as_there_is_a_second_voter) {
    struct fellows *f = start_leader_without(fellows_configuration("1", "2"), "");
    raft_set_unfit(f->h->raft, true);
    ck_assert_int_eq(fellows_change(f, fellows_configuration("12", NULL)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    fellows_append_due(f);
    harness_pass(f->h, 1);
    ck_assert_uint_eq(raft_transferring(f->h->raft), 2);
    fellows_stop(f);
}
END_TEST

/* §3.10 step 3: an election at once, without pre-votes; its vote requests say why. */
START_TEST(who_is_told_campaigns_at_once_when_its_vote_is_on_disk) {
    struct harness *h = START(.voters = 3);
    APPEND(h, .term = 1, .prev = ID(1, 1));
    tell_to_campaign(h, 2, 1);
    ck_assert_int_eq(harness_role(h), RAFT_CANDIDATE);
    ck_assert_uint_eq(raft_current_term(h->raft), 2);
    ck_assert_uint_eq(h->hard_state.voted_for, 1);
    for (raft_node_id to = 2; to <= 3; to++) {
        struct raft_message request = harness_sent(h, to, RAFT_REQUEST_VOTE);
        ck_assert(request.request_vote.transfer);
        ck_assert(!request.request_vote.pre_vote);
        ck_assert_uint_eq(request.term, 2);
        ck_assert_uint_eq(request.after_write, h->last_write);
    }
    /* A later campaign of its own is nobody's wish. */
    harness_persist(h);
    harness_pass(h, 2 * ELECTION_MS);
    struct raft_message request = harness_sent(h, 3, RAFT_REQUEST_VOTE);
    ck_assert(request.request_vote.pre_vote);
    ck_assert(!request.request_vote.transfer);
    harness_stop(h);
}
END_TEST

START_TEST(nobody_but_the_leader_of_the_term_is_obeyed) {
    struct harness *h = START(.voters = 3);
    tell_to_campaign(h, 2, 1);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER); /* It knows no leader. */
    APPEND(h, .term = 2, .prev = ID(1, 1));
    tell_to_campaign(h, 3, 2);
    tell_to_campaign(h, 2, 1);
    tell_to_campaign(h, 2, 3);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    ck_assert_uint_eq(raft_current_term(h->raft), 2);
    tell_to_campaign(h, 2, 2);
    ck_assert_int_eq(harness_role(h), RAFT_CANDIDATE);
    /* Told twice, it campaigns once. */
    tell_to_campaign(h, 2, 2);
    ck_assert_uint_eq(raft_current_term(h->raft), 3);
    harness_stop(h);
}
END_TEST

START_TEST(a_learner_and_a_server_in_the_last_term_do_not_campaign) {
    struct harness *h = START(.voters = 1, .learners = 1, .id = 2);
    APPEND(h, .from = 1, .term = 1, .prev = ID(1, 1));
    tell_to_campaign(h, 1, 1);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    harness_stop(h);
    h = START(.voters = 3, .hard_state = {RAFT_NUMBER_MAX, 0});
    APPEND(h, .term = RAFT_NUMBER_MAX, .prev = ID(1, 1));
    tell_to_campaign(h, 2, RAFT_NUMBER_MAX);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    harness_stop(h);
}
END_TEST

/* The leader means the server whose disk was lost. */
START_TEST(stranger_ignores_timeout_now) {
    struct harness *h = START(.voters = 3);
    raft_set_stranger(h->raft, true);
    APPEND(h, .term = 1, .prev = ID(1, 1));
    tell_to_campaign(h, 2, 1);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    harness_stop(h);
}
END_TEST

/* §4.2.2: the leader has removed itself, and no other server can lead. */
START_TEST(unfit_sole_voter_obeys_timeout_now) {
    struct harness *h = START(.voters = 1);
    APPEND(h, .term = 1, .prev = ID(1, 1));
    raft_set_unfit(h->raft, true);
    tell_to_campaign(h, 2, 1);
    ck_assert_int_eq(harness_role(h), RAFT_CANDIDATE);
    harness_stop(h);
}
END_TEST

/* §4.2.3: "a living leader" is no reason to refuse whom it chose; everything else about a vote stays. */
START_TEST(a_transfers_vote_passes_stickiness_and_promise) {
    struct harness *h = START(.voters = 3);
    APPEND(h, .term = 1, .prev = ID(1, 1));
    ck_assert(!harness_ask_vote(h, 3, 2, ID(1, 1)).vote_answer.vote_granted);
    ck_assert(!ask_vote_by_transfer(h, 3, 2, ID(1, 1), true));
    ck_assert_uint_eq(raft_current_term(h->raft), 1);
    ck_assert(ask_vote_by_transfer(h, 3, 2, ID(1, 1), false));
    ck_assert_uint_eq(h->hard_state.voted_for, 3);
    ck_assert(!ask_vote_by_transfer(h, 2, 2, ID(1, 1), false));
    harness_stop(h);
}
END_TEST

START_TEST(a_transfers_vote_needs_a_log_as_up_to_date) {
    struct harness *h = START(.voters = 3, .log = "12");
    APPEND(h, .term = 2, .prev = ID(2, 2));
    ck_assert(!ask_vote_by_transfer(h, 3, 3, ID(1, 1), false));
    harness_stop(h);
}
END_TEST

START_TEST(the_leader_gives_way_to_whom_it_told) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    transfer(h, 2);
    raft_read(h->raft, 7);
    struct raft_entry_id last = {raft_last_index(h->raft), raft_current_term(h->raft)};
    ck_assert(ask_vote_by_transfer(h, 2, last.term + 1, last, false));
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    ck_assert_uint_eq(raft_transferring(h->raft), 0);
    ck_assert_uint_eq(h->read_count, 1);
    ck_assert(!h->reads[0].ok);
    harness_stop(h);
}
END_TEST

START_TEST(an_answer_of_a_later_term_deposes) {
    struct harness *h = START(.voters = 3);
    harness_lead_and_commit(h);
    transfer(h, 2);
    struct raft_message told = harness_sent(h, 2, RAFT_TIMEOUT_NOW);
    struct raft_message answer = {
        .type = RAFT_TIMEOUT_NOW_ANSWER, .from = 2, .to = 1, .term = told.term + 3, .round = told.round};
    raft_receive(h->raft, &answer);
    harness_turn(h);
    ck_assert_int_eq(harness_role(h), RAFT_FOLLOWER);
    ck_assert_uint_eq(raft_current_term(h->raft), told.term + 3);
    harness_stop(h);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_target_that_is_behind_is_caught_up_first);
    tcase_add_test(tcase, a_target_that_has_the_whole_log_is_told_at_once);
    tcase_add_test(tcase, proposals_are_refused_until_it_is_given_up_after_an_election_timeout);
    tcase_add_test(tcase, it_is_given_up_in_time_also_between_two_heartbeats);
    tcase_add_test(tcase, a_target_that_cannot_be_told_is_given_up_at_once);
    tcase_add_test(tcase, failure_of_another_request_does_not_abort_the_transfer);
    tcase_add_test(tcase, only_a_leader_hands_over_and_only_to_another_voter_and_to_one_at_a_time);
    tcase_add_test(tcase, without_a_name_it_is_the_voter_that_is_the_furthest);
    tcase_add_test(tcase, a_sole_voter_has_nobody_to_hand_over_to);
    tcase_add_test(tcase, learner_with_the_longest_log_is_not_chosen);
    tcase_add_loop_test(tcase, voter_that_is_silent_for_an_election_timeout_is_not_chosen, 0, 2);
    tcase_add_test(tcase, removed_leader_hands_over_to_the_voter_with_the_longest_log);
    tcase_add_loop_test(tcase, acknowledgements_of_an_earlier_term_do_not_choose_the_successor, 0, 2);
    tcase_add_test(tcase, unfit_leader_waits_a_heartbeat_interval_between_attempts);
    tcase_add_test(tcase, requested_transfer_chooses_the_longest_log_despite_earlier_attempts);
    tcase_add_test(tcase, unfit_leader_tries_the_next_voter_as_soon_as_an_attempt_times_out);
    tcase_add_test(tcase, unfit_sole_voter_hands_over_as_soon_as_there_is_a_second_voter);
    tcase_add_test(tcase, who_is_told_campaigns_at_once_when_its_vote_is_on_disk);
    tcase_add_test(tcase, nobody_but_the_leader_of_the_term_is_obeyed);
    tcase_add_test(tcase, a_learner_and_a_server_in_the_last_term_do_not_campaign);
    tcase_add_test(tcase, stranger_ignores_timeout_now);
    tcase_add_test(tcase, unfit_sole_voter_obeys_timeout_now);
    tcase_add_test(tcase, a_transfers_vote_passes_stickiness_and_promise);
    tcase_add_test(tcase, a_transfers_vote_needs_a_log_as_up_to_date);
    tcase_add_test(tcase, the_leader_gives_way_to_whom_it_told);
    tcase_add_test(tcase, an_answer_of_a_later_term_deposes);
}

CHECK_MAIN(add_tests)
