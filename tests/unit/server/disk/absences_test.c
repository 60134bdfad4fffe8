#include "server/disk/absences.h"

#include "storage/bytes.h"
#include "tests/support/check_main.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr uint64_t WALL_MS = 1700000000000; /* The first start. */
static const struct absence_voters voters = {{1, 2, 3}};

static char directory[64];
static char path[96];
static struct absences absences;
static uint64_t wall_ms;
static uint64_t now_ms;

static void run_job([[maybe_unused]] void *context, [[maybe_unused]] enum disk_lane lane, const struct disk_job *job) {
    job->work(job->context);
    job->done(job->context, true);
}

/* Lets time pass in turns of 100 ms. */
static void run_node(uint64_t duration_ms, struct absence_sample sample) {
    sample.voters = voters;
    for (uint64_t i = 0; i < duration_ms / 100; i++) {
        wall_ms += 100;
        now_ms += 100;
        absences_record(&absences, &sample, now_ms);
        if (now_ms >= absences_deadline_ms(&absences)) {
            absences_write(&absences, (struct disk){.run = run_job}, wall_ms);
        }
    }
}

static void follow_leader(uint64_t duration_ms) {
    run_node(duration_ms, (struct absence_sample){.has_leader = true});
}

static void lose_majority(uint64_t duration_ms) {
    const uint64_t contact_ms = now_ms;
    run_node(2000, (struct absence_sample){.is_leaderless = true, .contact_ms = contact_ms});
    run_node(duration_ms - 2000, (struct absence_sample){.is_leaderless = true, .is_lost = true, .contact_ms = contact_ms});
}

/* Kills the node, and starts it after a reboot, with its own clock at 50 ms. */
static void crash_node(int64_t downtime_ms) {
    close(absences.descriptor);
    wall_ms += (uint64_t)downtime_ms;
    now_ms = 50;
    absences_open(&absences, directory, &voters, wall_ms, now_ms);
}

static void assert_absence(size_t at, enum absence_kind kind, int64_t age_ms, int64_t duration_ms) {
    ck_assert_uint_lt(at, absences.count);
    const struct absence *absence = &absences.list[at];
    ck_assert_int_eq(absence->kind, kind);
    ck_assert_int_eq(absences.now_ms - absence->to_ms, age_ms);
    ck_assert_int_eq(absence->to_ms - absence->from_ms, duration_ms);
    ck_assert_mem_eq(&absence->voters, &voters, sizeof voters);
}

static void set_up(void) {
    snprintf(directory, sizeof directory, "/tmp/raftd-absences-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/downtimes", directory);
    wall_ms = WALL_MS;
    now_ms = 70000;
    absences_open(&absences, directory, &voters, wall_ms, now_ms);
    follow_leader(5000);
    ck_assert_uint_eq(absences.count, 0);
}

static void tear_down(void) {
    absences_close(&absences, wall_ms, now_ms);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(rmdir(directory), 0);
}

START_TEST(ordinary_election_is_no_absence) {
    run_node(1900, (struct absence_sample){.is_leaderless = true, .contact_ms = now_ms});
    follow_leader(1000);
    ck_assert_uint_eq(absences.count, 0);
}
END_TEST

START_TEST(loss_lasts_from_last_contact_until_next_leader) {
    lose_majority(30000);
    ck_assert(absences.is_ongoing);
    assert_absence(0, ABSENCE_NO_MAJORITY, 0, 30000);
    follow_leader(100);
    ck_assert(!absences.is_ongoing);
    crash_node(700);
    assert_absence(0, ABSENCE_NO_MAJORITY, 700, 30100);
}
END_TEST

START_TEST(loss_survives_crash_and_continues_at_once) {
    lose_majority(30100);
    ck_assert_int_eq(utimensat(AT_FDCWD, path, (const struct timespec[2]){}, 0), 0); /* The file's time means nothing. */
    crash_node(4000);
    run_node(500, (struct absence_sample){.is_leaderless = true});
    ck_assert_uint_eq(absences.count, 3);
    assert_absence(0, ABSENCE_NO_MAJORITY, 4500, 30100);
    assert_absence(1, ABSENCE_DOWN, 500, 4000);
    assert_absence(2, ABSENCE_NO_MAJORITY, 0, 500);
    ck_assert_int_eq(absences.now_ms - absences.since_ms, 39600);
}
END_TEST

START_TEST(pause_interrupts_loss) {
    lose_majority(3000);
    now_ms += ABSENCES_PAUSE_MS;
    absences_tick(&absences, now_ms);
    run_node(200, (struct absence_sample){.is_leaderless = true, .contact_ms = 75000});
    assert_absence(0, ABSENCE_NO_MAJORITY, ABSENCES_PAUSE_MS + 200, 3000);
    assert_absence(1, ABSENCE_FROZEN, 200, ABSENCES_PAUSE_MS);
    assert_absence(2, ABSENCE_NO_MAJORITY, 0, 200);
}
END_TEST

