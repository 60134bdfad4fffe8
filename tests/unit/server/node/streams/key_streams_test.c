#include "server/node/streams/key_streams.h"

#include "server/base/work.h"
#include "server/common/account.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/server/cluster_diverging.h"
#include "tests/support/check_main.h"

#define DELETE(key) "{\"op\":\"delete\",\"key\":\"" key "\"}"

/* A client that records its events as text, and has space for `space` more. */
struct reader {
    struct account_client *client;
    struct node *node;
    uint64_t ticket;
    size_t space;
    struct json_writer log;
    struct key_position position;
    char last_key[16];
    enum problem_code ended;
};

static void store_position(struct reader *reader, const struct key_position *position) {
    reader->position = *position;
    if (position->copy == KEY_COPY_PARTIAL) {
        reader->position.last_key.data = memcpy(reader->last_key, position->last_key.data, position->last_key.size);
    }
}

static bool on_event(void *context, const struct key_event *event) {
    struct reader *reader = context;
    const struct key_entry *entry = &event->entry;
    char text[64];
    if (event->kind == KEY_EVENT_PUT) {
        snprintf(text, sizeof text, "%.*s=%.*s ", (int)entry->key.size, entry->key.data, (int)entry->value.size,
                 entry->value.data);
    } else if (event->kind == KEY_EVENT_DELETE) {
        snprintf(text, sizeof text, "-%.*s ", (int)entry->key.size, entry->key.data);
    } else {
        snprintf(text, sizeof text, "%s ", event->kind == KEY_EVENT_RESET ? "reset" : "synced");
    }
    json_write_bytes(&reader->log, text, strlen(text));
    store_position(reader, &event->position);
    ck_assert_uint_gt(reader->space, 0);
    return --reader->space > 0;
}

static void on_ended(void *context, const struct problem *problem, const struct key_position *position) {
    struct reader *reader = context;
    reader->ended = problem->code;
    store_position(reader, position);
}

/* Connects with the reader's last position. A key that ends with a slash is a prefix. */
static void connect_reader(struct reader *reader, struct cluster *cluster, size_t at, const char *key, size_t space) {
    const struct key_watch watch = {.key = json_span_of(key),
                                    .is_prefix = key[strlen(key) - 1] == '/',
                                    .position = reader->position,
                                    .consistency = NODE_STALE,
                                    .wait = {60 * ELECTION_MS, true}};
    if (reader->node != NULL) {
        node_cancel(reader->node, reader->ticket);
    }
    reader->node = cluster_node(cluster, at);
    reader->space = space;
    reader->ticket =
        node_watch_keys(reader->node, &watch, &(struct key_watcher){reader, reader->client, on_event, on_ended});
    cluster_run(cluster, HEARTBEAT_MS);
}

static void resume_reader(struct reader *reader, struct cluster *cluster) {
    reader->space = SIZE_MAX;
    node_watch_keys_resume(reader->node, reader->ticket);
    cluster_run(cluster, HEARTBEAT_MS);
}

/* Checks the events since the last call. */
static void expect_events(struct reader *reader, const char *expected) {
    json_write_bytes(&reader->log, "", 1);
    ck_assert_str_eq(reader->log.data, expected);
    json_writer_discard(&reader->log);
}

static void commit(struct cluster *cluster, const char *commands) {
    client_await(cluster_propose(cluster, cluster_leader(cluster), commands));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
}

static void commit_times(struct cluster *cluster, const char *command, int times) {
    for (int i = 0; i < times; i++) {
        client_await(cluster_propose(cluster, cluster_leader(cluster), command));
    }
    cluster_run(cluster, 2 * HEARTBEAT_MS);
}

/* Returns a cluster of three with the keys a/1 to a/3, and journals of 16 changes. */
static struct cluster *create_cluster(void) {
    struct cluster *cluster = cluster_create(3, 5);
    for (size_t i = 0; i < 3; i++) {
        cluster->members[i].options.journal_changes = 16;
        cluster->members[i].options.snapshot_entries = 10;
    }
    cluster_form(cluster);
    commit(cluster, PUT("a", "0") "\n" PUT("a/1", "1") "\n" PUT("a/2", "2") "\n" PUT("a/3", "3") "\n" PUT("a0", "0"));
    return cluster;
}

