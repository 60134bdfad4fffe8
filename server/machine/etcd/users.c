#include "server/machine/etcd/users.h"

#include "server/base/fnv.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/codec/message_table.h"
#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/store.h"

#include <stdlib.h>

/* Each cached user has a copy of the ranges of its roles, which many users may share. */
enum { CACHE_BYTES_MAX = 16 * 1024 * 1024 };

struct cached_user {
    struct user user;
    uint64_t revision; /* The auth revision at which `user` was last known to be current. */
    uint64_t bytes;    /* An estimate of its memory; never 0. */
};

struct users_cache {
    struct cow_tree users; /* By name. The head of a pair is a cached_user. */
    uint64_t bytes;
};

static const struct etcd_field user_fields[] = {
    ETCD_FIELD(1, users_record, name, ETCD_BYTES),
    ETCD_FIELD(2, users_record, hash, ETCD_BYTES),
    ETCD_FIELD(3, users_record, roles, ETCD_TEXT_LIST),
    ETCD_PART(4, users_record, options, ETCD_MESSAGE, "options", etcd_user_options_schema),
};
static const struct etcd_field role_fields[] = {
    ETCD_FIELD(1, users_record, name, ETCD_BYTES),
    ETCD_PART(2, users_record, permissions, ETCD_LIST, "keyPermission", etcd_permission_schema),
};
static const struct etcd_message schemas[USERS_KINDS] = {ETCD_MESSAGE_OF(users_record, user_fields),
                                                         ETCD_MESSAGE_OF(users_record, role_fields)};

static void evict_user(struct users_cache *cache, struct json_span name) {
    struct pair *pair = cow_tree_remove(&cache->users, name.data, name.size);
    if (pair != NULL) {
        const struct cached_user *cached = pair_head(pair);
        cache->bytes -= cached->bytes;
        prefixes_destroy(cached->user.ranges);
        pair_release(pair);
    }
}

static void trim_cache(struct users_cache *cache, uint64_t bytes_max) {
    while (cache != NULL && cache->bytes > bytes_max) {
        struct cow_cursor cursor = cow_cursor_seek(&cache->users, "", 0, false);
        evict_user(cache, kv_key(cow_cursor_next(&cursor)));
    }
}

void users_init(struct users *users) {
    *users = (struct users){.revision = 1, .cache = memory_zalloc(sizeof *users->cache)};
}

void users_clear(struct users *users) {
    trim_cache(users->cache, 0);
    free(users->cache);
    cow_tree_clear(&users->records[USERS_USER]);
    cow_tree_clear(&users->records[USERS_ROLE]);
}

struct users users_share(const struct users *users) {
    struct users copy = *users;
    copy.records[USERS_USER] = cow_tree_share(&users->records[USERS_USER]);
    copy.records[USERS_ROLE] = cow_tree_share(&users->records[USERS_ROLE]);
    copy.cache = NULL;
    return copy;
}

const struct users *users_of(const void *state) {
    return &((const struct store *)state)->users;
}

bool users_are_used(const struct users *users) {
    return users->enabled || users->revision > 1 || users->bytes > 0;
}

/* -- Records -- */

bool users_get(const struct users *users, enum users_kind kind, struct json_span name, struct etcd_arena *arena,
               struct users_record *out_record) {
    const struct pair *pair = cow_tree_get(&users->records[kind], name.data, name.size);
    if (pair == NULL || !protobuf_read(&schemas[kind], pair_value(pair), out_record, arena, &(struct etcd_why){0})) {
        return false;
    }
    out_record->revisions = *(const struct users_revisions *)pair_head(pair);
    work_count(1 + out_record->roles.count + out_record->permissions.count, 0);
    return true;
}

static uint64_t count_bytes(const struct pair *pair) {
    return pair != NULL ? USERS_RECORD_OVERHEAD_BYTES + pair->key_size + pair->value_size : 0;
}

void users_remove(struct users *users, enum users_kind kind, struct json_span name) {
    if (kind == USERS_USER) {
        evict_user(users->cache, name);
    }
    struct pair *pair = cow_tree_remove(&users->records[kind], name.data, name.size);
    users->bytes -= count_bytes(pair);
    pair_release(pair);
}

static const struct pair *store_record(struct users *users, enum users_kind kind, const struct users_record *record,
                                       struct json_span bytes) {
    struct pair *pair =
        pair_create_headed(record->name.data, record->name.size, bytes, &record->revisions, sizeof record->revisions);
    users_remove(users, kind, kv_key(pair));
    users->bytes += count_bytes(pair);
    (void)cow_tree_put(&users->records[kind], pair);
    return pair;
}

const struct pair *users_put_encoded(struct users *users, enum users_kind kind, struct json_span bytes,
                                     struct users_revisions revisions) {
    struct etcd_arena arena = {0};
    struct users_record record;
    bool valid = protobuf_read(&schemas[kind], bytes, &record, &arena, &(struct etcd_why){0}) && record.name.size > 0;
    etcd_arena_free(&arena); /* The name borrows from `bytes`. */
    record.revisions = revisions;
    return valid && record.name.size <= PAIR_KEY_SIZE_MAX ? store_record(users, kind, &record, bytes) : NULL;
}

