#include "server/machine/etcd/snapshot.h"

#include "server/base/level.h"
#include "server/base/memory.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/txn_check.h"
#include "server/machine/operation.h"
#include "server/machine/snapshot_stream.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static const char format_name[] = "raftdetc";
enum {
    VERSION_OLDEST = 1,
    VERSION_NEWEST = LEVEL_NEWEST,
    KEY_SIZE_WIDTH = 2,
    WIDTH = 8,
    KEY_HEADER_SIZE = KEY_SIZE_WIDTH + (5 * WIDTH), /* The numbers of a `key` record. */
    KIND_CREATED = 0,
    KIND_REPLACED = 1,
    FLAG_SECRET = 1,
    FLAG_AUTH = 2
};

struct etcd_frozen {
    struct cow_tree keys;
    struct history history;
    struct cow_tree leases;
    int64_t revision;
    int64_t compacted;
    bool compacted_lossy;
    uint32_t level;
    size_t cluster_size;
    char cluster[STORE_CLUSTER_SIZE_MAX];
    bool has_secret;
    char secret[STORE_SECRET_SIZE];
    struct users users;
};

void *etcd_snapshot_freeze(void *state) {
    struct store *store = state;
    struct etcd_frozen *frozen = memory_alloc(sizeof *frozen);
    frozen->keys = cow_tree_share(&store->keys);
    frozen->history = history_share(&store->history);
    frozen->leases = cow_tree_share(&store->leases.all);
    frozen->revision = store->revision;
    frozen->compacted = store->compacted;
    frozen->compacted_lossy = store->compacted_lossy;
    frozen->level = store->level;
    frozen->cluster_size = store->cluster_size;
    memcpy(frozen->cluster, store->cluster, sizeof frozen->cluster);
    frozen->has_secret = store->has_secret;
    memcpy(frozen->secret, store->secret, sizeof frozen->secret);
    frozen->users = users_share(&store->users);
    assert(store->level >= MACHINE_LEVEL_USERS || !users_are_used(&store->users));
    return frozen;
}

void etcd_snapshot_release(struct etcd_frozen *frozen) {
    if (frozen != NULL) {
        cow_tree_clear(&frozen->keys);
        history_clear(&frozen->history);
        cow_tree_clear(&frozen->leases);
        users_clear(&frozen->users);
        free(frozen);
    }
}

/* -- Writing -- */

static void write_number(struct snapshot_writer *writer, int64_t number) {
    snapshot_write_number(writer, (uint64_t)number, WIDTH);
}

static void write_key(struct snapshot_writer *writer, struct json_span key) {
    snapshot_write_number(writer, key.size, KEY_SIZE_WIDTH);
    snapshot_write_bytes(writer, key.data, key.size);
}

static void write_pair(struct snapshot_writer *writer, const struct pair *pair) {
    struct kv kv = kv_of(pair);
    snapshot_write_number(writer, kv.key.size, KEY_SIZE_WIDTH);
    snapshot_write_number(writer, kv.value.size, WIDTH);
    write_number(writer, kv.create_revision);
    write_number(writer, kv.mod_revision);
    write_number(writer, kv.version);
    write_number(writer, kv.lease);
    snapshot_write_bytes(writer, kv.key.data, kv.key.size);
    snapshot_write_bytes(writer, kv.value.data, kv.value.size);
}

static void write_keys(struct snapshot_writer *writer, const struct cow_tree *keys) {
    snapshot_write_number(writer, cow_tree_count(keys), WIDTH);
    struct cow_cursor cursor = cow_cursor_seek(keys, "", 0, false);
    const struct pair *pair;
    while (snapshot_writer_is_good(writer) && (pair = cow_cursor_next(&cursor)) != NULL) {
        write_pair(writer, pair);
    }
}

