#include "server/sessions/token_table.h"

#include "server/base/memory.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/sessions/sessions_record.h"
#include "server/sessions/token_records.h"

#include <stdlib.h>

/* -- Maps -- */

struct key {
    size_t size;
    char bytes[TOKEN_HASH_SIZE + TOKEN_INCARNATION_SIZE];
};

static struct key make_key(const struct token_hash *hash, const char *incarnation) {
    struct key key = {.size = TOKEN_HASH_SIZE + strlen(incarnation)};
    memcpy(key.bytes, hash->bytes, TOKEN_HASH_SIZE);
    memcpy(key.bytes + TOKEN_HASH_SIZE, incarnation, key.size - TOKEN_HASH_SIZE);
    return key;
}

static size_t choose_bucket(const void *key) {
    const unsigned char *bytes = key;
    return (((size_t)bytes[0] << 8) | bytes[1]) >> (16 - TOKEN_BUCKET_BITS);
}

/* Returns the first pair in the key's bucket that is not below the key, or with `beyond` above it; nullptr if none is. */
static const struct pair *seek_in_bucket(const struct token_map *map, const void *key, size_t size, bool beyond) {
    if (map->count == 0 || map->buckets[choose_bucket(key)].root == nullptr) {
        return nullptr;
    }
    struct cow_cursor cursor = cow_cursor_seek(&map->buckets[choose_bucket(key)], key, size, beyond);
    return cow_cursor_next(&cursor);
}

/* Returns the record of a pair whose key begins with `prefix`. Returns nullptr for any other pair, and for nullptr. */
static const void *match_prefix(const struct pair *pair, const void *prefix, size_t size) {
    return pair != nullptr && memcmp(pair->bytes, prefix, size) == 0 ? pair_head(pair) : nullptr;
}

static const struct pair *get_pair(const struct token_map *map, const void *key, size_t size) {
    return map->count == 0 ? nullptr : cow_tree_get(&map->buckets[choose_bucket(key)], key, size);
}

static void put_pair(struct token_map *map, struct pair *pair_take) {
    if (map->buckets == nullptr) {
        map->buckets = memory_zalloc(TOKEN_BUCKETS * sizeof *map->buckets);
    }
    struct pair *replaced = cow_tree_put(&map->buckets[choose_bucket(pair_take->bytes)], pair_take);
    map->count += replaced == nullptr ? 1 : 0;
    pair_release(replaced);
}

/* Removes a key that the map has. */
static void remove_key(struct token_map *map, struct key key) {
    sessions_record_remove(&map->buckets[choose_bucket(key.bytes)], key.bytes, key.size);
    map->count--;
}

const struct pair *token_map_next(const struct token_map *map, const struct pair *previous) {
    const struct pair *pair =
        previous != nullptr ? seek_in_bucket(map, previous->bytes, previous->key_size, true) : nullptr;
    size_t bucket = previous != nullptr ? choose_bucket(previous->bytes) + 1 : 0;
    for (; pair == nullptr && map->count > 0 && bucket < TOKEN_BUCKETS; bucket++) {
        pair = sessions_record_first(&map->buckets[bucket]);
    }
    return pair;
}

static struct token_map share_map(const struct token_map *map) {
    struct token_map copy = {.count = map->count};
    if (map->count > 0) {
        copy.buckets = memory_alloc(TOKEN_BUCKETS * sizeof *copy.buckets);
        for (size_t i = 0; i < TOKEN_BUCKETS; i++) {
            copy.buckets[i] = cow_tree_share(&map->buckets[i]);
        }
    }
    return copy;
}

static void clear_map(struct token_map *map) {
    for (size_t i = 0; map->buckets != nullptr && i < TOKEN_BUCKETS; i++) {
        cow_tree_clear(&map->buckets[i]);
    }
    free(map->buckets);
}

/* -- The table -- */

struct token_table *token_table_create() {
    const struct token_table table = {.issued_max = TOKEN_TABLE_ISSUED_MAX, .revoked_max = TOKEN_TABLE_REVOKED_MAX};
    return memory_copy(&table, sizeof table);
}

void token_table_destroy(struct token_table *table) {
    clear_map(&table->issued);
    clear_map(&table->revoked);
    cow_tree_clear(&table->retired);
    free(table);
}

