#include "storage/record_parts.h"

#include "storage/bytes.h"
#include "storage/crc32c.h"

#include <assert.h>
#include <string.h>

enum {
    HARD_STATE_SIZE = 17,   /* Version, term, voted_for. */
    NEWEST_WRITE_SIZE = 25, /* Version, number, last index, last term. */
    BASE_SIZE = 17,         /* Version, index, term. */
    SNAPSHOT_SIZE = 29,     /* Version, index, term, length, checksum of the file. */
    IDENTITY_SIZE = 1 + 8 + STORAGE_INCARNATION_SIZE + 1 + STORAGE_CLUSTER_ID_SIZE
};

/* The version of the newest write in a store with the sequential layout. An older raftd reads this record first, and so
 * reports a newer format instead of unknown keys. */
enum { SEQUENTIAL_VERSION = 2 };

/* In the order in which they sort. */
enum {
    KEY_ENTRY = 'e',
    KEY_HARD_STATE = 'h',
    KEY_IDENTITY = 'i',
    KEY_BASE = 'l', /* Of the log. */
    KEY_SNAPSHOT = 's',
    KEY_NEWEST_WRITE = 'w',
    KEY_SEQUENTIAL_ENTRY = 'x'
};

const char *record_error_text(enum record_error error) {
    static const char *const texts[] = {
        [RECORD_OK] = "is whole",
        [RECORD_SHORT] = "is too short",
        [RECORD_CHECKSUM] = "fails its checksum",
        [RECORD_VERSION] = "was written by a newer version of raftd",
        [RECORD_VALUE] = "holds a number outside its range",
    };
    return texts[error];
}

struct record_key record_entry_key(raft_index index) {
    struct record_key key = {.bytes = {KEY_ENTRY}, .size = 9};
    bytes_put_u64(key.bytes + 1, index);
    return key;
}

struct record_key record_sequential_key(raft_index index) {
    struct record_key key = record_entry_key(index);
    key.bytes[0] = KEY_SEQUENTIAL_ENTRY;
    return key;
}

bool record_key_is_sequential(const char *key, size_t size) {
    return size == 9 && key[0] == KEY_SEQUENTIAL_ENTRY;
}

static const char letters[RECORD_UNKNOWN] = {[RECORD_HARD_STATE] = KEY_HARD_STATE,
                                             [RECORD_IDENTITY] = KEY_IDENTITY,
                                             [RECORD_NEWEST_WRITE] = KEY_NEWEST_WRITE,
                                             [RECORD_BASE] = KEY_BASE,
                                             [RECORD_SNAPSHOT] = KEY_SNAPSHOT};

struct record_key record_key(enum record_kind kind) {
    assert(kind != RECORD_ENTRY && kind < RECORD_UNKNOWN);
    return (struct record_key){.bytes = {letters[kind]}, .size = 1};
}

enum record_kind record_key_kind(const char *key, size_t size, raft_index *out_index) {
    if (size == 9 && (key[0] == KEY_ENTRY || key[0] == KEY_SEQUENTIAL_ENTRY)) {
        *out_index = bytes_get_u64(key + 1);
        return RECORD_ENTRY;
    }
    for (enum record_kind kind = 0; size == 1 && kind < RECORD_UNKNOWN; kind++) {
        if (kind != RECORD_ENTRY && key[0] == letters[kind]) {
            return kind;
        }
    }
    return RECORD_UNKNOWN;
}

static uint32_t checksum(const struct record_key *key, const char *bytes, size_t size) {
    return crc32c_extend(crc32c_extend(0, key->bytes, key->size), bytes, size);
}

size_t record_seal(struct record_key key, char *bytes, size_t size) {
    bytes_put_u32(bytes + size, checksum(&key, bytes, size));
    return size + RECORD_CHECKSUM_SIZE;
}

enum record_error record_unseal(struct record_key key, const char *bytes, size_t size, char newest, size_t fields,
                                bool exact) {
    if (size < 1 + RECORD_CHECKSUM_SIZE) {
        return RECORD_SHORT;
    }
    size_t sealed = size - RECORD_CHECKSUM_SIZE;
    if (bytes_get_u32(bytes + sealed) != checksum(&key, bytes, sealed)) {
        return RECORD_CHECKSUM;
    }
    if (bytes[0] < RECORD_VERSION_1 || bytes[0] > newest) {
        return RECORD_VERSION;
    }
    if (sealed < fields || (exact && sealed != fields)) {
        return RECORD_SHORT;
    }
    return RECORD_OK;
}

