/* Tests the reads and truncations of a log whose entries share records. */
#include "storage/leveldb/entries.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

enum { RECORD_ENTRIES = 4, LAST = 3 * RECORD_ENTRIES };

static struct fixture fixture;

/* Creates a closed store with the records 1 to 4, 5 to 8 and 9 to 12. */
static void create_store(void) {
    fixture = fixture_create();
    struct storage *storage = fixture_open(&fixture);
    for (raft_index first = 1; first <= LAST; first += RECORD_ENTRIES) {
        struct raft_entry entries[RECORD_ENTRIES];
        for (size_t i = 0; i < RECORD_ENTRIES; i++) {
            entries[i] = (struct raft_entry){.id = {first + i, 1}, .type = RAFT_COMMAND, .size = 2, .data = "{}"};
        }
        const struct storage_write write = {
            .entries = entries, .entry_count = RECORD_ENTRIES, .hard_state_changed = true, .hard_state = {.term = 1}};
        ck_assert_int_eq(storage_write(storage, &write, NULL), STORAGE_OK);
    }
    storage_close(storage);
}

static void destroy_store(void) {
    fixture_destroy(&fixture);
}

/* Opens LevelDB alone, and deletes the entries 5 to 8. */
static struct database *open_without_second_record(void) {
    char path[FIXTURE_PATH];
    struct database *database = NULL;
    fixture_path(path, &fixture, "log.db");
    ck_assert_int_eq(database_open(path, false, FIXTURE_NODE, &database, NULL), STORAGE_OK);
    const struct record_key key = record_entry_key(8);
    char *error = NULL;
    leveldb_delete(database->handle, database->synced, key.bytes, key.size, &error);
    ck_assert_ptr_null(error);
    return database;
}

/* A truncation after such an entry must write the start of its record again, and no other entry. */
START_TEST(entry_shares_a_record_unless_it_ends_one_or_is_absent) {
    const raft_index expected[] = {0, 1, 1, 1, 0, 0, 0, 0, 0, 9, 9, 9, 0, 0};
    struct database *database = open_without_second_record();
    for (raft_index index = 1; index <= LAST + 1; index++) {
        raft_index first = UINT64_MAX;
        ck_assert_int_eq(entries_shared(database, index, &first, NULL), STORAGE_OK);
        ck_assert_uint_eq(first, expected[index]);
    }
    database_close(database);
}
END_TEST

/* The base lies before the second record, at its first entry, or inside of it. */
START_TEST(truncation_inside_a_record_keeps_the_entries_above_the_base) {
    const raft_index base = 4 + (raft_index)_i;
    struct storage *storage = fixture_open(&fixture);
    fixture_compact(storage, base, (struct raft_entry_id){base, 1});
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.truncate_from = 8}, NULL), STORAGE_OK);
    storage_close(storage);

    storage = fixture_open(&fixture); /* Reads each entry from the base to the end. */
    struct storage_state state;
    storage_state(storage, &state);
    ck_assert_uint_eq(state.base.index, base);
    ck_assert_uint_eq(state.last.index, 7);
    storage_close(storage);
}
END_TEST

/* A failed read ends the node, so only the entries that it needs may fail it. */
START_TEST(read_does_not_touch_the_record_after_its_range) {
    database_close(open_without_second_record());
    struct storage *storage = NULL;
    struct storage_message message;
    struct raft_entry *entries = NULL;
    struct buffer *buffer = NULL;
    size_t count = 0;
    ck_assert_int_eq(storage_open(fixture.data, FIXTURE_NODE, NULL, NULL, &storage, &message), STORAGE_OK);
    ck_assert_int_eq(storage_read(storage, 1, 5, SIZE_MAX, &entries, &count, &buffer, &message), STORAGE_DAMAGED);
    ck_assert_int_eq(storage_read(storage, 1, 4, SIZE_MAX, &entries, &count, &buffer, &message), STORAGE_OK);
    ck_assert_uint_eq(count, 4);
    free(entries);
    buffer_release(buffer);
    storage_close(storage);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, create_store, destroy_store);
    tcase_add_test(tcase, entry_shares_a_record_unless_it_ends_one_or_is_absent);
    tcase_add_loop_test(tcase, truncation_inside_a_record_keeps_the_entries_above_the_base, 0, 4);
    tcase_add_test(tcase, read_does_not_touch_the_record_after_its_range);
}

CHECK_MAIN(add_tests)