/* Writes an undo record for each change, newest first. */
static void write_changes(struct snapshot_writer *writer, const struct history *history) {
    snapshot_write_number(writer, history->count, WIDTH);
    for (size_t i = history->count; i > 0 && snapshot_writer_is_good(writer); i--) {
        const struct etcd_change *change = history_at(history, i - 1);
        bool created = change->previous == NULL && !history_is_placeholder(change->pair);
        write_number(writer, change->revision);
        snapshot_write_number(writer, created ? KIND_CREATED : KIND_REPLACED, 1);
        if (created) {
            write_key(writer, kv_key(change->pair));
        } else {
            write_pair(writer, change->previous != NULL ? change->previous : change->pair);
        }
    }
}

static void write_leases(struct snapshot_writer *writer, const struct cow_tree *leases) {
    snapshot_write_number(writer, cow_tree_count(leases), WIDTH);
    struct cow_cursor cursor = cow_cursor_seek(leases, "", 0, false);
    const struct pair *pair;
    while (snapshot_writer_is_good(writer) && (pair = cow_cursor_next(&cursor)) != NULL) {
        struct lease lease;
        write_number(writer, lease_of_pair(pair, &lease));
        write_number(writer, lease.ttl_s);
        snapshot_write_number(writer, lease.ends_ms, WIDTH);
    }
}

static void write_steps(struct snapshot_writer *writer, const struct history *history) {
    snapshot_write_number(writer, history->step_count, 1);
    for (size_t i = 0; i < history->step_count; i++) {
        snapshot_write_number(writer, history->steps[i].time_ms, WIDTH);
        write_number(writer, history->steps[i].revision);
    }
}

static void write_auth(struct snapshot_writer *writer, const struct users *users) {
    snapshot_write_number(writer, users->enabled, 1);
    snapshot_write_number(writer, users->revision, WIDTH);
    snapshot_write_number(writer, users->disabled_revision, WIDTH);
    snapshot_write_number(writer, users->has_token_key, 1);
    snapshot_write_bytes(writer, users->token_key, users->has_token_key ? sizeof users->token_key : 0);
    for (enum users_kind kind = 0; kind < USERS_KINDS; kind++) {
        snapshot_write_number(writer, cow_tree_count(&users->records[kind]), WIDTH);
        struct cow_cursor cursor = cow_cursor_seek(&users->records[kind], "", 0, false);
        for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != NULL;) {
            const struct users_revisions *revisions = pair_head(pair);
            snapshot_write_number(writer, revisions->created, WIDTH);
            snapshot_write_number(writer, revisions->changed, WIDTH);
            snapshot_write_number(writer, pair->value_size, WIDTH);
            snapshot_write_bytes(writer, pair_value(pair).data, pair->value_size);
        }
    }
}

bool etcd_snapshot_write(const void *view, struct machine_output snapshot) {
    const struct etcd_frozen *frozen = view;
    const bool has_auth = users_are_used(&frozen->users);
    struct snapshot_writer *writer = snapshot_writer_create(snapshot);
    snapshot_write_head(writer, format_name, frozen->level >= STORE_LEVEL ? frozen->level : VERSION_OLDEST);
    write_number(writer, frozen->revision);
    write_number(writer, frozen->compacted);
    snapshot_write_number(writer, frozen->cluster_size, 1);
    snapshot_write_bytes(writer, frozen->cluster, frozen->cluster_size);
    if (frozen->level >= MACHINE_LEVEL_EVENTS) {
        snapshot_write_number(writer, frozen->compacted_lossy, 1);
    }
    if (frozen->level >= MACHINE_LEVEL_LEASES) {
        snapshot_write_number(writer, (frozen->has_secret ? FLAG_SECRET : 0) | (has_auth ? FLAG_AUTH : 0), 1);
        snapshot_write_bytes(writer, frozen->secret, frozen->has_secret ? sizeof frozen->secret : 0);
    }
    if (has_auth) {
        write_auth(writer, &frozen->users);
    }
    write_keys(writer, &frozen->keys);
    write_changes(writer, &frozen->history);
    write_leases(writer, &frozen->leases);
    if (frozen->level >= STORE_LEVEL) {
        write_steps(writer, &frozen->history);
    }
    return snapshot_writer_finish(writer);
}

/* -- Reading. A function that returns a string returns the error message, or NULL on success. -- */

static const char too_short[] = "the snapshot ends too early";