static enum record_error unseal(struct record_key key, const char *bytes, size_t size, size_t fields) {
    return record_unseal(key, bytes, size, RECORD_VERSION_1, fields, true);
}

size_t record_encode_hard_state(struct raft_hard_state hard_state, char *out_bytes) {
    assert(hard_state.term <= RAFT_NUMBER_MAX && hard_state.voted_for <= RAFT_NUMBER_MAX);
    out_bytes[0] = RECORD_VERSION_1;
    bytes_put_u64(out_bytes + 1, hard_state.term);
    bytes_put_u64(out_bytes + 9, hard_state.voted_for);
    return record_seal(record_key(RECORD_HARD_STATE), out_bytes, HARD_STATE_SIZE);
}

enum record_error record_decode_hard_state(const char *bytes, size_t size, struct raft_hard_state *out_hard_state) {
    enum record_error error = unseal(record_key(RECORD_HARD_STATE), bytes, size, HARD_STATE_SIZE);
    if (error != RECORD_OK) {
        return error;
    }
    struct raft_hard_state found = {.term = bytes_get_u64(bytes + 1), .voted_for = bytes_get_u64(bytes + 9)};
    if (found.term > RAFT_NUMBER_MAX || found.voted_for > RAFT_NUMBER_MAX) {
        return RECORD_VALUE;
    }
    *out_hard_state = found;
    return RECORD_OK;
}

size_t record_encode_identity(const struct storage_identity *identity, char *out_bytes) {
    assert(identity->node_id >= 1 && identity->node_id <= RAFT_NUMBER_MAX);
    memset(out_bytes, 0, IDENTITY_SIZE);
    out_bytes[0] = RECORD_VERSION_1;
    bytes_put_u64(out_bytes + 1, identity->node_id);
    memcpy(out_bytes + 9, identity->incarnation, strlen(identity->incarnation));
    out_bytes[9 + STORAGE_INCARNATION_SIZE] = identity->formed ? 1 : 0;
    memcpy(out_bytes + 10 + STORAGE_INCARNATION_SIZE, identity->cluster_id, strlen(identity->cluster_id));
    return record_seal(record_key(RECORD_IDENTITY), out_bytes, IDENTITY_SIZE);
}

enum record_error record_decode_identity(const char *bytes, size_t size, struct storage_identity *out_identity) {
    enum record_error error = unseal(record_key(RECORD_IDENTITY), bytes, size, IDENTITY_SIZE);
    if (error != RECORD_OK) {
        return error;
    }
    struct storage_identity found = {.node_id = bytes_get_u64(bytes + 1)};
    char formed = bytes[9 + STORAGE_INCARNATION_SIZE];
    memcpy(found.incarnation, bytes + 9, STORAGE_INCARNATION_SIZE);
    memcpy(found.cluster_id, bytes + 10 + STORAGE_INCARNATION_SIZE, STORAGE_CLUSTER_ID_SIZE);
    if (found.node_id < 1 || found.node_id > RAFT_NUMBER_MAX || (formed != 0 && formed != 1)) {
        return RECORD_VALUE;
    }
    found.formed = formed == 1;
    *out_identity = found;
    return RECORD_OK;
}

struct record_newest_write record_after_appends(struct record_newest_write before, struct raft_entry_id last) {
    assert(before.sequential && last.index > before.last.index);
    return (struct record_newest_write){
        .number = before.number + (last.index - before.last.index), .last = last, .sequential = true};
}

size_t record_encode_newest_write(struct record_newest_write newest, char *out_bytes) {
    out_bytes[0] = newest.sequential ? SEQUENTIAL_VERSION : RECORD_VERSION_1;
    bytes_put_u64(out_bytes + 1, newest.number);
    bytes_put_u64(out_bytes + 9, newest.last.index);
    bytes_put_u64(out_bytes + 17, newest.last.term);
    return record_seal(record_key(RECORD_NEWEST_WRITE), out_bytes, NEWEST_WRITE_SIZE);
}