START_TEST(stream_lists_the_keys_and_then_their_changes) {
    struct cluster *cluster = create_cluster();
    struct reader prefix = {0};
    struct reader key = {0};
    connect_reader(&prefix, cluster, 0, "a/", SIZE_MAX);
    connect_reader(&key, cluster, 0, "a", SIZE_MAX);
    expect_events(&prefix, "reset a/1=1 a/2=2 a/3=3 synced ");
    commit(cluster, "{\"op\":\"txn\",\"then\":[" DELETE("a/1") "," PUT("b", "1") "," PUT("a/4", "4") "]}");
    expect_events(&prefix, "-a/1 a/4=4 synced ");
    commit(cluster, "{\"op\":\"set\",\"key\":\"a/2\",\"value\":5,\"ttl_ms\":60000}");
    commit(cluster, "{\"op\":\"touch\",\"key\":\"a/2\",\"ttl_ms\":1000}");
    expect_events(&prefix, "a/2=5 synced ");
    cluster_run(cluster, 2000);
    expect_events(&prefix, "-a/2 synced ");
    commit(cluster, DELETE("a"));
    expect_events(&prefix, "");
    expect_events(&key, "reset a=0 synced -a synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(paused_stream_gets_only_the_last_values) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a/", 2);
    commit(cluster, PUT("a/3", "4") "\n" DELETE("a/1") "\n" DELETE("a/2") "\n" PUT("a/3", "5") "\n" PUT("a/1", "6"));
    resume_reader(&reader, cluster);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=3 synced -a/2 a/3=5 a/1=6 synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(listing_reaches_synced_although_the_journal_overflows) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a/", 2);
    commit_times(cluster, PUT("a/3", "4"), 17);
    resume_reader(&reader, cluster);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=3 synced reset a/1=1 a/2=2 a/3=4 synced ");
    ck_assert_uint_eq(cluster_status(cluster, 0).key_stream_resets, 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(listing_continues_on_another_node) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a/", 3);
    commit(cluster, DELETE("a/1") "\n" PUT("a/3", "4") "\n" PUT("a/0", "5"));
    connect_reader(&reader, cluster, 1, "a/", SIZE_MAX);
    expect_events(&reader, "reset a/1=1 a/2=2 -a/1 a/0=5 a/3=4 synced ");
    connect_reader(&reader, cluster, 2, "a/", SIZE_MAX);
    expect_events(&reader, "synced ");
    cluster_destroy(cluster);
}
END_TEST

/* The journal keeps 16 changes. */
START_TEST(stream_continues_while_the_journal_has_all_changes) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a", SIZE_MAX);
    commit_times(cluster, PUT("b", "1"), 16 + _i);
    connect_reader(&reader, cluster, 1, "a", SIZE_MAX);
    expect_events(&reader, _i == 0 ? "reset a=0 synced synced " : "reset a=0 synced reset a=0 synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(writes_to_other_keys_do_not_touch_a_stream) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a/", SIZE_MAX);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=3 synced ");
    commit_times(cluster, PUT("a0", "1"), 40);
    ck_assert_ptr_null(reader.node->state_hold);
    commit(cluster, PUT("a/1", "7"));
    expect_events(&reader, "a/1=7 synced ");
    commit_times(cluster, PUT("a0", "1"), 40);
    reader.position = node_watch_keys_position(reader.node, reader.ticket);
    connect_reader(&reader, cluster, 1, "a/", SIZE_MAX);
    expect_events(&reader, "synced ");
    cluster_destroy(cluster);
}
END_TEST

static void ignore_drop(void *context, enum limit limit) {
    (void)context;
    (void)limit;
}

