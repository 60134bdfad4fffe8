/* The changes after which a service's watched query runs again. The watches are on a follower. */
#include "fixture.h"
#include "tests/support/check_main.h"

#define WATCH(reads) "{\"get\":[\"a\"],\"held\":true,\"reads\":" reads "}"
#define WATCH_A      WATCH("{\"keys\":[\"a\"]}")
#define LONG_PREFIX  "tenants/0123456789abcdef0123456789abcdef/rooms/"

struct watcher {
    uint64_t ticket;
    char result[128];
    raft_index index;
    enum problem_code end;
    bool was_quarantined;
};

static struct watcher first;
static struct watcher second;

static bool on_result(void *context, const struct node_query_result *update) {
    struct watcher *watcher = context;
    snprintf(watcher->result, sizeof watcher->result, "%.*s", (int)update->result.size, update->result.data);
    watcher->index = update->index;
    return true;
}

static void on_ended(void *context, const struct problem *problem) {
    struct watcher *watcher = context;
    watcher->end = problem->code;
    watcher->was_quarantined = strstr(problem->detail, "not run again") != NULL;
}

static void open_watch(struct watcher *watcher, const char *text, struct account_client *client, bool reads_keys) {
    struct buffer *body = buffer_copy(text, strlen(text));
    const struct node_query query = {
        .body = body, .query = {body->data, body->size}, .reads_keys = reads_keys, .wait = CLIENT_WAIT};
    const struct node_query_watcher callbacks = {
        .context = watcher, .client = client, .result = on_result, .ended = on_ended};
    *watcher = (struct watcher){.ticket = node_watch_query(cluster_node(cluster, follower), &query, NULL, &callbacks)};
    buffer_release(body);
    cluster_run(cluster, HEARTBEAT_MS);
}

static void add_watch(struct watcher *watcher, const char *text, struct account_client *client) {
    open_watch(watcher, text, client, false);
}

static uint64_t count_runs(void) {
    return cluster_status(cluster, follower).query_watch_reads;
}

static void change(const char *command) {
    assert_result(client_await(cluster_propose(cluster, follower, command)), "1");
    cluster_run(cluster, HEARTBEAT_MS);
}

static void finish_query(void) {
    release_queries();
    cluster_run(cluster, ELECTION_MS); /* Watches rest after a slow query. */
}

static const struct {
    const char *query;
    const char *command;
    bool runs;
} changes[] = {
    {WATCH("{\"keys\":[\"b\"]}"), STORE("b", "2"), true},
    {WATCH("{\"keys\":[\"b\"]}"), "{\"result\":1,\"delete\":[\"b\"]}", true},
    {WATCH("{\"keys\":[\"b\"]}"), STORE("bb", "2"), false},
    {WATCH("{\"keys\":[\"c\",\"\\u00e9\",\"c\"]}"), STORE("é", "2"), true},
    {WATCH("{\"prefixes\":[\"c\",\"b\"]}"), STORE("bb", "2"), true},
    {WATCH("{\"prefixes\":[\"\"]}"), STORE("z", "2"), true},
    {WATCH("{\"prefixes\":[\"" LONG_PREFIX "1/\"]}"), STORE(LONG_PREFIX "2/x", "2"), false},
    {WATCH("{\"count\":true}"), STORE("b", "2"), false},
    {WATCH("{\"count\":true}"), STORE("c", "2"), true},
    {WATCH("{}"), STORE("c", "2"), false},
    {READ, STORE("c", "2"), true},
    {READ, "{\"result\":1}", false},
    {WATCH("[]"), STORE("c", "2"), true},
    {WATCH("{\"keys\":\"b\"}"), STORE("c", "2"), true},
    {WATCH("{\"keys\":[\"b\",1]}"), STORE("c", "2"), true},
    {WATCH("{\"prefixes\":[\"b\",1]}"), STORE("c", "2"), true},
    {WATCH("{\"too_long\":\"*\"}"), STORE("c", "2"), true},
};

START_TEST(a_change_reruns_only_a_query_that_may_have_read_it) {
    change(STORE("b", "1"));
    add_watch(&first, expand_text(changes[_i].query, 1 << 16), NULL);
    ck_assert_ptr_nonnull(strstr(echo.request, "\"watched\":true"));
    change(changes[_i].command);
    ck_assert_uint_eq(count_runs(), changes[_i].runs ? 2 : 1);
}
END_TEST