enum record_error record_decode_newest_write(const char *bytes, size_t size, struct record_newest_write *out_newest) {
    enum record_error error =
        record_unseal(record_key(RECORD_NEWEST_WRITE), bytes, size, SEQUENTIAL_VERSION, NEWEST_WRITE_SIZE, true);
    if (error != RECORD_OK) {
        return error;
    }
    *out_newest = (struct record_newest_write){
        .number = bytes_get_u64(bytes + 1),
        .last = {.index = bytes_get_u64(bytes + 9), .term = bytes_get_u64(bytes + 17)},
        .sequential = bytes[0] == SEQUENTIAL_VERSION,
    };
    return RECORD_OK;
}

/* Both name an entry, and one without an index is written by leaving the record out. */
static bool is_entry_id(struct raft_entry_id id) {
    return id.index >= 1 && id.index <= RAFT_NUMBER_MAX && id.term <= RAFT_NUMBER_MAX;
}

size_t record_encode_base(struct raft_entry_id base, char *out_bytes) {
    assert(is_entry_id(base));
    out_bytes[0] = RECORD_VERSION_1;
    bytes_put_u64(out_bytes + 1, base.index);
    bytes_put_u64(out_bytes + 9, base.term);
    return record_seal(record_key(RECORD_BASE), out_bytes, BASE_SIZE);
}

enum record_error record_decode_base(const char *bytes, size_t size, struct raft_entry_id *out_base) {
    enum record_error error = unseal(record_key(RECORD_BASE), bytes, size, BASE_SIZE);
    if (error != RECORD_OK) {
        return error;
    }
    struct raft_entry_id found = {.index = bytes_get_u64(bytes + 1), .term = bytes_get_u64(bytes + 9)};
    if (!is_entry_id(found)) {
        return RECORD_VALUE;
    }
    *out_base = found;
    return RECORD_OK;
}

size_t record_encode_snapshot(const struct storage_snapshot *snapshot, char *out_bytes) {
    assert(is_entry_id(snapshot->id) && snapshot->length >= 1 && snapshot->length <= RAFT_NUMBER_MAX);
    out_bytes[0] = RECORD_VERSION_1;
    bytes_put_u64(out_bytes + 1, snapshot->id.index);
    bytes_put_u64(out_bytes + 9, snapshot->id.term);
    bytes_put_u64(out_bytes + 17, snapshot->length);
    bytes_put_u32(out_bytes + 25, snapshot->crc);
    return record_seal(record_key(RECORD_SNAPSHOT), out_bytes, SNAPSHOT_SIZE);
}

enum record_error record_decode_snapshot(const char *bytes, size_t size, struct storage_snapshot *out_snapshot) {
    enum record_error error = unseal(record_key(RECORD_SNAPSHOT), bytes, size, SNAPSHOT_SIZE);
    if (error != RECORD_OK) {
        return error;
    }
    struct storage_snapshot found = {.id = {.index = bytes_get_u64(bytes + 1), .term = bytes_get_u64(bytes + 9)},
                                     .length = bytes_get_u64(bytes + 17),
                                     .crc = bytes_get_u32(bytes + 25)};
    if (!is_entry_id(found.id) || found.length < 1 || found.length > RAFT_NUMBER_MAX) {
        return RECORD_VALUE;
    }
    *out_snapshot = found;
    return RECORD_OK;
}

enum record_error record_decode_fact(enum record_kind kind, const char *value, size_t size, struct storage_state *state,
                                     struct record_newest_write *newest) {
    switch (kind) {
    case RECORD_IDENTITY:
        return record_decode_identity(value, size, &state->identity);
    case RECORD_HARD_STATE:
        return record_decode_hard_state(value, size, &state->hard_state);
    case RECORD_NEWEST_WRITE:
        return record_decode_newest_write(value, size, newest);
    case RECORD_BASE:
        return record_decode_base(value, size, &state->base);
    case RECORD_SNAPSHOT:
        return record_decode_snapshot(value, size, &state->snapshot);
    default:
        return RECORD_VALUE;
    }
}
