#include "server/etcd_backup/export.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/etcd_backup/bolt.h"
#include "server/etcd_backup/records.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/response.h"
#include "server/machine/etcd/snapshot.h"
#include "storage/bytes.h"
#include "storage/snapshot/snapshot_format.h"

#include <stdlib.h>
#include <string.h>

enum { BUCKETS = 8, AUTH_BUCKETS = 3, SESSIONS_CHUNK_BYTES = 32000 };

/* A record of the bucket `key`. */
struct change {
    int64_t revision;
    uint64_t offset;            /* The offset of the key's record in the state section. */
    uint32_t size;              /* The size of that record; 0 if the change only marks the revision. */
    uint32_t encoded_size : 31; /* The size of the record in etcd's format. */
    uint32_t is_deletion : 1;
};

struct exported_lease {
    int64_t id;
    int64_t ttl_s;
    uint64_t ends_ms;
};

struct etcd_export {
    struct snapshot_file *file;
    int64_t revision;
    struct change *changes; /* Owned. Sorted by revision once the scan has ended. */
    size_t change_count;
    size_t change_capacity;
    struct exported_lease *leases; /* Owned. Sorted by ID. */
    size_t lease_count;
    size_t lease_capacity;
    struct users users;                     /* Owned. */
    const struct pair **pairs[USERS_KINDS]; /* Owned arrays of the records in `users`, sorted by name. */
    char *record;                           /* Owned. A buffer for one record of the state section. */
    size_t record_capacity;
    struct protobuf_writer encoder; /* Owned. */
    struct bolt_bucket buckets[BUCKETS];
    struct bolt_writer *writer; /* Owned. */
};

static size_t measure_message(const struct etcd_message *schema, const void *message) {
    struct protobuf_writer counter = {.count_only = true};
    protobuf_write(schema, message, &counter);
    return counter.size;
}

/* Writes a message of `size` bytes. Returns false if it has another size, because the file has changed since the scan. */
static bool write_message(struct etcd_export *export, const struct etcd_message *schema, const void *message,
                          char *out_bytes, size_t size) {
    struct protobuf_writer *encoder = &export->encoder;
    encoder->size = 0;
    protobuf_write(schema, message, encoder);
    if (encoder->size != size) {
        return false;
    }
    memcpy(out_bytes, encoder->data + encoder->capacity - size, size);
    return true;
}

static void write_revision(char out_bytes[ETCD_REVISION_SIZE], int64_t revision, uint64_t sub) {
    bytes_put_u64(out_bytes, (uint64_t)revision);
    out_bytes[sizeof(uint64_t)] = '_';
    bytes_put_u64(out_bytes + sizeof(uint64_t) + 1, sub);
}

/* -- The buckets `auth`, `authRoles` and `authUsers`. They lack the token key. -- */

static void describe_auth(void *context, size_t index, struct bolt_record *out_record) {
    (void)context;
    out_record->long_key = index == 0 ? ETCD_KEY_AUTH_ENABLED : ETCD_KEY_AUTH_REVISION;
    out_record->key_size = strlen(out_record->long_key);
    out_record->value_size = index == 0 ? 1 : sizeof(uint64_t);
}

static bool write_auth(void *context, size_t index, char *out_value) {
    const struct users *users = context;
    if (index == 0) {
        out_value[0] = (char)users->enabled;
    } else {
        bytes_put_u64(out_value, users->revision);
    }
    return true;
}

static void describe_pair(void *pairs, size_t index, struct bolt_record *out_record) {
    const struct pair *pair = ((const struct pair **)pairs)[index];
    *out_record =
        (struct bolt_record){.long_key = pair->bytes, .key_size = pair->key_size, .value_size = pair_value(pair).size};
}

static bool write_pair(void *pairs, size_t index, char *out_value) {
    const struct json_span value = pair_value(((const struct pair **)pairs)[index]);
    memcpy(out_value, value.data, value.size);
    return true;
}