START_TEST(a_change_during_the_query_counts_if_it_was_read) {
    echo.holds_queries = true;
    add_watch(&first, WATCH_A, NULL);
    change(_i == 0 ? STORE("a", "1") : STORE("b", "1"));
    finish_query();
    ck_assert_str_eq(first.result, _i == 0 ? FOUND("1") : MISSING);
    ck_assert_uint_eq(count_runs(), _i == 0 ? 2 : 1);
}
END_TEST

START_TEST(an_overflow_of_the_journal_hides_no_change) {
    cluster->members[follower].options.journal_changes = 2;
    cluster_restart(cluster, follower);
    cluster_run(cluster, ELECTION_MS);
    echo.holds_queries = _i == 1;
    add_watch(&first, WATCH_A, NULL);
    change("{\"result\":1,\"put\":{\"a\":1,\"b\":1,\"c\":1,\"d\":1}}");
    finish_query();
    ck_assert_ptr_nonnull(strstr(first.result, "[\"1\"]"));
}
END_TEST

START_TEST(any_change_reruns_a_query_within_30_s) {
    add_watch(&first, WATCH_A, NULL);
    cluster_run(cluster, 60000);
    change(STORE("b", "1"));
    ck_assert_uint_eq(count_runs(), 1);
    cluster_run(cluster, 29000);
    ck_assert_uint_eq(count_runs(), 2);
    cluster_run(cluster, 60000);
    ck_assert_uint_eq(count_runs(), 2);
}
END_TEST

START_TEST(a_changed_query_does_not_wait_for_the_rest_after_a_refresh) {
    add_watch(&first, WATCH("{}"), NULL);
    add_watch(&second, "{\"get\":[\"a\"],\"reads\":{\"keys\":[\"a\"]}}", NULL);
    change(STORE("a", "1"));
    echo.holds_queries = true;
    cluster_run(cluster, 12000);
    ck_assert(service_queries_is_running(cluster_node(cluster, follower)->service_queries));
    release_queries();
    change(STORE("a", "2"));
    ck_assert_str_eq(second.result, FOUND("2"));
}
END_TEST

/* Lets the held query that runs, or is due, take a second. */
static void run_slowly(void) {
    cluster_run(cluster, 1000);
    release_queries();
}

START_TEST(a_quick_query_does_not_wait_for_the_rest_of_a_slow_one) {
    add_watch(&first, WATCH_A, NULL);
    add_watch(&second, "{\"get\":[\"a\"]}", NULL);
    echo.holds_queries = true;
    change(STORE("a", "1"));
    run_slowly();
    change(STORE("a", "2"));
    ck_assert_str_eq(second.result, FOUND("2"));
    change(STORE("a", "3"));
    ck_assert_str_eq(second.result, FOUND("3"));
    cluster_run(cluster, 2500);
    ck_assert_str_eq(first.result, FOUND("1"));
    cluster_run(cluster, 1500);
    ck_assert_str_eq(first.result, FOUND("3"));
}
END_TEST

/* In run 0 the first query has been quick before. */
START_TEST(a_query_waits_for_other_slow_ones_only_if_it_is_slow_twice) {
    echo.holds_queries = _i == 1;
    add_watch(&first, WATCH_A, NULL);
    run_slowly();
    add_watch(&second, WATCH("{\"keys\":[\"a\",\"b\"]}"), NULL);
    for (size_t i = 0; i < 2; i++) {
        echo.holds_queries = true;
        change(i == 0 ? STORE("b", "1") : STORE("a", "1"));
        run_slowly();
    }
    change(STORE("a", "2"));
    cluster_run(cluster, 3000);
    ck_assert_ptr_nonnull(strstr(second.result, "[\"2\"]"));
    cluster_run(cluster, 2000);
    ck_assert_ptr_nonnull(strstr(first.result, _i == 0 ? "[\"2\"]" : "[\"1\"]"));
    cluster_run(cluster, 4000);
    ck_assert_ptr_nonnull(strstr(first.result, "[\"2\"]"));
}
END_TEST

