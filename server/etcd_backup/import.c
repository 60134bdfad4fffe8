#include "server/etcd_backup/import.h"

#include "server/base/error_text.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/etcd_backup/bolt.h"
#include "server/etcd_backup/records.h"
#include "server/etcd_backup/wal.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/codec/message_table.h"
#include "server/machine/etcd/limits.h"
#include "server/machine/etcd/response.h"
#include "server/machine/etcd/txn_check.h"
#include "storage/bytes.h"
#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/file.h"
#include "storage/snapshot/snapshot_format.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define REVISION_MAX (INT64_MAX / 2) /* Leaves space for the jumps of later restores. */
enum { QUOTED_KEY_SIZE = 60, MEMBERS_BYTES_MAX = 256 * 1024 };

struct importer {
    struct etcd_import *import;
    struct store *store;
    const struct etcd_import_options *options;
    struct bolt_reader reader;
    uint64_t size;           /* The size of the database. */
    struct cow_tree deleted; /* The keys whose newest record is a deletion, until the walk reaches their creation. */
    enum users_kind kind;    /* The kind of the records that on_user_or_role receives. */
    bool has_unusable_member;
    bool has_etcd_run; /* etcd has served this database, or may have. */
    struct storage_message *message;
};

static bool report_damage(struct importer *importer, const char *damage) {
    importer->reader.damage = damage;
    return false;
}

/* Reports progress, as the second half of the whole. Returns false if the import must end. */
static bool may_continue(struct importer *importer) {
    const struct etcd_import_options *options = importer->options;
    uint64_t done = MIN(importer->reader.bytes_read, importer->size);
    if (options->state_bytes_max > 0 && etcd_size(importer->store) > options->state_bytes_max) {
        failure_tell(importer->message, STORAGE_UNUSABLE,
                     "holds more than the %" PRIu64 " MiB of data that fit into the memory of this process. Give it more "
                     "memory, or delete keys in etcd and save a new snapshot",
                     options->state_bytes_max >> 20);
        return false;
    }
    if (options->on_progress != NULL &&
        !options->on_progress(options->context, importer->size + done, 2 * importer->size)) {
        failure_tell(importer->message, STORAGE_FAILED, "was not read to its end");
        return false;
    }
    return true;
}

/* Decodes a revision, and raises the store's revision to it. Returns false if it is invalid. */
static bool read_revision(struct importer *importer, struct json_span bytes, int64_t *out_revision) {
    if (bytes.size != ETCD_REVISION_SIZE || bytes_get_u64(bytes.data) > REVISION_MAX) {
        return report_damage(importer, "a revision is invalid");
    }
    *out_revision = (int64_t)bytes_get_u64(bytes.data);
    if (*out_revision > importer->store->revision) {
        importer->store->revision = *out_revision;
    }
    return true;
}

/* -- Keys -- */

static bool reject_long_key(struct importer *importer, struct json_span key) {
    char quoted[QUOTED_KEY_SIZE + 1] = "";
    for (size_t i = 0; i < QUOTED_KEY_SIZE; i++) {
        quoted[i] = (char)(key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
    }
    failure_tell(importer->message, STORAGE_UNUSABLE,
                 "has a key of %zu bytes that begins with \"%s\", but raftd's keys have at most %d bytes. Delete the key "
                 "in etcd, and save a new snapshot",
                 key.size, quoted, ETCD_KEY_SIZE_MAX);
    return false;
}

/* Returns the name of a key in `deleted`. A key that is too long for the tree is shortened to its hash and its beginning.
 */
static struct json_span name_deleted_key(struct json_span key, char buffer[PAIR_KEY_SIZE_MAX]) {
    if (key.size <= ETCD_KEY_SIZE_MAX) {
        return key;
    }
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, key.data, key.size, buffer) != 0) {
        abort(); /* Out of memory. */
    }
    memcpy(buffer + ETCD_HASH_SIZE, key.data, PAIR_KEY_SIZE_MAX - ETCD_HASH_SIZE);
    return (struct json_span){buffer, PAIR_KEY_SIZE_MAX};
}

