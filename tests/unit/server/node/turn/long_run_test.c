/* A cluster that runs for a year of simulated time, and one whose counters pass 31 and 32 bits, or approach their limit. */
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

#include "server/bootstrap/new_cluster.h"
#include "server/machine/etcd/store.h"

#include <malloc.h>

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MS = 60 * MINUTE_MS,
    WEEK_MS = 7 * 24 * HOUR_MS,
    WEEKS = 53,
    LONG_HEARTBEAT_MS = 6 * HOUR_MS, /* Keeps the messages of a year few. */
    TTL_MS = 2 * MINUTE_MS,
    SNAPSHOT_ENTRIES = 8,
    HEAP_SLACK_BYTES = 16 << 10
};

/* The requests of one state machine. */
struct workload {
    const struct machine *(*machine)(void);
    const char *put;
    const char *put_expiring; /* With TTL_MS. */
    const char *get_expiring;
};

static const struct workload workloads[] = {
    {machine_hashmap, "{\"op\":\"put\",\"key\":\"a\",\"value\":1}",
     "{\"op\":\"set\",\"key\":\"ttl\",\"value\":1,\"ttl_ms\":120000}", "{\"op\":\"get\",\"key\":\"ttl\"}"},
    {machine_etcd, "{\"put\":{\"key\":\"YQ==\",\"value\":\"MQ==\"}}",
     "{\"putexpiring\":{\"key\":\"dHRs\",\"value\":\"MQ==\",\"ttl_ms\":120000}}", "{\"range\":{\"key\":\"dHRs\"}}"},
};
enum { WORKLOADS = sizeof workloads / sizeof *workloads };

struct run {
    struct cluster *cluster;
    const struct workload *workload;
    size_t leader;
    uint64_t session; /* The session that was left open last week; 0 in the first week. */
};

static void start_cluster(struct run *run) {
    cluster_start_all(run->cluster);
    for (unsigned minutes = 0; !cluster_is_led(run->cluster); minutes++) {
        ck_assert_uint_lt(minutes, WEEK_MS / MINUTE_MS);
        cluster_run(run->cluster, MINUTE_MS);
    }
    run->leader = cluster_leader(run->cluster);
}

static struct run create_run(const struct workload *workload) {
    struct run run = {.cluster = cluster_create(3, 1), .workload = workload};
    for (size_t i = 0; i < run.cluster->count; i++) {
        struct node_options *options = &run.cluster->members[i].options;
        options->machine = workload->machine();
        options->heartbeat_ms = LONG_HEARTBEAT_MS;
        options->election_timeout_ms = 2 * LONG_HEARTBEAT_MS;
        options->snapshot_entries = SNAPSHOT_ENTRIES;
    }
    start_cluster(&run);
    return run;
}

static const struct client_line *await_success(struct client *client) {
    assert_problem(client_await(client), PROBLEM_NONE, false);
    return &client->lines[0];
}

static bool query_contains(const struct run *run, const char *query, const char *text) {
    return strstr(await_success(QUERY(run->cluster, run->leader, .text = query))->text, text) != NULL;
}

static struct client *put_once(const struct run *run, const char *key, uint64_t session) {
    size_t follower = cluster_other(run->cluster, run->leader);
    return client_await(cluster_propose_once(run->cluster, follower, run->workload->put, key, session, session != 0));
}

/* Checks that last week's session and idempotency key have expired, and that new ones last. */
static void check_retries(struct run *run) {
    if (run->session != 0) {
        assert_problem(put_once(run, NULL, run->session), PROBLEM_SESSION_EXPIRED, false);
    }
    run->session = await_success(cluster_change_session(run->cluster, run->leader, 0))->id.index;
    for (int attempt = 0; attempt < 2; attempt++) {
        ck_assert_int_eq(await_success(put_once(run, NULL, run->session))->duplicate, attempt);
        ck_assert_int_eq(await_success(put_once(run, "key", 0))->duplicate, attempt);
        cluster_run(run->cluster, SESSIONS_EXPIRY_MS / 4);
    }
    ck_assert_uint_eq(sessions_count(cluster_node(run->cluster, run->leader)->applier.sessions), 1);
}

