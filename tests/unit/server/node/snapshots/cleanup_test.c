/* The order of the jobs that free disk space. snapshots_idle_test.c checks what they free. */
#include "server/node/snapshots/cleanup.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

static struct cluster *cluster;
static struct member *member;
static unsigned compactions;
static bool can_compact;

static bool count_compaction(struct storage *storage) {
    (void)storage;
    compactions++;
    return can_compact;
}

static void set_up(void) {
    static struct store_operations operations;
    cluster = cluster_create(1, 1);
    member = &cluster->members[cluster_form(cluster)];
    operations = *member->storage->operations;
    operations.compact = count_compaction;
    member->storage->operations = &operations;
    compactions = 0;
    can_compact = true;
}

static void tear_down(void) {
    cluster_destroy(cluster);
}

START_TEST(one_job_runs_at_a_time) {
    member->hold_jobs = true;
    for (int i = 0; i < 3; i++) {
        cleanup_schedule_entries(member->node);
        cleanup_turn(member->node, true, false);
    }
    ck_assert_uint_eq(member->run_count, 1);
    member->hold_jobs = false;
    cluster_settle(cluster);
    ck_assert_uint_eq(compactions, 2);
}
END_TEST

START_TEST(job_for_files_causes_no_compaction) {
    cleanup_expect_space(member->node);
    cluster_run(cluster, 2 * SNAPSHOTS_RETRY_MS);
    ck_assert_uint_eq(compactions, 0);
}
END_TEST

START_TEST(store_that_has_freed_all_under_load_is_not_compacted_again_after_it) {
    cleanup_schedule_entries(member->node);
    cleanup_turn(member->node, true, true);
    cluster_run(cluster, 2 * SNAPSHOTS_RETRY_MS);
    ck_assert_uint_eq(compactions, 1);
}
END_TEST

START_TEST(slow_failing_compaction_is_retried_only_after_the_wait_for_its_space) {
    can_compact = false;
    member->hold_jobs = true;
    cleanup_schedule_entries(member->node);
    cleanup_expect_space(member->node);
    cluster_run(cluster, SNAPSHOTS_RETRY_MS);
    member->hold_jobs = false;
    cluster_settle(cluster);
    member->hold_jobs = true;
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert_uint_eq(compactions, 1);
    ck_assert(!retention_takes_space(member->node));
    ck_assert_uint_eq(member->run_count, 1);
}
END_TEST

START_TEST(distrust_without_a_new_snapshot_starts_no_job) {
    snapshots_distrust(member->node);
    cleanup_turn(member->node, true, false);
    ck_assert_uint_eq(member->run_count, 0);
}
END_TEST

enum { UNUSED, INSTALLING, STORING, STOPPING, USE_COUNT };

/* The first job removes whole files, and the second one the partly received file. */
START_TEST(partly_received_file_stays_while_it_is_in_use_or_the_node_stops) {
    if (_i == INSTALLING) {
        snapshots_hold(member->node);
    } else if (_i == STOPPING) {
        node_shut_down(member->node);
    }
    member->node->snapshot_receipt->storing = _i == STORING ? 1 : 0;
    cleanup_schedule_files(member->node);
    cleanup_turn(member->node, true, false);
    member->node->snapshot_receipt->storing = 0;
    ck_assert_uint_eq(member->run_count, _i == UNUSED ? 2 : 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, one_job_runs_at_a_time);
    tcase_add_test(tcase, job_for_files_causes_no_compaction);
    tcase_add_test(tcase, store_that_has_freed_all_under_load_is_not_compacted_again_after_it);
    tcase_add_test(tcase, slow_failing_compaction_is_retried_only_after_the_wait_for_its_space);
    tcase_add_loop_test(tcase, partly_received_file_stays_while_it_is_in_use_or_the_node_stops, 0, USE_COUNT);
    tcase_add_test(tcase, distrust_without_a_new_snapshot_starts_no_job);
}

CHECK_MAIN(add_tests)