/* In run 1 the query times out again. */
START_TEST(a_watch_ends_only_at_the_second_timeout_in_a_row) {
    add_watch(&first, WATCH_A, NULL);
    echo.holds_queries = true;
    change(STORE("a", "1"));
    cluster_run(cluster, RUNNER_DEADLINE_MS);
    ck_assert_int_eq(first.end, PROBLEM_NONE);
    echo.holds_queries = _i == 1;
    cluster_run(cluster, 3 * RUNNER_DEADLINE_MS);
    ck_assert_str_eq(first.result, _i == 0 ? FOUND("1") : MISSING);
    ck_assert_int_eq(first.end, _i == 0 ? PROBLEM_NONE : PROBLEM_INVALID_COMMAND);
    ck_assert(!first.was_quarantined);
}
END_TEST

START_TEST(a_watch_that_has_had_no_result_ends_at_the_first_timeout) {
    echo.holds_queries = true;
    add_watch(&first, WATCH_A, NULL);
    cluster_run(cluster, RUNNER_DEADLINE_MS);
    ck_assert_int_eq(first.end, PROBLEM_INVALID_COMMAND);
}
END_TEST

static void kill_process(void) {
    echo.is_killed = true;
}

static void kill_two_processes(void) {
    kill_process();
    echo.in_handler = kill_process;
}

/* A query fails once it has ended two processes. */
START_TEST(a_watch_ends_at_the_first_error_that_is_no_timeout) {
    add_watch(&first, WATCH_A, NULL);
    echo.holds_queries = true;
    change(STORE("a", "1"));
    echo.in_handler = kill_two_processes;
    finish_query();
    ck_assert_int_eq(first.end, PROBLEM_INVALID_COMMAND);
}
END_TEST

static void time_out_at_once(void) {
    echo.now_ms += RUNNER_DEADLINE_MS;
    echo.is_killed = true;
}

/* The node's own clock stands still during a turn. */
START_TEST(a_watch_survives_a_timeout_within_a_turn) {
    add_watch(&first, WATCH_A, NULL);
    echo.holds_queries = true;
    change(STORE("a", "1"));
    echo.in_handler = time_out_at_once;
    finish_query();
    cluster_run(cluster, RUNNER_DEADLINE_MS);
    ck_assert_int_eq(first.end, PROBLEM_NONE);
    ck_assert_uint_eq(count_runs(), 3);
    ck_assert_str_eq(first.result, FOUND("1"));
}
END_TEST

START_TEST(a_watch_survives_a_timeout_after_the_state_is_replaced) {
    add_watch(&first, WATCH_A, NULL);
    echo.holds_queries = true;
    cluster_node(cluster, follower)->applier.replaced++;
    change(STORE("a", "1"));
    cluster_run(cluster, RUNNER_DEADLINE_MS);
    finish_query();
    ck_assert_int_eq(first.end, PROBLEM_NONE);
    ck_assert_str_eq(first.result, FOUND("1"));
}
END_TEST

START_TEST(a_quick_run_after_a_timeout_ends_the_rest) {
    add_watch(&first, WATCH_A, NULL);
    echo.holds_queries = true;
    change(STORE("a", "1"));
    cluster_run(cluster, RUNNER_DEADLINE_MS);
    echo.holds_queries = false;
    cluster_run(cluster, 2000);
    change(STORE("a", "2"));
    ck_assert_str_eq(first.result, FOUND("2"));
}
END_TEST

START_TEST(a_new_process_reruns_all_queries) {
    add_watch(&first, WATCH_A, NULL);
    runner_clear(&cluster_node(cluster, follower)->service_program->runner);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_uint_eq(count_runs(), 2);
}
END_TEST

START_TEST(a_watch_that_joins_during_a_run_gets_no_older_result) {
    echo.holds_queries = true;
    add_watch(&first, WATCH_A, NULL);
    change(STORE("b", "1"));
    add_watch(&second, WATCH_A, NULL);
    finish_query();
    ck_assert_ptr_nonnull(strstr(second.result, "\"count\":1"));
}
END_TEST

START_TEST(a_topic_may_lose_its_last_watch_during_a_run) {
    echo.holds_queries = true;
    add_watch(&first, WATCH_A, NULL);
    node_cancel(cluster_node(cluster, follower), first.ticket);
    cluster_settle(cluster);
    add_watch(&second, "{\"result\":2}", NULL);
    finish_query();
    ck_assert_str_eq(first.result, "");
    ck_assert_str_eq(second.result, "2");
}
END_TEST

START_TEST(a_watch_goes_before_the_next_query_of_a_client) {
    hold_query(follower);
    add_watch(&first, "{\"result\":2}", NULL);
    struct client *next = QUERY(cluster, follower, .text = "{\"result\":3}");
    cluster_settle(cluster);
    release_queries();
    assert_result(next, "3");
    ck_assert_str_eq(first.result, "2");
    ck_assert_ptr_nonnull(strstr(echo.request, "{\"result\":3}"));
}
END_TEST

