/* The sequential layout: LevelDB writes each entry to one table, and the store still detects a lost end. */
#include "storage/leveldb/internals/database.h"
#include "storage/leveldb/internals/reclaim.h"
#include "tests/support/check_main.h"
#include "tests/support/storage/memory.h"
#include "tests/support/short_form.h"
#include "tests/unit/storage/fixture.h"

#include <glob.h>

enum { VALUE_LETTERS = 64 << 10, VALUE_BYTES = VALUE_LETTERS / 4 * 3 };

static struct storage *open_sequential(const struct fixture *fixture) {
    struct storage *storage = fixture_open(fixture);
    fixture_append(storage, 1, 2, 10);
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.sequential = true}, NULL), STORAGE_OK);
    return storage;
}

/* Appends JSON strings of random letters, one in each batch. */
static void append_values(struct storage *storage, size_t count) {
    char *text = memory_alloc(VALUE_LETTERS + 2);
    for (size_t i = 0; i < count; i++) {
        struct storage_state state;
        storage_state(storage, &state);
        fixture_letters(text, VALUE_LETTERS + 2, state.last.index);
        text[0] = text[VALUE_LETTERS + 1] = '"';
        const struct raft_entry entry = {
            .id = {state.last.index + 1, 1}, .type = RAFT_COMMAND, .size = VALUE_LETTERS + 2, .data = text};
        const struct storage_write write = {.entries = &entry, .entry_count = 1};
        ck_assert_int_eq(storage_write(storage, &write, NULL), STORAGE_OK);
    }
    free(text);
}

/* Returns the bytes that LevelDB's merges have written since it was opened, according to its own log. */
static uint64_t sum_merged_bytes(const struct fixture *fixture) {
    char line[1000];
    fixture_path(line, fixture, "log.db/LOG");
    FILE *file = fopen(line, "r");
    ck_assert_ptr_nonnull(file);
    uint64_t bytes = 0;
    while (fgets(line, sizeof line, file) != NULL) {
        const char *result = strstr(line, " files => ");
        bytes += result == NULL ? 0 : strtoull(result + strlen(" files => "), NULL, 10);
    }
    fclose(file);
    return bytes;
}

static uint64_t sum_file_bytes(const struct fixture *fixture, const char *pattern) {
    char path[FIXTURE_PATH];
    glob_t found;
    fixture_path(path, fixture, pattern);
    int result = glob(path, 0, NULL, &found);
    ck_assert(result == 0 || result == GLOB_NOMATCH);
    uint64_t bytes = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat status;
        bytes += stat(found.gl_pathv[i], &status) == 0 ? (uint64_t)status.st_size : 0;
    }
    globfree(&found);
    return bytes;
}

static struct database *open_database(const struct fixture *fixture) {
    char path[FIXTURE_PATH];
    struct database *database = NULL;
    fixture_path(path, fixture, "log.db");
    ck_assert_int_eq(database_open(path, false, 1, &database, NULL), STORAGE_OK);
    return database;
}

static void free_space(struct storage *storage) {
    for (size_t tries = 1; !storage_compact(storage); tries++) { /* On a busy machine, one call may not suffice. */
        ck_assert_uint_lt(tries, 10);
    }
}

/* Returns the resident bytes of all mapped tables. */
static uint64_t sum_resident_bytes(void) {
    char line[1000];
    FILE *file = fopen("/proc/self/smaps", "r");
    ck_assert_ptr_nonnull(file);
    uint64_t bytes = 0;
    bool is_table = false;
    while (fgets(line, sizeof line, file) != NULL) {
        is_table = is_table || strstr(line, ".ldb") != NULL;
        if (is_table && strncmp(line, "Rss:", 4) == 0) {
            bytes += strtoull(line + 4, NULL, 10) << 10;
            is_table = false;
        }
    }
    fclose(file);
    return bytes;
}

enum { COUNT = 600 };

static bool expect_released_pages(void *context, const struct raft_entry *entry) {
    (void)context;
    if (entry->id.index == COUNT) {
        ck_assert_uint_lt(sum_resident_bytes(), COUNT * 2 / 3 * (uint64_t)VALUE_BYTES);
    }
    return true;
}