struct loader {
    struct store *store;
    struct snapshot_reader *reader;
    char key[PAIR_KEY_SIZE_MAX];
};

static bool read_number(struct loader *loader, int64_t *out_number) {
    uint64_t number;
    bool read = snapshot_read_number(loader->reader, WIDTH, &number);
    *out_number = read ? (int64_t)number : 0;
    return read;
}

static const char *read_key_bytes(struct loader *loader, uint64_t size, struct json_span *out_key) {
    if (size == 0 || size > ETCD_KEY_SIZE_MAX) {
        return "a key is empty or too long";
    }
    *out_key = (struct json_span){.data = loader->key, .size = (size_t)size};
    return snapshot_read_bytes(loader->reader, loader->key, (size_t)size) ? NULL : too_short;
}

static const char *read_pair(struct loader *loader, struct pair **out_pair) {
    uint64_t key_size;
    uint64_t value_size;
    struct kv kv;
    if (!snapshot_read_number(loader->reader, KEY_SIZE_WIDTH, &key_size) ||
        !snapshot_read_number(loader->reader, WIDTH, &value_size) || !read_number(loader, &kv.create_revision) ||
        !read_number(loader, &kv.mod_revision) || !read_number(loader, &kv.version) || !read_number(loader, &kv.lease)) {
        return too_short;
    }
    if (kv.create_revision < 1 || kv.mod_revision < kv.create_revision || kv.mod_revision > loader->store->revision ||
        kv.version < 1) {
        return "a key has inconsistent revisions";
    }
    const char *error = read_key_bytes(loader, key_size, &kv.key);
    if (error == NULL && !snapshot_read_span(loader->reader, value_size, &kv.value)) {
        error = too_short;
    }
    *out_pair = error == NULL ? kv_pair(&kv) : NULL;
    return error;
}

static const char *read_keys(struct loader *loader) {
    uint64_t count;
    if (!snapshot_read_number(loader->reader, WIDTH, &count)) {
        return too_short;
    }
    const struct pair *last = NULL;
    for (uint64_t i = 0; i < count; i++) {
        struct pair *pair;
        const char *error = read_pair(loader, &pair);
        if (error != NULL) {
            return error;
        }
        if (last != NULL && pair_compare(pair->bytes, pair->key_size, last) <= 0) {
            pair_release(pair);
            return "the keys are not in order";
        }
        cow_tree_append(&loader->store->keys, pair);
        loader->store->key_bytes += store_pair_bytes(pair);
        last = pair;
    }
    return NULL;
}

/* Reads the pair that a key had before a change. Sets `*out_pair` to NULL if the change created the key. */
static const char *read_undo(struct loader *loader, struct json_span *out_key, struct pair **out_pair) {
    uint64_t kind;
    uint64_t size;
    *out_pair = NULL;
    if (!snapshot_read_number(loader->reader, 1, &kind) || kind > KIND_REPLACED) {
        return "a change in the history has an unknown type";
    }
    if (kind == KIND_CREATED) {
        return snapshot_read_number(loader->reader, KEY_SIZE_WIDTH, &size) ? read_key_bytes(loader, size, out_key)
                                                                           : too_short;
    }
    const char *error = read_pair(loader, out_pair);
    if (error == NULL) {
        *out_key = kv_key(*out_pair);
    }
    return error;
}

/* Undoes a change in `keys`, and sets its `pair`. Returns false if the key that it created is missing. */
static bool undo_change(struct cow_tree *keys, struct json_span key, bool lossy, struct etcd_change *change) {
    if (change->previous == NULL) {
        change->pair = cow_tree_remove(keys, key.data, key.size);
        if (change->pair == NULL && lossy) { /* Versions before 0.3.0 wrote a placeholder as a creation. */
            change->pair = history_create_placeholder(key, change->revision);
        }
        return change->pair != NULL;
    }
    if (lossy && history_is_placeholder(change->previous)) {
        change->pair = change->previous;
        change->previous = NULL;
    } else {
        change->pair = cow_tree_put(keys, pair_retain(change->previous));
    }
    return true;
}

/* Reads the changes and undoes them one by one in `keys`, a copy of the tree. The pair that each undo displaces is the pair
 * that the change wrote. */
