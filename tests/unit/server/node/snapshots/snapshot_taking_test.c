/* Failures of the disk while a snapshot is written: with real files. */
#include "tests/unit/server/cluster.h"
#include "server/node/snapshots/restoring.h"
#include "storage/snapshot/snapshot_directory.h"
#include "tests/support/check_main.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WRITERS_MAX = 50 };

/* A node alone whose snapshots are files below `path`. */
static struct cluster *begin(char path[32], uint64_t seed) {
    strcpy(path, "/tmp/raftd-taking-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(path));
    struct cluster *cluster = cluster_create(1, seed);
    struct member *member = &cluster->members[0];
    const struct storage_snapshot none = {.length = 0};
    struct storage_message message;
    snapshot_directory_close(member->snapshots);
    ck_assert_int_eq(snapshot_directory_open(path, &none, NULL, &member->snapshots, &message), STORAGE_OK);
    cluster_form(cluster);
    return cluster;
}

/* In the way of every temporary name: from now on, or from now on no longer. */
static void block(const char *path, bool on) {
    for (unsigned i = 0; i < WRITERS_MAX; i++) {
        char name[64];
        snprintf(name, sizeof name, "%s/snapshots/%u.writing", path, i);
        ck_assert_int_eq(on ? mkdir(name, 0700) : rmdir(name), 0);
    }
}

static void end(struct cluster *cluster, const char *path) {
    cluster_destroy(cluster);
    char command[64];
    snprintf(command, sizeof command, "rm -r %s", path);
    ck_assert_int_eq(system(command), 0);
}

START_TEST(one_that_cannot_be_written_is_told_to_whoever_asked_and_the_node_goes_on) {
    char path[32];
    struct cluster *cluster = begin(path, 1);
    block(path, true);
    struct client *client = client_await(cluster_snapshot(cluster, 0));
    assert_problem(client, PROBLEM_STORAGE_FULL, false);
    ck_assert_uint_eq(cluster_status(cluster, 0).snapshot.length, 0);
    assert_result(client_await(cluster_propose(cluster, 0, PUT("a", "1"))), "{}");
    /* Who asks again is not put off. */
    block(path, false);
    assert_problem(client_await(cluster_snapshot(cluster, 0)), PROBLEM_NONE, false);
    end(cluster, path);
}
END_TEST

START_TEST(one_that_was_due_is_tried_again_later_and_later) {
    char path[32];
    struct cluster *cluster = begin(path, 2);
    struct snapshots *snapshots = cluster_node(cluster, 0)->snapshots;
    block(path, true);
    cluster_want_snapshot(cluster_node(cluster, 0));
    cluster_settle(cluster);
    uint64_t wait_ms = SNAPSHOTS_RETRY_MS;
    for (unsigned failures = 1; failures < 10; failures++) {
        ck_assert_uint_eq(snapshots->failures, failures);
        cluster_run(cluster, wait_ms - 1);
        ck_assert_uint_eq(snapshots->failures, failures);
        cluster_run(cluster, 1);
        ck_assert_uint_eq(snapshots->failures, failures + 1);
        wait_ms = 2 * wait_ms < SNAPSHOTS_RETRY_MAX_MS ? 2 * wait_ms : (uint64_t)SNAPSHOTS_RETRY_MAX_MS;
    }
    block(path, false);
    cluster_run(cluster, wait_ms);
    ck_assert_uint_eq(snapshots->failures, 0);
    ck_assert_uint_eq(cluster_status(cluster, 0).snapshots_failed, 10);
    ck_assert_uint_gt(snapshots_current(cluster_node(cluster, 0))->id.index, 0);
    end(cluster, path);
}
END_TEST

static bool fail_to_rename(struct snapshot_medium *medium, const char *from, const char *to) {
    (void)medium;
    (void)from;
    (void)to;
    errno = EIO;
    return false;
}

START_TEST(whole_file_that_cannot_be_renamed_is_no_snapshot) {
    struct cluster *cluster = cluster_create(1, 1);
    struct snapshot_medium *medium = cluster->members[cluster_form(cluster)].snapshots->medium;
    struct snapshot_medium_operations operations = *medium->operations;
    operations.rename = fail_to_rename;
    medium->operations = &operations;
    assert_problem(client_await(cluster_snapshot(cluster, 0)), PROBLEM_STORAGE_FULL, false);
    ck_assert_uint_eq(cluster_status(cluster, 0).snapshots_taken, 0);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(head_and_sections_say_what_was_applied_when_it_began) {
    struct cluster *cluster = cluster_create(3, 3);
    size_t leader = cluster_form(cluster);
    client_await(cluster_propose(cluster, leader, PUT("a", "1")));
    cluster->members[leader].hold_jobs = true;
    struct client *client = cluster_snapshot(cluster, leader);
    cluster_settle(cluster);
    client_await(cluster_propose(cluster, leader, PUT("a", "2")));
    cluster->members[leader].hold_jobs = false;
    client_await(client);
    struct snapshot_file *file;
    struct storage_message message;
    ck_assert_int_eq(snapshot_file_open(cluster->members[leader].snapshots,
                                        snapshots_current(cluster_node(cluster, leader)), &file, &message),
                     STORAGE_OK);
    const struct snapshot_head *head = snapshot_file_head(file);
    ck_assert_uint_eq(head->id.index, client->lines[0].id.index);
    ck_assert_uint_eq(head->id.index, cluster_status(cluster, leader).applied_index - 1);
    ck_assert_uint_eq(head->configuration_index, 1);
    ck_assert_str_eq(head->machine, "hashmap");
    ck_assert_str_eq(head->cluster_id, cluster_status(cluster, leader).cluster_id);
    struct restored restored;
    ck_assert(restoring_read(file, machine_hashmap(), head->cluster_id, &restored, &message));
    ck_assert_uint_eq(restored.members.count, 3);
    struct json_writer result = {0};
    ck_assert_int_eq(restored.machine->query(restored.state, GET("a"), strlen(GET("a")), applier_output(&result)),
                     MACHINE_DONE);
    ck_assert_uint_eq(result.size, strlen("{\"found\":true,\"value\":1}"));
    ck_assert_mem_eq(result.data, "{\"found\":true,\"value\":1}", result.size);
    json_writer_discard(&result);
    restoring_discard(&restored);
    snapshot_file_close(file);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(snapshot_does_not_wait_for_the_replay_of_the_log) {
    struct cluster *cluster = cluster_create(1, 1);
    cluster->members[0].options.cache_bytes = 0;
    cluster_form(cluster);
    const raft_index index = client_await(cluster_snapshot(cluster, 0))->lines[0].id.index;
    client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    cluster_restart(cluster, 0);
    cluster->members[0].hold_reads = true;
    cluster_await_leader(cluster);
    ck_assert_uint_eq(client_await(cluster_snapshot(cluster, 0))->lines[0].id.index, index);
    cluster_destroy(cluster);
}
END_TEST

static bool is_state_destroyed;

static void destroy_and_record(void *state) {
    is_state_destroyed |= state != NULL;
    machine_hashmap()->destroy(state);
}

static bool restore_after_destroy(void *state, struct machine_input input, struct machine_output why) {
    ck_assert(is_state_destroyed);
    return machine_hashmap()->restore(state, input, why);
}

START_TEST(unread_file_is_loaded_after_the_old_state_is_freed) {
    struct cluster *cluster = cluster_create(1, 3);
    struct node *node = cluster_node(cluster, cluster_form(cluster));
    client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    client_await(cluster_snapshot(cluster, 0));
    uint64_t bytes = applier_state_bytes(node);
    struct machine machine = *machine_hashmap();
    machine.destroy = destroy_and_record;
    machine.restore = restore_after_destroy;
    struct snapshot_file *file;
    struct storage_message message;
    struct restored restored;
    ck_assert_int_eq(snapshot_file_open(node->io.snapshots, snapshots_current(node), &file, &message), STORAGE_OK);
    ck_assert(restoring_begin(file, &machine, node->identity.cluster_id, &restored, &message));
    restoring_adopt(node, &restored);
    ck_assert_uint_eq(applier_state_bytes(node), bytes);
    snapshot_file_close(file);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(short_memory_makes_many_rewrites_wait_for_the_snapshot) {
    struct cluster *cluster = cluster_create(1, 3);
    cluster->members[0].is_memory_short = true;
    cluster_form(cluster);
    client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    cluster->members[0].hold_long = true;
    cluster_snapshot(cluster, 0);
    cluster_settle(cluster);
    assert_problem(client_await(cluster_propose(cluster, 0, PUT("a", "2"))), PROBLEM_NONE, false);
    struct client *client = cluster_propose(cluster, 0, PUT("a", "3"));
    cluster_run(cluster, HEARTBEAT_MS);
    struct node_status status = cluster_status(cluster, 0);
    ck_assert_uint_lt(status.applied_index, status.raft.commit_index);
    cluster->members[0].hold_long = false;
    assert_problem(client_await(client), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, unread_file_is_loaded_after_the_old_state_is_freed);
    tcase_add_test(tcase, short_memory_makes_many_rewrites_wait_for_the_snapshot);
    tcase_add_test(tcase, one_that_cannot_be_written_is_told_to_whoever_asked_and_the_node_goes_on);
    tcase_add_test(tcase, one_that_was_due_is_tried_again_later_and_later);
    tcase_add_test(tcase, whole_file_that_cannot_be_renamed_is_no_snapshot);
    tcase_add_test(tcase, head_and_sections_say_what_was_applied_when_it_began);
    tcase_add_test(tcase, snapshot_does_not_wait_for_the_replay_of_the_log);
}

CHECK_MAIN(add_tests)