START_TEST(clean_stop_is_exact_and_step_of_clock_distorts_nothing) {
    lose_majority(3000);
    follow_leader(100);
    wall_ms += 3600000 + 250;
    absences_close(&absences, wall_ms, now_ms + 250);
    absences_open(&absences, directory, &voters, wall_ms + 40, 9);
    assert_absence(0, ABSENCE_NO_MAJORITY, 290, 3100);
    assert_absence(1, ABSENCE_DOWN, 0, 40);
}
END_TEST

START_TEST(oldest_absences_are_dropped) {
    for (int64_t i = 1; i <= ABSENCES_MAX + 2; i++) {
        crash_node(i);
        follow_leader(1000);
    }
    ck_assert_uint_eq(absences.count, ABSENCES_MAX);
    ck_assert_int_eq(absences.list[0].to_ms - absences.list[0].from_ms, 3);
    ck_assert_int_eq(absences.since_ms, absences.list[0].from_ms - 1000);
    assert_absence(ABSENCES_MAX - 1, ABSENCE_DOWN, 1000, ABSENCES_MAX + 2);
}
END_TEST

START_TEST(record_from_the_future_is_dropped) {
    lose_majority(3000);
    crash_node(-5000);
    ck_assert_uint_eq(absences.count, 0);
    ck_assert_int_eq(absences.since_ms, absences.now_ms);
}
END_TEST

START_TEST(damaged_file_gives_ordered_record) {
    for (off_t at = 0; at < ABSENCES_HEADER_SIZE + (2 * ABSENCES_RECORD_SIZE); at++) {
        ck_assert_int_eq(ftruncate(absences.descriptor, 0), 0);
        crash_node(10);
        lose_majority(3000);
        crash_node(10);
        ck_assert_int_eq(pwrite(absences.descriptor, at % 2 == 0 ? "\x80" : "\xff", 1, at), 1);
        crash_node(10);
        int64_t end_ms = absences.now_ms - (int64_t)wall_ms;
        for (size_t i = 0; i < absences.count; i++) {
            const struct absence *absence = &absences.list[i];
            ck_assert(absence->kind >= ABSENCE_DOWN && absence->kind <= ABSENCE_NO_MAJORITY);
            ck_assert(end_ms <= absence->from_ms && absence->from_ms <= absence->to_ms);
            end_ms = absence->to_ms;
        }
        ck_assert(end_ms <= absences.now_ms && absences.since_ms <= absences.now_ms);
    }
}
END_TEST

START_TEST(record_without_a_kind_is_dropped) {
    lose_majority(3000);
    ck_assert_int_eq(pwrite(absences.descriptor, "", 1, ABSENCES_HEADER_SIZE + ABSENCES_RECORD_SIZE - 1), 1);
    crash_node(10);
    ck_assert_uint_eq(absences.count, 0);
}
END_TEST

START_TEST(downtimes_of_version_2_are_kept) {
    uint8_t bytes[1 + (32 * 264)] = {2};
    const uint64_t fields[] = {WALL_MS - 9000, WALL_MS - 2000, 1, 2, 3};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        bytes_put_u64(bytes + 1 + (8 * i), fields[i]);
    }
    ck_assert_int_eq(ftruncate(absences.descriptor, 0), 0);
    ck_assert_int_eq(pwrite(absences.descriptor, bytes, sizeof bytes, 0), sizeof bytes);
    crash_node(0);
    ck_assert_uint_eq(absences.count, 1);
    crash_node(10);
    assert_absence(0, ABSENCE_DOWN, 7010, 7000);
    ck_assert_int_eq(absences.now_ms - absences.since_ms, 10);
}
END_TEST

START_TEST(failed_write_is_repeated) {
    const int writable = absences.descriptor;
    absences.descriptor = open("/dev/full", O_WRONLY | O_CLOEXEC);
    lose_majority(3000);
    close(absences.descriptor);
    absences.descriptor = writable;
    run_node(100, (struct absence_sample){.is_leaderless = true});
    crash_node(10);
    assert_absence(0, ABSENCE_NO_MAJORITY, 10, 3100);
}
END_TEST

START_TEST(store_in_memory_records_without_a_file) {
    absences_close(&absences, wall_ms, now_ms);
    absences_open(&absences, nullptr, &voters, wall_ms, now_ms);
    lose_majority(3000);
    assert_absence(0, ABSENCE_NO_MAJORITY, 0, 3000);
    ck_assert_uint_gt(absences_deadline_ms(&absences), now_ms);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, ordinary_election_is_no_absence);
    tcase_add_test(tcase, loss_lasts_from_last_contact_until_next_leader);
    tcase_add_test(tcase, loss_survives_crash_and_continues_at_once);
    tcase_add_test(tcase, pause_interrupts_loss);
    tcase_add_test(tcase, clean_stop_is_exact_and_step_of_clock_distorts_nothing);
    tcase_add_test(tcase, oldest_absences_are_dropped);
    tcase_add_test(tcase, record_from_the_future_is_dropped);
    tcase_add_test(tcase, damaged_file_gives_ordered_record);
    tcase_add_test(tcase, record_without_a_kind_is_dropped);
    tcase_add_test(tcase, downtimes_of_version_2_are_kept);
    tcase_add_test(tcase, failed_write_is_repeated);
    tcase_add_test(tcase, store_in_memory_records_without_a_file);
}

CHECK_MAIN(add_tests)