static const char *undo_changes(struct loader *loader, uint64_t count, struct cow_tree *keys,
                                struct history *newest_first) {
    int64_t revision = loader->store->revision;
    uint64_t undone = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct json_span key;
        struct etcd_change change;
        if (!read_number(loader, &change.revision)) {
            return too_short;
        }
        if (change.revision > revision || change.revision < loader->store->compacted) {
            return "the changes are not in order";
        }
        if (change.revision < revision) { /* All later revisions are undone. */
            checkpoints_record_undo(&loader->store->checkpoints, i - undone, change.revision, keys);
            undone = i;
        }
        revision = change.revision;
        const char *error = read_undo(loader, &key, &change.previous);
        if (error != NULL) {
            return error;
        }
        if (!undo_change(keys, key, revision < store_first_watchable(loader->store), &change)) {
            return "the history records the creation of a key that is missing";
        }
        history_add(newest_first, change);
    }
    return NULL;
}

static const char *read_changes(struct loader *loader) {
    uint64_t count;
    if (!snapshot_read_number(loader->reader, WIDTH, &count)) {
        return too_short;
    }
    struct cow_tree keys = cow_tree_share(&loader->store->keys);
    struct history newest_first = {0};
    const char *error = undo_changes(loader, count, &keys, &newest_first);
    while (newest_first.count > 0) {
        history_add(&loader->store->history, history_pop(&newest_first));
    }
    history_clear(&newest_first);
    cow_tree_clear(&keys);
    return error;
}

static const char *read_leases(struct loader *loader) {
    struct store *store = loader->store;
    uint64_t count;
    if (!snapshot_read_number(loader->reader, WIDTH, &count)) {
        return too_short;
    }
    uint64_t last = 0;
    for (uint64_t i = 0; i < count; i++) {
        int64_t id;
        int64_t ttl_s;
        uint64_t ends_ms;
        if (!read_number(loader, &id) || !read_number(loader, &ttl_s) ||
            !snapshot_read_number(loader->reader, WIDTH, &ends_ms)) {
            return too_short;
        }
        if ((uint64_t)id <= last) {
            return "the leases are not in order";
        }
        last = (uint64_t)id;
        leases_set(&store->leases, id, ttl_s, ends_ms);
    }
    store_attach_keys(store);
    return NULL;
}

static const char *read_steps(struct loader *loader) {
    struct history *history = &loader->store->history;
    uint64_t count;
    if (!snapshot_read_number(loader->reader, 1, &count)) {
        return too_short;
    }
    if (count > HISTORY_STEPS_MAX) {
        return "the history has too many timestamps";
    }
    for (; history->step_count < count; history->step_count++) {
        struct history_step *step = &history->steps[history->step_count];
        if (!snapshot_read_number(loader->reader, WIDTH, &step->time_ms) || !read_number(loader, &step->revision)) {
            return too_short;
        }
    }
    return NULL;
}

static const char *read_lossy_flag(struct loader *loader) {
    struct store *store = loader->store;
    uint64_t lossy = store->compacted > 0; /* Older formats do not record it. */
    if (store->level >= MACHINE_LEVEL_EVENTS && !snapshot_read_number(loader->reader, 1, &lossy)) {
        return too_short;
    }
    store->compacted_lossy = lossy == 1;
    return lossy > (uint64_t)(store->compacted > 0) ? "its revisions are inconsistent" : NULL;
}

static bool read_records(struct snapshot_reader *reader, struct users *users, enum users_kind kind) {
    uint64_t count;
    bool ok = snapshot_read_number(reader, WIDTH, &count);
    for (uint64_t i = 0; ok && i < count; i++) {
        struct users_revisions revisions;
        uint64_t size;
        struct json_span bytes;
        ok = snapshot_read_number(reader, WIDTH, &revisions.created) &&
             snapshot_read_number(reader, WIDTH, &revisions.changed) && revisions.changed > 0 &&
             snapshot_read_number(reader, WIDTH, &size) && snapshot_read_span(reader, size, &bytes) &&
             users_put_encoded(users, kind, bytes, revisions);
    }
    return ok && cow_tree_count(&users->records[kind]) == count;
}

