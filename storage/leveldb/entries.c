#include "storage/leveldb/entries.h"

#include "storage/failure.h"
#include "storage/record.h"

#include <inttypes.h>
#include <stdio.h>

enum storage_error entries_bad_record(const char *name, enum record_error error, struct storage_message *out_message) {
    return error == RECORD_VERSION
               ? failure_tell(out_message, STORAGE_UNUSABLE, ENTRIES_TOO_NEW ": %s %s", name, record_error_text(error))
               : failure_tell(out_message, STORAGE_DAMAGED, "%s %s" FAILURE_CURE, name, record_error_text(error));
}

enum storage_error entries_unknown_key(struct storage_message *out_message) {
    return failure_tell(out_message, STORAGE_DAMAGED,
                        "the log holds a record under a key that raftd does not write" FAILURE_CURE);
}

enum record_kind entries_key_kind(const leveldb_iterator_t *iterator, raft_index *out_last) {
    size_t size = 0;
    const char *key = leveldb_iter_key(iterator, &size);
    return record_key_kind(key, size, out_last);
}

bool entries_seek_fact(leveldb_iterator_t *iterator, enum record_kind kind) {
    struct record_key key = record_key(kind);
    leveldb_iter_seek(iterator, key.bytes, key.size);
    return leveldb_iter_valid(iterator) && entries_key_kind(iterator, &(raft_index){0}) == kind;
}

/* Finds the entry after which the log begins, or {0,0} if it was never compacted. Moves the iterator. */
static enum storage_error find_base(leveldb_iterator_t *iterator, struct raft_entry_id *out_base,
                                    struct storage_message *out_message) {
    *out_base = (struct raft_entry_id){.index = 0};
    size_t size = 0;
    if (!entries_seek_fact(iterator, RECORD_BASE)) {
        return database_end_of_loop(iterator, out_message);
    }
    const char *value = leveldb_iter_value(iterator, &size);
    enum record_error error = record_decode_base(value, size, out_base);
    return error == RECORD_OK ? STORAGE_OK : entries_bad_record("the base of the log", error, out_message);
}

/* Returns true if the iterator is at a record that sorts between the entries of the two layouts. */
static bool is_between_layouts(const leveldb_iterator_t *iterator) {
    enum record_kind kind = entries_key_kind(iterator, &(raft_index){0});
    return kind != RECORD_ENTRY && kind != RECORD_UNKNOWN;
}

static void skip_to_sequential(leveldb_iterator_t *iterator, raft_index index) {
    if (leveldb_iter_valid(iterator) && is_between_layouts(iterator)) {
        struct record_key key = record_sequential_key(index);
        leveldb_iter_seek(iterator, key.bytes, key.size);
    }
}

/* A store never returns to the first layout, so its entries there precede those in the sequential one. */
void entries_seek(leveldb_iterator_t *iterator, raft_index index) {
    struct record_key key = record_entry_key(index);
    leveldb_iter_seek(iterator, key.bytes, key.size);
    skip_to_sequential(iterator, index);
}

void entries_next(leveldb_iterator_t *iterator, raft_index index) {
    leveldb_iter_next(iterator);
    skip_to_sequential(iterator, index);
}

static enum storage_error report_bad_entry(raft_index index, enum record_error error, struct storage_message *out_message) {
    char name[32];
    snprintf(name, sizeof name, "entry %" PRIu64, index);
    return entries_bad_record(name, error, out_message);
}

enum storage_error entries_last_id(const leveldb_iterator_t *iterator, raft_index last, struct raft_entry_id *out_id,
                                   struct storage_message *out_message) {
    struct record_entries entries = {.unpacked = NULL};
    struct raft_entry entry = {.size = 0};
    size_t size = 0;
    const char *value = leveldb_iter_value(iterator, &size);
    enum record_error record = record_decode_entries(last, value, size, &entries);
    while (record == RECORD_OK && entries.next <= last) {
        record = record_next_entry(&entries, &entry);
    }
    record_entries_free(&entries);
    *out_id = entry.id;
    return record == RECORD_OK ? STORAGE_OK : report_bad_entry(last, record, out_message);
}

/* A loop over records. */
struct passing {
    raft_index first; /* Entries before it are passed over. */
    raft_index expected;
    bool (*each)(void *context, const struct raft_entry *entry);
    void *context;
    bool goes_on;
    struct storage_message *message;
};