static bool add_key(struct importer *importer, const struct kv *record) {
    if (record->key.size > ETCD_KEY_SIZE_MAX) {
        return reject_long_key(importer, record->key);
    }
    struct pair *pair = kv_pair(record);
    importer->store->key_bytes += store_pair_bytes(pair);
    cow_tree_put(&importer->store->keys, pair);
    return true;
}

static bool is_valid_put(const struct kv *record, int64_t revision) {
    return record->mod_revision == revision && record->create_revision >= 1 && record->create_revision <= revision &&
           record->version >= 1 && record->version <= REVISION_MAX;
}

/* Receives the changes from the newest to the oldest, so that a value that was replaced never takes memory. */
static bool on_change(void *context, struct json_span key, struct json_span value) {
    struct importer *importer = context;
    bool is_deletion = key.size == ETCD_REVISION_SIZE + 1 && key.data[ETCD_REVISION_SIZE] == ETCD_DELETION_MARK;
    int64_t revision;
    struct kv record;
    if (!may_continue(importer) ||
        !read_revision(importer, (struct json_span){key.data, key.size - is_deletion}, &revision)) {
        return false;
    }
    if (value.size == 0) { /* The record only marks a revision. */
        return true;
    }
    if (!etcd_record_decode(&etcd_key_value_schema, value, &record) || record.key.size == 0 ||
        (!is_deletion && !is_valid_put(&record, revision))) {
        return report_damage(importer, "the record of a key is invalid");
    }
    if (store_get(importer->store, record.key) != NULL) {
        return true;
    }
    char buffer[PAIR_KEY_SIZE_MAX];
    struct json_span name = name_deleted_key(record.key, buffer);
    if (is_deletion) {
        pair_release(cow_tree_put(&importer->deleted, pair_create(name.data, name.size, json_span_of(""))));
        return true;
    }
    if (cow_tree_get(&importer->deleted, name.data, name.size) == NULL) {
        return add_key(importer, &record);
    }
    if (record.version == 1) { /* If the key has an earlier record, that is a deletion again. */
        pair_release(cow_tree_remove(&importer->deleted, name.data, name.size));
    }
    return true;
}

/* -- Leases -- */

static const struct etcd_field lease_fields[] = {
    ETCD_FIELD(1, etcd_lease_record, id, ETCD_INT64),
    ETCD_FIELD(2, etcd_lease_record, ttl_s, ETCD_INT64),
    ETCD_FIELD(3, etcd_lease_record, remaining_s, ETCD_INT64),
};
const struct etcd_message etcd_lease_record_schema = ETCD_MESSAGE_OF(etcd_lease_record, lease_fields);

static bool on_lease(void *context, struct json_span key, struct json_span value) {
    struct importer *importer = context;
    struct etcd_lease_record record;
    if (key.size != sizeof(uint64_t) || !etcd_record_decode(&etcd_lease_record_schema, value, &record) || record.id == 0 ||
        (uint64_t)record.id != bytes_get_u64(key.data) || record.ttl_s > LEASE_TTL_MAX_S ||
        record.remaining_s > LEASE_TTL_MAX_S) {
        return report_damage(importer, "the record of a lease is invalid");
    }
    int64_t ttl_s = MAX(record.ttl_s, LEASE_TTL_MIN_S);
    int64_t remaining_s = record.remaining_s > 0 ? record.remaining_s : ttl_s;
    leases_set(&importer->store->leases, record.id, ttl_s, (uint64_t)remaining_s * 1000); /* Cluster time starts at 0. */
    return may_continue(importer);
}

static size_t read_span(void *context, void *bytes, size_t capacity) {
    struct json_span *rest = context;
    size_t size = MIN(rest->size, capacity);
    if (size > 0) {
        memcpy(bytes, rest->data, size);
        *rest = (struct json_span){rest->data + size, rest->size - size};
    }
    return size;
}

struct machine_input etcd_import_open_sessions(const struct etcd_import *import, struct json_span *out_rest) {
    *out_rest = (struct json_span){import->sessions.data, import->sessions.size};
    return (struct machine_input){read_span, out_rest};
}