static bool read_bool(struct snapshot_reader *reader, bool *out_value) {
    uint64_t number = 0;
    bool ok = snapshot_read_number(reader, 1, &number) && number <= 1;
    *out_value = number == 1;
    return ok;
}

static bool read_auth(struct snapshot_reader *reader, struct users *users) {
    return read_bool(reader, &users->enabled) && snapshot_read_number(reader, WIDTH, &users->revision) &&
           snapshot_read_number(reader, WIDTH, &users->disabled_revision) && read_bool(reader, &users->has_token_key) &&
           (!users->has_token_key || snapshot_read_bytes(reader, users->token_key, sizeof users->token_key)) &&
           read_records(reader, users, USERS_USER) && read_records(reader, users, USERS_ROLE) && users_are_used(users);
}

static const char *read_optional_parts(struct loader *loader) {
    struct store *store = loader->store;
    uint64_t flags = 0;
    if (store->level >= MACHINE_LEVEL_LEASES && !snapshot_read_number(loader->reader, 1, &flags)) {
        return too_short;
    }
    if (flags > (store->level >= MACHINE_LEVEL_USERS ? FLAG_SECRET | FLAG_AUTH : FLAG_SECRET)) {
        return "the flag of the secret is invalid";
    }
    store->has_secret = (flags & FLAG_SECRET) != 0;
    if (store->has_secret && !snapshot_read_bytes(loader->reader, store->secret, sizeof store->secret)) {
        return too_short;
    }
    return (flags & FLAG_AUTH) == 0 || read_auth(loader->reader, &store->users) ? NULL : "its users or roles are invalid";
}

static const char *read_head(struct loader *loader) {
    struct store *store = loader->store;
    uint64_t cluster_size;
    uint32_t version;
    const char *error = snapshot_read_version(loader->reader, format_name, VERSION_NEWEST, &version);
    if (error != NULL) {
        return error;
    }
    store_raise(store, version);
    if (!read_number(loader, &store->revision) || !read_number(loader, &store->compacted) ||
        !snapshot_read_number(loader->reader, 1, &cluster_size)) {
        return too_short;
    }
    if (store->revision < 1 || store->compacted < -1 || store->compacted > store->revision ||
        cluster_size > STORE_CLUSTER_SIZE_MAX) {
        return "its revisions are inconsistent";
    }
    store->cluster_size = (size_t)cluster_size;
    error = snapshot_read_bytes(loader->reader, store->cluster, store->cluster_size) ? read_lossy_flag(loader) : too_short;
    return error != NULL ? error : read_optional_parts(loader);
}

bool etcd_snapshot_read(void *state, struct machine_input snapshot, struct machine_output why) {
    struct store *store = state;
    struct loader loader = {.store = store, .reader = snapshot_reader_create(snapshot)};
    const char *error = read_head(&loader);
    error = error != NULL ? error : read_keys(&loader);
    error = error != NULL ? error : read_changes(&loader);
    error = error != NULL ? error : read_leases(&loader);
    error = error != NULL || store->level < STORE_LEVEL ? error : read_steps(&loader);
    if (error == NULL && !snapshot_reader_is_at_end(loader.reader)) {
        error = "the snapshot has trailing bytes";
    }
    if (error != NULL) {
        operation_say(why, error);
    }
    store->txn_start = store->history.count;
    snapshot_reader_destroy(loader.reader);
    return error == NULL;
}

/* -- Scanning -- */

static void report_key(struct loader *loader, const struct pair *pair, bool is_deleted,
                       const struct etcd_snapshot_visitor *visitor) {
    struct etcd_snapshot_key key = {.kv = kv_of(pair), .is_deleted = is_deleted};
    key.revision = is_deleted ? loader->store->revision : key.kv.mod_revision;
    key.size = KEY_HEADER_SIZE + key.kv.key.size + key.kv.value.size;
    key.offset = snapshot_reader_offset(loader->reader) - key.size;
    visitor->on_key(visitor->context, &key);
}

