/* The edges of changing the members; its rules are in tests/raft/thesis/membership_test.c. */
#include "tests/support/check_main.h"

#include "server/raft/membership.h"
#include "server/raft/state.h"
#include "tests/unit/server/raft/fellows.h"

#include <string.h>

static struct raft_configuration voters_from(raft_node_id first, size_t count) {
    struct raft_configuration configuration = {.voter_count = count};
    for (size_t i = 0; i < count; i++) {
        configuration.voters[i] = first + i;
    }
    return configuration;
}

static struct fellows *lead(struct raft_configuration configuration) {
    struct fellows *f = fellows_start_with(configuration);
    fellows_elect(f);
    fellows_answer(f);
    return f;
}

static bool propose(struct fellows *f, const struct raft_configuration *configuration) {
    struct raft_entry entry = {.type = RAFT_CONFIGURATION, .configuration = configuration};
    return raft_propose(f->h->raft, &entry, 1);
}

static void assert_due(const struct fellows *f, struct raft_configuration expected, raft_node_id given_up_on) {
    ck_assert(f->h->has_due);
    ck_assert(configuration_equal(&f->h->due, &expected));
    ck_assert_uint_eq(f->h->given_up_on, given_up_on);
}

/* Advances the clock by exactly `ms`. The live servers respond to every heartbeat. */
static void pass_exactly(struct fellows *f, uint64_t ms) {
    fellows_pass(f, ms - ms % HEARTBEAT_MS);
    harness_pass(f->h, ms % HEARTBEAT_MS);
    fellows_answer(f);
}

