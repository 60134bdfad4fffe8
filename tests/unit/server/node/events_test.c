#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#include "server/disk/absences.h"
#include "server/node/events.h"

static size_t read_all(struct cluster *cluster, size_t at, struct event events[EVENTS_MAX]) {
    uint64_t now_ms;
    return node_events(cluster_node(cluster, at), events, &now_ms);
}

/* Returns the number of events with this kind and subject. */
static size_t count(struct cluster *cluster, size_t at, enum event_kind kind, uint64_t subject) {
    struct event events[EVENTS_MAX];
    size_t found = 0;
    size_t all = read_all(cluster, at, events);
    for (size_t i = 0; i < all; i++) {
        found += events[i].kind == kind && events[i].subject == subject ? 1 : 0;
    }
    return found;
}

static uint64_t id_of(struct cluster *cluster, size_t at) {
    return cluster_status(cluster, at).id;
}

/* Transfers leadership as an operator would. */
static void hand_over(struct cluster *cluster, size_t from, size_t to) {
    cluster_transfer(cluster, from, to);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_await_leader(cluster), to);
}

START_TEST(election_is_recorded_by_leader_and_followers) {
    struct cluster *cluster = cluster_create(3, 1);
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    struct event events[EVENTS_MAX];
    ck_assert_uint_gt(read_all(cluster, leader, events), 3);
    ck_assert_int_eq(events[0].kind, EVENT_STARTED);
    ck_assert_uint_eq(count(cluster, leader, EVENT_LEADER, id_of(cluster, leader)), 1);
    ck_assert_uint_eq(count(cluster, leader, EVENT_CANDIDATE, 0), 1);
    size_t other = cluster_other(cluster, leader);
    ck_assert_uint_eq(count(cluster, other, EVENT_FOLLOWS, id_of(cluster, leader)), 1);
    ck_assert_uint_eq(cluster_status(cluster, leader).elections, 1);
    ck_assert_uint_eq(cluster_status(cluster, leader).leader_changes, 1);
    ck_assert_uint_eq(cluster_status(cluster, other).elections, 0);
    ck_assert_uint_eq(cluster_status(cluster, other).leader_changes, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_loss_is_followed_by_a_single_pre_vote_event) {
    struct cluster *cluster = cluster_create(3, 2);
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    size_t other = cluster_other(cluster, leader);
    for (size_t at = 0; at < 3; at++) {
        if (at != other) {
            cluster_kill(cluster, at);
        }
    }
    cluster_run(cluster, 20 * ELECTION_MS);
    struct event events[EVENTS_MAX];
    size_t all = read_all(cluster, other, events);
    ck_assert_int_eq(events[all - 3].kind, EVENT_NO_LEADER);
    ck_assert_int_eq(events[all - 2].kind, EVENT_PRE_CANDIDATE);
    ck_assert_int_eq(events[all - 1].kind, EVENT_MAJORITY_LOST);
    ck_assert_uint_eq(count(cluster, other, EVENT_PRE_CANDIDATE, 0), 1);
    cluster_destroy(cluster);
}
END_TEST

/* The leader is cut off in the first run, and a follower in the second. */
START_TEST(only_the_isolated_node_loses_its_majority) {
    struct cluster *cluster = cluster_create(3, 5);
    const size_t leader = cluster_form(cluster);
    const size_t isolated = _i == 0 ? leader : cluster_other(cluster, leader);
    cluster_run(cluster, 5 * ELECTION_MS);
    const uint64_t cut_ms = cluster->now_ms;
    cluster_set_around(cluster, cluster->lost, isolated, true);
    cluster_run(cluster, NODE_OUTAGE_MS + (10 * ELECTION_MS));
    struct absence_sample sample;
    node_sample_majority(cluster_node(cluster, isolated), &sample);
    ck_assert(sample.is_lost && sample.is_leaderless && !sample.has_leader);
    ck_assert_uint_le(sample.contact_ms, cut_ms);
    ck_assert_uint_ge(sample.contact_ms, cut_ms - (2 * HEARTBEAT_MS));
    ck_assert(sample.voters.ids[2] != 0 && sample.voters.ids[3] == 0);
    ck_assert_uint_eq(count(cluster, isolated, EVENT_MAJORITY_REGAINED, 0), 0);
    cluster_set_around(cluster, cluster->lost, isolated, false);
    cluster_run(cluster, 5 * ELECTION_MS);
    for (size_t at = 0; at < 3; at++) {
        ck_assert_uint_eq(count(cluster, at, EVENT_MAJORITY_LOST, 0), at == isolated);
        ck_assert_uint_eq(count(cluster, at, EVENT_MAJORITY_REGAINED, 0), at == isolated);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_leader_that_is_found_again_in_the_same_term_is_no_change) {
    struct cluster *cluster = cluster_create(3, 5);
    size_t leader = cluster_form(cluster);
    size_t other = cluster_other(cluster, leader);
    cluster_set_around(cluster, cluster->lost, other, true);
    cluster_run(cluster, 5 * ELECTION_MS);
    ck_assert_uint_eq(node_leader(cluster_node(cluster, other)), 0);
    cluster_set_around(cluster, cluster->lost, other, false);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(count(cluster, other, EVENT_FOLLOWS, id_of(cluster, leader)), 2);
    ck_assert_uint_eq(cluster_status(cluster, other).leader_changes, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leader_records_a_member_outage_and_its_end_once) {
    struct cluster *cluster = cluster_create(3, 6);
    size_t leader = cluster_form(cluster);
    size_t lost = cluster_other(cluster, leader);
    size_t other = cluster_other(cluster, lost);
    cluster_kill(cluster, lost);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, leader, EVENT_SILENT, lost + 1), 1);
    ck_assert_uint_eq(count(cluster, leader, EVENT_ANSWERS, lost + 1), 0);
    cluster_start(cluster, lost);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, leader, EVENT_SILENT, lost + 1), 1);
    ck_assert_uint_eq(count(cluster, leader, EVENT_ANSWERS, lost + 1), 1);
    ck_assert_uint_eq(count(cluster, other, EVENT_SILENT, lost + 1), 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(new_leader_records_the_dead_leader_as_silent) {
    struct cluster *cluster = cluster_create(3, 7);
    size_t dead = cluster_form(cluster);
    cluster_kill(cluster, dead);
    size_t next = cluster_await_leader(cluster);
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, next, EVENT_SILENT, dead + 1), 1);
    ck_assert_uint_eq(count(cluster, next, EVENT_TAKES_OVER, dead + 1), 0);
    cluster_start(cluster, dead);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, next, EVENT_ANSWERS, dead + 1), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(reelected_leader_does_not_record_an_outage_that_has_ended) {
    struct cluster *cluster = cluster_create(3, 8);
    size_t first = cluster_form(cluster);
    size_t lost = cluster_other(cluster, first);
    size_t second = cluster_other(cluster, lost);
    cluster_kill(cluster, lost);
    cluster_run(cluster, 2 * ELECTION_MS);
    hand_over(cluster, first, second);
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, second, EVENT_SILENT, lost + 1), 1);
    cluster_start(cluster, lost);
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, second, EVENT_ANSWERS, lost + 1), 1);
    hand_over(cluster, second, first);
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, first, EVENT_SILENT, lost + 1), 1);
    ck_assert_uint_eq(count(cluster, first, EVENT_ANSWERS, lost + 1), 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(transfer_target_records_the_takeover) {
    struct cluster *cluster = cluster_create(3, 9);
    size_t leader = cluster_form(cluster);
    size_t next = cluster_other(cluster, leader);
    hand_over(cluster, leader, next);
    ck_assert_uint_eq(count(cluster, next, EVENT_TAKES_OVER, leader + 1), 1);
    struct event events[EVENTS_MAX];
    size_t all = read_all(cluster, next, events);
    static const enum event_kind order[] = {EVENT_TAKES_OVER, EVENT_NO_LEADER, EVENT_CANDIDATE, EVENT_LEADER};
    for (size_t i = 0; i < 4; i++) {
        ck_assert_int_eq(events[all - 4 + i].kind, order[i]);
        ck_assert_uint_eq(events[all - 4 + i].term, events[all - 1].term);
    }
    cluster_destroy(cluster);
}
END_TEST

/* Returns true if the last leader that the node saw was elected through a leadership transfer. */
static bool was_handed_over(struct cluster *cluster, size_t at) {
    struct event events[EVENTS_MAX];
    size_t newest = read_all(cluster, at, events) - 1;
    while (events[newest].kind != EVENT_LEADER && events[newest].kind != EVENT_FOLLOWS) {
        newest--;
    }
    return events[newest].handed_over;
}

START_TEST(all_voters_distinguish_a_transfer_from_a_failover) {
    struct cluster *cluster = cluster_create(3, 10);
    size_t leader = cluster_form(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    for (size_t at = 0; at < 3; at++) {
        ck_assert(!was_handed_over(cluster, at));
    }
    size_t next = cluster_other(cluster, leader);
    hand_over(cluster, leader, next);
    cluster_run(cluster, HEARTBEAT_MS);
    for (size_t at = 0; at < 3; at++) {
        ck_assert(was_handed_over(cluster, at));
    }
    cluster_kill(cluster, next);
    cluster_await_leader(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(!was_handed_over(cluster, leader));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(disk_stall_and_recovery_are_recorded) {
    struct cluster *cluster = cluster_create(1, 3);
    cluster_form(cluster);
    cluster->members[0].hold_writes = true;
    cluster_propose(cluster, 0, PUT("a", "1"));
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, 0, EVENT_DISK_STALLED, 0), 1);
    cluster->members[0].hold_writes = false;
    cluster_run(cluster, 3 * ELECTION_MS);
    ck_assert_uint_eq(count(cluster, 0, EVENT_DISK_WELL, 0), 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(only_the_newest_events_of_the_last_day_are_returned) {
    struct events kept = {0};
    struct event events[EVENTS_MAX];
    for (uint64_t i = 0; i < EVENTS_MAX + 5; i++) {
        kept.events[i % EVENTS_MAX] = (struct event){.at_ms = i, .subject = i};
        kept.count++;
    }
    ck_assert_uint_eq(events_read(&kept, EVENTS_MAX + 5, events), EVENTS_MAX);
    ck_assert_uint_eq(events[0].subject, 5);
    ck_assert_uint_eq(events[EVENTS_MAX - 1].subject, EVENTS_MAX + 4);
    ck_assert_uint_eq(events_read(&kept, EVENT_KEPT_MS + EVENTS_MAX + 3, events), 1);
    ck_assert_uint_eq(events_read(&kept, EVENT_KEPT_MS + EVENTS_MAX + 4, events), 0);
}
END_TEST

START_TEST(status_reports_log_terms_as_runs) {
    struct cluster *cluster = cluster_create(3, 4);
    size_t leader = cluster_form(cluster);
    cluster_propose(cluster, leader, PUT("a", "1"));
    cluster_run(cluster, HEARTBEAT_MS);
    struct node_status before = cluster_status(cluster, leader);
    cluster_kill(cluster, leader);
    size_t next = cluster_await_leader(cluster);
    cluster_propose(cluster, next, PUT("b", "2"));
    cluster_run(cluster, HEARTBEAT_MS);
    struct node_status after = cluster_status(cluster, next);
    const struct node_term_run *newest = &after.log_terms[after.log_term_count - 1];
    ck_assert_uint_eq(newest->from, before.raft.last.index + 1);
    ck_assert_uint_eq(newest->term, after.raft.last.term);
    ck_assert_uint_eq(after.log_terms[0].from, after.raft.first_index);
    for (size_t i = 0; i < after.log_term_count; i++) {
        const struct raft *core = cluster_node(cluster, next)->core;
        ck_assert_uint_eq(raft_term_at(core, after.log_terms[i].from), after.log_terms[i].term);
        ck_assert_uint_ne(raft_term_at(core, after.log_terms[i].from - 1), after.log_terms[i].term);
    }
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, election_is_recorded_by_leader_and_followers);
    tcase_add_test(tcase, leader_loss_is_followed_by_a_single_pre_vote_event);
    tcase_add_loop_test(tcase, only_the_isolated_node_loses_its_majority, 0, 2);
    tcase_add_test(tcase, a_leader_that_is_found_again_in_the_same_term_is_no_change);
    tcase_add_test(tcase, leader_records_a_member_outage_and_its_end_once);
    tcase_add_test(tcase, new_leader_records_the_dead_leader_as_silent);
    tcase_add_test(tcase, reelected_leader_does_not_record_an_outage_that_has_ended);
    tcase_add_test(tcase, transfer_target_records_the_takeover);
    tcase_add_test(tcase, all_voters_distinguish_a_transfer_from_a_failover);
    tcase_add_test(tcase, disk_stall_and_recovery_are_recorded);
    tcase_add_test(tcase, only_the_newest_events_of_the_last_day_are_returned);
    tcase_add_test(tcase, status_reports_log_terms_as_runs);
}

CHECK_MAIN(add_tests)
