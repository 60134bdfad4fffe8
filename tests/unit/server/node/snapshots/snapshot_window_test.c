#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_installing.h"
#include "tests/support/check_main.h"

#include "server/base/min_max.h"

enum { CHUNK_BYTES = 4, ONE_WAY_MS = 20, ROUND_TRIP_MS = 2 * ONE_WAY_MS, ROUND_TRIP_US = 1000 * ROUND_TRIP_MS };

/* -- The estimate -- */

static const struct {
    uint64_t round_trip_us;
    uint64_t chunk_us;
    uint64_t chunks;
} estimates[] = {
    {200, 1500, 1},      /* One datacenter. */
    {0, 0, 1},           /* A coarse clock. */
    {40000, 124000, 1},  /* 50 Mbit/s. */
    {40000, 80001, 1},   /* The bytes take longer than the round trip, */
    {40000, 80000, 2},   /* and just as long. */
    {150000, 192000, 4}, /* 100 Mbit/s. */
    {40000, 44000, 8},   /* 1 Gbit/s. */
    {150000, 154000, SNAPSHOT_WINDOW_MAX},
    {40000, 40000, SNAPSHOT_WINDOW_MAX},
};

START_TEST(window_has_the_chunks_that_the_link_carries_in_the_time_of_one) {
    struct snapshot_window window = {0};
    snapshot_window_record(&window, estimates[_i].chunk_us, SNAPSHOT_WINDOW_MAX, estimates[_i].round_trip_us, 1000);
    ck_assert_uint_eq(window.chunks, estimates[_i].chunks);
}
END_TEST

START_TEST(slow_chunks_shrink_the_window_only_if_no_quick_one_is_recent) {
    enum { QUICK_US = ROUND_TRIP_US + 4000, SLOW_US = 9 * ROUND_TRIP_US };
    const uint64_t memory_ms = SNAPSHOT_WINDOW_MEMORY_ROUND_TRIPS * (uint64_t)ROUND_TRIP_MS;
    struct snapshot_window window = {0};
    snapshot_window_record(&window, QUICK_US, SNAPSHOT_WINDOW_MAX, ROUND_TRIP_US, 1000);
    snapshot_window_record(&window, QUICK_US, SNAPSHOT_WINDOW_MAX, ROUND_TRIP_US, 1100);
    snapshot_window_record(&window, SLOW_US, SNAPSHOT_WINDOW_MAX, ROUND_TRIP_US, 1100 + memory_ms - 1);
    ck_assert_uint_eq(window.chunks, 8);
    snapshot_window_record(&window, SLOW_US, SNAPSHOT_WINDOW_MAX, ROUND_TRIP_US, 1100 + memory_ms);
    ck_assert_uint_eq(window.chunks, 1);
}
END_TEST

/* The default of --max-queued-bytes is a sixteenth of the node's memory. */
START_TEST(node_with_128_mib_keeps_one_chunk_in_memory) {
    static const uint64_t rows[][2] = {{16, 1}, {128, 1}, {256, 2}, {1024, 8}, {2048, 16}, {65536, 16}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct node_options options = {.limits.queued_bytes_max = (rows[i][0] << 20) / 16};
        ck_assert_uint_eq(snapshot_window_limit(&options), rows[i][1]);
    }
}
END_TEST

/* -- Transfers -- */

/* The link from the leader to the sleeper. Chunks take `chunk_ms` each, and all requests queue behind them. */
struct link {
    struct installing now;
    uint64_t one_way_ms;
    uint64_t chunk_ms;
    uint64_t busy_until_ms;
    uint64_t heartbeat_wait_ms; /* The longest that an AppendEntries has queued. */
    size_t most_in_flight;
    uint64_t requests; /* Chunks and probes so far. */
    /* Every seventh of these meets this fault. */
    struct cluster_fate fault;
    bool loses_chunks; /* As with a wrong MTU: only probes and heartbeats arrive. */
};

