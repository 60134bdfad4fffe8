/* In a quiet cluster, a write reaches every kind of reader on every node while the clocks stand still.
 *
 * There is only one reader at a time. Otherwise the heartbeats of one linearizable read could carry the commit index to the
 * other readers, and hide that they wait for a timer. */
#include "server/machine/service/service_state.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/quiet_cluster/server.h"
#include "tests/unit/server/cluster_members.h"
#include "tests/unit/server/machine/service/echo_program.h"

enum machine_kind { HASHMAP, ETCD, SERVICE };

/* The command that writes the key "a" consists of these two texts, with the value between them. */
static const struct {
    const char *head;
    const char *tail;
} put_commands[] = {
    [HASHMAP] = {"{\"op\":\"put\",\"key\":\"a\",\"value\":\"", "\"}"},
    [ETCD] = {"{\"put\":{\"key\":\"YQ==\",\"value\":\"", "\"}}"},
    [SERVICE] = {"{\"result\":1,\"put\":{\"a\":\"", "\"}}"},
};

enum reader_kind {
    LINEARIZABLE, /* Reads again once the write is committed. All others wait for the write. */
    MIN_INDEX,    /* The index of the write is appended to its target. */
    LONG_POLL,
    QUERY_STREAM,
    STREAM
};

#define HASHMAP_QUERY "q=%7B%22op%22:%22get%22,%22key%22:%22a%22%7D" /* {"op":"get","key":"a"} */
#define SERVICE_QUERY "q=%7B%22get%22:%5B%22a%22%5D%7D"              /* {"get":["a"]} */

static const struct reader {
    enum machine_kind machine;
    enum reader_kind kind;
    const char *target;
    const char *body; /* NULL for a GET. */
} readers[] = {
    {HASHMAP, LINEARIZABLE, "/v1/kv/a", NULL},
    {HASHMAP, LINEARIZABLE, "/v1/query?" HASHMAP_QUERY, NULL},
    {HASHMAP, LINEARIZABLE, "/v1/query?consistency=lease&" HASHMAP_QUERY, NULL},
    {HASHMAP, MIN_INDEX, "/v1/kv/a?consistency=stale&min_index=", NULL},
    {HASHMAP, LONG_POLL, "/v1/kv/a?wait=60s", NULL},
    {HASHMAP, LONG_POLL, "/v1/query?wait=60s&" HASHMAP_QUERY, NULL},
    {HASHMAP, QUERY_STREAM, "/v1/query/watch?" HASHMAP_QUERY, NULL},
    {HASHMAP, STREAM, "/v1/kv/a?watch", NULL},
    {HASHMAP, STREAM, "/v1/watch", NULL},
    {ETCD, LINEARIZABLE, "/v3/kv/range", "{\"key\":\"YQ==\"}"},
    {ETCD, STREAM, "/v3/watch", "{\"create_request\":{\"key\":\"YQ==\"}}"},
    {SERVICE, LINEARIZABLE, "/v1/query?" SERVICE_QUERY, NULL},
    {SERVICE, MIN_INDEX, "/v1/query?" SERVICE_QUERY "&consistency=stale&min_index=", NULL},
    {SERVICE, LONG_POLL, "/v1/query?wait=60s&" SERVICE_QUERY, NULL},
    {SERVICE, QUERY_STREAM, "/v1/query/watch?" SERVICE_QUERY, NULL},
    {SERVICE, STREAM, "/v1/kv/a?watch", NULL},
    {SERVICE, STREAM, "/v1/watch", NULL},
};
enum { READER_COUNT = sizeof readers / sizeof readers[0] };

/* The part of the cluster that is held until all others are idle. It decides whether the reader's node acknowledges the
 * write first or last. */
enum lag_kind { LAG_NONE, LAG_OWN_DISK, LAG_OWN_LINK, LAG_OTHER_DISKS, LAG_COUNT };

/* One reader at one node. */
struct trial {
    struct cluster *cluster;
    const struct reader *reader;
    size_t at;
    struct server *server;
    size_t leader;    /* The leader that has appended the last write. */
    raft_index index; /* The index of the last write. */
    char value[16];   /* The value of the last write. */
};

