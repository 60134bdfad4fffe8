/* The checks of a data directory that precede a start. The log is in memory, and the snapshots are files. */
#include "server/node/turn/startup.h"

#include "storage/directory.h"
#include "storage/snapshot/snapshot_directory.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"
#include "tests/unit/storage/fixture.h"

#include <limits.h>

static struct fixture fixture;
static struct cluster *cluster;
static struct storage *storage;
static struct storage_message message;

static void set_up(void) {
    fixture = fixture_create();
    cluster = cluster_create(1, 1);
    struct member *member = &cluster->members[0];
    storage = member->storage;
    snapshot_directory_close(member->snapshots);
    ck_assert_int_eq(snapshot_directory_open(fixture.base, &storage->state.snapshot, NULL, &member->snapshots, &message),
                     STORAGE_OK);
    cluster_form(cluster);
    client_await(cluster_propose(cluster, 0, PUT("a", "1")));
}

static void tear_down(void) {
    cluster_destroy(cluster);
    fixture_destroy(&fixture);
}

static enum storage_error verify_for(const struct machine *machine) {
    storage->directory = fixture.base;
    const enum storage_error error = startup_verify(storage, fixture.base, machine, &message);
    storage->directory = NULL;
    return error;
}

START_TEST(intact_directory_passes_before_and_after_a_snapshot) {
    ck_assert_int_eq(verify_for(machine_hashmap()), STORAGE_OK);
    client_await(cluster_snapshot(cluster, 0));
    ck_assert_int_eq(verify_for(machine_hashmap()), STORAGE_OK);
}
END_TEST

START_TEST(snapshot_of_another_state_machine_is_unusable) {
    client_await(cluster_snapshot(cluster, 0));
    ck_assert_int_eq(verify_for(machine_etcd()), STORAGE_UNUSABLE);
    ck_assert_ptr_nonnull(strstr(message.text, "hashmap"));
}
END_TEST

START_TEST(truncated_snapshot_is_damage) {
    char name[SNAPSHOT_NAME_SIZE];
    char path[PATH_MAX];
    client_await(cluster_snapshot(cluster, 0));
    snapshot_name_whole(&storage->state.snapshot, name);
    snprintf(path, sizeof path, "%s/" DIRECTORY_SNAPSHOTS "/%s", fixture.base, name);
    ck_assert_int_eq(truncate(path, (off_t)storage->state.snapshot.length - 1), 0);
    ck_assert_int_eq(verify_for(machine_hashmap()), STORAGE_DAMAGED);
    ck_assert_ptr_nonnull(strstr(message.text, name));
}
END_TEST

static uint64_t advance_clock_by_a_second(void *context) {
    static uint64_t clock_us;
    (void)context;
    return clock_us += 1000000;
}

static bool skip_turns(void *context, struct member *member) {
    (void)context, (void)member;
    return false;
}

/* In run 1 the node has a standby, as it has for a state machine whose calls may take long. */
START_TEST(start_checks_its_deadline_after_each_entry_only_if_a_call_may_take_long) {
    struct member *member = &cluster->members[0];
    for (int i = 0; i < 10; i++) {
        client_await(cluster_propose(cluster, 0, PUT("a", "2")));
    }
    cluster_kill(cluster, 0);
    member->clock_us = advance_clock_by_a_second;
    cluster->on_call = _i == 1 ? skip_turns : NULL;
    cluster_start(cluster, 0);
    ck_assert_int_eq(member->node->applier.applied.index < storage->state.commit_index, _i == 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, intact_directory_passes_before_and_after_a_snapshot);
    tcase_add_test(tcase, snapshot_of_another_state_machine_is_unusable);
    tcase_add_test(tcase, truncated_snapshot_is_damage);
    tcase_add_loop_test(tcase, start_checks_its_deadline_after_each_entry_only_if_a_call_may_take_long, 0, 2);
}

CHECK_MAIN(add_tests)