static void run_standby(void) {
    struct node *node = cluster_node(cluster, leader);
    ck_assert(node_is_busy(node));
    node_turn(node, node->now_ms);
    ck_assert_uint_eq(count_runs(), 0);
}

static void run_standby_in_next_handler(void) {
    echo.in_handler = run_standby;
}

START_TEST(a_watch_that_goes_first_still_waits_for_a_long_command) {
    follower = leader;
    hold_query(leader);
    add_watch(&first, "{\"result\":2}", NULL);
    struct client *command = send_commands(STORE("a", "1"), NULL);
    echo.in_handler = run_standby_in_next_handler;
    finish_query();
    assert_result(command, "1");
    ck_assert_str_eq(first.result, "2");
}
END_TEST

START_TEST(a_query_of_the_keys_overtakes_one_of_the_program) {
    change(STORE("a", "7"));
    hold_query(follower);
    struct client *client = client_new(cluster, follower);
    const struct node_query query = {.query = json_span_of(GET("a")), .reads_keys = true, .wait = CLIENT_WAIT};
    client->ticket = node_query(cluster_node(cluster, follower), &query, client_queried, client);
    ck_assert_int_eq(client_await(client)->problem.code, PROBLEM_NONE);
    ck_assert(queries_is_pending(cluster_node(cluster, follower)));
    ck_assert_ptr_nonnull(strstr(client->lines[0].text, "\"value\":7"));
}
END_TEST

START_TEST(a_watch_of_the_keys_overtakes_one_of_the_program) {
    echo.holds_queries = true;
    add_watch(&first, WATCH_A, NULL);
    open_watch(&second, GET("b"), NULL, true);
    change(STORE("b", "7"));
    ck_assert_ptr_nonnull(strstr(second.result, "\"value\":7"));
    ck_assert_str_eq(first.result, "");
    finish_query();
    ck_assert_str_eq(first.result, MISSING);
    ck_assert_uint_eq(count_runs(), 3);
}
END_TEST

START_TEST(the_reads_are_charged_to_a_client_for_as_long_as_it_watches) {
    struct account account = {.size = 100 * 1024 * 1024};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    add_watch(&first, WATCH_A, client);
    ck_assert_uint_gt(account_held(client), 0);
    add_watch(&second, WATCH_A, NULL);
    node_cancel(cluster_node(cluster, follower), first.ticket);
    ck_assert_uint_eq(account_held(client), 0);
    account_remove_client(client);
    change(STORE("a", "1"));
    ck_assert_str_eq(second.result, FOUND("1"));
}
END_TEST

static void hold_next_query(void) {
    echo.holds_queries = true;
}

START_TEST(a_watch_that_joins_during_a_failing_run_gets_neither_its_error_nor_its_reads) {
    static const char query[] = "{\"refused\":\"no\",\"held\":true,\"reads\":{\"keys\":[\"a\"]}}";
    struct account account = {.size = 1 << 20};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    echo.holds_queries = true;
    add_watch(&first, query, NULL);
    change(STORE("a", "1"));
    add_watch(&second, query, client);
    echo.in_handler = hold_next_query;
    release_queries();
    ck_assert_int_eq(first.end, PROBLEM_INVALID_COMMAND);
    ck_assert_int_eq(second.end, PROBLEM_NONE);
    ck_assert_uint_eq(account_held(client), 0);
    node_cancel(cluster_node(cluster, follower), second.ticket);
    account_remove_client(client);
}
END_TEST

START_TEST(any_change_reruns_a_query_whose_client_has_no_memory_for_the_reads) {
    struct account account = {.size = 1 << 20};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    struct charge request = charge_open(client, CHARGE_REQUEST);
    charge_set(&request, account.size);
    add_watch(&first, WATCH_A, client);
    change(STORE("b", "1"));
    ck_assert_uint_eq(count_runs(), 2);
    node_cancel(cluster_node(cluster, follower), first.ticket);
    charge_close(&request);
    account_remove_client(client);
}
END_TEST