/* Reports the keys. Adds those of the newest revision to the loader's store, without their values. */
static bool scan_keys(struct loader *loader, const struct etcd_snapshot_visitor *visitor) {
    int64_t count;
    bool ok = read_number(loader, &count);
    for (; ok && count > 0; count--) {
        struct pair *pair = NULL;
        ok = read_pair(loader, &pair) == NULL;
        if (ok) {
            report_key(loader, pair, false, visitor);
        }
        if (ok && kv_of(pair).mod_revision == loader->store->revision) {
            pair_release(cow_tree_put(&loader->store->keys, pair_create(pair->bytes, pair->key_size, json_span_of(""))));
        }
        pair_release(pair);
    }
    return ok;
}

/* Reads the history, and reports the deletions of `revision`. */
static bool scan_changes(struct loader *loader, int64_t revision, const struct etcd_snapshot_visitor *visitor) {
    int64_t count;
    bool ok = read_number(loader, &count);
    for (; ok && count > 0; count--) {
        struct etcd_change change = {0};
        struct json_span key;
        ok = read_number(loader, &change.revision) && read_undo(loader, &key, &change.previous) == NULL;
        if (ok && change.revision == revision && change.previous != NULL && store_get(loader->store, key) == NULL) {
            report_key(loader, change.previous, true, visitor);
        }
        pair_release(change.previous);
    }
    return ok;
}

static bool scan_leases(struct loader *loader, const struct etcd_snapshot_visitor *visitor) {
    int64_t count;
    bool ok = read_number(loader, &count);
    for (; ok && count > 0; count--) {
        int64_t id;
        int64_t ttl_s;
        uint64_t ends_ms;
        ok = read_number(loader, &id) && read_number(loader, &ttl_s) &&
             snapshot_read_number(loader->reader, WIDTH, &ends_ms);
        if (ok) {
            visitor->on_lease(visitor->context, id, ttl_s, ends_ms);
        }
    }
    return ok;
}

bool etcd_snapshot_scan(struct machine_input snapshot, const char *cluster, const struct etcd_snapshot_visitor *visitor,
                        int64_t *out_revision) {
    struct loader loader = {.store = store_create(), .reader = snapshot_reader_create(snapshot)};
    bool ok = read_head(&loader) == NULL;
    struct json_span owner = {loader.store->cluster, loader.store->cluster_size};
    bool jumps = owner.size > 0 && key_compare(owner, json_span_of(cluster)) != 0; /* See store_adopt. */
    *out_revision = loader.store->revision + (ok && jumps ? STORE_REVISION_JUMP : 0);
    ok =
        ok && scan_keys(&loader, visitor) && scan_changes(&loader, *out_revision, visitor) && scan_leases(&loader, visitor);
    if (ok && visitor->on_users != NULL) {
        visitor->on_users(visitor->context, &loader.store->users);
    }
    snapshot_reader_destroy(loader.reader);
    store_destroy(loader.store);
    return ok;
}

static uint64_t take_number(const char **io_at, unsigned width) {
    uint64_t number = 0;
    for (unsigned i = 0; i < width; i++) {
        number = number << 8 | (unsigned char)*(*io_at)++;
    }
    return number;
}

bool etcd_snapshot_decode_key(struct json_span record, struct kv *out_kv) {
    const char *at = record.data;
    if (record.size < KEY_HEADER_SIZE) {
        return false;
    }
    size_t key_size = take_number(&at, KEY_SIZE_WIDTH);
    uint64_t value_size = take_number(&at, WIDTH);
    if (key_size > record.size - KEY_HEADER_SIZE || value_size != record.size - KEY_HEADER_SIZE - key_size) {
        return false;
    }
    out_kv->create_revision = (int64_t)take_number(&at, WIDTH);
    out_kv->mod_revision = (int64_t)take_number(&at, WIDTH);
    out_kv->version = (int64_t)take_number(&at, WIDTH);
    out_kv->lease = (int64_t)take_number(&at, WIDTH);
    out_kv->key = (struct json_span){at, key_size};
    out_kv->value = (struct json_span){at + key_size, value_size};
    return true;
}