static struct cluster_fate on_message(void *context, size_t from, size_t to, enum message_kind kind, bool is_answer) {
    struct link *link = context;
    const uint64_t now_ms = link->now.cluster->now_ms;
    struct cluster_fate fate = {.delay_ms = link->one_way_ms};
    if (is_answer || from != link->now.leader || to != link->now.sleeper) {
        return fate;
    }
    link->busy_until_ms = MAX(link->busy_until_ms, now_ms);
    if (kind == MESSAGE_INSTALL_SNAPSHOT) {
        const struct node *leader = cluster_node(link->now.cluster, from);
        link->most_in_flight = MAX(link->most_in_flight, requests_in_flight_count(leader->requests_in_flight, kind));
        link->busy_until_ms += link->chunk_ms;
        if (++link->requests % 7 == 0) {
            fate = link->fault;
            fate.delay_ms += link->one_way_ms;
        }
        fate.lost |= link->loses_chunks && leader->snapshot_sends->list[0].state == SNAPSHOT_SEND_STREAMING;
    } else {
        link->heartbeat_wait_ms = MAX(link->heartbeat_wait_ms, link->busy_until_ms - now_ms);
    }
    fate.delay_ms += link->busy_until_ms - now_ms;
    return fate;
}

static void set_up(struct link *link, uint64_t chunk_ms) {
    *link = (struct link){.now = installing_begin(1), .one_way_ms = ONE_WAY_MS, .chunk_ms = chunk_ms};
    struct cluster *cluster = link->now.cluster;
    cluster_node(cluster, link->now.leader)->options.piece_bytes = CHUNK_BYTES;
    cluster->members[link->now.sleeper].options.piece_bytes = CHUNK_BYTES;
    cluster->fate = on_message;
    cluster->fate_context = link;
}

static uint64_t count_chunks(const struct link *link) {
    const uint64_t length = snapshots_current(cluster_node(link->now.cluster, link->now.leader))->length;
    return (length + CHUNK_BYTES - 1) / CHUNK_BYTES;
}

static bool has_installed(struct cluster *cluster) {
    const struct link *link = cluster->fate_context;
    return cluster_node(cluster, link->now.sleeper)->snapshot_receipt->installed > 0;
}

/* Returns the simulated time that the rest of the transfer takes. Starts the sleeper if it does not run. */
static uint64_t finish(struct link *link) {
    struct cluster *cluster = link->now.cluster;
    const uint64_t began_ms = cluster->now_ms;
    if (cluster->members[link->now.sleeper].node == NULL) {
        cluster_start(cluster, link->now.sleeper);
    }
    ck_assert(cluster_run_until(cluster, has_installed, 1000 * (uint64_t)SNAPSHOT_SENDS_CALL_MS));
    const uint64_t elapsed_ms = cluster->now_ms - began_ms;
    link->fault = (struct cluster_fate){0};
    installing_assert_equal(link->now);
    cluster_destroy(cluster);
    return elapsed_ms;
}

/* Before the sleeper fell silent, its round trips took no time. That must not count any more. */
START_TEST(fast_and_distant_link_is_filled) {
    struct link link;
    set_up(&link, 1);
    const uint64_t chunks = count_chunks(&link);
    ck_assert_uint_lt(finish(&link), chunks * ROUND_TRIP_MS / 8);
    ck_assert_uint_eq(link.most_in_flight, SNAPSHOT_WINDOW_MAX);
    ck_assert_uint_le(link.requests, chunks + 2);
}
END_TEST

START_TEST(heartbeats_wait_for_no_more_than_a_chunk_and_a_round_trip) {
    static const struct {
        uint64_t chunk_ms;
        size_t window;
    } links[] = {{5, 8}, {15, 2}, {40, 2}, {41, 1}, {400, 1}};
    struct link link;
    set_up(&link, links[_i].chunk_ms);
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, links[_i].window);
    ck_assert_uint_le(link.heartbeat_wait_ms, link.chunk_ms + ROUND_TRIP_MS);
}
END_TEST