static void check_ttl(const struct run *run) {
    await_success(cluster_propose(run->cluster, run->leader, run->workload->put_expiring));
    cluster_run(run->cluster, TTL_MS - 1);
    ck_assert(query_contains(run, run->workload->get_expiring, "\"value\""));
    cluster_run(run->cluster, 2);
    ck_assert(!query_contains(run, run->workload->get_expiring, "\"value\""));
}

static bool is_compacted(const struct run *run, int64_t revision) {
    char query[96];
    snprintf(query, sizeof query, "{\"range\":{\"key\":\"YQ==\",\"revision\":\"%" PRId64 "\"}}", revision);
    return query_contains(run, query, "compacted");
}

/* Drops last week's history of `etcd`, which is too short to be dropped for its age. */
static void compact_history(const struct run *run) {
    const struct store *store = node_machine_state(cluster_node(run->cluster, run->leader));
    int64_t revision = store->revision;
    char command[64];
    snprintf(command, sizeof command, "{\"compaction\":{\"revision\":\"%" PRId64 "\"}}", revision - 1);
    ck_assert(!is_compacted(run, revision - 2));
    await_success(cluster_propose(run->cluster, run->leader, command));
    ck_assert(is_compacted(run, revision - 2));
    ck_assert(!is_compacted(run, revision - 1));
}

/* Lets a follower miss so many entries that it needs a snapshot, and then makes it the leader. */
static void change_leader(struct run *run) {
    size_t successor = cluster_other(run->cluster, run->leader);
    cluster_kill(run->cluster, successor);
    cluster_run(run->cluster, 3 * LONG_HEARTBEAT_MS);
    for (int i = 0; i < 3 * SNAPSHOT_ENTRIES; i++) {
        await_success(cluster_propose(run->cluster, run->leader, run->workload->put));
    }
    cluster_start(run->cluster, successor);
    cluster_run(run->cluster, 3 * LONG_HEARTBEAT_MS);
    assert_machines_equal(run->cluster);
    await_success(cluster_transfer(run->cluster, run->leader, successor));
    ck_assert_uint_eq(cluster_await_leader(run->cluster), successor);
    run->leader = successor;
}

static void run_week(struct run *run) {
    struct cluster *cluster = run->cluster;
    uint64_t end_ms = cluster->now_ms + WEEK_MS;
    check_ttl(run);
    check_retries(run);
    if (run->workload->machine == machine_etcd) {
        compact_history(run);
    }
    change_leader(run);
    raft_term term = raft_current_term(cluster_node(cluster, run->leader)->core);
    cluster_run(cluster, end_ms - cluster->now_ms);
    ck_assert_uint_eq(raft_current_term(cluster_node(cluster, run->leader)->core), term);

    clients_check_and_free(cluster);
    cluster->clients = NULL;
    cluster->client_count = cluster->client_capacity = 0;
}

