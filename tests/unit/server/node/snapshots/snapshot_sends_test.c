#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_installing.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

static int percent(struct installing now) {
    struct node_status status;
    const struct raft_peer_status *peer = installing_peer(now, &status);
    return status.snapshot_percent[peer - status.raft.peers];
}

/* Offsets of pieces that are on their way to the sleeper; the lowest. */
static uint64_t lowest_offset(struct installing now) {
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < now.cluster->packet_count; i++) {
        const struct packet *packet = now.cluster->packets[i];
        if (packet->kind == MESSAGE_INSTALL_SNAPSHOT && packet->to == now.sleeper && packet->state == PACKET_SENT) {
            const char *offset = strstr(packet->text, "&offset=");
            uint64_t value = strtoull(offset + 8, NULL, 10);
            bool question = strchr(packet->text, '\n')[1] == '\0' && value == 0;
            lowest = !question && value < lowest ? value : lowest;
        }
    }
    return lowest;
}

START_TEST(who_lacks_what_the_log_has_forgotten_gets_the_snapshot_in_pieces) {
    struct installing now = installing_begin(1);
    now.cluster->network_ms = 2;
    uint64_t length = snapshots_current(cluster_node(now.cluster, now.leader))->length;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, length / 2);
    struct node_status status;
    ck_assert_int_eq(installing_peer(now, &status)->state, RAFT_SNAPSHOT);
    ck_assert_int_ge(percent(now), 50);
    ck_assert_int_lt(percent(now), 100);
    ck_assert_uint_eq(installing_send(now)->stored % PIECE_BYTES, 0);
    installing_assert_equal(now);
    ck_assert_int_eq(percent(now), -1);
    ck_assert_uint_gt(cluster_status(now.cluster, now.sleeper).raft.first_index, 1);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(heartbeats_and_the_log_go_on_beside_it) {
    struct installing now = installing_begin(2);
    /* Given a follower whose disk does no jobs, so that pieces are not answered */
    cluster_start(now.cluster, now.sleeper);
    now.cluster->members[now.sleeper].hold_jobs = true;
    struct node_status before = cluster_status(now.cluster, now.leader);
    cluster_run(now.cluster, 5 * ELECTION_MS);
    struct node_status status;
    const struct raft_peer_status *peer = installing_peer(now, &status);
    ck_assert_int_eq(peer->state, RAFT_SNAPSHOT);
    ck_assert_uint_le(now.cluster->now_ms - peer->last_contact_ms, HEARTBEAT_MS);
    ck_assert_uint_eq(status.raft.hard_state.term, before.raft.hard_state.term);
    installing_put(now.cluster, now.leader, 5);
    now.cluster->members[now.sleeper].hold_jobs = false;
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

static struct packet *piece_under_way(struct installing now) {
    for (size_t i = 0; i < now.cluster->packet_count; i++) {
        struct packet *packet = now.cluster->packets[i];
        if (packet->kind == MESSAGE_INSTALL_SNAPSHOT && packet->from == now.leader && packet->to == now.sleeper) {
            return packet;
        }
    }
    return NULL;
}

START_TEST(a_piece_has_ten_seconds_to_be_answered_and_is_then_sent_again) {
    struct installing now = installing_begin(12);
    now.cluster->network_ms = 5;
    cluster_start(now.cluster, now.sleeper);
    while (piece_under_way(now) == NULL) {
        cluster_run(now.cluster, 1);
    }
    uint64_t number = piece_under_way(now)->number;
    uint64_t deadline_ms = piece_under_way(now)->deadline_ms;
    ck_assert_uint_le(now.cluster->now_ms + SNAPSHOT_SENDS_CALL_MS - deadline_ms, 1);
    piece_under_way(now)->lost = true;
    while (now.cluster->now_ms + 1 < deadline_ms) {
        cluster_run(now.cluster, 1);
        struct packet *piece = piece_under_way(now);
        ck_assert(piece == NULL || piece->number == number);
    }
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(it_goes_on_from_what_is_stored_after_the_receivers_death) {
    struct installing now = installing_begin(4);
    now.cluster->network_ms = 2;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, 8 * PIECE_BYTES);
    cluster_restart(now.cluster, now.sleeper);
    for (unsigned i = 0; i < 1000; i++) {
        uint64_t offset = lowest_offset(now);
        ck_assert_msg(offset >= 8 * PIECE_BYTES, "sent again from %" PRIu64, offset);
        cluster_run(now.cluster, 1);
    }
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

/* Responds like a follower that has the whole file, and has not installed it yet. */
static void report_whole_file(void *length, const struct member *member, size_t to, const struct message_answer *response) {
    (void)member, (void)to;
    if (response->kind == MESSAGE_INSTALL_SNAPSHOT) {
        ((struct message_answer *)response)->install.stored = *(const uint64_t *)length;
    }
}

static size_t count_lines_with(FILE *log, const char *part) {
    char line[1024];
    size_t count = 0;
    rewind(log);
    while (fgets(line, sizeof line, log) != NULL) {
        count += strstr(line, part) != NULL ? 1 : 0;
    }
    return count;
}

START_TEST(start_of_a_transfer_is_logged_only_if_bytes_are_missing) {
    const bool has_whole_file = _i == 1;
    struct installing now = installing_begin(1);
    struct node *leader = cluster_node(now.cluster, now.leader);
    uint64_t length = snapshots_current(leader)->length;
    FILE *log = tmpfile();
    ck_assert_ptr_nonnull(log);
    const struct diagnostics diagnostics = {.descriptor = fileno(log), .level = DIAGNOSTICS_INFO};
    leader->io.diagnostics = &diagnostics;
    now.cluster->network_ms = 2;
    now.cluster->replied = has_whole_file ? report_whole_file : NULL;
    now.cluster->replied_context = &length;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, length / 2);
    cluster_destroy(now.cluster);
    ck_assert_uint_eq(count_lines_with(log, "the follower has "), has_whole_file ? 0 : 1);
    fclose(log);
}
END_TEST

START_TEST(another_leader_goes_on_with_what_it_has) {
    struct installing now = installing_begin(5);
    now.cluster->network_ms = 2;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, 5 * PIECE_BYTES);
    size_t old = now.leader;
    cluster_kill(now.cluster, old);
    now.leader = cluster_await_leader(now.cluster);
    ck_assert_uint_eq(now.leader, now.other);
    cluster_start(now.cluster, old);
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(the_log_after_a_snapshot_on_its_way_is_kept_and_then_is_not) {
    struct installing now = installing_begin(6);
    now.cluster->network_ms = 2;
    now.cluster->members[now.sleeper].options.snapshot_entries = 1000000; /* It takes none of its own. */
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, PIECE_BYTES);
    now.cluster->members[now.sleeper].hold_jobs = true;
    raft_index sent = installing_send(now)->index;
    installing_put(now.cluster, now.leader, INSTALLING_KEYS);
    installing_put(now.cluster, now.leader, INSTALLING_KEYS);
    struct node *leader = cluster_node(now.cluster, now.leader);
    ck_assert_uint_gt(snapshots_current(leader)->id.index, sent + 40); /* Newer ones there are. */
    ck_assert_uint_le(raft_base(leader->core).index, sent);
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), sent);
    now.cluster->members[now.sleeper].hold_jobs = false;
    installing_assert_equal(now);
    /* The same file to the end; nothing of it is kept any more. */
    ck_assert_uint_eq(cluster_status(now.cluster, now.sleeper).raft.first_index, sent + 1);
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), UINT64_MAX);
    ck_assert_ptr_null(leader->snapshot_sends->files);
    installing_put(now.cluster, now.leader, INSTALLING_KEYS);
    ck_assert_uint_gt(raft_base(leader->core).index, sent);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(for_who_falls_silent_nothing_is_kept_for_ever) {
    struct installing now = installing_begin(7);
    now.cluster->network_ms = 2;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, PIECE_BYTES);
    raft_index sent = installing_send(now)->index;
    cluster_kill(now.cluster, now.sleeper);
    struct node *leader = cluster_node(now.cluster, now.leader);
    cluster_run(now.cluster, (SNAPSHOT_SENDS_PATIENCE_FACTOR - 2) * ELECTION_MS);
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), sent);
    cluster_run(now.cluster, 4 * ELECTION_MS);
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), UINT64_MAX);
    ck_assert(leader->snapshot_sends->files == NULL || leader->snapshot_sends->files->reader == NULL);
    cluster_start(now.cluster, now.sleeper);
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

