#include "server/disk/disk_batch.h"

#include "tests/support/check_main.h"

#include <string.h>
#include <time.h>

enum { STEPS_MAX = 256, ENTRY_BYTES = 100000 };

/* A fake store that records its writes. */
struct storage {
    struct storage_write steps[STEPS_MAX];
    size_t count;
    unsigned step_reports;
    bool slow;
};

enum storage_error storage_write(struct storage *storage, const struct storage_write *write,
                                 struct storage_message *out_message) {
    (void)out_message;
    ck_assert_uint_lt(storage->count, STEPS_MAX);
    storage->steps[storage->count++] = *write;
    if (storage->slow) {
        nanosleep(&(struct timespec){.tv_nsec = 3000000}, NULL);
    }
    return STORAGE_OK;
}

static void on_step(void *context) {
    struct storage *storage = context;
    storage->step_reports++;
}

static struct disk_batches make_batches(struct storage *storage, uint32_t step_ms) {
    *storage = (struct storage){.count = 0};
    return (struct disk_batches){.storage = storage,
                                 .step_ms = step_ms,
                                 .step_bytes = DISK_BATCH_BYTES_FIRST,
                                 .on_step = on_step,
                                 .context = storage};
}

static struct disk_write make_write(struct raft_entry *entries, raft_index first, size_t count) {
    struct disk_write write = {.write = {.entries = entries, .entry_count = count}};
    for (size_t i = 0; i < count; i++) {
        entries[i] = (struct raft_entry){.id = {first + i, 2}, .size = ENTRY_BYTES};
        write.bytes += sizeof *entries + ENTRY_BYTES;
    }
    return write;
}

static void write_batch(struct disk_batches *batches, const struct disk_write *first, size_t length) {
    struct storage_message message;
    ck_assert_int_eq(disk_batch_write(batches, first, length, &message), STORAGE_OK);
}

START_TEST(large_write_is_split_into_consistent_steps) {
    struct storage storage;
    struct disk_batches batches = make_batches(&storage, UINT32_MAX);
    struct raft_entry entries[100];
    struct disk_write write = make_write(entries, 11, 100);
    write.write.truncate_from = 11;
    write.write.compact_through = 60;
    write.write.commit_index = 90;
    write.write.hard_state_changed = write.write.snapshot_changed = true;
    write_batch(&batches, &write, 1);
    ck_assert_uint_gt(storage.count, 2);
    ck_assert_uint_eq(storage.step_reports, storage.count - 1);
    raft_index next = 11;
    for (size_t i = 0; i < storage.count; i++) {
        const struct storage_write *step = &storage.steps[i];
        bool is_last = i + 1 == storage.count;
        ck_assert_uint_eq(step->entries[0].id.index, next);
        next += step->entry_count;
        ck_assert_uint_eq(step->truncate_from, i == 0 ? 11 : 0);
        ck_assert(step->hard_state_changed == (i == 0)); /* Entries are never ahead of the term. */
        ck_assert(step->snapshot_changed == is_last);    /* It may cover the last entry. */
        ck_assert_uint_eq(step->compact_through, is_last ? 60 : 0);
        ck_assert_uint_eq(step->commit_index, is_last ? 90 : 0);
    }
    ck_assert_uint_eq(next, 111);
}
END_TEST

START_TEST(a_snapshot_that_replaces_the_log_comes_with_the_first_step) {
    struct storage storage;
    struct disk_batches batches = make_batches(&storage, UINT32_MAX);
    struct raft_entry entries[100];
    struct disk_write write = make_write(entries, 11, 100);
    write.write.replaced_by = write.write.snapshot.id = (struct raft_entry_id){10, 2};
    write.write.snapshot_changed = true;
    write_batch(&batches, &write, 1);
    ck_assert_uint_gt(storage.count, 1);
    for (size_t i = 0; i < storage.count; i++) {
        ck_assert(storage.steps[i].snapshot_changed == (i == 0));
        ck_assert_uint_eq(storage.steps[i].replaced_by.index, i == 0 ? 10 : 0);
    }
}
END_TEST

START_TEST(steps_grow_on_a_quick_disk_and_shrink_on_a_slow_one) {
    struct storage storage;
    struct disk_batches batches = make_batches(&storage, UINT32_MAX);
    struct raft_entry entries[200];
    struct disk_write write = make_write(entries, 1, 200);
    write_batch(&batches, &write, 1);
    ck_assert_uint_eq(batches.step_bytes, DISK_BATCH_BYTES_MAX);
    batches.step_ms = 1;
    storage.slow = true;
    for (int i = 0; i < 8; i++) {
        storage.count = 0;
        write_batch(&batches, &write, 1);
    }
    ck_assert_uint_eq(batches.step_bytes, DISK_BATCH_BYTES_MIN);
    /* A small write does not change the step size. */
    storage.slow = false;
    batches.step_ms = UINT32_MAX;
    write = make_write(entries, 1, 1);
    write_batch(&batches, &write, 1);
    ck_assert_uint_eq(batches.step_bytes, DISK_BATCH_BYTES_MIN);
}
END_TEST

START_TEST(queued_writes_are_merged_up_to_the_step_size) {
    struct storage storage;
    struct disk_batches batches = make_batches(&storage, UINT32_MAX);
    struct raft_entry entries[20];
    struct disk_write writes[20];
    for (size_t i = 0; i < 20; i++) {
        writes[i] = make_write(&entries[i], 1 + i, 1);
        writes[i].next = i + 1 < 20 ? &writes[i + 1] : NULL;
        writes[i].write.commit_index = i;
        writes[i].write.sequential = i > 0;
    }
    size_t length = disk_batch_length(&batches, writes);
    ck_assert_uint_eq(length, DISK_BATCH_BYTES_FIRST / writes[0].bytes);
    write_batch(&batches, writes, length);
    ck_assert_uint_eq(storage.count, 1);
    ck_assert_uint_eq(storage.steps[0].entry_count, length);
    ck_assert_uint_eq(storage.steps[0].commit_index, length - 1);
    ck_assert(storage.steps[0].sequential);
    /* A large write is not merged, and a truncation starts a new batch. */
    writes[1].bytes = DISK_BATCH_BYTES_MAX;
    ck_assert_uint_eq(disk_batch_length(&batches, writes), 1);
    ck_assert_uint_eq(disk_batch_length(&batches, &writes[1]), 1);
    writes[4].write.truncate_from = 5;
    ck_assert_uint_eq(disk_batch_length(&batches, &writes[2]), 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, large_write_is_split_into_consistent_steps);
    tcase_add_test(tcase, a_snapshot_that_replaces_the_log_comes_with_the_first_step);
    tcase_add_test(tcase, steps_grow_on_a_quick_disk_and_shrink_on_a_slow_one);
    tcase_add_test(tcase, queued_writes_are_merged_up_to_the_step_size);
}

CHECK_MAIN(add_tests)
