/* The disk space of a node after its load has ended. */
#include "server/node/snapshots/snapshot_delay.h"
#include "tests/unit/server/cluster.h"
#include "tests/support/check_main.h"

enum {
    NODES = 3,
    VALUE_BYTES = 1024,
    LOG_BYTES = 16 * VALUE_BYTES, /* Stands for SNAPSHOTS_LOG_BYTES. */
    SETTLE_MS = 12000             /* Leaves the disk 8 of the 20 s that the manual allows. */
};

static struct cluster *form_cluster(const struct machine *machine, uint64_t log_bytes) {
    struct cluster *cluster = cluster_create(NODES, 1);
    for (size_t i = 0; i < NODES; i++) {
        cluster->members[i].options.machine = machine;
        cluster->members[i].options.snapshot_entries = SNAPSHOT_DELAY_ENTRIES_MIN;
        cluster->members[i].options.snapshot_log_bytes = log_bytes;
    }
    cluster_form(cluster);
    return cluster;
}

static void propose_command(struct cluster *cluster, const char *command) {
    struct client *client = cluster_propose(cluster, cluster_leader(cluster), command);
    client_await(client);
    ck_assert_int_eq(client->lines[0].problem.code, PROBLEM_NONE);
}

/* Overwrites `keys` keys with `count` values of `size` bytes. */
static void put_values(struct cluster *cluster, unsigned count, unsigned keys, int size) {
    bool is_etcd = cluster->members[0].options.machine == machine_etcd();
    char command[VALUE_BYTES + 100];
    for (unsigned i = 0; i < count; i++) {
        snprintf(command, sizeof command,
                 is_etcd ? "{\"put\":{\"key\":\"%04u\",\"value\":\"%0*d\"}}"
                         : "{\"op\":\"put\",\"key\":\"%04u\",\"value\":\"%0*d\"}",
                 i % keys, size, 0);
        propose_command(cluster, command);
    }
    cluster_run(cluster, 2 * HEARTBEAT_MS);
}

static void take_snapshots(struct cluster *cluster) {
    for (size_t i = 0; i < NODES; i++) {
        client_await(cluster_snapshot(cluster, i));
    }
}

static void restart_nodes(struct cluster *cluster) {
    for (size_t i = 0; i < NODES; i++) {
        cluster_restart(cluster, i);
    }
}

static uint64_t measure_disk(const struct cluster *cluster, size_t at) {
    return storage_size_bytes(cluster->members[at].storage) + snapshot_directory_size_bytes(cluster->members[at].snapshots);
}

static void expect_snapshots_taken(struct cluster *cluster, uint64_t count) {
    for (size_t i = 0; i < NODES; i++) {
        ck_assert_uint_eq(cluster_status(cluster, i).snapshots_taken, count);
    }
}

static uint64_t get_large_size(const void *state) {
    (void)state;
    return SNAPSHOT_DELAY_STATE_BYTES / 2;
}

/* Forms a cluster whose members count 1 GiB of log, and delay their snapshots. */
static struct cluster *form_with_delay(const struct machine *original) {
    static struct machine machine;
    const struct storage_room room = {.free_bytes = 1, .for_commands = UINT64_C(1) << 40, .for_entries = UINT64_C(1) << 40};
    struct cluster *cluster = form_cluster(original, 0);
    machine = *original;
    machine.size = get_large_size;
    for (size_t i = 0; i < NODES; i++) {
        node_room(cluster_node(cluster, i), &room);
        cluster_node(cluster, i)->options.machine = &machine;
        cluster_node(cluster, i)->snapshots->bytes = 1 << 30;
    }
    return cluster;
}

/* Applies an entry that completes a step of the recent log, as a load does every 16 MiB. */
static void continue_load(struct cluster *cluster) {
    for (size_t i = 0; i < NODES; i++) {
        cluster_node(cluster, i)->snapshots->recent.bytes = SNAPSHOTS_LOG_BYTES / SNAPSHOTS_TAIL_DIVISOR;
    }
    put_values(cluster, 1, 1, 4);
}

START_TEST(delayed_snapshot_is_taken_once_after_the_load_and_not_in_its_pauses) {
    struct cluster *cluster = form_with_delay(_i == 0 ? machine_hashmap() : machine_etcd());
    for (int burst = 0; burst < 4; burst++) {
        continue_load(cluster);
        cluster_run(cluster, SNAPSHOTS_IDLE_MS - 1000);
    }
    expect_snapshots_taken(cluster, 0);
    continue_load(cluster);
    for (int round = 0; round < 3; round++) {
        for (int second = 0; second < SETTLE_MS / 1000; second++) {
            put_values(cluster, 1, 1, 4); /* Renewals and the like do not count as load. */
            cluster_run(cluster, 1000 - 2 * HEARTBEAT_MS);
        }
        expect_snapshots_taken(cluster, 1);
    }
    cluster_destroy(cluster);
}
END_TEST

/* The tail counts entries of the average size, so it may hold all the large ones. Run 1 restarts the nodes. */
START_TEST(idle_node_keeps_only_the_recent_bytes_of_its_tail) {
    struct cluster *cluster = form_cluster(machine_hashmap(), LOG_BYTES);
    for (size_t i = 0; i < NODES; i++) {
        snapshots_hold(cluster_node(cluster, i));
    }
    put_values(cluster, 64, 1, VALUE_BYTES);
    for (size_t i = 0; i < NODES; i++) {
        cluster_node(cluster, i)->snapshots->bytes = 0;
        snapshots_release(cluster_node(cluster, i));
    }
    take_snapshots(cluster);
    if (_i == 1) {
        restart_nodes(cluster);
    }
    ck_assert_uint_gt(measure_disk(cluster, 0), 4 * LOG_BYTES);
    cluster_run(cluster, SETTLE_MS);
    for (size_t i = 0; i < NODES; i++) {
        ck_assert_uint_ge(storage_size_bytes(cluster->members[i].storage), LOG_BYTES / SNAPSHOTS_TAIL_DIVISOR);
        ck_assert_uint_lt(measure_disk(cluster, i), LOG_BYTES);
    }
    expect_snapshots_taken(cluster, _i == 1 ? 0 : 1);
    cluster_destroy(cluster);
}
END_TEST

/* Run 1 restarts the nodes. */
START_TEST(idle_node_replaces_the_snapshot_of_a_state_that_has_shrunk) {
    struct cluster *cluster = form_cluster(machine_hashmap(), LOG_BYTES);
    put_values(cluster, 32, 32, VALUE_BYTES);
    take_snapshots(cluster);
    put_values(cluster, 32, 32, 4);
    if (_i == 1) {
        restart_nodes(cluster);
    }
    ck_assert_uint_gt(measure_disk(cluster, 0), 2 * LOG_BYTES);
    cluster_run(cluster, SETTLE_MS);
    for (size_t i = 0; i < NODES; i++) {
        ck_assert_uint_lt(measure_disk(cluster, i), LOG_BYTES);
    }
    restart_nodes(cluster);
    cluster_run(cluster, 2 * SETTLE_MS);
    expect_snapshots_taken(cluster, 0);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, delayed_snapshot_is_taken_once_after_the_load_and_not_in_its_pauses, 0, 2);
    tcase_add_loop_test(tcase, idle_node_keeps_only_the_recent_bytes_of_its_tail, 0, 2);
    tcase_add_loop_test(tcase, idle_node_replaces_the_snapshot_of_a_state_that_has_shrunk, 0, 2);
}

CHECK_MAIN(add_tests)