/* A traffic shaper lets the first chunk of a slow link pass at full speed. */
START_TEST(one_quick_chunk_does_not_open_the_window) {
    struct link link;
    set_up(&link, 0);
    cluster_start(link.now.cluster, link.now.sleeper);
    while (link.requests < 2) { /* The probe, and the first chunk. */
        cluster_run(link.now.cluster, 1);
    }
    link.chunk_ms = 400;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 2);
}
END_TEST

/* The first responses after the pause are late, and must not pass for the link's round trip. */
START_TEST(pause_of_the_follower_does_not_open_the_window) {
    struct link link;
    set_up(&link, 400);
    struct cluster *cluster = link.now.cluster;
    cluster_start(cluster, link.now.sleeper);
    installing_until_stored(link.now, 10 * CHUNK_BYTES);
    cluster->members[link.now.sleeper].paused = true;
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    cluster->members[link.now.sleeper].paused = false;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 1);
}
END_TEST

START_TEST(heartbeats_that_time_out_behind_a_chunk_do_not_open_the_window) {
    struct link link;
    set_up(&link, 400);
    cluster_start(link.now.cluster, link.now.sleeper);
    installing_until_stored(link.now, 10 * CHUNK_BYTES);
    link.chunk_ms = ELECTION_MS + (5 * (uint64_t)HEARTBEAT_MS);
    cluster_run(link.now.cluster, 20 * link.chunk_ms);
    link.chunk_ms = 400;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 1);
}
END_TEST

START_TEST(window_shrinks_when_the_link_becomes_slow) {
    struct link link;
    set_up(&link, 1);
    cluster_start(link.now.cluster, link.now.sleeper);
    installing_until_stored(link.now, 50 * CHUNK_BYTES);
    link.chunk_ms = 50;
    installing_until_stored(link.now, 100 * CHUNK_BYTES);
    link.most_in_flight = 0;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 1);
}
END_TEST

START_TEST(memory_of_either_node_limits_the_window) {
    struct link link;
    set_up(&link, 1);
    cluster_start(link.now.cluster, link.now.sleeper);
    struct node *small = cluster_node(link.now.cluster, _i == 0 ? link.now.leader : link.now.sleeper);
    small->options.limits.queued_bytes_max = (uint64_t)3 * CHUNK_BYTES * SNAPSHOT_WINDOW_QUEUE_DIVISOR;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 3);
}
END_TEST

static void remove_window(void *context, const struct member *member, size_t to, const struct message_answer *response) {
    (void)context, (void)member, (void)to;
    if (response->kind == MESSAGE_INSTALL_SNAPSHOT) {
        ((struct message_answer *)response)->install.window = 0;
    }
}

START_TEST(follower_of_an_older_release_gets_one_chunk_at_a_time) {
    struct link link;
    set_up(&link, 1);
    link.now.cluster->replied = remove_window;
    finish(&link);
    ck_assert_uint_eq(link.most_in_flight, 1);
}
END_TEST

static void inflate_stored(void *context, const struct member *member, size_t to, const struct message_answer *response) {
    (void)context, (void)member, (void)to;
    if (response->kind == MESSAGE_INSTALL_SNAPSHOT) {
        ((struct message_answer *)response)->install.stored = RAFT_NUMBER_MAX;
    }
}

START_TEST(report_of_more_bytes_than_the_file_has_is_not_believed) {
    struct link link;
    set_up(&link, 1);
    link.now.cluster->replied = inflate_stored;
    cluster_start(link.now.cluster, link.now.sleeper);
    cluster_run(link.now.cluster, ELECTION_MS);
    ck_assert_uint_gt(link.requests, 0);
    ck_assert_int_eq(snapshot_sends_percent(cluster_node(link.now.cluster, link.now.leader), link.now.sleeper + 1), 0);
    link.now.cluster->replied = NULL;
    finish(&link);
}
END_TEST