/* Its disk is full: it answers everything, and either the snapshot has no room there or what comes after it. */
START_TEST(for_who_answers_and_comes_no_further_nothing_is_kept_for_ever) {
    struct installing now = installing_begin(13 + (uint64_t)_i);
    bool fits = _i == 1;
    cluster_start(now.cluster, now.sleeper);
    if (fits) {
        node_room(cluster_node(now.cluster, now.sleeper), &(struct storage_room){0});
    } else {
        installing_set_small_disk(now.cluster, now.sleeper, true);
    }
    cluster_run(now.cluster, ELECTION_MS);
    struct node *leader = cluster_node(now.cluster, now.leader);
    raft_index sent = installing_send(now)->index;
    ck_assert_int_eq(installing_send(now)->state == SNAPSHOT_SEND_FOLLOWING, fits);
    for (unsigned i = 0; i < 5; i++) {
        installing_put(now.cluster, now.leader, INSTALLING_KEYS);
    }
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), sent);
    cluster_run(now.cluster, SNAPSHOT_SENDS_PATIENCE_FACTOR * ELECTION_MS);
    ck_assert_uint_gt(snapshot_sends_keep_after(leader), sent + 5 * INSTALLING_KEYS - 20);
    ck_assert_uint_gt(raft_base(leader->core).index, sent);
    if (fits) {
        node_room(cluster_node(now.cluster, now.sleeper), &STORAGE_ROOM_UNKNOWN);
    } else {
        installing_set_small_disk(now.cluster, now.sleeper, false);
    }
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

