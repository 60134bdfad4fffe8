#include "server/disk/disk_use.h"

#include "tests/support/check_main.h"

/* -- A data directory that grows, and a disk thread that does its one job when the test wants it. -- */

struct storage {
    uint64_t bytes;
};

struct snapshot_directory {
    uint64_t bytes;
};

uint64_t storage_size_bytes(const struct storage *storage) {
    return storage->bytes;
}

uint64_t snapshot_directory_size_bytes(const struct snapshot_directory *directory) {
    return directory->bytes;
}

struct thread {
    unsigned begun;
    struct disk_job job;
};

static void run(void *context, enum disk_lane lane, const struct disk_job *job) {
    struct thread *thread = context;
    ck_assert_int_eq(lane, DISK_LANE_SHORT);
    thread->begun++;
    thread->job = *job;
}

START_TEST(what_was_seen_last_is_told_until_the_disk_thread_has_looked_again) {
    struct storage storage = {.bytes = 100};
    struct snapshot_directory snapshots = {.bytes = 40};
    struct thread thread = {.begun = 0};
    struct disk_use use;
    disk_use_begin(&use, &storage, &snapshots, (struct disk){.context = &thread, .run = run});
    ck_assert_uint_eq(thread.begun, 0);
    ck_assert(use.seen.all == 100 && use.seen.snapshots == 40);
    storage.bytes = 300;
    snapshots.bytes = 50;
    disk_use_turn(&use, 5000);
    ck_assert_uint_eq(thread.begun, 1);
    disk_use_turn(&use, 5000 + 9 * DISK_USE_MS); /* The disk hangs. */
    ck_assert_uint_eq(thread.begun, 1);
    thread.job.work(thread.job.context);
    ck_assert(use.seen.all == 100 && use.seen.snapshots == 40);
    thread.job.done(thread.job.context, true);
    ck_assert(use.seen.all == 300 && use.seen.snapshots == 50);
}
END_TEST

START_TEST(the_disk_thread_looks_once_a_second) {
    struct storage storage = {.bytes = 100};
    struct snapshot_directory snapshots = {.bytes = 40};
    struct thread thread = {.begun = 0};
    struct disk_use use;
    disk_use_begin(&use, &storage, &snapshots, (struct disk){.context = &thread, .run = run});
    disk_use_turn(&use, 5000);
    thread.job.work(thread.job.context);
    thread.job.done(thread.job.context, true);
    disk_use_turn(&use, 4999 + DISK_USE_MS);
    ck_assert_uint_eq(thread.begun, 1);
    disk_use_turn(&use, 5000 + DISK_USE_MS);
    ck_assert_uint_eq(thread.begun, 2);
    thread.job.done(thread.job.context, false);
    ck_assert_uint_eq(use.seen.all, 100);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, what_was_seen_last_is_told_until_the_disk_thread_has_looked_again);
    tcase_add_test(tcase, the_disk_thread_looks_once_a_second);
}

CHECK_MAIN(add_tests)