void etcd_import_renew_leases(struct etcd_import *import, uint64_t time_ms) {
    struct cow_tree before = cow_tree_share(&import->store->leases.all);
    struct cow_cursor cursor = cow_cursor_seek(&before, "", 0, false);
    for (const struct pair *pair = cow_cursor_next(&cursor); pair != NULL; pair = cow_cursor_next(&cursor)) {
        struct lease lease;
        int64_t id = lease_of_pair(pair, &lease);
        leases_set(&import->store->leases, id, lease.ttl_s, time_ms + ((uint64_t)lease.ttl_s * 1000));
    }
    cow_tree_clear(&before);
}

static bool check_lease_sizes(struct importer *importer) {
    const struct store *store = importer->store;
    struct cow_cursor cursor = cow_cursor_seek(&store->leases.all, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        struct lease lease;
        int64_t id = lease_of_pair(pair, &lease);
        if (leases_find(&store->leases, id, &lease) && lease.keys > store_limits(store)->lease_keys) {
            failure_tell(importer->message, STORAGE_UNUSABLE,
                         "has %" PRIu64 " keys on the lease %016" PRIx64 ", but raftd allows %" PRIu64
                         ". Revoke the lease in etcd, or move keys to other leases, and save a new snapshot",
                         lease.keys, (uint64_t)id, store_limits(store)->lease_keys);
            return false;
        }
    }
    return true;
}

/* -- The other buckets -- */

static bool on_meta(void *context, struct json_span key, struct json_span value) {
    int64_t revision;
    bool is_compaction =
        json_span_is(key, ETCD_KEY_COMPACTION_FINISHED) || json_span_is(key, ETCD_KEY_COMPACTION_SCHEDULED);
    return !is_compaction || read_revision(context, value, &revision);
}

static bool on_auth(void *context, struct json_span key, struct json_span value) {
    struct users *users = context;
    if (json_span_is(key, ETCD_KEY_AUTH_ENABLED)) {
        users->enabled = value.size != 1 || value.data[0] != 0;
    } else if (json_span_is(key, ETCD_KEY_AUTH_REVISION) && value.size == sizeof(uint64_t)) {
        const uint64_t revision = bytes_get_u64(value.data);
        users->revision = revision >= 1 && revision <= REVISION_MAX ? revision : 1;
    }
    return true;
}

/* An unusable record does not fail the import, because a node with a token file needs none. */
static bool on_user_or_role(void *context, struct json_span key, struct json_span value) {
    struct importer *importer = context;
    (void)key;
    if (!users_put_encoded(&importer->store->users, importer->kind, value, (struct users_revisions){1, 1})) {
        importer->import->has_unusable_user = true;
    }
    return may_continue(importer);
}

static bool read_users(struct importer *importer, const char *bucket, enum users_kind kind) {
    importer->kind = kind;
    return bolt_walk(&importer->reader, bucket, BOLT_ASCENDING, on_user_or_role, importer);
}

static bool count_record(void *count, struct json_span key, struct json_span value) {
    (void)key;
    (void)value;
    ++*(uint64_t *)count;
    return true;
}

/* etcd creates the bucket of alarms when it starts. Neither raftd nor `snapshot restore` does. */
static bool detect_etcd_run(struct importer *importer) {
    struct bolt_reader *reader = &importer->reader;
    bool ok = bolt_walk(reader, ETCD_BUCKET_ALARMS, BOLT_ASCENDING, count_record, &(uint64_t){0});
    importer->has_etcd_run =
        importer->import->is_directory ? reader->found_bucket : reader->transaction != BOLT_WRITER_TRANSACTION;
    return ok;
}

static bool on_member(void *context, struct json_span key, struct json_span value) {
    struct importer *importer = context;
    struct json_writer *members = &importer->import->members;
    struct json_span record;
    (void)key;
    if (members->size + value.size <= MEMBERS_BYTES_MAX && json_scan(value.data, value.size, &record, NULL)) {
        json_write_value(members, record);
    } else {
        importer->has_unusable_member = true;
    }
    return true;
}