struct token_table *token_table_share(const struct token_table *table) {
    struct token_table *copy = memory_copy(table, sizeof *table);
    copy->issued = share_map(&table->issued);
    copy->revoked = share_map(&table->revoked);
    copy->retired = cow_tree_share(&table->retired);
    return copy;
}

bool token_table_is_empty(const struct token_table *table) {
    return table->issued.count == 0 && table->last_revocation == 0;
}

/* -- Lookups -- */

const struct issued_token *token_table_find(const struct token_table *table, const struct token_hash *hash) {
    const struct pair *pair = get_pair(&table->issued, hash->bytes, TOKEN_HASH_SIZE);
    return pair != nullptr ? pair_head(pair) : nullptr;
}

const struct issued_token *token_table_next(const struct token_table *table, const struct issued_token *previous) {
    const struct pair *pair =
        previous != nullptr ? get_pair(&table->issued, previous->hash.bytes, TOKEN_HASH_SIZE) : nullptr;
    pair = token_map_next(&table->issued, pair);
    return pair != nullptr ? pair_head(pair) : nullptr;
}

bool token_table_find_id(const struct token_table *table, const unsigned char id[TOKEN_ID_SIZE],
                         struct token_hash *out_hash) {
    const struct issued_token *token =
        match_prefix(seek_in_bucket(&table->issued, id, TOKEN_ID_SIZE, false), id, TOKEN_ID_SIZE);
    const struct token_revocation *revocation =
        match_prefix(seek_in_bucket(&table->revoked, id, TOKEN_ID_SIZE, false), id, TOKEN_ID_SIZE);
    if (token == nullptr && revocation == nullptr) {
        return false;
    }
    *out_hash = token != nullptr ? token->hash : revocation->hash;
    return true;
}

size_t token_table_count(const struct token_table *table) {
    return table->issued.count;
}

const struct token_revocation *token_table_next_revocation(const struct token_table *table, const struct token_hash *hash,
                                                           const struct token_revocation *previous) {
    const struct key key = make_key(hash, previous != nullptr ? previous->incarnation : "");
    return match_prefix(seek_in_bucket(&table->revoked, key.bytes, key.size, previous != nullptr), hash, TOKEN_HASH_SIZE);
}

bool token_table_is_revoked(const struct token_table *table, const struct token_hash *hash) {
    return match_prefix(seek_in_bucket(&table->revoked, hash, TOKEN_HASH_SIZE, false), hash, TOKEN_HASH_SIZE) != nullptr;
}

size_t token_table_count_revocations(const struct token_table *table) {
    return table->revoked.count;
}

raft_index token_table_get_last_revocation(const struct token_table *table) {
    return table->last_revocation;
}

static bool is_expired(const struct issued_token *token, uint64_t time_ms) {
    return token->keep_ms != 0 && token->keep_ms <= time_ms;
}

bool token_table_has_expired(const struct token_table *table, uint64_t time_ms) {
    const struct pair *pair = token_map_next(&table->issued, nullptr);
    while (pair != nullptr && !is_expired(pair_head(pair), time_ms)) {
        pair = token_map_next(&table->issued, pair);
    }
    return pair != nullptr;
}

/* -- Changes -- */

bool token_table_add(struct token_table *table, const struct issued_token *token) {
    if (table->issued.count >= table->issued_max) {
        return false;
    }
    char texts[TOKEN_NAME_MAX + TOKEN_ROLE_MAX + 2];
    const size_t name_size = strlen(token->name) + 1;
    const size_t role_size = strlen(token->role) + 1;
    memcpy(texts, token->name, name_size);
    memcpy(texts + name_size, token->role, role_size);
    struct pair *pair = pair_create_headed((const char *)token->hash.bytes, TOKEN_HASH_SIZE,
                                           (struct json_span){texts, name_size + role_size}, token, sizeof *token);
    struct issued_token *copy = pair_mutable_head(pair);
    copy->name = pair_value(pair).data;
    copy->role = copy->name + name_size;
    put_pair(&table->issued, pair);
    return true;
}

