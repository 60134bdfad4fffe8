/* Recovery: the entries that the store reads after a full disk, and the order of its repairs after a failed opening. */
#include "storage/log_window.h"

#include "tests/crash/inject.h"
#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>

enum { ENTRY_BYTES = 128 << 10, ENTRIES = 64, MARK_BYTES = 16 };

static char payload[ENTRY_BYTES];

static enum storage_error append_entry(struct storage *storage, raft_index index) {
    struct storage_message message;
    snprintf(payload, MARK_BYTES, "entry %" PRIu64 ".", index);
    const struct raft_entry entry = {.id = {index, 1}, .type = RAFT_COMMAND, .size = ENTRY_BYTES, .data = payload};
    const struct storage_write write = {
        .entries = &entry, .entry_count = 1, .sequential = true, .hard_state_changed = index == 1, .hard_state.term = 1};
    return storage_write(storage, &write, &message);
}

/* Changes a byte of the entry in each table that has it. */
static void damage_entry(const struct fixture *fixture, raft_index index) {
    static char bytes[ENTRIES * ENTRY_BYTES];
    char pattern[FIXTURE_PATH];
    char mark[MARK_BYTES];
    glob_t tables;
    unsigned damaged = 0;
    snprintf(mark, sizeof mark, "entry %" PRIu64 ".", index);
    fixture_path(pattern, fixture, "log.db/*.ldb");
    ck_assert_int_eq(glob(pattern, 0, NULL, &tables), 0);
    for (size_t i = 0; i < tables.gl_pathc; i++) {
        int table = open(tables.gl_pathv[i], O_RDWR | O_CLOEXEC);
        ssize_t size = read(table, bytes, sizeof bytes);
        const char *found = size > 0 ? memmem(bytes, (size_t)size, mark, strlen(mark)) : NULL;
        damaged += found != NULL && pwrite(table, "?", 1, found - bytes) == 1;
        close(table);
    }
    globfree(&tables);
    ck_assert_uint_gt(damaged, 0);
}

static enum storage_error append_to_full_disk(const struct fixture *fixture, struct storage *storage, raft_index index) {
    inject_begin(
        &(struct inject){.below = fixture->base, .calls = INJECT_WRITE, .at = 1, .error = ENOSPC, .this_thread = true});
    enum storage_error error = append_entry(storage, index);
    ck_assert(inject_end().hit);
    return error;
}

/* Damage shows which entries a recovery reads. Run 0 damages an old one, and run 1 a recent one. */
START_TEST(recovery_reads_only_the_recent_entries) {
    storage_fit(0); /* Small write buffers, and no compression. */
    struct fixture fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    struct storage_message message;
    for (raft_index index = 1; index <= ENTRIES; index++) {
        ck_assert_int_eq(append_entry(storage, index), STORAGE_OK);
    }
    ck_assert_int_eq(append_to_full_disk(&fixture, storage, ENTRIES + 1), STORAGE_OK); /* Moves all entries to tables. */
    damage_entry(&fixture, _i == 0 ? ENTRIES / 3 : ENTRIES - 8);
    ck_assert_int_eq(append_to_full_disk(&fixture, storage, ENTRIES + 2), _i == 0 ? STORAGE_OK : STORAGE_FAILED);
    if (_i == 0) {
        ck_assert_int_eq(storage_visit(storage, 0, NULL, NULL, &message), STORAGE_DAMAGED);
    }
    storage_close(storage);
    fixture_destroy(&fixture);
    storage_fit(UINT64_MAX);
}
END_TEST

START_TEST(window_holds_a_whole_step_before_the_last_batch) {
    struct log_window window = {.first = 1, .step = 1};
    ck_assert(!log_window_add(&window, 1, 100, 100));
    ck_assert(log_window_add(&window, 11, 60, 100));
    ck_assert(!log_window_add(&window, 21, 1000, 100));
    ck_assert_uint_eq(window.first, 1);
    ck_assert(log_window_add(&window, 31, 1, 100));
    ck_assert_uint_eq(window.first, 11);
    ck_assert(!log_window_add(&window, 5, 1, 100)); /* A truncation. */
    ck_assert_uint_eq(window.first, 5);
}
END_TEST

/* Otherwise a power failure could keep the new CURRENT, and lose the name of the MANIFEST in it. */
START_TEST(directory_is_synced_before_current_is_corrected) {
    struct fixture fixture = fixture_create();
    storage_close(fixture_open(&fixture));
    struct image older = image_take(&fixture);
    storage_close(fixture_open(&fixture));
    struct image newer = image_take(&fixture);
    const struct image_file *stale = image_find(&older, "CURRENT");
    memcpy(image_find(&newer, "CURRENT")->bytes, stale->bytes, stale->size);
    bool is_synced = false;
    for (uint64_t at = 1;; at++) {
        struct storage *storage = NULL;
        struct storage_message message;
        image_put_back(&newer, &fixture);
        inject_begin(&(struct inject){.below = fixture.base, .calls = INJECT_SYNC | INJECT_RENAME, .at = at, .error = EIO});
        ck_assert_int_ne(fixture_try_open(&fixture, &storage, &message), STORAGE_OK);
        struct inject_report report = inject_end();
        if (strstr(report.what, "rename") != NULL) {
            break;
        }
        is_synced = is_synced || strcmp(report.what, "fsync data/log.db") == 0;
    }
    ck_assert(is_synced);
    image_destroy(&older);
    image_destroy(&newer);
    fixture_destroy(&fixture);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, directory_is_synced_before_current_is_corrected);
    tcase_add_loop_test(tcase, recovery_reads_only_the_recent_entries, 0, 2);
    tcase_add_test(tcase, window_holds_a_whole_step_before_the_last_batch);
}

CHECK_MAIN_APART(add_tests)