/* Returns true if a record that begins at `begin` is the next one. The first record may begin earlier. */
static bool is_next(const struct passing *passing, raft_index begin) {
    return begin == passing->expected || (begin < passing->expected && passing->expected == passing->first);
}

/* Visits one record, which has one entry or several. */
static enum storage_error pass(struct passing *passing, raft_index last, const char *value, size_t size) {
    struct record_entries entries = {.unpacked = NULL};
    struct raft_entry entry = {.size = 0};
    enum record_error record = record_decode_entries(last, value, size, &entries);
    if (record == RECORD_OK && !is_next(passing, entries.next)) {
        record_entries_free(&entries);
        return failure_tell(passing->message, STORAGE_DAMAGED,
                            "entry %" PRIu64 " is missing from the log (%" PRIu64 " comes next)" FAILURE_CURE,
                            passing->expected, entries.next);
    }
    while (record == RECORD_OK && passing->goes_on && entries.next <= last) {
        record = record_next_entry(&entries, &entry);
        if (record == RECORD_OK && entry.id.index >= passing->first) {
            passing->expected = entry.id.index + 1;
            passing->goes_on = passing->each(passing->context, &entry);
        }
    }
    record_entries_free(&entries);
    return record == RECORD_OK ? STORAGE_OK : report_bad_entry(last, record, passing->message);
}

/* The bytes that a visit reads between two releases of pages. Values from compressed blocks are on the heap, so after such
 * a value it tries less often. */
enum { RELEASE_BYTES = 1 << 20, RELEASE_RETRY_BYTES = 16 << 20 };

/* Runs the loop of entries_visit. The caller checks the iterator's own status. */
static enum storage_error visit(leveldb_iterator_t *iterator, struct passing *passing) {
    size_t bytes_until_release = RELEASE_BYTES;
    for (entries_seek(iterator, passing->first); leveldb_iter_valid(iterator); entries_next(iterator, passing->expected)) {
        size_t size = 0;
        raft_index last = 0;
        if (entries_key_kind(iterator, &last) != RECORD_ENTRY) {
            return entries_unknown_key(passing->message);
        }
        const char *value = leveldb_iter_value(iterator, &size);
        enum storage_error error = pass(passing, last, value, size);
        if (error != STORAGE_OK || !passing->goes_on) {
            return error;
        }
        if (size < bytes_until_release) {
            bytes_until_release -= size;
        } else {
            bytes_until_release = resident_release_before(value) ? RELEASE_BYTES : RELEASE_RETRY_BYTES;
        }
    }
    return STORAGE_OK;
}

enum storage_error entries_visit(const struct database *database, raft_index first,
                                 bool (*each)(void *context, const struct raft_entry *entry), void *context,
                                 struct storage_message *out_message) {
    /* The same iterator reads the base, so both are from one moment. With an older base, an entry that was compacted in
     * between would seem lost. */
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, database->verified);
    struct raft_entry_id base;
    enum storage_error error = find_base(iterator, &base, out_message);
    if (error == STORAGE_OK) {
        struct passing passing = {.first = first > base.index ? first : base.index + 1,
                                  .each = each,
                                  .context = context,
                                  .goes_on = true,
                                  .message = out_message};
        passing.expected = passing.first;
        error = visit(iterator, &passing);
    }
    /* The iterator's error takes precedence, because an unreadable entry seems to be missing. */
    enum storage_error end = database_end_of_loop(iterator, out_message);
    leveldb_iter_destroy(iterator);
    return end != STORAGE_OK ? end : error;
}

enum storage_error entries_shared(const struct database *database, raft_index index, raft_index *out_first,
                                  struct storage_message *out_message) {
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, database->verified);
    entries_seek(iterator, index);
    *out_first = 0;
    size_t size = 0;
    raft_index last = 0;
    enum record_error record = RECORD_OK;
    if (leveldb_iter_valid(iterator) && entries_key_kind(iterator, &last) == RECORD_ENTRY && last > index) {
        struct record_entries entries = {.unpacked = NULL};
        const char *value = leveldb_iter_value(iterator, &size);
        record = record_decode_entries(last, value, size, &entries);
        *out_first = record == RECORD_OK && entries.next <= index ? entries.next : 0;
        record_entries_free(&entries);
    }
    enum storage_error end = database_end_of_loop(iterator, out_message);
    leveldb_iter_destroy(iterator);
    return end != STORAGE_OK || record == RECORD_OK ? end : entries_bad_record("the end of the log", record, out_message);
}