static bool has_small_room(struct snapshot_medium *medium, uint64_t bytes) {
    (void)medium;
    return bytes <= SMALL_DISK_BYTES;
}

struct counts {
    size_t questions;
    size_t pieces;
};

static void count(void *context, const struct packet *packet, const struct message_request *request,
                  const struct message_answer *answer) {
    struct counts *counts = context;
    (void)packet;
    (void)answer;
    if (request != NULL && request->kind == MESSAGE_INSTALL_SNAPSHOT) {
        *(request->install.size > 0 ? &counts->pieces : &counts->questions) += 1;
    }
}

START_TEST(who_has_no_room_for_all_of_it_is_sent_nothing) {
    struct installing now = installing_begin(17);
    struct counts counts = {0};
    now.cluster->tell_message = count;
    now.cluster->tell_context = &counts;
    installing_set_small_disk(now.cluster, now.sleeper, true);
    small_disk.has_room = has_small_room;
    cluster_start(now.cluster, now.sleeper);
    cluster_run(now.cluster, 3 * ELECTION_MS);
    ck_assert(installing_send(now)->complained);
    ck_assert_uint_eq(counts.pieces, 0);
    ck_assert_uint_le(counts.questions, 3 * ELECTION_MS / HEARTBEAT_MS + 1);
    installing_set_small_disk(now.cluster, now.sleeper, false);
    installing_assert_equal(now);
    ck_assert_uint_gt(counts.pieces, 10);
    cluster_destroy(now.cluster);
}
END_TEST