/* malloc counts its cache of freed blocks as allocated, so this fills that cache first. */
static size_t count_heap_bytes(void) {
    enum { CACHED_BLOCKS = 8, CACHED_BYTES_MAX = 1032, SIZE_STEP = 16 };
    for (size_t size = CACHED_BYTES_MAX; size > SIZE_STEP; size -= SIZE_STEP) {
        void *blocks[CACHED_BLOCKS];
        for (size_t i = 0; i < CACHED_BLOCKS; i++) {
            blocks[i] = memory_alloc(size);
        }
        for (size_t i = 0; i < CACHED_BLOCKS; i++) {
            free(blocks[i]);
        }
    }
    struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

START_TEST(everything_expires_on_time_for_a_year_and_nothing_accumulates) {
    struct run run = create_run(&workloads[_i]);
    size_t peak_bytes = 0; /* In the first half of the year. */
    for (int week = 0; week < WEEKS; week++) {
        run_week(&run);
        size_t bytes = count_heap_bytes();
        peak_bytes = week <= WEEKS / 2 && bytes > peak_bytes ? bytes : peak_bytes;
        ck_assert_uint_le(bytes, peak_bytes + HEAP_SLACK_BYTES);
    }
    const struct node *leader = cluster_node(run.cluster, run.leader);
    ck_assert_uint_gt(sessions_time_ms(leader->applier.sessions), (uint64_t)WEEK_MS * WEEKS * 3 / 4);
    struct event events[EVENTS_MAX];
    ck_assert_uint_eq(events_read(leader->events, run.cluster->now_ms, events), 0);
    cluster_destroy(run.cluster);
}
END_TEST

/* -- Large numbers -- */

static bool write_sessions(void *writer, const void *bytes, size_t size) {
    return snapshot_file_write(writer, SNAPSHOT_SESSIONS, bytes, size);
}

/* Writes a snapshot of an empty state in which the index, the term, the revision and the time are just below `number`. */
static struct storage_snapshot write_aged_snapshot(const struct member *member, uint64_t number) {
    const struct node *node = member->node;
    const struct machine *machine = member->options.machine;
    struct snapshot_head head = {.id = {number - 3, number - 2}, .configuration_index = 1, .level = node->applier.level};
    memcpy(head.cluster_id, node->identity.cluster_id, sizeof head.cluster_id);
    snprintf(head.machine, sizeof head.machine, "%s", machine->name);
    struct snapshot_writer_file *writer;
    struct storage_message message;
    ck_assert_int_eq(snapshot_file_create(member->snapshots, &head, &writer, &message), STORAGE_OK);

    struct json_writer members = {0};
    members_write(&members_history_current(&node->members_history)->members, &members);
    ck_assert(snapshot_file_write(writer, SNAPSHOT_CONFIGURATION, members.data, members.size));
    json_writer_discard(&members);

    struct sessions *sessions = sessions_create();
    sessions_advance(sessions, number - TTL_MS);
    void *frozen = sessions_freeze(sessions);
    ck_assert(sessions_write(frozen, (struct machine_output){write_sessions, writer}));
    sessions_release(sessions, frozen);
    sessions_destroy(sessions);

    void *state = machine->create();
    if (machine == machine_etcd()) {
        struct store *store = state;
        store->revision = store->compacted = (int64_t)number - 2;
    }
    ck_assert(new_cluster_write_state(machine, state, writer, &message));
    machine->destroy(state);

    struct storage_snapshot snapshot;
    ck_assert_msg(snapshot_file_finish(writer, &snapshot, &message) == STORAGE_OK, "%s", message.text);
    return snapshot;
}

static void age_cluster(struct run *run, uint64_t number) {
    struct cluster *cluster = run->cluster;
    cluster_run(cluster, 2 * LONG_HEARTBEAT_MS);
    for (size_t i = 0; i < cluster->count; i++) {
        struct storage_snapshot snapshot = write_aged_snapshot(&cluster->members[i], number);
        cluster_kill(cluster, i);
        const struct storage_write write = {.replaced_by = snapshot.id,
                                            .snapshot_changed = true,
                                            .snapshot = snapshot,
                                            .hard_state_changed = true,
                                            .hard_state.term = snapshot.id.term};
        struct storage_message message;
        ck_assert_msg(storage_write(cluster->members[i].storage, &write, &message) == STORAGE_OK, "%s", message.text);
    }
    cluster->now_ms = number;
    start_cluster(run);
}

START_TEST(indexes_terms_revisions_and_times_pass_large_numbers) {
    static const uint64_t numbers[] = {UINT64_C(1) << 31, UINT64_C(1) << 32, RAFT_NUMBER_MAX - (UINT64_C(3) * WEEK_MS)};
    uint64_t number = numbers[_i / WORKLOADS];
    struct run run = create_run(&workloads[_i % WORKLOADS]);
    age_cluster(&run, number);
    run_week(&run);
    run_week(&run);
    const struct node *leader = cluster_node(run.cluster, run.leader);
    ck_assert_uint_gt(leader->applier.applied.index, number);
    ck_assert_uint_gt(leader->applier.applied.term, number);
    ck_assert_uint_gt(sessions_time_ms(leader->applier.sessions), number);
    cluster_destroy(run.cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, everything_expires_on_time_for_a_year_and_nothing_accumulates, 0, WORKLOADS);
    tcase_add_loop_test(tcase, indexes_terms_revisions_and_times_pass_large_numbers, 0, 3 * WORKLOADS);
}

CHECK_MAIN(add_tests)
