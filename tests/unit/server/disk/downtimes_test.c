#include "server/disk/downtimes.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    char directory[64];
    char path[96];
    uint64_t voters[DOWNTIMES_VOTERS_MAX];
    struct downtimes downtimes;
};

static void create_fixture(struct fixture *fixture) {
    *fixture = (struct fixture){.directory = "/tmp/raftd-downtimes-XXXXXX"};
    ck_assert_ptr_nonnull(mkdtemp(fixture->directory));
    snprintf(fixture->path, sizeof fixture->path, "%s/downtimes", fixture->directory);
    downtimes_open(&fixture->downtimes, fixture->directory, fixture->voters, 1000, 0);
    ck_assert_uint_eq(fixture->downtimes.count, 0);
}

static void destroy_fixture(struct fixture *fixture) {
    downtimes_close(&fixture->downtimes);
    ck_assert_int_eq(unlink(fixture->path), 0);
    ck_assert_int_eq(rmdir(fixture->directory), 0);
}

static void set_touched(const struct fixture *fixture, time_t seconds) {
    const struct timespec times[2] = {{.tv_sec = seconds}, {.tv_sec = seconds}};
    ck_assert_int_eq(utimensat(AT_FDCWD, fixture->path, times, 0), 0);
}

static time_t get_touched(const struct fixture *fixture) {
    struct stat status;
    ck_assert_int_eq(stat(fixture->path, &status), 0);
    return status.st_mtime;
}

/* Stops the node at second `from`, and starts it at second `to` with its own clock at 50 ms. */
static void restart_node(struct fixture *fixture, time_t from, time_t to) {
    downtimes_close(&fixture->downtimes);
    set_touched(fixture, from);
    downtimes_open(&fixture->downtimes, fixture->directory, fixture->voters, (uint64_t)to * 1000, 50);
}

START_TEST(newest_downtimes_survive_restarts) {
    struct fixture fixture;
    create_fixture(&fixture);
    for (time_t i = 1; i <= DOWNTIMES_MAX + 2; i++) {
        fixture.voters[0] = (uint64_t)i;
        restart_node(&fixture, 100 * i, (100 * i) + 7);
    }
    const struct downtimes *downtimes = &fixture.downtimes;
    ck_assert_uint_eq(downtimes->count, DOWNTIMES_MAX);
    ck_assert_uint_eq(downtimes->list[0].from_ms, 300000);
    ck_assert_uint_eq(downtimes->list[0].to_ms, 307000);
    ck_assert_uint_eq(downtimes->list[0].voters[0], 3);
    ck_assert_uint_eq(downtimes->list[0].voters[1], 0);
    ck_assert_uint_eq(downtimes_age_ms(downtimes, &downtimes->list[DOWNTIMES_MAX - 1], 40), 0);
    ck_assert_uint_eq(downtimes_age_ms(downtimes, &downtimes->list[DOWNTIMES_MAX - 2], 60), 100010);
    destroy_fixture(&fixture);
}
END_TEST

START_TEST(times_in_the_future_and_unknown_versions_are_dropped) {
    struct fixture fixture;
    create_fixture(&fixture);
    restart_node(&fixture, 100, 110);
    restart_node(&fixture, 200, 210);
    restart_node(&fixture, 300, 150);
    ck_assert_uint_eq(fixture.downtimes.count, 1);
    ck_assert_int_eq(pwrite(fixture.downtimes.descriptor, "\3", 1, 0), 1);
    restart_node(&fixture, 400, 410);
    ck_assert_uint_eq(fixture.downtimes.count, 0);
    destroy_fixture(&fixture);
}
END_TEST

static void keep_job(void *context, enum disk_lane lane, const struct disk_job *job) {
    ck_assert_int_eq(lane, DISK_LANE_SHORT);
    *(struct disk_job *)context = *job;
}

START_TEST(file_is_touched_by_one_job_at_a_time_and_at_the_stop) {
    struct fixture fixture;
    struct disk_job job = {0};
    const struct disk disk = {.context = &job, .run = keep_job};
    create_fixture(&fixture);
    set_touched(&fixture, 5);
    downtimes_turn(&fixture.downtimes, disk, DOWNTIMES_TOUCH_MS - 1);
    ck_assert_ptr_null(job.context);
    downtimes_turn(&fixture.downtimes, disk, DOWNTIMES_TOUCH_MS);
    ck_assert_uint_eq(downtimes_deadline_ms(&fixture.downtimes), UINT64_MAX);
    ck_assert(job.work != NULL && job.done != NULL);
    job.work(job.context);
    job.done(job.context, true);
    ck_assert_int_gt(get_touched(&fixture), 5);
    ck_assert_uint_eq(downtimes_deadline_ms(&fixture.downtimes), UINT64_C(2) * DOWNTIMES_TOUCH_MS);
    set_touched(&fixture, 5);
    downtimes_close(&fixture.downtimes);
    ck_assert_int_gt(get_touched(&fixture), 5);
    destroy_fixture(&fixture);
}
END_TEST

START_TEST(store_in_memory_records_nothing) {
    struct downtimes downtimes;
    downtimes_open(&downtimes, NULL, (const uint64_t[DOWNTIMES_VOTERS_MAX]){0}, 1000, 0);
    ck_assert_uint_eq(downtimes_deadline_ms(&downtimes), UINT64_MAX);
    downtimes_close(&downtimes);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, newest_downtimes_survive_restarts);
    tcase_add_test(tcase, times_in_the_future_and_unknown_versions_are_dropped);
    tcase_add_test(tcase, file_is_touched_by_one_job_at_a_time_and_at_the_stop);
    tcase_add_test(tcase, store_in_memory_records_nothing);
}

CHECK_MAIN(add_tests)