/* Makes space for the revocation of an issued token. Without its revocation, such a token is unknown, and as invalid. */
static void retire_token(struct token_table *table, const struct token_revocation *revocation) {
    if (cow_tree_count(&table->retired) >= table->issued_max) {
        struct token_hash oldest;
        memcpy(oldest.bytes, pair_value(sessions_record_first(&table->retired)).data, TOKEN_HASH_SIZE);
        remove_key(&table->revoked, make_key(&oldest, ""));
        cow_tree_remove_run(&table->retired, 0, 1);
    }
    char index[SESSIONS_NUMBER_SIZE];
    sessions_record_put_number(index, revocation->index);
    sessions_record_put(&table->retired, index, sizeof index, (const char *)revocation->hash.bytes, TOKEN_HASH_SIZE);
}

bool token_table_add_revocation(struct token_table *table, const struct token_revocation *revocation) {
    const struct key key = make_key(&revocation->hash, revocation->incarnation);
    if (revocation->was_issued) {
        retire_token(table, revocation);
    } else if (table->revoked.count - cow_tree_count(&table->retired) >= table->revoked_max &&
               get_pair(&table->revoked, key.bytes, key.size) == nullptr) {
        return false;
    }
    put_pair(&table->revoked, pair_create_headed(key.bytes, key.size, json_span_of(""), revocation, sizeof *revocation));
    return true;
}

static bool is_finally_revoked(const struct token_table *table, const struct token_hash *hash) {
    return get_pair(&table->revoked, hash->bytes, TOKEN_HASH_SIZE) != nullptr;
}

static bool apply_issue(struct token_table *table, const struct token_entry *entry, raft_index index, uint64_t time_ms) {
    const struct issued_token token = {.hash = entry->hash,
                                       .index = index,
                                       .expires_ms = entry->expires_ms,
                                       .keep_ms = entry->ttl_ms != 0 ? time_ms + entry->ttl_ms : 0,
                                       .name = entry->name,
                                       .role = entry->role};
    return token_table_find(table, &entry->hash) != nullptr || is_finally_revoked(table, &entry->hash) ||
           token_table_add(table, &token);
}

static bool apply_revoke(struct token_table *table, const struct token_hash *hash, raft_index index) {
    const struct token_revocation revocation = {
        .hash = *hash, .index = index, .was_issued = token_table_find(table, hash) != nullptr};
    if (revocation.was_issued) {
        remove_key(&table->issued, make_key(hash, ""));
    }
    return is_finally_revoked(table, hash) || token_table_add_revocation(table, &revocation);
}

/* A repeated revocation gets the new index, so that a delayed withdrawal of the earlier one has no effect. */
static bool apply_revoke_line(struct token_table *table, const struct token_entry *entry, raft_index index) {
    struct token_revocation revocation = {.hash = entry->hash, .index = index};
    memcpy(revocation.incarnation, entry->incarnation, sizeof revocation.incarnation);
    return token_table_add_revocation(table, &revocation);
}

static void apply_withdraw(struct token_table *table, const struct token_entry *entry) {
    const struct token_revocation *revocation = nullptr;
    while ((revocation = token_table_next_revocation(table, &entry->hash, revocation)) != nullptr) {
        if (revocation->index == entry->index && revocation->incarnation[0] != '\0') {
            remove_key(&table->revoked, make_key(&entry->hash, revocation->incarnation));
            return;
        }
    }
}

static void apply_expire(struct token_table *table, uint64_t time_ms) {
    const struct pair *next = token_map_next(&table->issued, nullptr);
    while (next != nullptr) {
        const struct issued_token *token = pair_head(next);
        next = token_map_next(&table->issued, next);
        if (is_expired(token, time_ms)) {
            remove_key(&table->issued, make_key(&token->hash, ""));
        }
    }
}

bool token_table_apply(struct token_table *table, const struct token_entry *entry, raft_index index, uint64_t time_ms) {
    switch (entry->kind) {
    case TOKEN_ENTRY_ISSUE:
        return apply_issue(table, entry, index, time_ms);
    case TOKEN_ENTRY_REVOKE:
        table->last_revocation = index;
        return apply_revoke(table, &entry->hash, index);
    case TOKEN_ENTRY_REVOKE_LINE:
        table->last_revocation = index;
        return apply_revoke_line(table, entry, index);
    case TOKEN_ENTRY_WITHDRAW:
        apply_withdraw(table, entry);
        break;
    case TOKEN_ENTRY_EXPIRE:
        apply_expire(table, time_ms);
        break;
    }
    return true;
}