START_TEST(paused_stream_pays_for_the_values_that_it_keeps_alive) {
    struct cluster *cluster = create_cluster();
    struct account account = {.size = SIZE_MAX};
    struct reader reader = {.client = account_add_client(&account, ignore_drop, NULL)};
    connect_reader(&reader, cluster, 0, "a/", 2);
    ck_assert_uint_eq(account.used, 0);
    reader.node->replaced_bytes += 1 << 20; /* The node updates the charges in steps of this size. */
    commit(cluster, PUT("a/3", "5") "\n" PUT("a/1", "6"));
    ck_assert_uint_gt(account.used, 0);
    resume_reader(&reader, cluster);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=3 synced a/3=5 a/1=6 synced ");
    ck_assert(account.used == 0 && reader.node->state_hold == NULL);
    account_remove_client(reader.client);
    cluster_destroy(cluster);
}
END_TEST

/* Each short stream keeps one large value alive, and the paused one none. */
START_TEST(stream_does_not_pay_for_values_that_are_newer_than_its_view) {
    enum { VALUE_BYTES = 300000 };
    static char put[VALUE_BYTES + 64];
    struct cluster *cluster = create_cluster();
    struct account account = {.size = SIZE_MAX};
    struct reader reader = {.client = account_add_client(&account, ignore_drop, NULL)};
    struct reader brief = {0};
    snprintf(put, sizeof put, PUT("old", "\"%*s\""), VALUE_BYTES, "");
    commit(cluster, put);
    connect_reader(&reader, cluster, 0, "a/", 2);
    snprintf(put, sizeof put, PUT("new", "\"%*s\""), VALUE_BYTES, "");
    for (int i = 0; i < 5; i++) {
        connect_reader(&brief, cluster, 0, "a/", 1);
        commit(cluster, put);
    }
    ck_assert_uint_gt(reader.node->charged_bytes, 0);
    ck_assert_uint_lt(account.used, 1000);
    node_cancel(brief.node, brief.ticket);
    commit(cluster, DELETE("old"));
    commit_times(cluster, put, 4);
    ck_assert_uint_gt(account.used, VALUE_BYTES);
    json_writer_discard(&reader.log);
    json_writer_discard(&brief.log);
    cluster_destroy(cluster);
    account_remove_client(reader.client);
}
END_TEST