START_TEST(late_or_repeated_chunks_are_not_sent_again) {
    static const struct cluster_fate faults[] = {
        {.delay_ms = 3}, {.delay_ms = 300}, {.doubled = true}, {.doubled = true, .delay_ms = 10}};
    struct link link;
    set_up(&link, 1);
    link.fault = faults[_i];
    const uint64_t chunks = count_chunks(&link);
    finish(&link);
    ck_assert_uint_gt(link.most_in_flight, 1);
    ck_assert_uint_le(link.requests, chunks + 2);
}
END_TEST

START_TEST(transfer_resumes_at_a_lost_chunk) {
    struct link link;
    set_up(&link, 1);
    cluster_start(link.now.cluster, link.now.sleeper);
    installing_until_stored(link.now, 100 * CHUNK_BYTES);
    const uint64_t chunks = count_chunks(&link);
    link.fault.lost = true;
    cluster_run(link.now.cluster, 2 * ROUND_TRIP_MS);
    link.fault.lost = false;
    ck_assert_uint_gt(cluster_node(link.now.cluster, link.now.sleeper)->snapshot_receipt->early_count, 0);
    finish(&link);
    ck_assert_uint_le(link.requests, chunks + SNAPSHOT_WINDOW_MAX + 3);
}
END_TEST

static bool is_reported_as_stalled(const struct link *link) {
    struct node_status status;
    const struct raft_peer_status *peer = installing_peer(link->now, &status);
    return status.snapshot_stalled[peer - status.raft.peers];
}

START_TEST(transfer_is_stalled_once_no_chunk_has_arrived_in_its_time) {
    struct link link;
    set_up(&link, 100);
    struct member *sleeper = &link.now.cluster->members[link.now.sleeper];
    cluster_start(link.now.cluster, link.now.sleeper);
    cluster_run(link.now.cluster, 2 * (uint64_t)SNAPSHOT_SENDS_CALL_MS);
    sleeper->hold_jobs = true;
    cluster_run(link.now.cluster, SNAPSHOT_SENDS_CALL_MS - ELECTION_MS);
    ck_assert(!is_reported_as_stalled(&link));
    cluster_run(link.now.cluster, 2 * ELECTION_MS);
    ck_assert(is_reported_as_stalled(&link));
    sleeper->hold_jobs = false;
    cluster_run(link.now.cluster, ELECTION_MS);
    ck_assert(!is_reported_as_stalled(&link));
    finish(&link);
}
END_TEST

START_TEST(transfer_stays_stalled_when_the_leader_gives_up_and_begins_again) {
    struct link link;
    set_up(&link, 100);
    cluster_start(link.now.cluster, link.now.sleeper);
    installing_until_stored(link.now, 10 * CHUNK_BYTES);
    link.loses_chunks = true;
    cluster_run(link.now.cluster, SNAPSHOT_SENDS_CALL_MS);
    for (int second = 0; second < 90; second++) {
        cluster_run(link.now.cluster, 1000);
        ck_assert_msg(is_reported_as_stalled(&link), "not stalled after %d s", second);
    }
    link.loses_chunks = false;
    cluster_run(link.now.cluster, SNAPSHOT_SENDS_CALL_MS + ELECTION_MS);
    ck_assert(!is_reported_as_stalled(&link));
    finish(&link);
}
END_TEST

static bool has_no_room(struct snapshot_medium *medium, uint64_t bytes) {
    (void)medium, (void)bytes;
    return false;
}

