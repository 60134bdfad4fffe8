#include "server/base/work.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_diverging.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

/* The hash map, with counters for its calls. */
static struct machine counting;
static unsigned queries;
static unsigned change_checks;
static bool unchanged; /* Makes may_have_changed return false. */
static uint64_t since; /* The index in the last call of may_have_changed. */

static enum machine_verdict count_query(const void *state, const char *query, size_t size, struct machine_output result) {
    queries++;
    return machine_hashmap()->query(state, query, size, result);
}

static bool count_change_check(const void *state, const char *query, size_t size, uint64_t index) {
    (void)state;
    ck_assert_int_eq(strncmp(query, "{\"op\":", 6), 0);
    ck_assert_uint_gt(size, 6);
    change_checks++;
    since = index;
    return !unchanged;
}

static void counting_init(void) {
    counting = *machine_hashmap();
    counting.query = count_query;
    counting.may_have_changed = NULL;
    queries = change_checks = 0;
    unchanged = false;
}

/* A watcher that records its callbacks, and has space for `space` more results. */
struct seen {
    struct node *node;
    uint64_t ticket;
    size_t space;
    unsigned known;
    unsigned results;
    unsigned ended;
    raft_index index;
    char last[128];
    struct sessions_hash hash;
    struct problem problem;
    bool is_costly;   /* Each result takes a slice of work. */
    bool cancel;      /* Cancel the watch at the next result. */
    struct seen *add; /* A watcher to start at the next result. */
};

static void seen_watch(struct node *node, struct seen *seen);

static void on_known(void *context, raft_index index) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->known + seen->results + seen->ended, 0);
    seen->known++;
    seen->index = index;
}

static bool on_result(void *context, const struct node_query_result *update) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->ended, 0);
    ck_assert_uint_gt(seen->space, 0);
    ck_assert_uint_ge(update->index, seen->index);
    ck_assert_uint_eq(update->index, seen->node->applier.applied.index);
    ck_assert_uint_eq(update->term, seen->node->applier.applied.term);
    ck_assert(sessions_hash_equal(update->hash, sessions_hash_of(update->result)));
    seen->results++;
    work_count(seen->is_costly ? WORK_SLICE : 0, 0);
    seen->index = update->index;
    seen->hash = update->hash;
    snprintf(seen->last, sizeof seen->last, "%.*s", (int)update->result.size, update->result.data);
    if (seen->cancel) {
        node_cancel(seen->node, seen->ticket);
    }
    if (seen->add != NULL) {
        seen_watch(seen->node, seen->add);
        seen->add = NULL;
    }
    return --seen->space > 0;
}

static void on_ended(void *context, const struct problem *problem) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->ended, 0);
    seen->ended++;
    seen->problem = *problem;
}

static void seen_watch_with(struct node *node, const char *text, struct node_query query, const struct sessions_hash *hash,
                            struct seen *seen) {
    const struct node_query_watcher watcher = {.context = seen, .known = on_known, .result = on_result, .ended = on_ended};
    query.body = buffer_copy(text, strlen(text));
    query.query = (struct json_span){query.body->data, query.body->size};
    query.wait = (struct node_wait){query.wait.timeout_ms == 0 ? NODE_TIMEOUT_DEFAULT_MS : query.wait.timeout_ms, true};
    *seen = (struct seen){
        .node = node, .space = seen->space == 0 ? SIZE_MAX : seen->space, .cancel = seen->cancel, .add = seen->add};
    seen->ticket = node_watch_query(node, &query, hash, &watcher);
    ck_assert_uint_eq(seen->known + seen->results + seen->ended, 0);
    buffer_release(query.body);
}

static void seen_watch(struct node *node, struct seen *seen) {
    seen_watch_with(node, GET("a"), (struct node_query){0}, NULL, seen);
}

#define FOUND(value) "{\"found\":true,\"value\":" value "}"

static raft_index put(struct cluster *cluster, size_t at, const char *command) {
    struct client *client = client_await(cluster_propose(cluster, at, command));
    ck_assert_int_eq(client->lines[0].problem.code, PROBLEM_NONE);
    return client->lines[0].id.index;
}