/* An unusable record does not fail the import, because the keys do not depend on it. */
static bool read_members(struct importer *importer) {
    struct json_writer *members = &importer->import->members;
    json_write_array_begin(members);
    bool ok = bolt_walk(&importer->reader, ETCD_BUCKET_MEMBERS, BOLT_ASCENDING, on_member, importer);
    json_write_array_end(members);
    if (importer->has_unusable_member || members->size == strlen("[]")) {
        json_writer_discard(members);
    }
    return ok && bolt_walk(&importer->reader, ETCD_BUCKET_REMOVED, BOLT_ASCENDING, count_record,
                           &importer->import->removed_count);
}

static bool read_head(struct importer *importer, struct json_span value) {
    struct etcd_import *import = importer->import;
    struct snapshot_head head;
    enum snapshot_format_error error =
        value.size == SNAPSHOT_FORMAT_HEAD ? snapshot_format_parse_head(value.data, &head) : SNAPSHOT_FORMAT_VALUE;
    /* etcd keeps this bucket without updating it. The keys in a directory are usable whichever version wrote them. */
    if (importer->has_etcd_run || (import->is_directory && error != SNAPSHOT_FORMAT_OK)) {
        import->head.id = error == SNAPSHOT_FORMAT_OK ? head.id : import->head.id;
        return true;
    }
    if (error == SNAPSHOT_FORMAT_VERSION) {
        failure_tell(importer->message, STORAGE_UNUSABLE,
                     "was written by a newer version of raftd. Restore it with that version");
        return false;
    }
    if (error != SNAPSHOT_FORMAT_OK || strcmp(head.machine, import->head.machine) != 0) {
        return report_damage(importer, "raftd's header is invalid");
    }
    import->head = head;
    import->is_from_raftd = true;
    return true;
}

static bool on_raftd_record(void *context, struct json_span key, struct json_span value) {
    struct importer *importer = context;
    struct etcd_import *import = importer->import;
    struct leases *leases = &importer->store->leases;
    struct lease lease;
    if (key.data[0] == ETCD_RAFTD_HEAD) {
        return read_head(importer, value);
    }
    if (!import->is_from_raftd) {
        return true;
    }
    uint64_t number = key.size == ETCD_RAFTD_KEY_SIZE ? bytes_get_u64(key.data + 1) : UINT64_MAX;
    if (key.data[0] == ETCD_RAFTD_EXPIRY && value.size == sizeof(uint64_t) &&
        leases_find(leases, (int64_t)number, &lease)) {
        leases_set(leases, (int64_t)number, lease.ttl_s, bytes_get_u64(value.data));
        return true;
    }
    if (key.data[0] == ETCD_RAFTD_SESSIONS && number == import->sessions.size) {
        json_write_bytes(&import->sessions, value.data, value.size);
        return true;
    }
    return report_damage(importer, "a record of raftd is invalid");
}

static bool on_configuration(void *context, struct json_span key, struct json_span value) {
    struct etcd_import *import = ((struct importer *)context)->import;
    (void)key;
    if (import->is_from_raftd && !import->is_directory && import->configuration.size == 0 &&
        value.size <= MEMBERS_BYTES_MAX) {
        json_write_bytes(&import->configuration, value.data, value.size);
    }
    return true;
}

/* -- The database -- */

static void describe_read_error(int error, struct storage_message *out_message) {
    char why[ERROR_TEXT_SIZE];
    failure_tell(out_message, STORAGE_FAILED, "cannot be read: %s", error_text(error, why));
}

static bool require_bucket(struct importer *importer, const char *name) {
    struct bolt_reader *reader = &importer->reader;
    if (!reader->found_bucket) {
        failure_tell(importer->message, STORAGE_UNUSABLE,
                     "is a bbolt database without the bucket \"%s\", so it is damaged or not a snapshot of etcd", name);
    }
    return reader->found_bucket;
}