START_TEST(transfer_stays_stalled_while_the_follower_rejects_every_probe) {
    struct link link;
    set_up(&link, 1);
    installing_set_small_disk(link.now.cluster, link.now.sleeper, true);
    small_disk.has_room = has_no_room;
    cluster_start(link.now.cluster, link.now.sleeper);
    cluster_run(link.now.cluster, SNAPSHOT_SENDS_CALL_MS);
    for (int second = 0; second < 90; second++) {
        cluster_run(link.now.cluster, 1000);
        ck_assert_msg(is_reported_as_stalled(&link), "not stalled after %d s", second);
    }
    installing_set_small_disk(link.now.cluster, link.now.sleeper, false);
    finish(&link);
}
END_TEST

START_TEST(transfer_is_not_stalled_when_the_follower_returns_from_an_outage) {
    struct link link;
    set_up(&link, 1);
    struct cluster *cluster = link.now.cluster;
    cluster_start(cluster, link.now.sleeper);
    installing_until_stored(link.now, 10 * CHUNK_BYTES);
    cluster_kill(cluster, link.now.sleeper);
    cluster_run(cluster, (SNAPSHOT_SENDS_PATIENCE_FACTOR + 5) * (uint64_t)ELECTION_MS);
    cluster->members[link.now.leader].hold_long = true; /* A large file takes seconds to open. */
    cluster_start(cluster, link.now.sleeper);
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    ck_assert_int_eq(installing_send(link.now)->state, SNAPSHOT_SEND_OPENING);
    ck_assert(!is_reported_as_stalled(&link));
    cluster->members[link.now.leader].hold_long = false;
    finish(&link);
}
END_TEST

START_TEST(transfer_resumes_after_the_follower_restarts_with_chunks_in_flight) {
    struct link link;
    set_up(&link, 1);
    cluster_start(link.now.cluster, link.now.sleeper);
    installing_until_stored(link.now, 100 * CHUNK_BYTES);
    const uint64_t chunks = count_chunks(&link);
    cluster_restart(link.now.cluster, link.now.sleeper);
    finish(&link);
    ck_assert_uint_le(link.requests, chunks + SNAPSHOT_WINDOW_MAX + 3);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, window_has_the_chunks_that_the_link_carries_in_the_time_of_one, 0,
                        sizeof estimates / sizeof *estimates);
    tcase_add_test(tcase, slow_chunks_shrink_the_window_only_if_no_quick_one_is_recent);
    tcase_add_test(tcase, node_with_128_mib_keeps_one_chunk_in_memory);
    tcase_add_test(tcase, fast_and_distant_link_is_filled);
    tcase_add_loop_test(tcase, heartbeats_wait_for_no_more_than_a_chunk_and_a_round_trip, 0, 5);
    tcase_add_test(tcase, one_quick_chunk_does_not_open_the_window);
    tcase_add_test(tcase, pause_of_the_follower_does_not_open_the_window);
    tcase_add_test(tcase, heartbeats_that_time_out_behind_a_chunk_do_not_open_the_window);
    tcase_add_test(tcase, window_shrinks_when_the_link_becomes_slow);
    tcase_add_loop_test(tcase, memory_of_either_node_limits_the_window, 0, 2);
    tcase_add_test(tcase, follower_of_an_older_release_gets_one_chunk_at_a_time);
    tcase_add_test(tcase, report_of_more_bytes_than_the_file_has_is_not_believed);
    tcase_add_loop_test(tcase, late_or_repeated_chunks_are_not_sent_again, 0, 4);
    tcase_add_test(tcase, transfer_resumes_at_a_lost_chunk);
    tcase_add_test(tcase, transfer_is_stalled_once_no_chunk_has_arrived_in_its_time);
    tcase_add_test(tcase, transfer_stays_stalled_when_the_leader_gives_up_and_begins_again);
    tcase_add_test(tcase, transfer_stays_stalled_while_the_follower_rejects_every_probe);
    tcase_add_test(tcase, transfer_is_not_stalled_when_the_follower_returns_from_an_outage);
    tcase_add_test(tcase, transfer_resumes_after_the_follower_restarts_with_chunks_in_flight);
}

CHECK_MAIN(add_tests)