static const struct machine *open_machine(enum machine_kind kind) {
    if (kind == SERVICE) {
        return service_state_open("shop", echo_open(), (struct json_span){0});
    }
    return kind == ETCD ? machine_etcd() : machine_hashmap();
}

static uint64_t read_clock_us(void *member) {
    return member_now_ms(member) * 1000;
}

/* Returns a cluster of that many voters, and of a learner, which is its last member. */
static struct cluster *create_cluster(enum machine_kind kind, size_t voters) {
    const struct machine *machine = open_machine(kind);
    struct cluster *cluster = cluster_create(voters + 1, 1);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].options.machine = machine;
        cluster->members[i].options.cluster = i < voters ? cluster_list(voters) : (struct members){0};
        cluster->members[i].clock_us = read_clock_us;
    }
    cluster->members[voters].options.join_url = cluster->members[0].url;
    cluster->members[voters].options.learner = true;
    cluster_form(cluster);
    members_await(cluster, voters, voters == 3 ? "1,2,3+4" : "1,2,3,4,5+6");
    cluster_run(cluster, ELECTION_MS);
    return cluster;
}

static raft_index find_next_index(struct cluster *cluster) {
    return cluster_status(cluster, cluster_leader(cluster)).raft.last.index + 1;
}

/* Proposes a value that no earlier write had. It is valid base64, as etcd's API requires. */
static struct client *propose_value(struct trial *trial, size_t writer) {
    const enum machine_kind machine = trial->reader->machine;
    trial->leader = cluster_leader(trial->cluster);
    trial->index = find_next_index(trial->cluster);
    snprintf(trial->value, sizeof trial->value, "value%07u", (unsigned)trial->index);
    char command[128];
    snprintf(command, sizeof command, "%s%s%s", put_commands[machine].head, trial->value, put_commands[machine].tail);
    return cluster_propose(trial->cluster, writer, command);
}

static void send_request(const struct trial *trial) {
    const struct reader *reader = trial->reader;
    char target[256];
    if (reader->kind == MIN_INDEX) {
        snprintf(target, sizeof target, "%s%" PRIu64, reader->target, find_next_index(trial->cluster));
    } else {
        snprintf(target, sizeof target, "%s", reader->target);
    }
    server_send_request(trial->server, target, reader->kind == LONG_POLL ? "If-None-Match: *\r\n" : "", reader->body);
}

/* Gives the key a value, lets the cluster become quiet, and starts the reader. Even a linearizable one sends a request now,
 * because the first call of etcd's API appends an entry, which would carry the commit index. */
static struct trial begin_trial(struct cluster *cluster, const struct reader *reader, size_t at) {
    struct trial trial = {.cluster = cluster, .reader = reader, .at = at};
    assert_problem(client_await(propose_value(&trial, cluster_leader(cluster))), PROBLEM_NONE, false);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    trial.server = server_start(cluster, at);
    send_request(&trial);
    return trial;
}

/* Lets the intended pause between two runs of a watched query pass. */
static void skip_pause(const struct trial *trial) {
    if (trial->reader->kind == LONG_POLL || trial->reader->kind == QUERY_STREAM) {
        server_run(trial->server, NODE_QUERY_WATCH_PAUSE_MS);
    }
}

static bool has_received_value(const struct trial *trial) {
    return strstr(server_read_response(trial->server), trial->value) != NULL;
}

static void set_lag(const struct trial *trial, enum lag_kind lag) {
    struct cluster *cluster = trial->cluster;
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->members[i].hold_writes = lag == (i == trial->at ? LAG_OWN_DISK : LAG_OTHER_DISKS);
    }
    cluster->held[trial->leader][trial->at] = lag == LAG_OWN_LINK;
}

