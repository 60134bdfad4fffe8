#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_diverging.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/support/check_main.h"

/* The map, counting how often it is asked. */
static struct machine counting;
static unsigned queries;
static unsigned questions;
static bool unchanged; /* What it says of changes. */
static uint64_t since; /* Of the last question. */

static enum machine_verdict count_query(const void *state, const char *query, size_t size, struct machine_output result) {
    queries++;
    return machine_hashmap()->query(state, query, size, result);
}

static bool count_question(const void *state, const char *query, size_t size, uint64_t index) {
    (void)state;
    ck_assert_int_eq(strncmp(query, "{\"op\":", 6), 0);
    ck_assert_uint_gt(size, 6);
    questions++;
    since = index;
    return !unchanged;
}

static void counting_init(void) {
    counting = *machine_hashmap();
    counting.query = count_query;
    counting.may_have_changed = NULL;
    queries = questions = 0;
    unchanged = false;
}

/* A watcher that keeps what it is told, and has room for `room` results more. */
struct seen {
    struct node *node;
    uint64_t ticket;
    size_t room;
    unsigned known;
    unsigned results;
    unsigned ended;
    raft_index index;
    char last[128];
    struct sessions_hash hash;
    struct problem problem;
    bool cancel;      /* At the next result. */
    struct seen *add; /* To be begun at the next result. */
};

static void seen_watch(struct node *node, struct seen *seen);

static void known(void *context, raft_index index) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->known + seen->results + seen->ended, 0);
    seen->known++;
    seen->index = index;
}

static bool result(void *context, const struct node_query_result *told) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->ended, 0);
    ck_assert_uint_gt(seen->room, 0);
    ck_assert_uint_ge(told->index, seen->index);
    ck_assert_uint_eq(told->index, seen->node->applier.applied.index);
    ck_assert_uint_eq(told->term, seen->node->applier.applied.term);
    ck_assert(sessions_hash_equal(told->hash, sessions_hash_of(told->result)));
    seen->results++;
    seen->index = told->index;
    seen->hash = told->hash;
    snprintf(seen->last, sizeof seen->last, "%.*s", (int)told->result.size, told->result.data);
    if (seen->cancel) {
        node_cancel(seen->node, seen->ticket);
    }
    if (seen->add != NULL) {
        seen_watch(seen->node, seen->add);
        seen->add = NULL;
    }
    return --seen->room > 0;
}

static void ended(void *context, const struct problem *problem) {
    struct seen *seen = context;
    ck_assert_uint_eq(seen->ended, 0);
    seen->ended++;
    seen->problem = *problem;
}

