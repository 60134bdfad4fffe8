/* Imports and exports in memory, for the unit tests and the fuzzer. */
#ifndef RAFTD_TESTS_ETCD_BACKUP_ROUND_TRIP_H
#define RAFTD_TESTS_ETCD_BACKUP_ROUND_TRIP_H

#include "server/base/memory.h"
#include "server/etcd_backup/export.h"
#include "server/etcd_backup/import.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/snapshot.h"
#include "tests/support/storage/memory.h"

#include <stdlib.h>
#include <string.h>

struct database {
    char *bytes; /* Owned. */
    size_t size;
};

static inline struct etcd_import *import_database(struct database database, uint64_t state_bytes_max,
                                                  struct storage_message *out_message) {
    struct snapshot_medium *medium = snapshot_memory_create();
    struct snapshot_blob *file = medium->operations->create(medium, "database");
    ck_assert(database.size == 0 || file->operations->append(file, database.bytes, database.size));
    const struct etcd_import_options options = {.state_bytes_max = state_bytes_max};
    struct etcd_import *import = etcd_import_database(file, database.size, &options, out_message);
    file->operations->close_blob(file);
    medium->operations->close(medium);
    return import;
}

static inline bool write_state(void *writer, const void *bytes, size_t size) {
    return snapshot_file_write(writer, SNAPSHOT_STATE, bytes, size);
}

/* Writes a snapshot file of the cluster "ours", and returns its export. */
static inline struct database export_store(struct store *store, struct json_span sessions) {
    const struct snapshot_head head = {.id = {20, 2}, .cluster_id = "ours", .machine = "etcd", .level = store->level};
    struct snapshot_directory *directory = snapshot_directory_memory();
    struct snapshot_writer_file *writer = NULL;
    struct storage_snapshot snapshot;
    struct snapshot_file *file = NULL;
    struct etcd_frozen *frozen = etcd_snapshot_freeze(store);
    ck_assert(snapshot_file_create(directory, &head, &writer, NULL) == STORAGE_OK);
    ck_assert(snapshot_file_write(writer, SNAPSHOT_SESSIONS, sessions.data, sessions.size));
    ck_assert(etcd_snapshot_write(frozen, (struct machine_output){write_state, writer}));
    etcd_snapshot_release(frozen);
    ck_assert(snapshot_file_finish(writer, &snapshot, NULL) == STORAGE_OK);
    ck_assert(snapshot_file_open(directory, &snapshot, &file, NULL) == STORAGE_OK);
    struct etcd_export *export = etcd_export_create(file);
    ck_assert(export != NULL);
    struct database database = {memory_alloc(etcd_export_size(export)), etcd_export_size(export)};
    ck_assert(etcd_export_read(export, database.bytes, 1000));
    ck_assert(etcd_export_read(export, database.bytes + 1000, database.size - 1000));
    etcd_export_destroy(export);
    snapshot_file_close(file);
    snapshot_directory_close(directory);
    return database;
}

static inline bool are_trees_equal(const struct cow_tree *a, const struct cow_tree *b) {
    struct cow_cursor cursor = cow_cursor_seek(a, "", 0, false);
    for (const struct pair *pair = cow_cursor_next(&cursor); pair != NULL; pair = cow_cursor_next(&cursor)) {
        const struct pair *other = cow_tree_get(b, pair->bytes, pair->key_size);
        if (other == NULL || key_compare(pair_value(pair), pair_value(other)) != 0) {
            return false;
        }
    }
    return cow_tree_count(a) == cow_tree_count(b);
}

/* Asserts that an export and an import preserve the state and the sessions. Returns the size of the export. */
static inline size_t assert_round_trip(struct store *store, struct json_span sessions) {
    struct storage_message message = {""};
    struct database database = export_store(store, sessions);
    struct etcd_import *import = import_database(database, 0, &message);
    ck_assert(import != NULL);
    const struct store *copy = import->store;
    ck_assert(import->is_from_raftd && import->head.id.index == 20 && copy->level == store->level);
    ck_assert(copy->revision == store->revision && copy->key_bytes == store->key_bytes);
    ck_assert(are_trees_equal(&copy->keys, &store->keys));
    ck_assert(are_trees_equal(&copy->leases.by_expiry, &store->leases.by_expiry));
    ck_assert(are_trees_equal(&copy->leases.all, &store->leases.all));
    ck_assert(are_trees_equal(&copy->leases.attachments, &store->leases.attachments));
    ck_assert(copy->users.enabled == store->users.enabled && copy->users.revision == store->users.revision);
    ck_assert(are_trees_equal(&copy->users.records[USERS_USER], &store->users.records[USERS_USER]));
    ck_assert(are_trees_equal(&copy->users.records[USERS_ROLE], &store->users.records[USERS_ROLE]));
    ck_assert(import->sessions.size == sessions.size);
    ck_assert(sessions.size == 0 || memcmp(import->sessions.data, sessions.data, sessions.size) == 0);
    etcd_import_destroy(import);
    free(database.bytes);
    return database.size;
}

#endif