static void check_write(struct trial *trial, size_t writer, enum lag_kind lag) {
    struct cluster *cluster = trial->cluster;
    skip_pause(trial);
    const uint64_t written_ms = cluster->now_ms;

    const struct client *write = propose_value(trial, writer);
    set_lag(trial, lag);
    server_settle(trial->server);
    if (lag == LAG_OTHER_DISKS) {
        ck_assert(!has_received_value(trial));
        set_lag(trial, LAG_NONE);
        server_settle(trial->server);
    }
    ck_assert_uint_eq(cluster_status(cluster, trial->leader).raft.commit_index, trial->index);
    if (trial->reader->kind == LINEARIZABLE) {
        send_request(trial);
    }
    set_lag(trial, LAG_NONE);
    server_settle(trial->server);

    ck_assert_uint_eq(cluster->now_ms, written_ms);
    ck_assert_msg(has_received_value(trial), "%s at node %zu of %zu lacks %s (leader %zu, writer %zu, lag %d): %s",
                  trial->reader->target, trial->at + 1, cluster->count, trial->value, trial->leader + 1, writer + 1, lag,
                  server_read_response(trial->server));
    assert_problem(write, PROBLEM_NONE, false);
}

static void check_reader(struct cluster *cluster, const struct reader *reader, size_t at, size_t writer) {
    for (enum lag_kind lag = LAG_NONE; lag < LAG_COUNT; lag++) {
        struct trial trial = begin_trial(cluster, reader, at);
        check_write(&trial, writer, lag);
        if (reader->kind == STREAM || reader->kind == QUERY_STREAM) {
            check_write(&trial, writer, lag); /* An event must not delay the next one. */
        }
        server_stop(trial.server);
    }
}

START_TEST(write_reaches_the_reader_on_every_node) {
    for (size_t voters = 3; voters <= 5; voters += 2) {
        struct cluster *cluster = create_cluster(readers[_i].machine, voters);
        const size_t leader = cluster_leader(cluster);
        const size_t follower = (leader + 1) % voters;
        for (size_t at = 0; at < cluster->count; at++) {
            check_reader(cluster, &readers[_i], at, leader);
            check_reader(cluster, &readers[_i], at, follower);
        }
        cluster_destroy(cluster);
    }
}
END_TEST

/* Kills the leader after all nodes have stored a write, and before it has received their acknowledgements. */
static void kill_leader_before_commit(struct trial *trial) {
    struct cluster *cluster = trial->cluster;
    propose_value(trial, trial->leader);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->held[i][trial->leader] = true;
    }
    server_settle(trial->server);
    cluster_kill(cluster, trial->leader);
    cluster_set_around(cluster, cluster->held, trial->leader, false);
    server_settle(trial->server);
}

static void check_election(struct trial *trial) {
    struct cluster *cluster = trial->cluster;
    skip_pause(trial);
    kill_leader_before_commit(trial);
    for (unsigned ms = 0; cluster_leader(cluster) == CLUSTER_MAX; ms++) {
        ck_assert_msg(ms < 10 * ELECTION_MS, "no leader is elected");
        ck_assert(!has_received_value(trial));
        server_run(trial->server, 1);
    }
    const uint64_t elected_ms = cluster->now_ms;

    if (trial->reader->kind == LINEARIZABLE) {
        send_request(trial);
    }

    ck_assert_uint_eq(cluster->now_ms, elected_ms);
    ck_assert_msg(has_received_value(trial), "%s at node %zu of %zu lacks %s (new leader %zu): %s", trial->reader->target,
                  trial->at + 1, cluster->count, trial->value, cluster_leader(cluster) + 1,
                  server_read_response(trial->server));
}

START_TEST(first_commit_of_a_new_leader_reaches_the_reader_on_every_node) {
    for (size_t voters = 3; voters <= 5; voters += 2) {
        for (size_t at = 0; at <= voters; at++) {
            struct cluster *cluster = create_cluster(readers[_i].machine, voters);
            if (at != cluster_leader(cluster)) {
                struct trial trial = begin_trial(cluster, &readers[_i], at);
                check_election(&trial);
                server_stop(trial.server);
            }
            cluster_destroy(cluster);
        }
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, write_reaches_the_reader_on_every_node, 0, READER_COUNT);
    tcase_add_loop_test(tcase, first_commit_of_a_new_leader_reaches_the_reader_on_every_node, 0, READER_COUNT);
}

CHECK_MAIN(add_tests)