static struct bolt_bucket index_users(struct etcd_export *export, const char *name, enum users_kind kind) {
    const size_t count = cow_tree_count(&export->users.records[kind]);
    struct cow_cursor cursor = cow_cursor_seek(&export->users.records[kind], "", 0, false);
    export->pairs[kind] = memory_alloc(count * sizeof(struct pair *));
    for (size_t i = 0; i < count; i++) {
        export->pairs[kind][i] = cow_cursor_next(&cursor);
    }
    return (struct bolt_bucket){name, count, export->pairs[kind], describe_pair, write_pair};
}

/* -- The bucket `key` -- */

static struct kv to_key_value(const struct kv *kv, bool is_deletion) {
    return is_deletion ? (struct kv){.key = kv->key} : *kv;
}

/* Returns the number of earlier changes in the same revision. */
static size_t find_sub_revision(const struct change *changes, size_t index) {
    size_t low = index > 0 && changes[index - 1].revision == changes[index].revision ? 0 : index;
    size_t high = index;
    while (low < high) {
        size_t middle = low + ((high - low) / 2);
        if (changes[middle].revision < changes[index].revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return index - low;
}

static void describe_change(void *context, size_t index, struct bolt_record *out_record) {
    const struct etcd_export *export = context;
    const struct change *change = &export->changes[index];
    write_revision(out_record->key, change->revision, find_sub_revision(export->changes, index));
    out_record->key[ETCD_REVISION_SIZE] = ETCD_DELETION_MARK;
    out_record->key_size = ETCD_REVISION_SIZE + (size_t)change->is_deletion;
    out_record->value_size = change->encoded_size;
}

static bool write_change(void *context, size_t index, char *out_value) {
    struct etcd_export *export = context;
    const struct change *change = &export->changes[index];
    struct kv kv;
    if (change->size == 0) {
        return true;
    }
    export->record = memory_grow(export->record, &export->record_capacity, change->size, 1);
    if (!snapshot_file_read_at(export->file, SNAPSHOT_STATE, change->offset, export->record, change->size) ||
        !etcd_snapshot_decode_key((struct json_span){export->record, change->size}, &kv)) {
        return false;
    }
    struct kv message = to_key_value(&kv, change->is_deletion);
    return write_message(export, &etcd_key_value_schema, &message, out_value, change->encoded_size);
}

/* -- The bucket `lease` -- */

/* The record has no remaining TTL: without its option for checkpoints, etcd would renew the lease only to that. */
static struct etcd_lease_record to_lease_record(const struct exported_lease *lease) {
    return (struct etcd_lease_record){.id = lease->id, .ttl_s = lease->ttl_s};
}

static void describe_lease(void *context, size_t index, struct bolt_record *out_record) {
    const struct etcd_export *export = context;
    struct etcd_lease_record lease = to_lease_record(&export->leases[index]);
    bytes_put_u64(out_record->key, (uint64_t)lease.id);
    out_record->key_size = sizeof(uint64_t);
    out_record->value_size = measure_message(&etcd_lease_record_schema, &lease);
}

static bool write_lease(void *context, size_t index, char *out_value) {
    struct etcd_export *export = context;
    struct etcd_lease_record lease = to_lease_record(&export->leases[index]);
    size_t size = measure_message(&etcd_lease_record_schema, &lease);
    return write_message(export, &etcd_lease_record_schema, &lease, out_value, size);
}

/* -- The bucket `meta` -- */

static const char *const compaction_keys[] = {ETCD_KEY_COMPACTION_FINISHED, ETCD_KEY_COMPACTION_SCHEDULED};

static void describe_compaction(void *context, size_t index, struct bolt_record *out_record) {
    (void)context;
    out_record->key_size = strlen(compaction_keys[index]);
    memcpy(out_record->key, compaction_keys[index], out_record->key_size);
    out_record->value_size = ETCD_REVISION_SIZE;
}

static bool write_compaction(void *context, size_t index, char *out_value) {
    const struct etcd_export *export = context;
    (void)index;
    write_revision(out_value, export->revision, 0);
    return true;
}

/* -- The bucket `raftd`: the header, an expiry time for each lease, and the chunks of the sessions -- */

_Static_assert((int)STORE_LEVEL_MAX <= (int)SNAPSHOT_FORMAT_HEAD_LEVEL_MAX,
               "the header records the level that the state needs");

static void describe_raftd_record(void *context, size_t index, struct bolt_record *out_record) {
    const struct etcd_export *export = context;
    uint64_t number = 0;
    if (index == 0) {
        *out_record = (struct bolt_record){.key = {ETCD_RAFTD_HEAD}, .value_size = SNAPSHOT_FORMAT_HEAD};
    } else if (index <= export->lease_count) {
        *out_record = (struct bolt_record){.key = {ETCD_RAFTD_EXPIRY}, .value_size = sizeof(uint64_t)};
        number = (uint64_t)(export->leases[index - 1].id);
    } else {
        number = (uint64_t)(index - 1 - export->lease_count) * SESSIONS_CHUNK_BYTES;
        uint64_t rest = snapshot_file_section_size(export->file, SNAPSHOT_SESSIONS) - number;
        *out_record = (struct bolt_record){.key = {ETCD_RAFTD_SESSIONS}, .value_size = MIN(rest, SESSIONS_CHUNK_BYTES)};
    }
    bytes_put_u64(out_record->key + 1, number);
    out_record->key_size = ETCD_RAFTD_KEY_SIZE;
}

static bool write_raftd_record(void *context, size_t index, char *out_value) {
    const struct etcd_export *export = context;
    struct bolt_record record;
    describe_raftd_record(context, index, &record);
    switch (record.key[0]) {
    case ETCD_RAFTD_HEAD:
        snapshot_format_head(snapshot_file_head(export->file), out_value);
        return true;
    case ETCD_RAFTD_EXPIRY:
        bytes_put_u64(out_value, export->leases[index - 1].ends_ms);
        return true;
    default:
        return snapshot_file_read_at(export->file, SNAPSHOT_SESSIONS, bytes_get_u64(record.key + 1), out_value,
                                     record.value_size);
    }
}

/* -- The bucket `raftd_configuration` -- */

static void describe_configuration(void *context, size_t index, struct bolt_record *out_record) {
    const struct etcd_export *export = context;
    (void)index;
    *out_record = (struct bolt_record){
        .key = {'c'}, .key_size = 1, .value_size = snapshot_file_section_size(export->file, SNAPSHOT_CONFIGURATION)};
}

static bool write_configuration(void *context, size_t index, char *out_value) {
    const struct etcd_export *export = context;
    (void)index;
    return snapshot_file_read_at(export->file, SNAPSHOT_CONFIGURATION, 0, out_value,
                                 snapshot_file_section_size(export->file, SNAPSHOT_CONFIGURATION));
}

/* -- The index -- */

static void add_change(struct etcd_export *export, struct change change) {
    export->changes = memory_grow(export->changes, &export->change_capacity, export->change_count + 1, sizeof change);
    export->changes[export->change_count++] = change;
}

static void on_key(void *context, const struct etcd_snapshot_key *key) {
    struct kv message = to_key_value(&key->kv, key->is_deleted);
    add_change(context, (struct change){.revision = key->revision,
                                        .offset = key->offset,
                                        .size = (uint32_t)key->size,
                                        .encoded_size = measure_message(&etcd_key_value_schema, &message) & INT32_MAX,
                                        .is_deletion = key->is_deleted});
}

static void on_lease(void *context, int64_t id, int64_t ttl_s, uint64_t ends_ms) {
    struct etcd_export *export = context;
    export->leases = memory_grow(export->leases, &export->lease_capacity, export->lease_count + 1, sizeof *export->leases);
    export->leases[export->lease_count++] = (struct exported_lease){.id = id, .ttl_s = ttl_s, .ends_ms = ends_ms};
}

static void on_users(void *context, const struct users *users) {
    ((struct etcd_export *)context)->users = users_share(users);
}

static size_t read_state(void *file, void *bytes, size_t capacity) {
    return snapshot_file_read(file, SNAPSHOT_STATE, bytes, capacity);
}

static int compare_changes(const void *left, const void *right) {
    const struct change *a = left;
    const struct change *b = right;
    if (a->revision != b->revision) {
        return a->revision < b->revision ? -1 : 1;
    }
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static bool index_state(struct etcd_export *export) {
    const struct etcd_snapshot_visitor visitor = {
        .context = export, .on_key = on_key, .on_lease = on_lease, .on_users = on_users};
    if (!etcd_snapshot_scan((struct machine_input){read_state, export->file}, snapshot_file_head(export->file)->cluster_id,
                            &visitor, &export->revision)) {
        return false;
    }
    if (export->change_count > 0) {
        qsort(export->changes, export->change_count, sizeof *export->changes, compare_changes);
    }
    /* etcdutl takes the revision from the last record, for its status and for --bump-revision. */
    if (export->change_count == 0 || export->changes[export->change_count - 1].revision < export->revision) {
        add_change(export, (struct change){.revision = export->revision});
    }
    return true;
}

uint64_t etcd_export_estimate_memory(const void *state, uint64_t file_bytes) {
    enum { LAYOUT_DIVISOR = 100 }; /* The writer keeps about 40 bytes for each page. */
    const struct store *store = state;
    return (cow_tree_count(&store->keys) * sizeof(struct change)) +
           (cow_tree_count(&store->leases.all) * sizeof(struct exported_lease)) + store->users.bytes +
           (file_bytes / LAYOUT_DIVISOR);
}

struct etcd_export *etcd_export_create(struct snapshot_file *file) {
    struct etcd_export *export = memory_zalloc(sizeof *export);
    export->file = file;
    if (!index_state(export)) {
        etcd_export_destroy(export);
        return NULL;
    }
    size_t chunks = (snapshot_file_section_size(file, SNAPSHOT_SESSIONS) + SESSIONS_CHUNK_BYTES - 1) / SESSIONS_CHUNK_BYTES;
    const struct bolt_bucket buckets[BUCKETS] = {
        {ETCD_BUCKET_AUTH, 2, &export->users, describe_auth, write_auth},
        index_users(export, ETCD_BUCKET_ROLES, USERS_ROLE),
        index_users(export, ETCD_BUCKET_USERS, USERS_USER),
        {ETCD_BUCKET_KEYS, export->change_count, export, describe_change, write_change},
        {ETCD_BUCKET_LEASES, export->lease_count, export, describe_lease, write_lease},
        {ETCD_BUCKET_META, sizeof compaction_keys / sizeof *compaction_keys, export, describe_compaction, write_compaction},
        {ETCD_BUCKET_RAFTD, 1 + export->lease_count + chunks, export, describe_raftd_record, write_raftd_record},
        {ETCD_BUCKET_CONFIG, 1, export, describe_configuration, write_configuration},
    };
    memcpy(export->buckets, buckets, sizeof buckets);
    const size_t skipped = users_are_used(&export->users) ? 0 : AUTH_BUCKETS;
    export->writer = bolt_writer_create(export->buckets + skipped, BUCKETS - skipped);
    return export;
}

void etcd_export_destroy(struct etcd_export *export) {
    if (export != NULL) {
        bolt_writer_destroy(export->writer);
        free(export->changes);
        free(export->leases);
        free(export->pairs[USERS_USER]);
        free(export->pairs[USERS_ROLE]);
        users_clear(&export->users);
        free(export->record);
        free(export->encoder.data);
        free(export);
    }
}

uint64_t etcd_export_size(const struct etcd_export *export) {
    return bolt_writer_size(export->writer);
}

size_t etcd_export_buffer_bytes(const struct etcd_export *export) {
    return (2 * export->record_capacity) + export->encoder.capacity; /* The writer's pages hold the record, too. */
}

bool etcd_export_read(struct etcd_export *export, char *out_bytes, size_t size) {
    return bolt_writer_read(export->writer, out_bytes, size);
}