void users_put(struct users *users, enum users_kind kind, const struct users_record *record) {
    struct protobuf_writer writer = {0};
    protobuf_write(&schemas[kind], record, &writer);
    store_record(users, kind, record, (struct json_span){writer.data + writer.capacity - writer.size, writer.size});
    free(writer.data);
}

bool users_has_role(const struct users_record *user, struct json_span role) {
    const struct json_span *roles = user->roles.items;
    for (size_t i = 0; i < user->roles.count; i++) {
        if (key_compare(roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

/* -- The permissions of a user -- */

static struct prefix find_interval(const struct etcd_permission *permission, bool writable, struct etcd_arena *arena) {
    const struct key_range range = key_range_of(permission->key, permission->range_end);
    struct prefix interval = {range.begin, range.kind == KEY_RANGE_UP_TO ? range.end : json_span_of(""), writable};
    if (range.kind == KEY_RANGE_ONE) {
        char *end = etcd_arena_alloc(arena, range.begin.size + 1);
        memory_put(end, range.begin.data, range.begin.size);
        end[range.begin.size] = '\0';
        interval.end = (struct json_span){end, range.begin.size + 1};
    }
    if (range.begin.size == 1 && range.begin.data[0] == '\0') {
        interval.bytes.size = 0; /* No key is lower, so the range also covers the start of the empty prefix. */
    }
    return interval;
}

static struct prefixes *merge_roles(const struct users *users, const struct etcd_list *roles, struct etcd_arena *arena,
                                    uint64_t *io_bytes) {
    struct prefix *ranges = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < roles->count; i++) {
        struct users_record role = {0};
        (void)users_get(users, USERS_ROLE, ((const struct json_span *)roles->items)[i], arena, &role);
        ranges = memory_grow(ranges, &capacity, count + (2 * role.permissions.count), sizeof *ranges);
        for (size_t j = 0; j < role.permissions.count; j++) {
            const struct etcd_permission *permission = (const struct etcd_permission *)role.permissions.items + j;
            if (permission->type == ETCD_READ || permission->type == ETCD_READWRITE) {
                ranges[count++] = find_interval(permission, false, arena);
            }
            if (permission->type == ETCD_WRITE || permission->type == ETCD_READWRITE) {
                ranges[count++] = find_interval(permission, true, arena);
            }
            *io_bytes += 4 * (sizeof *ranges + MAX(permission->key.size, permission->range_end.size));
        }
    }
    struct prefixes *merged = prefixes_merge_ranges(ranges, count);
    free(ranges);
    return merged;
}

static bool has_changed_role(const struct users *users, const struct etcd_list *roles, uint64_t since) {
    const struct json_span *names = roles->items;
    for (size_t i = 0; i < roles->count; i++) {
        const struct pair *role = cow_tree_get(&users->records[USERS_ROLE], names[i].data, names[i].size);
        if (role != NULL && ((const struct users_revisions *)pair_head(role))->changed > since) {
            return true;
        }
    }
    return false;
}

static struct cached_user *cache_user(const struct users *users, const struct users_record *record,
                                      struct etcd_arena *arena) {
    evict_user(users->cache, record->name);
    trim_cache(users->cache, CACHE_BYTES_MAX);
    struct cached_user cached = {.user = {.hash = record->hash,
                                          .hash_digest = fnv_add(FNV_BASIS, record->hash.data, record->hash.size),
                                          .no_password = record->options != NULL && record->options->no_password,
                                          .is_root = users_has_role(record, json_span_of("root")),
                                          .created_revision = record->revisions.created},
                                 .bytes = sizeof cached + record->name.size};
    cached.user.ranges = merge_roles(users, &record->roles, arena, &cached.bytes);
    users->cache->bytes += cached.bytes;
    struct pair *pair = pair_create_headed(record->name.data, record->name.size, json_span_of(""), &cached, sizeof cached);
    (void)cow_tree_put(&users->cache->users, pair);
    return pair_mutable_head(pair);
}

/* A change of the user's own record, which includes the deletion of one of its roles, evicts it from the cache. */
const struct user *users_find(const struct users *users, struct json_span name) {
    const struct pair *pair = cow_tree_get(&users->cache->users, name.data, name.size);
    struct cached_user *cached = pair != NULL ? pair_mutable_head((struct pair *)(uintptr_t)pair) : NULL;
    struct etcd_arena arena = {0};
    struct users_record record;
    if ((cached == NULL || cached->revision != users->revision) && users_get(users, USERS_USER, name, &arena, &record)) {
        if (cached == NULL || has_changed_role(users, &record.roles, cached->revision)) {
            cached = cache_user(users, &record, &arena);
        }
        cached->revision = users->revision;
        cached->user.password_revision = MAX(record.revisions.changed, users->disabled_revision);
    }
    etcd_arena_free(&arena);
    return cached != NULL ? &cached->user : NULL;
}