START_TEST(a_large_result_waits_until_the_client_has_read_its_responses) {
    struct account account = {.size = 1 << 20};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    struct charge unread = charge_open(client, CHARGE_RESPONSE);
    charge_set(&unread, account.size);
    add_watch(&first, expand_text("{\"result\":\"*\"}", ACCOUNT_TINY_BYTES), client);
    ck_assert_str_eq(first.result, "");
    charge_close(&unread);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_str_eq(first.result, expand_text("\"*", sizeof first.result - 2));
    node_cancel(cluster_node(cluster, follower), first.ticket);
    account_remove_client(client);
}
END_TEST

/* -- Many queries of one operation -- */

enum { RANKS = 8 };

static struct watcher ranks[RANKS];

/* Watches different queries, each of which reports the key "a" and one of its own. */
static void watch_ranks(size_t count) {
    for (size_t i = 0; i < count; i++) {
        char query[128];
        snprintf(query, sizeof query,
                 "{\"op\":\"rank\",\"get\":[\"a\"],\"held\":true,\"reads\":{\"keys\":[\"a\",\"%zu\"]}}", i);
        add_watch(&ranks[i], query, NULL);
    }
    echo.holds_queries = true;
}

static void await_run(void) {
    for (unsigned waited_ms = 0; !queries_is_pending(cluster_node(cluster, follower)); waited_ms++) {
        ck_assert_uint_lt(waited_ms, 10000);
        cluster_run(cluster, 1);
    }
}

/* Lets the next held query end after `duration_ms` more. */
static void finish_run(uint32_t duration_ms) {
    await_run();
    cluster_run(cluster, duration_ms);
    echo.in_handler = hold_next_query;
    release_queries();
}

static void open_and_close_watch(void) {
    add_watch(&second, "{\"result\":2}", NULL);
    ck_assert_str_eq(second.result, "2");
    node_cancel(cluster_node(cluster, follower), second.ticket);
}

/* In run 0 a new watch overtakes each rest. In run 1 a watch of the keys overtakes each query. */
START_TEST(a_watch_that_overtakes_others_does_not_cost_them_their_turn) {
    watch_ranks(RANKS);
    if (_i == 1) {
        open_watch(&second, GET("a"), NULL, true);
    }
    change(STORE("a", "1"));
    for (size_t i = 0; i < RANKS; i++) {
        await_run();
        change(i % 2 == 0 ? STORE("a", "2") : STORE("a", "3"));
        finish_run(1);
        if (_i == 0) {
            open_and_close_watch();
        }
    }
    for (size_t i = 0; i < RANKS; i++) {
        ck_assert_msg(strcmp(ranks[i].result, MISSING) != 0, "query %zu has not run again", i);
    }
}
END_TEST

START_TEST(a_query_of_a_client_goes_before_the_next_watch) {
    echo.holds_queries = true;
    watch_ranks(2);
    struct client *query = QUERY(cluster, follower, .text = "{\"result\":3}");
    finish_run(HEARTBEAT_MS);
    assert_result(query, "3");
    ck_assert_str_eq(ranks[1].result, "");
}
END_TEST

static void restart_program(void) {
    runner_clear(&cluster_node(cluster, follower)->service_program->runner);
}

/* In run 0 the refreshes follow a new process, in run 1 an unrelated change. */
START_TEST(a_refresh_delays_the_next_one) {
    watch_ranks(RANKS);
    if (_i == 0) {
        restart_program();
    } else {
        change(STORE("b", "1"));
        cluster_run(cluster, 9000);
    }
    for (size_t i = 1; i <= RANKS; i++) {
        finish_run(2000);
        cluster_run(cluster, 5900);
        ck_assert_uint_eq(count_runs(), RANKS + i);
    }
}
END_TEST

START_TEST(watches_that_end_during_a_sweep_hide_no_refresh) {
    watch_ranks(RANKS);
    restart_program();
    finish_run(100);
    node_cancel(cluster_node(cluster, follower), ranks[1].ticket);
    node_cancel(cluster_node(cluster, follower), ranks[2].ticket);
    cluster_settle(cluster);
    ck_assert_uint_eq(cluster_node(cluster, follower)->query_watches->pacing.unswept, RANKS - 2);
    echo.holds_queries = false;
    cluster_run(cluster, 310);
    ck_assert_uint_eq(count_runs(), RANKS + RANKS - 2);
}
END_TEST

