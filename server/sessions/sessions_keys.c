#include "server/sessions/sessions_keys.h"

#include "server/base/min_max.h"
#include "server/machine/btree/key_walk.h"
#include "server/sessions/cluster_entry.h"
#include "server/sessions/sessions_record.h"

#include <assert.h>
#include <string.h>

enum {
    AGE_SIZE = 2 * SESSIONS_NUMBER_SIZE, /* First use and index: the beginning of a pair's key. */
    AGE_KEY_SIZE_MAX = AGE_SIZE + SESSIONS_KEY_SIZE_MAX,
    OUTCOME_HEAD_SIZE = 3 * SESSIONS_NUMBER_SIZE /* Term and hash, before the result. */
};

/* A key of `ages`. */
struct age_key {
    size_t size;
    char bytes[AGE_KEY_SIZE_MAX];
};

static struct age_key age_key(const struct sessions_key *record) {
    struct age_key age;
    sessions_record_put_number(age.bytes, record->first_used_ms);
    sessions_record_put_number(age.bytes + SESSIONS_NUMBER_SIZE, record->id.index);
    assert(record->key_size > 0 && record->key_size <= SESSIONS_KEY_SIZE_MAX);
    memcpy(age.bytes + AGE_SIZE, record->key, record->key_size);
    age.size = AGE_SIZE + record->key_size;
    return age;
}

void sessions_keys_clear(struct sessions_keys *keys) {
    cow_tree_clear(&keys->index);
    cow_tree_clear(&keys->ages);
    cow_tree_clear(&keys->longs);
    *keys = (struct sessions_keys){0};
}

struct sessions_key sessions_keys_read(const struct pair *pair) {
    struct json_span value = pair_value(pair);
    assert(pair->key_size > AGE_SIZE && value.size >= OUTCOME_HEAD_SIZE);
    return (struct sessions_key){
        .key = pair->bytes + AGE_SIZE,
        .key_size = pair->key_size - (size_t)AGE_SIZE,
        .first_used_ms = sessions_record_get_number(pair->bytes),
        .id = {.index = sessions_record_get_number(pair->bytes + SESSIONS_NUMBER_SIZE),
               .term = sessions_record_get_number(value.data)},
        .command = {.high = sessions_record_get_number(value.data + SESSIONS_NUMBER_SIZE),
                    .low = sessions_record_get_number(value.data + 2 * SESSIONS_NUMBER_SIZE)},
        .result = {.data = value.data + OUTCOME_HEAD_SIZE, .size = value.size - OUTCOME_HEAD_SIZE},
    };
}

int sessions_keys_compare(const struct sessions_key *left, const struct sessions_key *right) {
    struct age_key left_age = age_key(left);
    struct age_key right_age = age_key(right);
    return key_compare((struct json_span){left_age.bytes, left_age.size},
                       (struct json_span){right_age.bytes, right_age.size});
}

bool sessions_keys_find(const struct sessions_keys *keys, const char *key, size_t key_size, uint64_t now_ms,
                        struct sessions_key *out_record) {
    const struct pair *pair = cow_tree_get_suffix(&keys->index, AGE_SIZE, key, key_size);
    if (pair == NULL) {
        return false;
    }
    struct sessions_key record = sessions_keys_read(pair);
    if (sessions_record_is_over(record.first_used_ms, now_ms)) {
        return false;
    }
    *out_record = record;
    return true;
}

static bool has_long_result(const struct sessions_key *record) {
    return record->result.size > SESSIONS_SHORT_RESULT_MAX;
}

bool sessions_keys_is_unused(const struct sessions_keys *keys, const char *key, size_t key_size, raft_index first) {
    const struct pair *pair = cow_tree_get_suffix(&keys->index, AGE_SIZE, key, key_size);
    return keys->lost_index < first && (pair == NULL || sessions_keys_read(pair).id.index < first);
}

