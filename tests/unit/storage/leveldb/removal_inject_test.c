/* A write of the removal that fails leaves a part of its record in LevelDB's log: nothing may be put behind it and counted.
 */
#include "storage/leveldb/removal.h"

#include "tests/support/check_main.h"
#include "tests/support/short_form.h"
#include "tests/crash/inject.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>

/* More than a block of LevelDB's log: from the next one on records stand elsewhere than it took them for. */
static enum storage_error write_much(struct storage *storage) {
    struct storage_state state;
    struct storage_message message;
    storage_state(storage, &state);
    return fixture_try_append(storage, state.hard_state.term, 50, 1000, &message);
}

/* Whether a call failed: the removal's `at`th that writes, with `error`. */
static bool try(uint64_t at, int error) {
    struct fixture fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    fixture_append(storage, 1, 1500, 20);
    fixture_compact(storage, 1400, (struct raft_entry_id){1450, 1});
    struct contents promised = contents_of(storage);
    inject_begin(
        &(struct inject){.below = fixture.base, .calls = INJECT_WRITING, .at = at, .error = error, .this_thread = true});
    bool done = storage_compact(storage);
    struct inject_report report = inject_end();
    (void)done; /* LevelDB's own failures to tidy up are no matter. */
    enum storage_error wrote = write_much(storage);
    ck_assert_msg(wrote == STORAGE_OK || (error != ENOSPC && wrote == STORAGE_FAILED), "%s: %d", report.what, (int)wrote);
    if (wrote == STORAGE_OK) {
        ck_assert_int_eq(write_much(storage), STORAGE_OK);
        free(promised.text);
        promised = contents_of(storage);
    }
    storage_close(storage);
    storage = fixture_open(&fixture);
    struct contents found = contents_of(storage);
    ck_assert_msg(contents_equal(&found, &promised), "after %s something else is found", report.what);
    free(found.text);
    free(promised.text);
    storage_close(storage);
    fixture_destroy(&fixture);
    return report.hit;
}

START_TEST(nothing_is_promised_behind_a_record_that_failed) {
    const int errors[] = {EIO, ENOSPC};
    for (uint64_t at = 1; try(at, errors[_i]); at++) {
        ck_assert_uint_lt(at, 1000);
    }
}
END_TEST

/* What a removal beside the write can do: LevelDB begins another log, and has no room to make a table of the old one. */
START_TEST(a_log_begun_after_a_write_without_room_is_no_damage) {
    static const char bytes[200000];
    struct fixture fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    fixture_append(storage, 1, 5, 20);
    struct contents promised = contents_of(storage);
    storage_close(storage);
    char path[sizeof fixture.data + 10];
    snprintf(path, sizeof path, "%s/log.db", fixture.data);
    struct database *database = NULL;
    struct storage_message message = {""};
    ck_assert_int_eq(database_open(path, false, FIXTURE_NODE, &database, &message), STORAGE_OK);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_put(batch, "w", 1, bytes, sizeof bytes); /* Written in several pieces. */
    inject_begin(&(struct inject){.below = fixture.base, .calls = INJECT_WRITE, .at = 2, .error = ENOSPC, .stays = true});
    char *text = database_write(database, batch);
    ck_assert_ptr_nonnull(text);
    leveldb_free(text);
    leveldb_compact_range(database->handle, NULL, 0, NULL, 0);
    leveldb_writebatch_destroy(batch);
    database_close(database);
    ck_assert(inject_end().hit);
    storage = fixture_open(&fixture);
    struct contents found = contents_of(storage);
    ck_assert(contents_equal(&found, &promised));
    storage_close(storage);
    free(found.text);
    free(promised.text);
    fixture_destroy(&fixture);
}
END_TEST

struct compaction {
    struct database *database;
    int directory;
    atomic_bool done;
};

static void *run_compaction(void *context) {
    struct compaction *compaction = context;
    removal_run(compaction->database, compaction->directory, 19000);
    atomic_store(&compaction->done, true);
    return NULL;
}

/* The disk is full after so many writes beside a compaction, each of which fills a buffer that overlaps all tables. */
static void fill_disk_after(size_t writes) {
    static const char bytes[4 << 20];
    struct fixture fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    for (size_t i = 0; i < 20; i++) {
        fixture_append(storage, 1, 1000, 500);
    }
    storage_close(storage);
    char path[sizeof fixture.data + 10];
    snprintf(path, sizeof path, "%s/log.db", fixture.data);
    struct compaction compaction = {.directory = open(fixture.data, O_RDONLY | O_DIRECTORY)};
    struct storage_message message = {""};
    ck_assert_int_eq(database_open(path, false, FIXTURE_NODE, &compaction.database, &message), STORAGE_OK);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_put(batch, "a", 1, "", 0);
    leveldb_writebatch_put(batch, "w", 1, bytes, sizeof bytes);
    leveldb_compact_range(compaction.database->handle, NULL, 0, NULL, 0); /* It has nothing to do by itself then. */
    leveldb_free(database_write(compaction.database, batch));
    inject_space(1 << 30, 1 << 29);
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, run_compaction, &compaction), 0);
    for (size_t i = 0; !atomic_load(&compaction.done); i++) {
        if (i == writes) { /* The next file is the new log, then comes the table. */
            inject_begin(
                &(struct inject){.below = fixture.base, .calls = INJECT_OPEN, .at = 2, .error = ENOSPC, .stays = true});
        }
        leveldb_free(database_write(compaction.database, batch));
    }
    pthread_join(thread, NULL);
    leveldb_writebatch_destroy(batch);
    database_close(compaction.database);
    inject_end();
    inject_space(0, 0);
    close(compaction.directory);
    fixture_destroy(&fixture);
}

START_TEST(a_disk_that_fills_up_during_a_compaction_ends_no_process) {
    for (size_t i = 0; i < 12; i++) {
        fill_disk_after(1 + i % 4);
    }
}
END_TEST

/* A node that is full rejects commands, so no write comes that would reopen LevelDB. */
START_TEST(compaction_resumes_without_a_write_after_a_full_disk) {
    bool hit = true;
    for (uint64_t at = 1; hit; at++) {
        struct fixture fixture = fixture_create();
        struct storage *storage = fixture_open(&fixture);
        fixture_append(storage, 1, 500, 1000);
        fixture_compact(storage, 490, (struct raft_entry_id){495, 1});
        uint64_t before = storage_size_bytes(storage);
        inject_begin(
            &(struct inject){.below = fixture.base, .calls = INJECT_OPEN, .at = at, .error = ENOSPC, .stays = true});
        storage_compact(storage);
        hit = inject_end().hit;
        for (size_t tries = 1; !storage_compact(storage); tries++) {
            ck_assert_uint_lt(tries, 10);
            struct storage_room room;
            storage_room(storage, &room);
        }
        ck_assert_uint_lt(storage_size_bytes(storage), before - 400000);
        storage_close(storage);
        fixture_destroy(&fixture);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_disk_that_fills_up_during_a_compaction_ends_no_process);
    if (is_short_form()) {
        return;
    }
    tcase_add_loop_test(tcase, nothing_is_promised_behind_a_record_that_failed, 0, 2);
    tcase_add_test(tcase, compaction_resumes_without_a_write_after_a_full_disk);
    tcase_add_test(tcase, a_log_begun_after_a_write_without_room_is_no_damage);
}

CHECK_MAIN(add_tests)