static void seen_watch_with(struct node *node, const char *text, struct node_query query, const struct sessions_hash *hash,
                            struct seen *seen) {
    const struct node_query_watcher watcher = {.context = seen, .known = known, .result = result, .ended = ended};
    query.body = buffer_copy(text, strlen(text));
    query.query = (struct json_span){query.body->data, query.body->size};
    query.wait = (struct node_wait){query.wait.timeout_ms == 0 ? NODE_TIMEOUT_DEFAULT_MS : query.wait.timeout_ms, true};
    *seen = (struct seen){
        .node = node, .room = seen->room == 0 ? SIZE_MAX : seen->room, .cancel = seen->cancel, .add = seen->add};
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

static void pause_over(struct cluster *cluster) {
    cluster_run(cluster, NODE_QUERY_WATCH_PAUSE_MS);
}

/* A node alone, with the map that counts. */
static struct cluster *begin(void) {
    counting_init();
    struct cluster *cluster = cluster_create(1, 1);
    cluster->members[0].options.machine = &counting;
    cluster_form(cluster);
    return cluster;
}

START_TEST(the_result_then_each_other_one) {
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
    pause_over(cluster);
    ck_assert_uint_eq(seen.results, 1);
    ck_assert_uint_eq(seen.index, index);
    ck_assert_uint_eq(node_watch_query_index(node, seen.ticket), last);
    index = put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
    ck_assert_uint_eq(seen.results, 2);
    ck_assert_uint_eq(seen.index, index);
    ck_assert_str_eq(seen.last, FOUND("2"));
    cluster_destroy(cluster);
    ck_assert_int_eq(seen.problem.code, PROBLEM_SHUTTING_DOWN);
}
END_TEST

START_TEST(who_knows_the_result_is_told_only_another_one) {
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
    pause_over(cluster);
    ck_assert_uint_eq(back.known, 1);
    ck_assert_uint_eq(back.index, index);
    ck_assert_uint_eq(back.results, 0);
    put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
    ck_assert_uint_eq(back.results, 1);
    ck_assert_str_eq(back.last, FOUND("2"));
    /* Who comes with an older one is told at once. */
    node_cancel(node, back.ticket);
    seen_watch_with(node, GET("a"), (struct node_query){0}, &old, &back);
    pause_over(cluster);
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
    /* Ten changes within the pause, then silence: the last is told. */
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
    /* While nothing happens nothing is read. */
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(queries, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_machine_that_knows_of_no_change_is_not_asked_for_the_result) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen seen = {0};
    counting.may_have_changed = count_question;
    raft_index index = put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &seen);
    pause_over(cluster);
    ck_assert_uint_eq(queries, 1);
    ck_assert_uint_eq(questions, 0);
    unchanged = true;
    raft_index other = put(cluster, 0, PUT("b", "1"));
    pause_over(cluster);
    ck_assert_uint_eq(questions, 1);
    ck_assert_uint_eq(since, index);
    ck_assert_uint_eq(queries, 1);
    ck_assert_uint_eq(node_watch_query_index(node, seen.ticket), other);
    unchanged = false;
    put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
    ck_assert_uint_eq(since, other);
    ck_assert_str_eq(seen.last, FOUND("2"));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(without_room_it_hears_the_newest_later) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen seen = {.room = 1};
    put(cluster, 0, PUT("a", "1"));
    seen_watch(node, &seen);
    pause_over(cluster);
    unsigned before = queries;
    put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
    put(cluster, 0, PUT("a", "3"));
    pause_over(cluster);
    /* Nobody has room, so nothing is read. */
    ck_assert_uint_eq(queries, before);
    ck_assert_uint_eq(seen.results, 1);
    seen.room = 1;
    node_watch_query_resume(node, seen.ticket);
    cluster_settle(cluster);
    ck_assert_uint_eq(seen.results, 2);
    ck_assert_str_eq(seen.last, FOUND("3"));
    /* Read for another meanwhile, and the same as told: nothing to say. */
    seen.room = 5;
    node_watch_query_resume(node, seen.ticket);
    node_watch_query_resume(node, seen.ticket);
    node_watch_query_resume(node, 12345);
    pause_over(cluster);
    ck_assert_uint_eq(seen.results, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(what_was_read_for_others_is_not_lost_on_who_had_no_room) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen slow = {.room = 1};
    struct seen quick = {0};
    seen_watch(node, &slow);
    seen_watch(node, &quick);
    pause_over(cluster);
    put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
    ck_assert_uint_eq(quick.results, 2);
    ck_assert_uint_eq(slow.results, 1);
    slow.room = 1;
    node_watch_query_resume(node, slow.ticket);
    pause_over(cluster);
    ck_assert_str_eq(slow.last, FOUND("2"));
    ck_assert_uint_eq(quick.results, 2);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(a_query_that_is_refused_ends_its_watches) {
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

START_TEST(cancelled_at_any_time_it_hears_no_more) {
    struct cluster *cluster = begin();
    struct node *node = cluster_node(cluster, 0);
    struct seen gone[4] = {0};
    struct seen added = {0};
    gone[1].cancel = true; /* Inside the callback, */
    gone[2].room = 1;      /* while it has no room, */
    gone[3].add = &added;  /* after it has begun another one. */
    for (size_t i = 0; i < 4; i++) {
        seen_watch(node, &gone[i]);
    }
    node_cancel(node, gone[0].ticket); /* While it reads. */
    pause_over(cluster);
    node_cancel(node, gone[2].ticket);
    node_cancel(node, gone[3].ticket);
    put(cluster, 0, PUT("a", "2"));
    pause_over(cluster);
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

/* A follower that is behind must not tell what the watcher, or anybody, has seen to be over. */
START_TEST(the_first_result_is_as_new_as_asked_for) {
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

START_TEST(a_node_without_a_leader_ends_its_watches_but_for_those_that_take_what_is_stale) {
    struct cluster *cluster = cluster_create(3, 9);
    size_t leader = cluster_form(cluster);
    size_t alone = cluster_other(cluster, leader);
    cluster_run(cluster, HEARTBEAT_MS);
    struct seen seen = {0};
    struct seen stale = {0};
    seen_watch(cluster_node(cluster, alone), &seen);
    seen_watch_with(cluster_node(cluster, alone), GET("a"), (struct node_query){.consistency = NODE_STALE}, NULL, &stale);
    cluster_run(cluster, 2 * NODE_QUERY_WATCH_SILENT_MS);
    ck_assert_uint_eq(seen.ended, 0);
    cluster_set_around(cluster, cluster->lost, alone, true);
    cluster_run(cluster, NODE_QUERY_WATCH_SILENT_MS - 2 * HEARTBEAT_MS);
    ck_assert_uint_eq(seen.ended, 0);
    cluster_run(cluster, 2 * HEARTBEAT_MS + 2 * ELECTION_MS);
    ck_assert_int_eq(seen.problem.code, PROBLEM_NO_LEADER);
    ck_assert_uint_eq(stale.ended, 0);
    /* Whoever begins there is refused as a query is. */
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

/* Its state is replaced by an earlier one and applied once more: nobody sees that. */
START_TEST(a_state_that_differed_is_told_again_once_it_is_repaired) {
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
    pause_over(cluster);
    ck_assert_uint_eq(seen.results, results + 1);
    ck_assert_uint_ge(seen.index, index);
    ck_assert_str_eq(seen.last, FOUND("1"));
    ck_assert_uint_eq(unharmed.results, 2);
    cluster_destroy(cluster);
}
END_TEST

/* A machine cannot know what changed before its state was read from a snapshot. */
START_TEST(after_a_snapshot_took_the_states_place_the_machine_is_asked_whatever_it_says) {
    counting_init();
    counting.may_have_changed = count_question;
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
    cluster_run(cluster, 2 * ELECTION_MS); /* Then the log is kept for it no longer. */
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

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_result_then_each_other_one);
    tcase_add_test(tcase, who_knows_the_result_is_told_only_another_one);
    tcase_add_test(tcase, equal_queries_are_read_once_for_all_and_not_too_often);
    tcase_add_test(tcase, a_machine_that_knows_of_no_change_is_not_asked_for_the_result);
    tcase_add_test(tcase, without_room_it_hears_the_newest_later);
    tcase_add_test(tcase, what_was_read_for_others_is_not_lost_on_who_had_no_room);
    tcase_add_test(tcase, a_query_that_is_refused_ends_its_watches);
    tcase_add_test(tcase, cancelled_at_any_time_it_hears_no_more);
    tcase_add_test(tcase, the_first_result_is_as_new_as_asked_for);
    tcase_add_test(tcase, a_node_without_a_leader_ends_its_watches_but_for_those_that_take_what_is_stale);
    tcase_add_test(tcase, a_node_that_is_removed_ends_its_watches);
    tcase_add_test(tcase, a_state_that_differed_is_told_again_once_it_is_repaired);
    tcase_add_test(tcase, after_a_snapshot_took_the_states_place_the_machine_is_asked_whatever_it_says);
    tcase_add_test(tcase, expensive_queries_leave_time_to_others_and_each_has_its_turn);
}

CHECK_MAIN(add_tests)