static void wait_out_pause(struct cluster *cluster) {
    cluster_run(cluster, NODE_QUERY_WATCH_PAUSE_MS);
}

/* Returns a single-node cluster with the counting map. */
static struct cluster *begin(void) {
    counting_init();
    struct cluster *cluster = cluster_create(1, 1);
    cluster->members[0].options.machine = &counting;
    cluster_form(cluster);
    return cluster;
}

START_TEST(watch_sends_the_result_and_each_change) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen seen = {0};
    put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &seen);
    cluster_settle(cluster);
    ck_assert_uint_eq(seen.results, 1);
    ck_assert_str_eq(seen.last, FOUND("1"));
    raft_index index = seen.index;
    /* Another key changes nothing. */
    raft_index last = put(cluster, 0, PUT("b", "1"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(seen.results, 1);
    ck_assert_uint_eq(seen.index, index);
    ck_assert_uint_eq(node_watch_query_index(node, seen.ticket), last);
    index = put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(seen.results, 2);
    ck_assert_uint_eq(seen.index, index);
    ck_assert_str_eq(seen.last, FOUND("2"));
    cluster_destroy(cluster);
    ck_assert_int_eq(seen.problem.code, PROBLEM_SHUTTING_DOWN);
}
END_TEST

START_TEST(known_result_is_not_sent_again) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen first = {0};
    struct seen back = {0};
    raft_index index = put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &first);
    cluster_settle(cluster);
    const struct sessions_hash old = first.hash;
    seen_watch_with(node, GET("a"), (struct node_query){.min_index = first.index}, &old, &back);
    ck_assert_uint_eq(node_watch_query_index(node, back.ticket), 0);
    wait_out_pause(cluster);
    ck_assert_uint_eq(back.known, 1);
    ck_assert_uint_eq(back.index, index);
    ck_assert_uint_eq(back.results, 0);
    put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(back.results, 1);
    ck_assert_str_eq(back.last, FOUND("2"));
    /* A watcher that starts with an outdated result gets the current one at once. */
    node_cancel(node, back.ticket);
    seen_watch_with(node, GET("a"), (struct node_query){0}, &old, &back);
    wait_out_pause(cluster);
    ck_assert_uint_eq(back.known, 0);
    ck_assert_uint_eq(back.results, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(equal_queries_are_read_once_for_all_and_not_too_often) {
    enum { WATCHERS = 50 };
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    static struct seen seen[WATCHERS];
    memset(seen, 0, sizeof seen);
    for (size_t i = 0; i < WATCHERS; i++) {
        seen_watch(node, &seen[i]);
    }
    cluster_settle(cluster);
    ck_assert_uint_eq(queries, 1);
    /* Many changes within the pause: only the last result is sent. */
    uint64_t begun_ms = cluster->now_ms;
    for (size_t i = 0; i < 10; i++) {
        put(cluster, 0, PUT("a", "1"));
        put(cluster, 0, i < 9 ? PUT("a", "2") : PUT("a", "3"));
    }
    ck_assert_uint_eq(cluster->now_ms, begun_ms);
    ck_assert_uint_eq(queries, 1);
    cluster_run(cluster, NODE_QUERY_WATCH_PAUSE_MS - 1);
    ck_assert_uint_eq(queries, 1);
    cluster_run(cluster, 1);
    ck_assert_uint_eq(queries, 2);
    for (size_t i = 0; i < WATCHERS; i++) {
        ck_assert_uint_eq(seen[i].results, 2);
        ck_assert_str_eq(seen[i].last, FOUND("3"));
    }
    /* No query runs while nothing changes. */
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(queries, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(query_is_skipped_if_the_machine_reports_no_change) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen seen = {0};
    counting.may_have_changed = count_change_check;
    raft_index index = put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &seen);
    wait_out_pause(cluster);
    ck_assert_uint_eq(queries, 1);
    ck_assert_uint_eq(change_checks, 0);
    unchanged = true;
    raft_index other = put(cluster, 0, PUT("b", "1"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(change_checks, 1);
    ck_assert_uint_eq(since, index);
    ck_assert_uint_eq(queries, 1);
    ck_assert_uint_eq(node_watch_query_index(node, seen.ticket), other);
    unchanged = false;
    put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(since, other);
    ck_assert_str_eq(seen.last, FOUND("2"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(paused_watcher_gets_the_newest_result_on_resume) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen seen = {.space = 1};
    put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &seen);
    wait_out_pause(cluster);
    unsigned before = queries;
    put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    put(cluster, 0, PUT("a", "3"));
    wait_out_pause(cluster);
    /* No watcher has space, so the query does not run. */
    ck_assert_uint_eq(queries, before);
    ck_assert_uint_eq(seen.results, 1);
    seen.space = 1;
    node_watch_query_resume(node, seen.ticket);
    cluster_settle(cluster);
    ck_assert_uint_eq(seen.results, 2);
    ck_assert_str_eq(seen.last, FOUND("3"));
    /* The result has not changed, so resuming sends nothing. */
    seen.space = 5;
    node_watch_query_resume(node, seen.ticket);
    node_watch_query_resume(node, seen.ticket);
    node_watch_query_resume(node, 12345);
    wait_out_pause(cluster);
    ck_assert_uint_eq(seen.results, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(paused_watcher_gets_the_result_that_was_sent_to_others) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen slow = {.space = 1};
    struct seen quick = {0};
    seen_watch(node, &slow);
    seen_watch(node, &quick);
    wait_out_pause(cluster);
    put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(quick.results, 2);
    ck_assert_uint_eq(slow.results, 1);
    slow.space = 1;
    node_watch_query_resume(node, slow.ticket);
    wait_out_pause(cluster);
    ck_assert_str_eq(slow.last, FOUND("2"));
    ck_assert_uint_eq(quick.results, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(watchers_that_a_slice_does_not_reach_are_first_for_the_next_result) {
    struct cluster *cluster = begin();
    struct seen seen[2] = {0};
    seen_watch(cluster_node(cluster, 0), &seen[0]);
    seen_watch(cluster_node(cluster, 0), &seen[1]);
    wait_out_pause(cluster);
    seen[0].is_costly = seen[1].is_costly = true;
    put(cluster, 0, PUT("a", "2"));
    ck_assert_uint_eq(seen[0].results + seen[1].results, 3);
    put(cluster, 0, PUT("a", "3"));
    wait_out_pause(cluster);
    ck_assert_str_eq(seen[1].last, FOUND("3"));
    wait_out_pause(cluster);
    ck_assert_str_eq(seen[0].last, FOUND("3"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(rejected_query_ends_its_watches) {
    struct cluster *cluster = begin();
    struct seen bad = {0};
    struct seen good = {0};
    seen_watch_with(cluster_node(cluster, 0), "{\"op\":\"nope\"}", (struct node_query){0}, NULL, &bad);
    seen_watch(cluster_node(cluster, 0), &good);
    cluster_settle(cluster);
    ck_assert_int_eq(bad.problem.code, PROBLEM_INVALID_COMMAND);
    ck_assert_uint_eq(bad.results, 0);
    ck_assert_uint_eq(good.ended, 0);
    ck_assert_uint_eq(cluster_node(cluster, 0)->query_watches->count, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(cancelled_watch_gets_no_more_callbacks) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen gone[4] = {0};
    struct seen added = {0};
    gone[1].cancel = true; /* Cancelled inside the callback. */
    gone[2].space = 1;     /* Cancelled while paused. */
    gone[3].add = &added;  /* Cancelled after it has started another watch. */
    for (size_t i = 0; i < 4; i++) {
        seen_watch(node, &gone[i]);
    }
    node_cancel(node, gone[0].ticket); /* Cancelled during its initial read. */
    wait_out_pause(cluster);
    node_cancel(node, gone[2].ticket);
    node_cancel(node, gone[3].ticket);
    put(cluster, 0, PUT("a", "2"));
    wait_out_pause(cluster);
    ck_assert_uint_eq(gone[0].results, 0);
    for (size_t i = 1; i < 4; i++) {
        ck_assert_uint_eq(gone[i].results, 1);
    }
    ck_assert_uint_eq(added.results, 2);
    node_cancel(node, added.ticket);
    cluster_settle(cluster);
    ck_assert_uint_eq(node->query_watches->count, 0);
    ck_assert_uint_eq(node->query_watches->watch_count, 0);
    cluster_destroy(cluster);
    for (size_t i = 0; i < 4; i++) {
        ck_assert_uint_eq(gone[i].ended, 0);
    }
}
END_TEST

/* A lagging follower must not send a result that any client has already seen superseded. */
START_TEST(first_result_meets_the_requested_consistency) {
    struct cluster *cluster = cluster_create(3, 3);
    size_t leader = cluster_form(cluster);
    size_t follower = cluster_other(cluster, leader);
    put(cluster, leader, PUT("a", "1"));
    cluster_run(cluster, 5 * HEARTBEAT_MS);
    cluster->held[leader][follower] = true;
    raft_index index = put(cluster, leader, PUT("a", "2"));
    struct seen stale = {0};
    struct seen after = {0};
    struct seen confirmed = {0};
    struct node *node = cluster_node(cluster, follower);
    seen_watch_with(node, GET("a"), (struct node_query){.consistency = NODE_STALE}, NULL, &stale);
    seen_watch_with(node, GET("a"), (struct node_query){.consistency = NODE_STALE, .min_index = index}, NULL, &after);
    seen_watch(node, &confirmed);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_str_eq(stale.last, FOUND("1"));
    ck_assert_uint_eq(after.results, 0);
    ck_assert_uint_eq(confirmed.results, 0);
    cluster->held[leader][follower] = false;
    cluster_run(cluster, 5 * HEARTBEAT_MS);
    ck_assert_str_eq(stale.last, FOUND("2"));
    ck_assert_uint_eq(after.results, 1);
    ck_assert_uint_eq(confirmed.results, 1);
    ck_assert_str_eq(confirmed.last, FOUND("2"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(leaderless_node_ends_all_but_stale_watches) {
    struct cluster *cluster = cluster_create(3, 9);
    size_t leader = cluster_form(cluster);
    size_t alone = cluster_other(cluster, leader);
    cluster_run(cluster, HEARTBEAT_MS);
    struct seen seen = {0};
    struct seen stale = {0};
    seen_watch(cluster_node(cluster, alone), &seen);
    seen_watch_with(cluster_node(cluster, alone), GET("a"), (struct node_query){.consistency = NODE_STALE}, NULL, &stale);
    cluster_run(cluster, 2 * NODE_OUTAGE_MS);
    ck_assert_uint_eq(seen.ended, 0);
    cluster_set_around(cluster, cluster->lost, alone, true);
    cluster_run(cluster, NODE_OUTAGE_MS - 2 * HEARTBEAT_MS);
    ck_assert_uint_eq(seen.ended, 0);
    cluster_run(cluster, 2 * HEARTBEAT_MS + 2 * ELECTION_MS);
    ck_assert_int_eq(seen.problem.code, PROBLEM_NO_LEADER);
    ck_assert_uint_eq(stale.ended, 0);
    /* A new watch on that node is rejected like a query. */
    seen_watch_with(cluster_node(cluster, alone), GET("a"), (struct node_query){.wait.timeout_ms = 100}, NULL, &seen);
    cluster_run(cluster, 100);
    ck_assert_int_eq(seen.problem.code, PROBLEM_NO_LEADER);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_node_that_is_removed_ends_its_watches) {
    struct cluster *cluster = cluster_create(3, 21);
    size_t leader = cluster_form(cluster);
    size_t removed = cluster_other(cluster, leader);
    struct seen seen = {0};
    seen_watch(cluster_node(cluster, removed), &seen);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_uint_eq(seen.results, 1);
    cluster->held[leader][removed] = true;
    put(cluster, leader, PUT("a", "2"));
    client_await(members_by_id(cluster, leader, CHANGE_REMOVE, removed));
    cluster->held[leader][removed] = false;
    cluster_run(cluster, 20 * ELECTION_MS);
    ck_assert_int_eq(seen.problem.code, PROBLEM_NOT_READY);
    cluster_destroy(cluster);
}
END_TEST

/* The repair rolls the state back and applies the log again. Watchers do not see the intermediate states. */
START_TEST(results_are_resent_after_a_state_repair) {
    struct cluster *cluster;
    size_t leader = diverging_begin(&cluster, 3, 11);
    size_t wrong = cluster_other(cluster, leader);
    struct seen seen = {0};
    struct seen unharmed = {0};
    seen_watch(cluster_node(cluster, wrong), &seen);
    seen_watch_with(cluster_node(cluster, wrong), GET("n"), (struct node_query){0}, NULL, &unharmed);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_str_eq(seen.last, FOUND("1"));
    ck_assert_uint_eq(unharmed.results, 1);
    diverging_show(cluster, wrong, leader);
    ck_assert(cluster_run_until(cluster, diverging_one, 20 * HEARTBEAT_MS));
    raft_index index = cluster_status(cluster, wrong).applied_index;
    unsigned results = seen.results;
    ck_assert_uint_eq(node_watch_query_index(cluster_node(cluster, wrong), seen.ticket), 0);
    ck_assert(cluster_run_until(cluster, diverging_all_well, 20 * ELECTION_MS));
    wait_out_pause(cluster);
    ck_assert_uint_eq(seen.results, results + 1);
    ck_assert_uint_ge(seen.index, index);
    ck_assert_str_eq(seen.last, FOUND("1"));
    ck_assert_uint_eq(unharmed.results, 2);
    cluster_destroy(cluster);
}
END_TEST

/* A machine cannot know what changed before its state was read from a snapshot. */
START_TEST(query_always_runs_after_a_snapshot_is_installed) {
    counting_init();
    counting.may_have_changed = count_change_check;
    struct cluster *cluster = cluster_create(3, 12);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.machine = &counting;
        cluster->members[i].options.snapshot_entries = 10;
        cluster->members[i].options.cache_bytes = 0;
    }
    size_t leader = cluster_form(cluster);
    size_t behind = cluster_other(cluster, leader);
    struct seen seen = {0};
    put(cluster, leader, PUT("a", "1"));
    seen_watch(cluster_node(cluster, behind), &seen);
    cluster_run(cluster, 5 * HEARTBEAT_MS);
    ck_assert_str_eq(seen.last, FOUND("1"));
    unchanged = true;
    cluster_set_around(cluster, cluster->refused, behind, true);
    cluster_run(cluster, 2 * ELECTION_MS); /* After that, the leader no longer keeps the log for it. */
    put(cluster, leader, PUT("a", "2"));
    for (size_t i = 0; i < 100; i++) {
        put(cluster, leader, PUT("b", "1"));
    }
    cluster_set_around(cluster, cluster->refused, behind, false);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_gt(cluster_status(cluster, behind).snapshots_installed, 0);
    ck_assert_str_eq(seen.last, FOUND("2"));
    cluster_destroy(cluster);
}
END_TEST

static uint64_t slow_clock_us(void *context) {
    static uint64_t us;
    (void)context;
    return us += 4000;
}

START_TEST(expensive_queries_leave_time_to_others_and_each_has_its_turn) {
    enum { TOPICS = 20 };
    counting_init();
    struct cluster *cluster = cluster_create(1, 1);
    cluster->members[0].options.machine = &counting;
    cluster->members[0].clock_us = slow_clock_us;
    cluster_form(cluster);
    static struct seen seen[TOPICS];
    memset(seen, 0, sizeof seen);
    for (size_t i = 0; i < TOPICS; i++) {
        char query[64];
        snprintf(query, sizeof query, "{\"op\":\"list\",\"limit\":%zu}", i + 1);
        seen_watch_with(cluster_node(cluster, 0), query, (struct node_query){0}, NULL, &seen[i]);
    }
    cluster_run(cluster, 100);
    ck_assert_uint_eq(queries, TOPICS);
    put(cluster, 0, PUT("a", "1"));
    cluster_run(cluster, NODE_QUERY_WATCH_PAUSE_MS);
    ck_assert_uint_lt(queries, 2 * TOPICS);
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(queries, 2 * TOPICS);
    for (size_t i = 0; i < TOPICS; i++) {
        ck_assert_uint_eq(seen[i].results, 2);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(follower_with_a_full_disk_ends_even_stale_watches) {
    struct cluster *cluster = cluster_create(3, 9);
    size_t leader = cluster_form(cluster);
    struct node *full = cluster_node(cluster, cluster_other(cluster, leader));
    struct seen seen = {0};
    struct seen stale = {0};
    seen_watch(full, &seen);
    seen_watch_with(full, GET("a"), (struct node_query){.consistency = NODE_STALE}, NULL, &stale);
    cluster_run(cluster, HEARTBEAT_MS);
    node_room(full, &(struct storage_room){0});
    put(cluster, leader, PUT("a", "2"));
    cluster_run(cluster, NODE_OUTAGE_MS + HEARTBEAT_MS);
    ck_assert(seen.problem.code == PROBLEM_NOT_READY && stale.problem.code == PROBLEM_NOT_READY);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(watch_outlasts_an_election) {
    struct cluster *cluster = cluster_create(3, 9);
    size_t leader = cluster_form(cluster);
    struct seen seen = {0};
    seen_watch(cluster_node(cluster, cluster_other(cluster, leader)), &seen);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, leader);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert(seen.results == 1 && seen.ended == 0);
    cluster_destroy(cluster);
}
END_TEST

static void (*during_call)(struct member *member); /* Runs in the next call of a state machine; may be NULL. */

static bool on_call(void *context, struct member *member) {
    (void)context;
    void (*action)(struct member *) = during_call;
    during_call = NULL;
    if (action != NULL) {
        action(member);
    }
    return action != NULL;
}

static void remove_member(struct member *member) {
    struct cluster *cluster = member->cluster;
    assert_problem(client_await(members_by_id(cluster, cluster_leader(cluster), CHANGE_REMOVE, member->at)), PROBLEM_NONE,
                   false);
    cluster_run(cluster, 10 * ELECTION_MS);
}

static void distrust_member(struct member *member) {
    cluster_spoil_trust(member->node, 1);
}

START_TEST(result_is_dropped_if_the_node_is_removed_or_diverges_during_the_query) {
    struct cluster *cluster = cluster_create(3, 21);
    counting_init();
    cluster->on_call = on_call;
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = &counting;
    }
    const size_t follower = cluster_other(cluster, cluster_form(cluster));
    cluster_run(cluster, ELECTION_MS);
    cluster->members[follower].hold_long = true; /* Delays the repair. */
    struct seen seen = {0};
    during_call = _i == 0 ? remove_member : distrust_member;
    seen_watch(cluster_node(cluster, follower), &seen);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(during_call == NULL);
    ck_assert_uint_eq(queries, 1);
    ck_assert_uint_eq(seen.results, 0);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, follower_with_a_full_disk_ends_even_stale_watches);
    tcase_add_test(tcase, watch_outlasts_an_election);
    tcase_add_test(tcase, watch_sends_the_result_and_each_change);
    tcase_add_test(tcase, known_result_is_not_sent_again);
    tcase_add_test(tcase, equal_queries_are_read_once_for_all_and_not_too_often);
    tcase_add_test(tcase, query_is_skipped_if_the_machine_reports_no_change);
    tcase_add_test(tcase, paused_watcher_gets_the_newest_result_on_resume);
    tcase_add_test(tcase, paused_watcher_gets_the_result_that_was_sent_to_others);
    tcase_add_test(tcase, watchers_that_a_slice_does_not_reach_are_first_for_the_next_result);
    tcase_add_test(tcase, rejected_query_ends_its_watches);
    tcase_add_test(tcase, cancelled_watch_gets_no_more_callbacks);
    tcase_add_test(tcase, first_result_meets_the_requested_consistency);
    tcase_add_test(tcase, leaderless_node_ends_all_but_stale_watches);
    tcase_add_test(tcase, a_node_that_is_removed_ends_its_watches);
    tcase_add_test(tcase, results_are_resent_after_a_state_repair);
    tcase_add_test(tcase, query_always_runs_after_a_snapshot_is_installed);
    tcase_add_test(tcase, expensive_queries_leave_time_to_others_and_each_has_its_turn);
    tcase_add_loop_test(tcase, result_is_dropped_if_the_node_is_removed_or_diverges_during_the_query, 0, 2);
}

CHECK_MAIN(add_tests)