static bool read_buckets(struct importer *importer) {
    struct bolt_reader *reader = &importer->reader;
    bool ok = bolt_walk(reader, ETCD_BUCKET_META, BOLT_ASCENDING, on_meta, importer) &&
              require_bucket(importer, ETCD_BUCKET_META) && detect_etcd_run(importer) &&
              bolt_walk(reader, ETCD_BUCKET_AUTH, BOLT_ASCENDING, on_auth, &importer->store->users) &&
              read_users(importer, ETCD_BUCKET_USERS, USERS_USER) && read_users(importer, ETCD_BUCKET_ROLES, USERS_ROLE) &&
              read_members(importer) && bolt_walk(reader, ETCD_BUCKET_LEASES, BOLT_ASCENDING, on_lease, importer) &&
              bolt_walk(reader, ETCD_BUCKET_RAFTD, BOLT_ASCENDING, on_raftd_record, importer) &&
              bolt_walk(reader, ETCD_BUCKET_CONFIG, BOLT_ASCENDING, on_configuration, importer) &&
              bolt_walk(reader, ETCD_BUCKET_KEYS, BOLT_DESCENDING, on_change, importer) &&
              require_bucket(importer, ETCD_BUCKET_KEYS);
    cow_tree_clear(&importer->deleted);
    if (!ok) {
        return false;
    }
    if (users_are_used(&importer->store->users) && importer->import->head.level < MACHINE_LEVEL_USERS) {
        return report_damage(importer, "it has users, but its feature level has none");
    }
    store_raise(importer->store, importer->import->head.level);
    importer->store->compacted = importer->store->revision;
    importer->store->compacted_lossy = true;
    store_attach_keys(importer->store);
    return importer->import->is_from_raftd || check_lease_sizes(importer);
}

static struct etcd_import *read_database(struct snapshot_blob *file, uint64_t size, bool is_directory,
                                         const struct etcd_import_options *options, struct storage_message *out_message) {
    struct etcd_import *import = memory_alloc(sizeof *import);
    *import = (struct etcd_import){.store = store_create(),
                                   .file_bytes = file->size,
                                   .is_directory = is_directory,
                                   .head = {.id = {.index = 1, .term = 1}, .machine = "etcd", .level = LEVEL_NEWEST}};
    struct importer importer = {
        .import = import, .store = import->store, .options = options, .size = size, .message = out_message};
    if (bolt_open(&importer.reader, file, size) && read_buckets(&importer)) {
        return import;
    }
    if (importer.reader.read_error != 0) {
        describe_read_error(importer.reader.read_error, out_message);
    } else if (importer.reader.damage != NULL) {
        failure_tell(out_message, STORAGE_DAMAGED, "is damaged: %s. Use another snapshot", importer.reader.damage);
    }
    etcd_import_destroy(import);
    return NULL;
}

struct etcd_import *etcd_import_database(struct snapshot_blob *file, uint64_t size,
                                         const struct etcd_import_options *options, struct storage_message *out_message) {
    return read_database(file, size, false, options, out_message);
}

void etcd_import_destroy(struct etcd_import *import) {
    if (import != NULL) {
        store_destroy(import->store);
        json_writer_discard(&import->sessions);
        json_writer_discard(&import->members);
        json_writer_discard(&import->configuration);
        free(import);
    }
}

/* -- Files -- */

enum { CHUNK_BYTES = 256 * 1024, SECTOR_BYTES = 512 };

#define SAVE_ADVICE "Start etcd, run `etcdctl snapshot save FILE`, and use that file"

bool etcd_is_data_directory(const char *path) {
    /* etcd lets no other user enter `member`. */
    return (file_exists(path, "member") && (file_exists(path, DIRECTORY_ETCD) || errno == EACCES)) ||
           file_exists(path, "member/wal") || file_exists(path, "snap/db");
}

bool etcd_import_recognizes(const char *path) {
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) { /* Opening a named pipe would block. */
        return etcd_is_data_directory(path);
    }
    struct snapshot_blob *file = snapshot_files_open_path(path);
    if (file == NULL) {
        return false;
    }
    bool recognized = bolt_has_magic(file);
    file->operations->close_blob(file);
    return recognized;
}