START_TEST(stream_that_fills_the_account_continues_with_newer_values) {
    static char put[1 << 20];
    struct cluster *cluster = create_cluster();
    struct account account = {.size = 500000};
    struct reader reader = {.client = account_add_client(&account, ignore_drop, NULL)};
    snprintf(put, sizeof put, PUT("other", "\"%*s\""), 600000, "");
    commit(cluster, put);
    connect_reader(&reader, cluster, 0, "a/", 2);
    commit(cluster, PUT("a/3", "4"));
    commit_times(cluster, put, 2);
    ck_assert_uint_eq(account.used, 0);
    resume_reader(&reader, cluster);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=4 synced ");
    account_remove_client(reader.client);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(streams_pay_once_for_the_values_that_they_share) {
    struct cluster *cluster = create_cluster();
    struct account account = {.size = SIZE_MAX};
    struct reader first = {.client = account_add_client(&account, ignore_drop, NULL)};
    struct reader second = {.client = first.client};
    connect_reader(&first, cluster, 0, "a/", 2);
    connect_reader(&second, cluster, 0, "a/", 2);
    first.node->replaced_bytes += 1 << 20;
    commit(cluster, PUT("a/3", "5"));
    ck_assert_uint_eq(account.used, first.node->options.machine->size(first.node->applier.state));
    json_writer_discard(&first.log);
    json_writer_discard(&second.log);
    cluster_destroy(cluster);
    account_remove_client(first.client);
}
END_TEST

START_TEST(stalled_streams_but_the_oldest_continue_with_newer_values) {
    const bool has_stalled = _i == 1;
    struct cluster *cluster = create_cluster();
    struct account account = {.size = has_stalled ? 4 << 20 : 16 << 20};
    struct reader first = {.client = account_add_client(&account, ignore_drop, NULL)};
    struct reader second = {.client = first.client};
    connect_reader(&first, cluster, 0, "a/", 2);
    commit(cluster, PUT("a/3", "4"));
    connect_reader(&second, cluster, 0, "a/", 2);
    first.node->replaced_bytes += 1 << 20;
    commit(cluster, PUT("a/3", "5") "\n" PUT("a/1", "6"));
    resume_reader(&first, cluster);
    resume_reader(&second, cluster);
    expect_events(&first, "reset a/1=1 a/2=2 a/3=3 synced a/3=5 a/1=6 synced ");
    expect_events(&second, has_stalled ? "reset a/1=1 a/1=6 a/2=2 a/3=5 synced "
                                       : "reset a/1=1 a/2=2 a/3=4 synced a/3=5 a/1=6 synced ");
    ck_assert(account.used == 0 && first.node->state_hold == NULL);
    account_remove_client(first.client);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(writes_to_other_keys_do_not_reset_a_stalled_stream) {
    struct cluster *cluster = create_cluster();
    struct account account = {.size = 4 << 20};
    struct reader first = {.client = account_add_client(&account, ignore_drop, NULL)};
    struct reader second = {.client = first.client};
    connect_reader(&first, cluster, 0, "a/", 2);
    commit(cluster, PUT("b", "1"));
    connect_reader(&second, cluster, 0, "a/", 2 + 2 * (size_t)_i); /* Pauses after the first key, or the last. */
    first.node->replaced_bytes += 1 << 20;
    commit_times(cluster, PUT("b", "2"), 40);
    resume_reader(&first, cluster);
    ck_assert_ptr_null(second.node->state_hold);
    resume_reader(&second, cluster);
    expect_events(&first, "reset a/1=1 a/2=2 a/3=3 synced ");
    expect_events(&second, "reset a/1=1 a/2=2 a/3=3 synced ");
    account_remove_client(first.client);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(lagging_node_waits_for_the_position_and_resets_after_a_snapshot) {
    struct cluster *cluster = create_cluster();
    size_t leader = cluster_leader(cluster);
    size_t behind = cluster_other(cluster, leader);
    struct reader open = {0};
    struct reader moved = {0};
    connect_reader(&open, cluster, behind, "a/", 2);
    cluster_set_around(cluster, cluster->refused, behind, true);
    cluster_run(cluster, 2 * ELECTION_MS); /* After that, the leader no longer keeps the log for it. */
    commit(cluster, DELETE("a/1"));
    commit_times(cluster, PUT("a", "1"), 100);
    connect_reader(&moved, cluster, leader, "a", SIZE_MAX);
    connect_reader(&moved, cluster, behind, "a", SIZE_MAX);
    expect_events(&moved, "reset a=1 synced ");
    cluster_set_around(cluster, cluster->refused, behind, false);
    cluster_run(cluster, 10 * ELECTION_MS);
    ck_assert_uint_gt(cluster_status(cluster, behind).snapshots_installed, 0);
    expect_events(&moved, "synced ");
    resume_reader(&open, cluster);
    commit(cluster, DELETE("a/2"));
    expect_events(&open, "reset a/1=1 reset a/2=2 a/3=3 synced -a/2 synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(copy_from_a_diverged_state_is_reset) {
    struct cluster *cluster;
    size_t leader = diverging_begin(&cluster, 3, 11);
    size_t wrong = cluster_other(cluster, leader);
    struct reader reader = {0};
    connect_reader(&reader, cluster, wrong, "a", SIZE_MAX);
    diverging_show(cluster, wrong, leader);
    ck_assert(cluster_run_until(cluster, diverging_one, 20 * HEARTBEAT_MS));
    ck_assert_int_eq(node_watch_keys_position(reader.node, reader.ticket).copy, KEY_COPY_UNKNOWN);
    json_writer_discard(&reader.log);
    ck_assert(cluster_run_until(cluster, diverging_all_well, 20 * ELECTION_MS));
    cluster_run(cluster, 5 * HEARTBEAT_MS);
    expect_events(&reader, "reset a=1 synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(shutdown_ends_a_paused_stream_with_its_position) {
    struct cluster *cluster = create_cluster();
    struct reader reader = {0};
    connect_reader(&reader, cluster, 0, "a/", 2);
    node_shut_down(reader.node);
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert_int_eq(reader.ended, PROBLEM_SHUTTING_DOWN);
    ck_assert_uint_eq(cluster_status(cluster, 0).key_streams, 0);
    connect_reader(&reader, cluster, 1, "a/", SIZE_MAX);
    expect_events(&reader, "reset a/1=1 a/2=2 a/3=3 synced ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(streams_end_in_slices) {
    struct cluster *cluster = create_cluster();
    struct reader first = {0};
    struct reader second = {0};
    connect_reader(&first, cluster, 0, "a/", 2);
    connect_reader(&second, cluster, 0, "a/", 2);
    node_shut_down(first.node);
    work_slice = 1;
    key_streams_turn(first.node);
    work_slice = WORK_SLICE;
    ck_assert(first.ended != second.ended && node_has_work(first.node));
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(first.ended == PROBLEM_SHUTTING_DOWN && second.ended == PROBLEM_SHUTTING_DOWN);
    expect_events(&first, "reset a/1=1 ");
    expect_events(&second, "reset a/1=1 ");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(transaction_that_is_undone_has_no_events) {
    enum { VALUE_SIZE = 900000, READS = 20 };
    struct cluster *cluster = cluster_create(1, 5);
    struct reader reader = {0};
    cluster_form(cluster);
    char *command = memory_zalloc(VALUE_SIZE + 100);
    sprintf(command, PUT("large", "\"%0*d\""), VALUE_SIZE, 0);
    commit(cluster, command);
    connect_reader(&reader, cluster, 0, "a/", SIZE_MAX);
    char *end = stpcpy(command, "{\"op\":\"txn\",\"then\":[" PUT("a/1", "1"));
    for (int i = 0; i < READS; i++) {
        end = stpcpy(end, ",{\"op\":\"touch\",\"key\":\"large\",\"ttl_ms\":1}");
    }
    memcpy(end, "]}", sizeof "]}");
    assert_problem(client_await(cluster_propose(cluster, 0, command)), PROBLEM_INVALID_COMMAND, false);
    commit(cluster, PUT("a/2", "2"));
    expect_events(&reader, "reset synced a/2=2 synced ");
    free(command);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(journal_keeps_long_keys_intact_within_its_bytes) {
    static char bytes[PAIR_KEY_SIZE_MAX];
    struct key_journal journal = {.capacity = KEY_JOURNAL_CHANGES};
    journal.key_end = UINT32_MAX - KEY_JOURNAL_KEY_BYTES; /* The offsets overflow during the test. */
    for (raft_index index = 1; index <= 5000; index++) {
        memset(bytes, (char)index, sizeof bytes);
        key_journal_append(&journal, index, &(struct key_change){.key = {bytes, sizeof bytes - index % 7}});
        const struct key_journal_change *oldest = key_journal_at(&journal, journal.first);
        struct json_span key = key_journal_key(&journal, oldest);
        ck_assert(key.data[0] == (char)oldest->index && key.data[key.size - 1] == (char)oldest->index);
        ck_assert_uint_eq(journal.horizon, oldest->index - 1);
    }
    ck_assert_uint_ge(journal.end - journal.first, KEY_JOURNAL_KEY_BYTES / PAIR_KEY_SIZE_MAX - 1);
    ck_assert_uint_eq(key_journal_at(&journal, key_journal_find(&journal, 4500))->index, 4501);
    free(journal.changes);
    free(journal.keys);
}
END_TEST

static void count_visit(void *context, struct key_topic *topic) {
    (void)context;
    topic->journal_end++;
}

static struct json_span draw_key(uint64_t *random, char out_bytes[4]) {
    for (size_t i = 0; i < 4; i++) {
        out_bytes[i] = "\0a\377"[random_next(random) % 3];
    }
    return (struct json_span){out_bytes, random_next(random) % 5};
}

START_TEST(topics_match_exactly_those_that_cover_a_key) {
    struct key_topics topics = {0};
    struct key_topic *list[256];
    size_t count = 0;
    uint64_t random = 1;
    char bytes[4];
    for (int round = 0; round < 3000; round++) {
        struct key_topic *topic = key_topics_add(&topics, draw_key(&random, bytes), round % 3 != 0);
        size_t at = 0;
        while (at < count && list[at] != topic) {
            at++;
        }
        list[at] = topic;
        count += at == count;
        if (random_next(&random) % 2 == 0) {
            key_topics_remove(&topics, topic);
            list[at] = list[--count];
        }
        struct json_span key = draw_key(&random, bytes);
        key_topics_match(&topics, key, count_visit, NULL);
        size_t wrong = 0;
        for (size_t i = 0; i < count; i++) {
            wrong += list[i]->journal_end != key_topic_covers(list[i], key);
            list[i]->journal_end = 0;
        }
        ck_assert_uint_eq(wrong, 0);
    }
    while (count > 0) {
        key_topics_remove(&topics, list[--count]);
    }
    ck_assert_ptr_null(topics.table);
}
END_TEST

START_TEST(cancelled_stream_leaves_the_account_at_once) {
    static char put[1 << 20];
    struct cluster *cluster = create_cluster();
    struct account account = {.size = SIZE_MAX};
    struct reader reader = {.client = account_add_client(&account, ignore_drop, NULL)};
    snprintf(put, sizeof put, PUT("other", "\"%*s\""), 600000, "");
    commit(cluster, put);
    connect_reader(&reader, cluster, 0, "a/", 2);
    commit_times(cluster, put, 2);
    ck_assert_uint_gt(account.used, 0);
    node_cancel(reader.node, reader.ticket);
    ck_assert_uint_eq(account.used, 0);
    account_remove_client(reader.client);
    json_writer_discard(&reader.log);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, stream_lists_the_keys_and_then_their_changes);
    tcase_add_test(tcase, paused_stream_gets_only_the_last_values);
    tcase_add_test(tcase, listing_reaches_synced_although_the_journal_overflows);
    tcase_add_test(tcase, listing_continues_on_another_node);
    tcase_add_loop_test(tcase, stream_continues_while_the_journal_has_all_changes, 0, 2);
    tcase_add_test(tcase, writes_to_other_keys_do_not_touch_a_stream);
    tcase_add_test(tcase, paused_stream_pays_for_the_values_that_it_keeps_alive);
    tcase_add_test(tcase, stream_does_not_pay_for_values_that_are_newer_than_its_view);
    tcase_add_test(tcase, stream_that_fills_the_account_continues_with_newer_values);
    tcase_add_test(tcase, streams_pay_once_for_the_values_that_they_share);
    tcase_add_loop_test(tcase, stalled_streams_but_the_oldest_continue_with_newer_values, 0, 2);
    tcase_add_loop_test(tcase, writes_to_other_keys_do_not_reset_a_stalled_stream, 0, 2);
    tcase_add_test(tcase, lagging_node_waits_for_the_position_and_resets_after_a_snapshot);
    tcase_add_test(tcase, copy_from_a_diverged_state_is_reset);
    tcase_add_test(tcase, shutdown_ends_a_paused_stream_with_its_position);
    tcase_add_test(tcase, streams_end_in_slices);
    tcase_add_test(tcase, transaction_that_is_undone_has_no_events);
    tcase_add_test(tcase, journal_keeps_long_keys_intact_within_its_bytes);
    tcase_add_test(tcase, topics_match_exactly_those_that_cover_a_key);
    tcase_add_test(tcase, cancelled_stream_leaves_the_account_at_once);
}

CHECK_MAIN(add_tests)