/* Returns the leader of voters 1 to 3, which has committed the first step of a change to `voters`. */
static struct fellows *begin_change(const char *voters, const char *dead) {
    struct fellows *f = lead(voters_from(1, 3));
    fellows_kill(f, dead);
    ck_assert_int_eq(fellows_change(f, fellows_configuration(voters, NULL)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert_uint_eq(f->h->commit_index, raft_last_index(f->h->raft));
    return f;
}

START_TEST(both_configurations_together_have_room) {
    struct fellows *f = lead(voters_from(1, 16));
    struct raft_configuration first;
    struct raft_configuration too_many = voters_from(17, RAFT_MEMBERS_MAX - 16 + 1);
    struct raft_configuration just_fit = voters_from(17, RAFT_MEMBERS_MAX - 16);
    ck_assert_int_eq(raft_change(f->h->raft, &too_many, &first), RAFT_CHANGE_TOO_MANY);
    ck_assert_int_eq(raft_change(f->h->raft, &just_fit, &first), RAFT_CHANGE_BEGUN);
    ck_assert_uint_eq(configuration_size(&first), RAFT_MEMBERS_MAX);
    fellows_stop(f);
}
END_TEST

START_TEST(only_what_is_offered_is_appended_and_only_in_the_same_turn) {
    struct fellows *f = lead(voters_from(1, 3));
    struct raft_configuration target = voters_from(1, 2);
    struct raft_configuration first;
    ck_assert(!propose(f, &target));
    ck_assert_int_eq(raft_change(f->h->raft, &target, &first), RAFT_CHANGE_BEGUN);
    harness_turn(f->h);
    ck_assert(!f->h->has_due); /* Who does not append it has changed nothing. */
    ck_assert(!propose(f, &target));
    ck_assert_int_eq(raft_change(f->h->raft, &target, &first), RAFT_CHANGE_BEGUN);
    ck_assert(propose(f, &first));
    ck_assert(!propose(f, &first));
    fellows_stop(f);
}
END_TEST

START_TEST(nothing_is_appended_or_begun_while_leadership_is_handed_over) {
    struct fellows *f = lead(voters_from(1, 3));
    struct raft_configuration target = voters_from(1, 2);
    struct raft_configuration first;
    ck_assert_int_eq(raft_change(f->h->raft, &target, &first), RAFT_CHANGE_BEGUN);
    ck_assert(raft_transfer(f->h->raft, 2));
    ck_assert(!propose(f, &first));
    ck_assert_int_eq(raft_change(f->h->raft, &target, &first), RAFT_CHANGE_NOT_LEADER);
    fellows_stop(f);
}
END_TEST

START_TEST(a_follower_changes_nothing) {
    struct fellows *f = fellows_start(3);
    struct raft_configuration target = voters_from(1, 2);
    struct raft_configuration first;
    ck_assert_int_eq(raft_change(f->h->raft, &target, &first), RAFT_CHANGE_NOT_LEADER);
    ck_assert(!propose(f, &target));
    ck_assert(!raft_accepts(f->h->raft));
    fellows_stop(f);
}
END_TEST

/* -- The majority that a change leads to -- */

START_TEST(voter_counts_as_live_for_one_election_timeout_after_its_response) {
    struct fellows *f = lead(voters_from(1, 3));
    const struct raft_configuration target = fellows_configuration("13", NULL);
    fellows_kill(f, "3");
    pass_exactly(f, ELECTION_MS - 1);
    ck_assert(raft_hears_majority(f->h->raft, &target));
    pass_exactly(f, 1);
    ck_assert(!raft_hears_majority(f->h->raft, &target));
    fellows_stop(f);
}
END_TEST

/* A new leader presumes contact with every server. The change could stop the cluster if one of them is down. */
START_TEST(change_waits_until_its_majority_has_responded_in_this_term) {
    struct fellows *f = fellows_start(3);
    fellows_kill(f, "3");
    fellows_elect(f);
    fellows_answer(f);
    ck_assert_int_eq(fellows_change(f, fellows_configuration("13", NULL)), RAFT_CHANGE_NOT_YET);
    fellows_revive(f, "3");
    fellows_pass(f, HEARTBEAT_MS);
    ck_assert_int_eq(fellows_change(f, fellows_configuration("13", NULL)), RAFT_CHANGE_BEGUN);
    fellows_stop(f);
}
END_TEST

/* The host appends the same members again to record a new address. That cannot cost the cluster its majority. */
START_TEST(unchanged_configuration_needs_no_live_majority) {
    struct fellows *f = lead(voters_from(1, 3));
    raft_set_time(f->h->raft, f->h->now_ms + ELECTION_MS);
    ck_assert_int_eq(fellows_change(f, voters_from(1, 2)), RAFT_CHANGE_NO_MAJORITY);
    ck_assert_int_eq(fellows_change(f, voters_from(1, 3)), RAFT_CHANGE_NONE);
    fellows_stop(f);
}
END_TEST

/* The server that returns under that ID catches up as a learner first, like any new one. */
START_TEST(silent_server_that_is_leaving_counts_as_new) {
    struct fellows *f = lead(voters_from(1, 3));
    fellows_kill(f, "3");
    fellows_pass(f, ELECTION_MS);
    ck_assert_int_eq(fellows_change(f, voters_from(1, 2)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert_int_eq(fellows_change(f, fellows_configuration("13", NULL)), RAFT_CHANGE_BEGUN);
    fellows_stop(f);
}
END_TEST

/* §4.2.4: an old voter may stop before the host has appended the step that ends the catch-up. */
START_TEST(change_is_given_up_if_its_majority_needs_a_silent_voter) {
    static const struct {
        const char *voters;
        raft_node_id given_up_on;
    } rows[] = {{"34", 3}, {"134", 0}, {"1234", 0}};
    struct fellows *f = begin_change(rows[_i].voters, "3");
    ck_assert(f->h->has_due);
    ck_assert_uint_eq(f->h->given_up_on, 0);
    fellows_pass(f, ELECTION_MS);
    ck_assert(f->h->has_due);
    ck_assert_uint_eq(f->h->given_up_on, rows[_i].given_up_on);
    if (rows[_i].given_up_on != 0) {
        assert_due(f, voters_from(1, 3), 3);
        ck_assert_str_eq(f->h->line, "gives up on voter node=3, which makes no progress");
    }
    fellows_stop(f);
}
END_TEST

/* §4.3: the only step after a committed joint configuration is the new one. */
START_TEST(joint_configuration_is_not_reverted_for_silent_voters) {
    struct fellows *f = begin_change("145", "");
    fellows_append_due(f);
    fellows_answer(f);
    raft_set_time(f->h->raft, f->h->now_ms + ELECTION_MS);
    harness_turn(f->h);
    assert_due(f, fellows_configuration("145", NULL), 0);
    fellows_stop(f);
}
END_TEST

/* -- Catching up -- */

START_TEST(catch_up_can_be_stopped_once_it_is_committed) {
    struct fellows *f = lead(voters_from(1, 3));
    const struct raft_configuration as_learner = fellows_configuration("123", "4");
    fellows_kill(f, "4");
    ck_assert_int_eq(fellows_change(f, voters_from(1, 4)), RAFT_CHANGE_BEGUN);
    ck_assert_int_eq(fellows_change(f, as_learner), RAFT_CHANGE_NOT_YET);
    fellows_answer(f);
    ck_assert_int_eq(fellows_change(f, as_learner), RAFT_CHANGE_BEGUN);
    fellows_assert_configuration(f->h, as_learner);
    fellows_stop(f);
}
END_TEST

/* The host does this if a future voter responds, but cannot write. */
START_TEST(host_can_revert_a_catch_up_in_place_of_the_due_step) {
    struct fellows *f = begin_change("1234", "");
    assert_due(f, voters_from(1, 4), 0);
    const struct raft_configuration reverted = membership_take_back(f->h->raft);
    ck_assert(propose(f, &reverted));
    fellows_assert_configuration(f->h, voters_from(1, 3));
    ck_assert_ptr_nonnull(strstr(f->h->line, "(takes back what was begun)"));
    fellows_stop(f);
}
END_TEST

START_TEST(round_must_be_shorter_than_an_election_timeout) {
    const bool is_short = _i == 0;
    struct fellows *f = begin_change("1234", "4");
    f->limit[4] = raft_last_index(f->h->raft);
    ck_assert(harness_propose(f->h, 1, 0)); /* A second round would have to bring this entry. */
    pass_exactly(f, is_short ? ELECTION_MS - 1 : ELECTION_MS);
    fellows_revive(f, "4");
    raft_send_heartbeats(f->h->raft);
    harness_turn(f->h);
    fellows_answer(f);
    ck_assert_uint_eq(f->length[4], f->limit[4]);
    ck_assert(f->h->has_due == is_short);
    ck_assert_ptr_nonnull(strstr(f->h->line, is_short ? "has caught up node=4 round=1" : "another round node=4 round=1"));
    fellows_stop(f);
}
END_TEST

/* A long log may take any time, as long as entries keep arriving. */
START_TEST(silence_of_a_new_voter_counts_from_its_last_acknowledged_entry) {
    struct fellows *f = begin_change("1234", "4");
    fellows_pass(f, RAFT_CATCH_UP_SILENCE_MS / 2);
    fellows_revive(f, "4");
    f->limit[4] = 1;
    fellows_pass(f, HEARTBEAT_MS);
    ck_assert_uint_eq(f->length[4], 1);
    pass_exactly(f, RAFT_CATCH_UP_SILENCE_MS - 1);
    ck_assert(!f->h->has_due);
    pass_exactly(f, 1);
    assert_due(f, voters_from(1, 3), 4);
    fellows_stop(f);
}
END_TEST

/* The new voter has the whole log, and stops while the old voters are still writing the first step. */
START_TEST(silence_of_a_new_voter_counts_from_the_commit_at_the_earliest) {
    struct fellows *f = lead(voters_from(1, 2));
    f->full[2] = true;
    ck_assert_int_eq(fellows_change(f, voters_from(1, 3)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert_uint_eq(f->length[3], raft_last_index(f->h->raft));
    fellows_kill(f, "3");
    fellows_pass(f, ELECTION_MS);
    f->full[2] = false;
    fellows_pass(f, HEARTBEAT_MS);
    pass_exactly(f, RAFT_CATCH_UP_SILENCE_MS - 1);
    ck_assert(!f->h->has_due);
    pass_exactly(f, 1);
    assert_due(f, voters_from(1, 2), 3);
    fellows_stop(f);
}
END_TEST

START_TEST(learner_that_caught_up_for_an_earlier_change_must_catch_up_again) {
    struct fellows *f = begin_change("1234", "");
    assert_due(f, voters_from(1, 4), 0);
    f->full[4] = true;
    ck_assert_int_eq(fellows_change(f, fellows_configuration("123", "4")), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert_int_eq(fellows_change(f, voters_from(1, 4)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    ck_assert(!f->h->has_due);
    f->full[4] = false;
    fellows_pass(f, HEARTBEAT_MS);
    assert_due(f, voters_from(1, 4), 0);
    fellows_stop(f);
}
END_TEST

/* §4.2.2: it leads until the configuration that took its vote is committed. It keeps no progress for itself. */
START_TEST(leader_that_is_a_future_voter_commits_the_catch_up_and_steps_down) {
    struct fellows *f = fellows_start(3);
    fellows_learn(f, fellows_catching_up("23", "1", NULL, "123", NULL), 1);
    fellows_elect(f);
    fellows_answer(f);
    ck_assert_uint_eq(f->h->commit_index, raft_last_index(f->h->raft));
    ck_assert_int_eq(harness_role(f->h), RAFT_FOLLOWER);
    ck_assert_uint_ne(f->told_to_campaign, 0);
    fellows_stop(f);
}
END_TEST

/* §4.2.2: another change would keep it in the lead, while the remaining voter relies on its having stepped down. */
START_TEST(leader_begins_no_change_in_the_turn_that_commits_its_removal) {
    struct fellows *f = lead(voters_from(1, 2));
    ck_assert_int_eq(fellows_change(f, fellows_configuration("2", NULL)), RAFT_CHANGE_BEGUN);
    const struct raft_message request = harness_sent(f->h, 2, RAFT_APPEND_ENTRIES);
    harness_persist(f->h);
    const struct raft_configuration target = fellows_configuration("2", "3");
    ck_assert_int_eq(fellows_change(f, target), RAFT_CHANGE_IN_PROGRESS);
    struct raft_message response = {
        .type = RAFT_APPEND_ANSWER, .from = 2, .to = 1, .term = request.term, .round = request.round};
    response.append_answer = (struct raft_append_answer){.success = true, .match_index = raft_last_index(f->h->raft)};
    raft_receive(f->h->raft, &response);
    ck_assert_int_eq(fellows_change(f, target), RAFT_CHANGE_NOT_LEADER);
    harness_turn(f->h);
    ck_assert_int_eq(harness_role(f->h), RAFT_FOLLOWER);
    fellows_stop(f);
}
END_TEST

/* The step is offered in every turn until the host appends it. */
START_TEST(giving_up_names_the_first_silent_server_and_is_traced_once) {
    struct fellows *f = begin_change("12345", "45");
    fellows_pass(f, RAFT_CATCH_UP_SILENCE_MS);
    assert_due(f, voters_from(1, 3), 4);
    ck_assert_str_eq(f->h->line, "gives up on new voter node=4, which makes no progress");
    const size_t line_count = f->h->line_count;
    harness_turn(f->h);
    assert_due(f, voters_from(1, 3), 4);
    ck_assert_uint_eq(f->h->line_count, line_count);
    fellows_stop(f);
}
END_TEST

START_TEST(progress_withdraws_the_giving_up_until_the_next_silence) {
    struct fellows *f = begin_change("1234", "4");
    fellows_pass(f, RAFT_CATCH_UP_SILENCE_MS);
    assert_due(f, voters_from(1, 3), 4);
    raft_snapshot_progress(f->h->raft, 4);
    harness_turn(f->h);
    ck_assert(!f->h->has_due);
    f->h->line[0] = '\0';
    fellows_pass(f, RAFT_CATCH_UP_SILENCE_MS);
    assert_due(f, voters_from(1, 3), 4);
    ck_assert_ptr_nonnull(strstr(f->h->line, "gives up on new voter node=4"));
    fellows_stop(f);
}
END_TEST

/* The progress of the earlier term is gone, and the new voter must not be given up for that. */
START_TEST(reelected_leader_watches_the_catch_up_anew) {
    struct fellows *f = begin_change("1234", "4");
    fellows_pass(f, RAFT_CATCH_UP_SILENCE_MS / 2);
    harness_pass(f->h, ELECTION_MS);
    ck_assert_int_eq(harness_role(f->h), RAFT_FOLLOWER);
    fellows_elect(f);
    pass_exactly(f, RAFT_CATCH_UP_SILENCE_MS - 1);
    ck_assert(!f->h->has_due);
    ck_assert_ptr_nonnull(strstr(f->h->line, "committed in own term")); /* No round has ended since. */
    pass_exactly(f, 1);
    assert_due(f, voters_from(1, 3), 4);
    fellows_stop(f);
}
END_TEST

/* -- Removed servers -- */

/* Returns true if the leader still sends heartbeats to server `id`. */
static bool gets_heartbeats(struct fellows *f, raft_node_id id) {
    raft_send_heartbeats(f->h->raft);
    harness_turn(f->h);
    const bool is_sent = harness_sent_count(f->h, id, RAFT_APPEND_ENTRIES) > 0;
    fellows_answer(f);
    return is_sent;
}

/* The timeout starts with the commit, however long that takes, and a later change does not start it again. */
START_TEST(farewell_lasts_for_one_election_timeout_after_the_commit) {
    struct fellows *f = lead(voters_from(1, 3));
    fellows_kill(f, "3");
    f->full[2] = true;
    ck_assert_int_eq(fellows_change(f, voters_from(1, 2)), RAFT_CHANGE_BEGUN);
    fellows_pass(f, 2 * ELECTION_MS);
    ck_assert_uint_lt(f->h->commit_index, raft_last_index(f->h->raft));
    f->full[2] = false;
    fellows_pass(f, HEARTBEAT_MS);
    ck_assert_uint_eq(f->h->commit_index, raft_last_index(f->h->raft));
    fellows_pass(f, HEARTBEAT_MS);
    ck_assert_int_eq(fellows_change(f, fellows_configuration("12", "4")), RAFT_CHANGE_BEGUN);
    pass_exactly(f, ELECTION_MS - HEARTBEAT_MS - 1);
    ck_assert(gets_heartbeats(f, 3));
    pass_exactly(f, 1);
    ck_assert(!gets_heartbeats(f, 3));
    fellows_stop(f);
}
END_TEST

START_TEST(farewell_ends_with_the_response_to_the_first_request_after_the_commit) {
    struct fellows *f = lead(fellows_configuration("1", "2"));
    ck_assert_int_eq(fellows_change(f, voters_from(1, 1)), RAFT_CHANGE_BEGUN);
    harness_succeed(f->h, append_to(f->h, 2));
    harness_persist(f->h);
    ck_assert_uint_eq(append_to(f->h, 2).append_entries.leader_commit, raft_last_index(f->h->raft));
    harness_succeed(f->h, append_to(f->h, 2));
    ck_assert(!gets_heartbeats(f, 2));
    fellows_stop(f);
}
END_TEST

/* That request had an older commit index, so the server does not know yet that it is removed. */
START_TEST(late_response_to_a_request_from_before_the_commit_does_not_end_the_farewell) {
    struct fellows *f = lead(fellows_configuration("1", "2"));
    ck_assert_int_eq(fellows_change(f, voters_from(1, 1)), RAFT_CHANGE_BEGUN);
    const raft_index removal = raft_last_index(f->h->raft);
    const struct raft_message before_commit = append_to(f->h, 2);
    harness_persist(f->h);
    ck_assert_uint_eq(append_to(f->h, 2).append_entries.leader_commit, removal);
    harness_succeed(f->h, append_to(f->h, 2)); /* The heartbeat follows an older entry, so it commits no more than that. */
    harness_succeed(f->h, before_commit);
    assert_range(append_to(f->h, 2), removal, 0);
    ck_assert_uint_eq(append_to(f->h, 2).append_entries.leader_commit, removal);
    fellows_stop(f);
}
END_TEST

/* A farewell is not worth the transfer of the whole state. */
START_TEST(removed_server_gets_no_snapshot) {
    enum { COMPACTED_BEFORE, PREFERRED_BEFORE, COMPACTED_AFTER };
    struct fellows *f = lead(voters_from(1, 3));
    fellows_kill(f, "3");
    ck_assert(harness_propose(f->h, 2, 0));
    fellows_answer(f);
    const raft_index through = f->h->commit_index;
    if (_i == COMPACTED_BEFORE) {
        raft_compact(f->h->raft, through);
    } else if (_i == PREFERRED_BEFORE) {
        raft_prefer_snapshot(f->h->raft, through);
    }
    fellows_pass(f, HEARTBEAT_MS);
    ck_assert_int_eq(harness_peer(f->h, 3).state, _i == COMPACTED_AFTER ? RAFT_PROBE : RAFT_SNAPSHOT);
    ck_assert_int_eq(fellows_change(f, voters_from(1, 2)), RAFT_CHANGE_BEGUN);
    fellows_answer(f);
    if (_i == COMPACTED_AFTER) {
        raft_compact(f->h->raft, through);
    }
    harness_pass(f->h, HEARTBEAT_MS);
    ck_assert_uint_eq(harness_sent_count(f->h, 3, RAFT_INSTALL_SNAPSHOT), 0);
    assert_silent(f->h, 3);
    fellows_stop(f);
}
END_TEST

static void append(struct fellows *f, const struct raft_configuration *configuration) {
    struct raft_entry entry = {.id = {raft_last_index(f->h->raft) + 1, raft_current_term(f->h->raft)},
                               .type = RAFT_CONFIGURATION,
                               .configuration = configuration};
    raft_append(f->h->raft, &entry);
}

/* Members come first: a farewell is a kindness. */
START_TEST(farewells_are_said_as_far_as_there_is_room) {
    struct fellows *f = lead(voters_from(1, RAFT_MEMBERS_MAX));
    struct raft_configuration fewer = voters_from(1, RAFT_MEMBERS_MAX - 2);
    append(f, &fewer);
    ck_assert_uint_eq(f->h->raft->peer_count, RAFT_MEMBERS_MAX - 1);
    struct raft_configuration others = fewer;
    others.learner_count = 2;
    others.learners[0] = RAFT_MEMBERS_MAX + 1;
    others.learners[1] = RAFT_MEMBERS_MAX + 2;
    append(f, &others);
    ck_assert_uint_eq(f->h->raft->peer_count, RAFT_MEMBERS_MAX);
    ck_assert_ptr_nonnull(raft_progress(f->h->raft, RAFT_MEMBERS_MAX + 2));
    struct raft_status status;
    raft_status(f->h->raft, &status);
    ck_assert_uint_eq(status.peer_count, RAFT_MEMBERS_MAX - 1);
    fellows_stop(f);
}
END_TEST

/* A removed server takes the last slot of the peers. No pass over them may reach beyond it. */
START_TEST(leader_with_the_most_peers_serves_reads_during_a_change_and_a_transfer) {
    struct raft_configuration members = harness_configuration(3, RAFT_MEMBERS_MAX - 3);
    members.voters[2] = RAFT_NUMBER_MAX;
    struct fellows *f = fellows_start_with(members);
    struct harness *h = f->h;
    h->configuration = members;
    harness_lead_and_commit(h);
    members.learner_count--;
    ck_assert_int_eq(fellows_change(f, members), RAFT_CHANGE_BEGUN);
    raft_persisted(h->raft, h->last_write);
    harness_succeed(h, append_to(h, 2));
    members.voter_count = 4;
    members.voters[2] = 3;
    members.voters[3] = RAFT_NUMBER_MAX;
    ck_assert_int_eq(fellows_change(f, members), RAFT_CHANGE_BEGUN);
    raft_persisted(h->raft, h->last_write);
    harness_succeed(h, append_to(h, 2));
    ck_assert_uint_eq(h->commit_index, raft_last_index(h->raft));
    ck_assert(!h->has_due);

    ck_assert(raft_transfer(h->raft, RAFT_NUMBER_MAX));
    ck_assert(raft_read(h->raft, 7));
    harness_turn(h);
    const struct raft_message heartbeat = append_to(h, 2);
    harness_pass(h, HEARTBEAT_MS);
    ck_assert_uint_eq(h->sent_count, RAFT_MEMBERS_MAX);
    harness_succeed(h, heartbeat);
    ck_assert_uint_eq(h->read_count, 1);
    ck_assert(h->reads[0].ok);
    fellows_stop(f);
}
END_TEST

/* §4.2.2: a server may have to lead a configuration that omits it. Then every member is its peer. */
START_TEST(leader_outside_the_largest_configuration_sends_each_member_what_it_needs) {
    struct fellows *f = fellows_start(RAFT_MEMBERS_MAX);
    fellows_learn(f, voters_from(2, RAFT_MEMBERS_MAX), 1);
    raft_prefer_snapshot(f->h->raft, 1);
    fellows_elect(f);
    ck_assert_uint_eq(f->h->sent_count, RAFT_MEMBERS_MAX);
    harness_refuse(f->h, append_to(f->h, RAFT_MEMBERS_MAX + 1), ID(1, 0));
    ck_assert_uint_eq(harness_sent_count(f->h, RAFT_MEMBERS_MAX + 1, RAFT_INSTALL_SNAPSHOT), 1);
    fellows_stop(f);
}
END_TEST

START_TEST(an_entry_whose_configuration_contradicts_itself_is_refused) {
    struct fellows *f = fellows_start(3);
    struct raft_configuration twice = fellows_configuration("12", "2");
    struct raft_entry entry = {.id = {2, 1}, .type = RAFT_CONFIGURATION, .configuration = &twice};
    struct raft_message request = {.type = RAFT_APPEND_ENTRIES,
                                   .from = 2,
                                   .to = 1,
                                   .term = 1,
                                   .round = 7,
                                   .ticket = 7,
                                   .append_entries = {.prev = {1, 1}, .entry_count = 1, .entries = &entry}};
    raft_receive(f->h->raft, &request);
    entry.configuration = NULL;
    raft_receive(f->h->raft, &request);
    harness_turn(f->h);
    ck_assert_uint_eq(f->h->sent_count, 2);
    ck_assert(!f->h->sent[0].append_answer.success && !f->h->sent[1].append_answer.success);
    ck_assert_uint_eq(raft_last_index(f->h->raft), 1);
    fellows_stop(f);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, both_configurations_together_have_room);
    tcase_add_test(tcase, only_what_is_offered_is_appended_and_only_in_the_same_turn);
    tcase_add_test(tcase, nothing_is_appended_or_begun_while_leadership_is_handed_over);
    tcase_add_test(tcase, a_follower_changes_nothing);
    tcase_add_test(tcase, voter_counts_as_live_for_one_election_timeout_after_its_response);
    tcase_add_test(tcase, change_waits_until_its_majority_has_responded_in_this_term);
    tcase_add_test(tcase, unchanged_configuration_needs_no_live_majority);
    tcase_add_test(tcase, silent_server_that_is_leaving_counts_as_new);
    tcase_add_loop_test(tcase, change_is_given_up_if_its_majority_needs_a_silent_voter, 0, 3);
    tcase_add_test(tcase, joint_configuration_is_not_reverted_for_silent_voters);
    tcase_add_test(tcase, catch_up_can_be_stopped_once_it_is_committed);
    tcase_add_test(tcase, host_can_revert_a_catch_up_in_place_of_the_due_step);
    tcase_add_loop_test(tcase, round_must_be_shorter_than_an_election_timeout, 0, 2);
    tcase_add_test(tcase, silence_of_a_new_voter_counts_from_its_last_acknowledged_entry);
    tcase_add_test(tcase, silence_of_a_new_voter_counts_from_the_commit_at_the_earliest);
    tcase_add_test(tcase, learner_that_caught_up_for_an_earlier_change_must_catch_up_again);
    tcase_add_test(tcase, leader_that_is_a_future_voter_commits_the_catch_up_and_steps_down);
    tcase_add_test(tcase, leader_begins_no_change_in_the_turn_that_commits_its_removal);
    tcase_add_test(tcase, giving_up_names_the_first_silent_server_and_is_traced_once);
    tcase_add_test(tcase, progress_withdraws_the_giving_up_until_the_next_silence);
    tcase_add_test(tcase, reelected_leader_watches_the_catch_up_anew);
    tcase_add_test(tcase, farewell_lasts_for_one_election_timeout_after_the_commit);
    tcase_add_test(tcase, farewell_ends_with_the_response_to_the_first_request_after_the_commit);
    tcase_add_test(tcase, late_response_to_a_request_from_before_the_commit_does_not_end_the_farewell);
    tcase_add_loop_test(tcase, removed_server_gets_no_snapshot, 0, 3);
    tcase_add_test(tcase, farewells_are_said_as_far_as_there_is_room);
    tcase_add_test(tcase, leader_with_the_most_peers_serves_reads_during_a_change_and_a_transfer);
    tcase_add_test(tcase, leader_outside_the_largest_configuration_sends_each_member_what_it_needs);
    tcase_add_test(tcase, an_entry_whose_configuration_contradicts_itself_is_refused);
}

CHECK_MAIN(add_tests)