/* Nodes must agree on the estimate, so that of a released level never changes. */
uint64_t sessions_keys_memory(const struct sessions_keys *keys, uint32_t level) {
    enum { OVERHEAD = 112, LEVEL_5_OVERHEAD = 160 };
    const uint64_t count = cow_tree_count(&keys->ages);
    const uint64_t bytes = keys->key_bytes + keys->result_bytes - keys->long_bytes;
    return bytes + (level >= CLUSTER_LEVEL_SMALL_KEYS ? count * OVERHEAD : (count * LEVEL_5_OVERHEAD) + keys->key_bytes);
}

/* Takes a pair of `ages` out; its place in the index is the caller's business. */
static void remove_outcome(struct sessions_keys *keys, const struct pair *pair) {
    const struct sessions_key record = sessions_keys_read(pair);
    assert(keys->result_bytes >= record.result.size);
    keys->result_bytes -= record.result.size;
    keys->key_bytes -= record.key_size;
    if (has_long_result(&record)) {
        keys->long_bytes -= record.result.size;
        sessions_record_remove(&keys->longs, pair->bytes, pair->key_size);
    }
    sessions_record_remove(&keys->ages, pair->bytes, pair->key_size);
}

/* The oldest key, whose pair of `ages` this is, goes. */
static void remove_oldest(struct sessions_keys *keys, const struct pair *oldest) {
    struct sessions_key record = sessions_keys_read(oldest);
    keys->lost_index = MAX(keys->lost_index, record.id.index);
    pair_release(cow_tree_remove_suffix(&keys->index, AGE_SIZE, record.key, record.key_size));
    remove_outcome(keys, oldest);
    assert(cow_tree_count(&keys->index) == cow_tree_count(&keys->ages));
}

void sessions_keys_put(struct sessions_keys *keys, const struct sessions_key *record) {
    const struct age_key age = age_key(record);
    char head[OUTCOME_HEAD_SIZE];
    sessions_record_put_number(head, record->id.term);
    sessions_record_put_number(head + SESSIONS_NUMBER_SIZE, record->command.high);
    sessions_record_put_number(head + 2 * SESSIONS_NUMBER_SIZE, record->command.low);
    struct pair *pair = pair_create_joined(age.bytes, age.size, (struct json_span){head, sizeof head}, record->result);
    struct pair *old = cow_tree_put_suffix(&keys->index, AGE_SIZE, pair_retain(pair));
    if (old != NULL) {
        remove_outcome(keys, old);
        pair_release(old);
    }
    pair_release(cow_tree_put(&keys->ages, pair));
    keys->result_bytes += record->result.size;
    keys->key_bytes += record->key_size;
    if (has_long_result(record)) {
        keys->long_bytes += record->result.size;
        pair_release(cow_tree_put(&keys->longs, pair_retain(pair)));
    }
    assert(cow_tree_count(&keys->index) == cow_tree_count(&keys->ages));
}

bool sessions_keys_remove_over(struct sessions_keys *keys, uint64_t now_ms) {
    const struct pair *oldest = sessions_record_first(&keys->ages);
    if (oldest == NULL || !sessions_record_is_over(sessions_record_get_number(oldest->bytes), now_ms)) {
        return false;
    }
    remove_oldest(keys, oldest);
    return true;
}

void sessions_keys_drop_key(struct sessions_keys *keys) {
    const struct pair *oldest = sessions_record_first(&keys->ages);
    keys->short_until_ms = sessions_keys_read(oldest).first_used_ms + SESSIONS_EXPIRY_MS;
    remove_oldest(keys, oldest);
}

void sessions_keys_drop_result(struct sessions_keys *keys) {
    const struct pair *oldest = sessions_record_first(&keys->longs);
    struct sessions_key record = sessions_keys_read(oldest);
    record.result = (struct json_span){.data = "", .size = 0};
    sessions_keys_put(keys, &record);
}

struct cow_cursor sessions_keys_walk(const struct cow_tree *ages, uint64_t now_ms) {
    char first[SESSIONS_NUMBER_SIZE];
    sessions_record_put_number(first, now_ms < SESSIONS_EXPIRY_MS ? 0 : now_ms - SESSIONS_EXPIRY_MS + 1);
    return cow_cursor_seek(ages, first, sizeof first, false);
}