/* Hashes the first `size` bytes of the file, as the first half of the progress. Returns false with a message. */
static bool hash_database(struct snapshot_blob *file, uint64_t size, const struct etcd_import_options *options,
                          char out_hash[ETCD_HASH_SIZE], struct storage_message *out_message) {
    gnutls_hash_hd_t hash;
    if (gnutls_hash_init(&hash, GNUTLS_DIG_SHA256) != 0) {
        abort(); /* Out of memory. */
    }
    char *chunk = memory_alloc(CHUNK_BYTES);
    uint64_t done = 0;
    while (done < size) {
        size_t step = size - done < CHUNK_BYTES ? (size_t)(size - done) : CHUNK_BYTES;
        if (!file->operations->read(file, done, chunk, step)) {
            describe_read_error(errno, out_message);
            break;
        }
        if (options->on_progress != NULL && !options->on_progress(options->context, done, 2 * size)) {
            failure_tell(out_message, STORAGE_FAILED, "was not read to its end");
            break;
        }
        gnutls_hash(hash, chunk, step);
        done += step;
    }
    free(chunk);
    gnutls_hash_deinit(hash, out_hash);
    return done == size;
}

static bool verify_hash(struct snapshot_blob *file, const struct etcd_import_options *options,
                        struct storage_message *out_message) {
    char recorded[ETCD_HASH_SIZE];
    char computed[ETCD_HASH_SIZE];
    if (file->size % SECTOR_BYTES != ETCD_HASH_SIZE) {
        failure_tell(
            out_message, STORAGE_DAMAGED,
            "does not end with the checksum of an etcd snapshot. It is cut off, a shell or terminal has damaged it, "
            "or it is member/snap/db of a data directory of etcd, which can lack the last writes. " SAVE_ADVICE);
        return false;
    }
    uint64_t size = file->size - ETCD_HASH_SIZE;
    if (!file->operations->read(file, size, recorded, sizeof recorded)) {
        describe_read_error(errno, out_message);
        return false;
    }
    if (!hash_database(file, size, options, computed, out_message)) {
        return false;
    }
    if (memcmp(recorded, computed, sizeof computed) != 0) {
        failure_tell(out_message, STORAGE_DAMAGED, "is damaged: it fails its SHA-256 checksum. Use another snapshot");
        return false;
    }
    return true;
}

/* Reads a file, which has a hash unless it is from a data directory. */
static struct etcd_import *import_path(const char *path, bool has_hash, const struct etcd_import_options *options,
                                       struct storage_message *out_message) {
    struct snapshot_blob *file = snapshot_files_open_path(path);
    if (file == NULL) {
        describe_read_error(errno, out_message);
        return NULL;
    }
    struct etcd_import *import = NULL;
    if (!has_hash || verify_hash(file, options, out_message)) {
        import = read_database(file, file->size - (has_hash ? ETCD_HASH_SIZE : 0), !has_hash, options, out_message);
    }
    file->operations->close_blob(file);
    return import;
}

struct etcd_import *etcd_import_file(const char *path, const struct etcd_import_options *options,
                                     struct storage_message *out_message) {
    if (!etcd_is_data_directory(path)) {
        return import_path(path, true, options, out_message);
    }
    char database[PATH_MAX];
    snprintf(database, sizeof database, "%s/" DIRECTORY_ETCD "/db", path);
    struct json_writer members = {0};
    struct etcd_import *import = NULL;
    char name[ETCD_WAL_NAME_SIZE];
    if (etcd_wal_read_restored(path, &members, name)) {
        import = import_path(database, false, options, out_message);
    } else {
        failure_tell(out_message, STORAGE_UNUSABLE, "is a data directory of etcd, not a snapshot. " SAVE_ADVICE);
    }
    if (import == NULL) {
        json_writer_discard(&members);
        return NULL;
    }
    json_writer_discard(&import->members); /* etcd 3.4 leaves those of the old cluster in the database. */
    import->members = members;
    memcpy(import->member_name, name, sizeof name);
    return import;
}