START_TEST(a_refresh_is_repeated_until_its_result_is_sent) {
    struct account account = {.size = 1 << 20};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    struct charge unread = charge_open(client, CHARGE_RESPONSE);
    add_watch(&first, WATCH("{}"), client);
    change(expand_text(STORE("a", "\"*\""), ACCOUNT_TINY_BYTES));
    charge_set(&unread, account.size);
    cluster_run(cluster, 11000);
    ck_assert_str_eq(first.result, MISSING);
    charge_close(&unread);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_str_ne(first.result, MISSING);
    node_cancel(cluster_node(cluster, follower), first.ticket);
    account_remove_client(client);
}
END_TEST

/* Each query of a client outlasts both rests. */
START_TEST(refreshes_and_changed_queries_take_turns_in_a_busy_program) {
    add_watch(&first, WATCH("{\"keys\":[\"b\"]}"), NULL);
    watch_ranks(RANKS);
    restart_program();
    await_run();
    for (size_t i = 0; i < RANKS; i++) {
        ck_assert(cluster_node(cluster, follower)->query_watches->run.is_refresh == (i % 2 == 0));
        struct client *query = QUERY(cluster, follower, .text = HELD_READ);
        finish_run(HEARTBEAT_MS);
        change(i % 2 == 0 ? STORE("b", "1") : STORE("b", "2"));
        finish_run(4 * HEARTBEAT_MS);
        ck_assert_uint_eq(query->answers, 1);
    }
}
END_TEST

static uint32_t handler_ms;

static void spend_time(void) {
    echo.now_ms += handler_ms;
}

/* Lets the next handler take this long within a turn. */
static void delay_next_handler(uint32_t duration_ms) {
    handler_ms = duration_ms;
    echo.in_handler = spend_time;
}

START_TEST(a_refresh_within_a_turn_delays_the_next_one) {
    watch_ranks(RANKS);
    restart_program();
    finish_run(100);
    echo.holds_queries = false;
    delay_next_handler(100);
    cluster_run(cluster, 590);
    ck_assert_uint_eq(count_runs(), RANKS + 2);
    cluster_run(cluster, 20);
    ck_assert_uint_eq(count_runs(), RANKS + RANKS);
}
END_TEST

START_TEST(new_watches_do_not_extend_a_rest) {
    add_watch(&first, WATCH_A, NULL);
    for (size_t i = 0; i < 10; i++) {
        delay_next_handler(HEARTBEAT_MS);
        open_and_close_watch();
        if (i == 0) {
            change(STORE("a", "1"));
            ck_assert_str_eq(first.result, MISSING);
        }
    }
    ck_assert_str_eq(first.result, FOUND("1"));
}
END_TEST

START_TEST(a_stall_within_a_round_earns_only_a_short_rest) {
    delay_next_handler(3000);
    add_watch(&first, WATCH_A, NULL);
    change(STORE("a", "1"));
    cluster_run(cluster, 1000);
    ck_assert_str_eq(first.result, FOUND("1"));
}
END_TEST

/* Declares the operation, and returns its delays of watches. */
static const struct operation_incidents *declare_rank(void) {
    struct operation_stats *stats = node_get_operation_stats(cluster_node(cluster, follower));
    operation_stats_declare(stats, json_span_of("{\"operations\":{\"queries\":[{\"op\":\"rank\"}]}}"));
    return &stats->rows[0].incidents[OPERATION_WATCH_DELAYS];
}

/* Each change is made twice. */
static const struct {
    size_t queries;
    const char *command;
    size_t runs;
    uint32_t run_ms;
    uint64_t incidents;
} laps[] = {
    {5, STORE("a", "1"), 5, 100, 2},
    {5, STORE("a", "1"), 5, 99, 0},
    {RANKS, STORE("a", "1"), RANKS, 100, 2},
    {2, STORE("a", "1"), 2, 300, 0},
    {RANKS, "{\"result\":1,\"put\":{\"2\":1,\"5\":1}}", 2, 200, 0},
};

START_TEST(quick_queries_that_take_long_in_one_lap_are_an_incident) {
    const struct operation_incidents *delays = declare_rank();
    watch_ranks(laps[_i].queries);
    for (size_t i = 0; i < 2 * laps[_i].runs; i++) {
        if (i % laps[_i].runs == 0) {
            client_await(cluster_propose(cluster, follower, laps[_i].command));
        }
        finish_run(laps[_i].run_ms);
    }
    ck_assert_uint_eq(delays->count, laps[_i].incidents);
    ck_assert_str_eq(delays->message, delays->count > 0 ? "5 of its watched queries took 500 ms together" : "");
}
END_TEST