START_TEST(values_are_packed_never_merged_and_finally_freed) {
    enum { KEPT = 10 };
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    append_values(storage, COUNT);
    ck_assert_int_eq(storage_visit(storage, 0, expect_released_pages, NULL, NULL), STORAGE_OK);
    storage_close(storage);
    ck_assert_uint_eq(sum_merged_bytes(&fixture), 0);
    ck_assert_uint_lt(sum_file_bytes(&fixture, "log.db/*.ldb"), (COUNT + 5) * (uint64_t)VALUE_BYTES);
    storage = fixture_open(&fixture);
    fixture_compact(storage, 2 + COUNT - KEPT, (struct raft_entry_id){2 + COUNT, 1});
    struct contents before = contents_of(storage);
    free_space(storage);
    ck_assert_uint_lt(sum_file_bytes(&fixture, "log.db/*.ldb"), (KEPT + 1) * (uint64_t)VALUE_BYTES);
    ck_assert_uint_gt(sum_merged_bytes(&fixture), 0);
    struct contents after = contents_of(storage);
    ck_assert(contents_equal(&before, &after));
    free(before.text);
    free(after.text);
    storage_close(storage);
    fixture_destroy(&fixture);
}
END_TEST

/* Checks that the store has the contents of `twin`, now and after it is opened again. Returns the new store. */
static struct storage *check_and_reopen(const struct fixture *fixture, struct storage *storage, struct storage *twin) {
    struct contents expected = contents_of(twin);
    for (int round = 0; round < 2; round++) {
        struct contents found = contents_of(storage);
        ck_assert(contents_equal(&found, &expected));
        free(found.text);
        storage_close(storage);
        storage = fixture_open(fixture);
    }
    free(expected.text);
    return storage;
}

/* Returns the last entry of the table that has the entry `index`. The store must be closed. */
static raft_index find_end_of_table(const struct fixture *fixture, raft_index index) {
    struct database *database = open_database(fixture);
    char *description = leveldb_property_value(database->handle, "leveldb.sstables");
    struct table_list list = table_list_parse(description, index);
    uint64_t last = 0;
    for (size_t i = 0; i < list.count; i++) {
        last = list.tables[i].last > last ? list.tables[i].last : last;
    }
    free(list.tables);
    leveldb_free(description);
    database_close(database);
    return last - TABLE_SEQUENTIAL;
}

/* The base is the last entry of a table, or the one before it. */
START_TEST(tables_are_dropped_unread_and_only_up_to_the_base) {
    enum { VALUES = 300 };
    table_drop_bytes_min = 1;
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    struct storage_state state;
    storage_state(storage, &state);
    struct storage *twin = storage_memory_create(FIXTURE_NODE, state.identity.incarnation);
    fixture_append(twin, 1, 2, 10);
    append_values(twin, VALUES);
    append_values(storage, VALUES);
    storage_close(storage);
    raft_index base = find_end_of_table(&fixture, VALUES * 2 / 3) - (raft_index)_i;
    storage = fixture_open(&fixture);
    fixture_compact(twin, base, (struct raft_entry_id){base, 1});
    fixture_compact(storage, base, (struct raft_entry_id){base, 1});
    ck_assert_uint_gt(sum_file_bytes(&fixture, "log.db/*.dropped"), (_i == 0 ? 120 : 60) * (uint64_t)VALUE_BYTES);
    if (_i == 0) { /* Either deletes the files. */
        free_space(storage);
    } else {
        storage = check_and_reopen(&fixture, storage, twin);
    }
    ck_assert_uint_eq(sum_file_bytes(&fixture, "log.db/*.dropped"), 0);
    free_space(storage);
    storage_close(check_and_reopen(&fixture, storage, twin));
    ck_assert_uint_lt(sum_file_bytes(&fixture, "log.db/*"), (VALUES + 10 - base) * (uint64_t)VALUE_BYTES);
    storage_close(twin);
    fixture_destroy(&fixture);
}
END_TEST

START_TEST(a_restart_between_deleting_and_merging_leaks_nothing) {
    enum { BASE = 100 };
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    append_values(storage, BASE - 1);
    fixture_compact(storage, BASE, (struct raft_entry_id){BASE, 1});
    storage_close(storage);
    struct database *database = open_database(&fixture);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    for (raft_index index = 1; index <= BASE; index++) {
        const struct record_key key = index <= 2 ? record_entry_key(index) : record_sequential_key(index);
        leveldb_writebatch_delete(batch, key.bytes, key.size);
    }
    ck_assert_ptr_null(database_write(database, batch));
    leveldb_writebatch_destroy(batch);
    database_close(database);
    ck_assert_uint_gt(sum_file_bytes(&fixture, "log.db/*.ldb"), BASE / 2 * (uint64_t)VALUE_BYTES);
    storage = fixture_open(&fixture);
    free_space(storage);
    storage_close(storage);
    ck_assert_uint_lt(sum_file_bytes(&fixture, "log.db/*.ldb"), 2 * (uint64_t)VALUE_BYTES);
    fixture_destroy(&fixture);
}
END_TEST