/* Also where 30 election time-outs are less than the ten seconds that it has. */
START_TEST(a_new_voter_for_whom_a_snapshot_is_too_large_is_given_up) {
    struct cluster *cluster = cluster_create(4, 15);
    for (size_t i = 0; i < 4; i++) {
        struct node_options *options = &cluster->members[i].options;
        options->cluster = i < 3 ? cluster_list(3) : (struct members){0};
        options->join_url = i < 3 ? NULL : cluster->members[0].url;
        options->snapshot_entries = 20;
        options->piece_bytes = PIECE_BYTES;
        options->election_timeout_ms = _i == 0 ? ELECTION_MS : 2 * HEARTBEAT_MS;
        if (i < 3) {
            cluster_start(cluster, i);
        }
    }
    size_t leader = cluster_await_leader(cluster);
    installing_put(cluster, leader, INSTALLING_KEYS);
    installing_set_small_disk(cluster, 3, true);
    cluster_start(cluster, 3);
    struct client *client = members_add_node(cluster, leader, 3, true);
    cluster_run(cluster, RAFT_CATCH_UP_SILENCE_MS + ELECTION_MS);
    assert_problem(client, PROBLEM_CATCH_UP_FAILED, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(who_is_not_there_is_asked_once_a_heartbeat_and_nothing_is_kept_for_it) {
    struct installing now = installing_begin(8);
    struct node *leader = cluster_node(now.cluster, now.leader);
    uint64_t before = leader->next_number;
    cluster_run(now.cluster, 10 * HEARTBEAT_MS);
    ck_assert_uint_eq(snapshot_sends_keep_after(leader), UINT64_MAX);
    ck_assert_uint_lt(leader->next_number - before, 10 * 10);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(two_followers_share_one_file) {
    struct cluster *cluster = cluster_create(5, 9);
    for (size_t i = 0; i < 5; i++) {
        cluster->members[i].options.snapshot_entries = 20;
        cluster->members[i].options.piece_bytes = PIECE_BYTES;
    }
    size_t leader = cluster_form(cluster);
    size_t sleepers[] = {(leader + 1) % 5, (leader + 2) % 5};
    cluster_kill(cluster, sleepers[0]);
    cluster_kill(cluster, sleepers[1]);
    cluster_run(cluster, 2 * ELECTION_MS);
    installing_put(cluster, leader, INSTALLING_KEYS);
    cluster->network_ms = 2;
    cluster_start(cluster, sleepers[0]);
    cluster_start(cluster, sleepers[1]);
    const struct snapshot_sends *sends = cluster_node(cluster, leader)->snapshot_sends;
    for (unsigned i = 0; i < 1000 && (sends->count < 2 || sends->list[0].stored == 0 || sends->list[1].stored == 0); i++) {
        cluster_run(cluster, 1);
    }
    ck_assert_uint_eq(sends->count, 2);
    ck_assert_ptr_eq(sends->list[0].file, sends->list[1].file);
    ck_assert_ptr_null(sends->files->next);
    cluster_run(cluster, 10000);
    ck_assert_uint_eq(sends->count, 0);
    ck_assert_ptr_null(sends->files);
    assert_machines_equal(cluster);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_file_that_is_gone_before_it_is_opened_makes_place_for_a_new_one) {
    struct installing now = installing_begin(10);
    struct node *leader = cluster_node(now.cluster, now.leader);
    now.cluster->members[now.leader].hold_jobs = true;
    cluster_start(now.cluster, now.sleeper);
    cluster_run(now.cluster, 5 * HEARTBEAT_MS);
    ck_assert_int_eq(installing_send(now)->state, SNAPSHOT_SEND_OPENING);
    raft_index first = installing_send(now)->index;
    snapshot_directory_clean(now.cluster->members[now.leader].snapshots, &(struct storage_snapshot){.length = 0}, NULL);
    now.cluster->members[now.leader].hold_jobs = false;
    installing_assert_equal(now); /* Though nothing was written since. */
    ck_assert_uint_gt(snapshots_current(leader)->id.index, first);
    cluster_destroy(now.cluster);
}
END_TEST

/* A new snapshot would end the undo of all commands before it. */
START_TEST(file_that_was_replaced_causes_no_new_snapshot) {
    struct installing now = installing_begin(22);
    struct node *leader = cluster_node(now.cluster, now.leader);
    for (unsigned i = 0; i < 2; i++) {
        cluster_want_snapshot(leader);
        cluster_run(now.cluster, 2 * HEARTBEAT_MS);
        installing_put(now.cluster, now.leader, 1);
    }
    const raft_index current = snapshots_current(leader)->id.index;
    ck_assert_uint_lt(installing_send(now)->index, current);
    cluster_start(now.cluster, now.sleeper);
    installing_assert_equal(now);
    ck_assert_uint_eq(snapshots_current(leader)->id.index, current);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(who_loses_leadership_sends_no_more) {
    struct installing now = installing_begin(11);
    now.cluster->network_ms = 2;
    cluster_start(now.cluster, now.sleeper);
    installing_until_stored(now, PIECE_BYTES);
    cluster_set_around(now.cluster, now.cluster->lost, now.leader, true);
    cluster_run(now.cluster, 10 * ELECTION_MS);
    const struct node *old = cluster_node(now.cluster, now.leader);
    ck_assert_uint_eq(old->snapshot_sends->count, 0);
    ck_assert_ptr_null(old->snapshot_sends->files);
    cluster_set_around(now.cluster, now.cluster->lost, now.leader, false);
    now.leader = cluster_await_leader(now.cluster);
    installing_assert_equal(now);
    cluster_destroy(now.cluster);
}
END_TEST

START_TEST(a_leader_whose_state_differs_sends_none) {
    struct installing now = installing_begin(21);
    /* Given one that nobody can take over from */
    cluster_spoil_trust(cluster_node(now.cluster, now.other), 1000000); /* Which no report reaches. */
    cluster_settle(now.cluster);
    cluster_spoil_trust(cluster_node(now.cluster, now.leader), 1000000);
    cluster_start(now.cluster, now.sleeper);
    cluster_run(now.cluster, 20 * HEARTBEAT_MS);
    ck_assert_uint_eq(cluster_leader(now.cluster), now.leader);
    struct node_status status;
    ck_assert_int_eq(installing_peer(now, &status)->state, RAFT_SNAPSHOT);
    ck_assert_uint_lt(cluster_status(now.cluster, now.sleeper).applied_index, 5);
    ck_assert_uint_eq(cluster_status(now.cluster, now.sleeper).snapshot.length, 0);
    cluster_destroy(now.cluster);
}
END_TEST

/* The undo keeps the log after the older file, but that file may have data that has been deleted since. */
START_TEST(retry_during_an_undo_sends_the_newest_snapshot) {
    struct installing now = installing_begin(1);
    struct node *leader = cluster_node(now.cluster, now.leader);
    installing_set_small_disk(now.cluster, now.sleeper, true);
    now.cluster->members[now.sleeper].options.snapshot_entries = 1000000; /* It takes none of its own. */
    cluster_start(now.cluster, now.sleeper);
    cluster_run(now.cluster, ELECTION_MS);
    const raft_index older = installing_send(now)->index;
    installing_put(now.cluster, now.leader, 1);
    snapshots_request(leader, SNAPSHOT_FOR_IDLENESS, SNAPSHOTS_STANDING);
    cluster_run(now.cluster, HEARTBEAT_MS);
    const raft_index newest = snapshots_current(leader)->id.index;
    ck_assert(raft_base(leader->core).index <= older && older < newest);
    installing_set_small_disk(now.cluster, now.sleeper, false);
    installing_assert_equal(now);
    ck_assert_uint_eq(cluster_status(now.cluster, now.sleeper).raft.first_index, newest + 1);
    cluster_destroy(now.cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_leader_whose_state_differs_sends_none);
    tcase_add_test(tcase, who_lacks_what_the_log_has_forgotten_gets_the_snapshot_in_pieces);
    tcase_add_test(tcase, heartbeats_and_the_log_go_on_beside_it);
    tcase_add_test(tcase, a_piece_has_ten_seconds_to_be_answered_and_is_then_sent_again);
    tcase_add_test(tcase, it_goes_on_from_what_is_stored_after_the_receivers_death);
    tcase_add_loop_test(tcase, start_of_a_transfer_is_logged_only_if_bytes_are_missing, 0, 2);
    tcase_add_test(tcase, another_leader_goes_on_with_what_it_has);
    tcase_add_test(tcase, the_log_after_a_snapshot_on_its_way_is_kept_and_then_is_not);
    tcase_add_test(tcase, for_who_falls_silent_nothing_is_kept_for_ever);
    tcase_add_loop_test(tcase, for_who_answers_and_comes_no_further_nothing_is_kept_for_ever, 0, 2);
    tcase_add_test(tcase, who_has_no_room_for_all_of_it_is_sent_nothing);
    tcase_add_loop_test(tcase, a_new_voter_for_whom_a_snapshot_is_too_large_is_given_up, 0, 2);
    tcase_add_test(tcase, who_is_not_there_is_asked_once_a_heartbeat_and_nothing_is_kept_for_it);
    tcase_add_test(tcase, two_followers_share_one_file);
    tcase_add_test(tcase, a_file_that_is_gone_before_it_is_opened_makes_place_for_a_new_one);
    tcase_add_test(tcase, file_that_was_replaced_causes_no_new_snapshot);
    tcase_add_test(tcase, who_loses_leadership_sends_no_more);
    tcase_add_test(tcase, retry_during_an_undo_sends_the_newest_snapshot);
}

CHECK_MAIN(add_tests)