START_TEST(new_watches_hide_no_incident) {
    const struct operation_incidents *delays = declare_rank();
    watch_ranks(RANKS);
    change(STORE("a", "1"));
    for (size_t i = 0; i < RANKS; i++) {
        finish_run(100);
        open_and_close_watch();
    }
    ck_assert_uint_eq(delays->count, 1);
}
END_TEST

START_TEST(first_results_are_no_incident) {
    const struct operation_incidents *delays = declare_rank();
    echo.holds_queries = true;
    watch_ranks(RANKS);
    for (size_t i = 0; i < RANKS; i++) {
        finish_run(200);
    }
    ck_assert_uint_eq(delays->count, 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_change_reruns_only_a_query_that_may_have_read_it, 0, sizeof changes / sizeof *changes);
    tcase_add_loop_test(tcase, a_change_during_the_query_counts_if_it_was_read, 0, 2);
    tcase_add_loop_test(tcase, an_overflow_of_the_journal_hides_no_change, 0, 2);
    tcase_add_test(tcase, any_change_reruns_a_query_within_30_s);
    tcase_add_test(tcase, a_changed_query_does_not_wait_for_the_rest_after_a_refresh);
    tcase_add_test(tcase, a_quick_query_does_not_wait_for_the_rest_of_a_slow_one);
    tcase_add_loop_test(tcase, a_query_waits_for_other_slow_ones_only_if_it_is_slow_twice, 0, 2);
    tcase_add_loop_test(tcase, a_watch_ends_only_at_the_second_timeout_in_a_row, 0, 2);
    tcase_add_test(tcase, a_watch_that_has_had_no_result_ends_at_the_first_timeout);
    tcase_add_test(tcase, a_watch_ends_at_the_first_error_that_is_no_timeout);
    tcase_add_test(tcase, a_watch_survives_a_timeout_within_a_turn);
    tcase_add_test(tcase, a_watch_survives_a_timeout_after_the_state_is_replaced);
    tcase_add_test(tcase, a_quick_run_after_a_timeout_ends_the_rest);
    tcase_add_test(tcase, a_new_process_reruns_all_queries);
    tcase_add_test(tcase, a_watch_that_joins_during_a_run_gets_no_older_result);
    tcase_add_test(tcase, a_topic_may_lose_its_last_watch_during_a_run);
    tcase_add_test(tcase, a_watch_goes_before_the_next_query_of_a_client);
    tcase_add_test(tcase, a_watch_that_goes_first_still_waits_for_a_long_command);
    tcase_add_test(tcase, a_query_of_the_keys_overtakes_one_of_the_program);
    tcase_add_test(tcase, a_watch_of_the_keys_overtakes_one_of_the_program);
    tcase_add_test(tcase, the_reads_are_charged_to_a_client_for_as_long_as_it_watches);
    tcase_add_test(tcase, a_watch_that_joins_during_a_failing_run_gets_neither_its_error_nor_its_reads);
    tcase_add_test(tcase, any_change_reruns_a_query_whose_client_has_no_memory_for_the_reads);
    tcase_add_test(tcase, a_large_result_waits_until_the_client_has_read_its_responses);
    tcase_add_loop_test(tcase, a_watch_that_overtakes_others_does_not_cost_them_their_turn, 0, 2);
    tcase_add_test(tcase, a_query_of_a_client_goes_before_the_next_watch);
    tcase_add_loop_test(tcase, a_refresh_delays_the_next_one, 0, 2);
    tcase_add_test(tcase, watches_that_end_during_a_sweep_hide_no_refresh);
    tcase_add_test(tcase, a_refresh_is_repeated_until_its_result_is_sent);
    tcase_add_test(tcase, refreshes_and_changed_queries_take_turns_in_a_busy_program);
    tcase_add_test(tcase, a_refresh_within_a_turn_delays_the_next_one);
    tcase_add_test(tcase, new_watches_do_not_extend_a_rest);
    tcase_add_test(tcase, a_stall_within_a_round_earns_only_a_short_rest);
    tcase_add_loop_test(tcase, quick_queries_that_take_long_in_one_lap_are_an_incident, 0, sizeof laps / sizeof *laps);
    tcase_add_test(tcase, new_watches_hide_no_incident);
    tcase_add_test(tcase, first_results_are_no_incident);
}

CHECK_MAIN(add_tests)