/* Appends `count` entries of `size` bytes, and compacts them. Returns the bytes that remain in tables. */
static uint64_t append_and_free(size_t count, size_t size) {
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    for (size_t i = 0; i < count; i++) {
        fixture_append(storage, 1, 1, size);
    }
    fixture_append(storage, 1, 1, 10);
    fixture_compact(storage, 2 + count, (struct raft_entry_id){2 + count, 1});
    free_space(storage);
    storage_close(storage);
    uint64_t bytes = sum_file_bytes(&fixture, "log.db/*.ldb");
    fixture_destroy(&fixture);
    return bytes;
}

START_TEST(entries_that_fill_a_table_each_are_freed) {
    ck_assert_uint_lt(append_and_free(6, 3 << 20), 4 << 20); /* The one at the base may stay until the next time. */
    ck_assert_uint_lt(append_and_free(2, 21 << 20), 1 << 20);
}
END_TEST

START_TEST(large_batches_get_no_zeros) {
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    storage_close(storage);
    storage = fixture_open(&fixture);
    struct storage_room room;
    storage_room(storage, &room);
    fixture_append(storage, 1, 1, ZEROS_AHEAD_BATCH_BYTES + 1);
    ck_assert_uint_lt(sum_file_bytes(&fixture, "log.db/*.log"), ZEROS_AHEAD_BATCH_BYTES + 1000);
    storage_close(storage);
    fixture_destroy(&fixture);
}
END_TEST

/* Entries 1 and 2 have the first layout, and 3 to 5 were only appended. Sets `key` to `value`, or deletes it. */
static void expect_damage(struct record_key key, const char *value, const char *reason) {
    struct fixture fixture = fixture_create();
    struct storage *storage = open_sequential(&fixture);
    append_values(storage, 3);
    storage_close(storage);
    char *error = NULL;
    struct storage_message message = {""};
    struct database *database = open_database(&fixture);
    if (value == NULL) {
        leveldb_delete(database->handle, database->synced, key.bytes, key.size, &error);
    } else {
        leveldb_put(database->handle, database->synced, key.bytes, key.size, value, strlen(value), &error);
    }
    ck_assert_ptr_null(error);
    database_close(database);
    ck_assert_int_eq(fixture_try_open(&fixture, &storage, &message), STORAGE_DAMAGED);
    ck_assert_msg(strstr(message.text, reason) != NULL, "%s", message.text);
    fixture_destroy(&fixture);
}

START_TEST(damage_is_detected) {
    expect_damage(record_sequential_key(5), NULL, "the store ends with write 5 (entry 4, term 1) but write 6");
    expect_damage(record_sequential_key(4), NULL, "entry 4 is missing");
    expect_damage(record_sequential_key(3), NULL, "entry 3 is missing");
    expect_damage(record_entry_key(2), NULL, "entry 1 is missing"); /* The two share a record. */
    expect_damage(record_sequential_key(5), "rubbish", "entry 5 fails its checksum");
    expect_damage(record_sequential_key(4), "rubbish", "entry 4 fails its checksum");
    expect_damage(record_entry_key(3), "rubbish", "the log goes on with entry 3");
    expect_damage((struct record_key){"z", 1}, "", "a key that raftd does not write");
    expect_damage((struct record_key){"t", 1}, "", "a key that raftd does not write");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, values_are_packed_never_merged_and_finally_freed);
    tcase_add_loop_test(tcase, tables_are_dropped_unread_and_only_up_to_the_base, 0, 2);
    tcase_add_test(tcase, a_restart_between_deleting_and_merging_leaks_nothing);
    if (!is_short_form()) {
        tcase_add_test(tcase, entries_that_fill_a_table_each_are_freed);
    }
    tcase_add_test(tcase, large_batches_get_no_zeros);
    tcase_add_test(tcase, damage_is_detected);
    tcase_set_timeout(tcase, 120);
}

CHECK_MAIN(add_tests)
