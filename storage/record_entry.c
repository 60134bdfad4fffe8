#include "storage/record_parts.h"

#include "storage/bytes.h"
#include "storage/packing.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    ENTRY_VERSION = 2, /* Version 1, whose entries have no origin, is still read. */
    /* A cluster entry; otherwise like 2. With its own version, older programs report a newer format. They would report an
     * unknown type as corruption. */
    CLUSTER_VERSION = 3,
    CLUSTER_TYPE = 5,
    RUN_VERSION = 4,    /* Several entries, each in version 2 or 3. */
    PACKED_VERSION = 5, /* Like 4, but the bytes after the count are packed. */
    ENTRY_HEAD_1 = 10,  /* Version, type, term. */
    ENTRY_HEAD = 11,    /* Version, type, flags, term. */
    RUN_HEAD = 5,       /* Version, count. */
    RUN_SIZE_WIDTH = 4  /* Width of the size that precedes each entry. */
};

/* Flags for the optional fields between an entry's head and its data, in this order. A field that is 0 is omitted. */
enum {
    ENTRY_TIME = 1,
    ENTRY_SESSION = 2,
    ENTRY_SEQUENCE = 4,
    ENTRY_KEY = 8,
    ENTRY_FLAGS = ENTRY_TIME | ENTRY_SESSION | ENTRY_SEQUENCE | ENTRY_KEY,
    ENTRY_KEY_WIDTH = 2
};

static unsigned entry_flags(const struct raft_entry *entry) {
    return (entry->time_ms != 0 ? ENTRY_TIME : 0U) | (entry->session != 0 ? ENTRY_SESSION : 0U) |
           (entry->sequence != 0 ? ENTRY_SEQUENCE : 0U) | (entry->key_size != 0 ? ENTRY_KEY : 0U);
}

size_t record_entry_size(const struct raft_entry *entry) {
    size_t origin = 8 * (size_t)((entry->time_ms != 0) + (entry->session != 0) + (entry->sequence != 0));
    origin += entry->key_size != 0 ? ENTRY_KEY_WIDTH + (size_t)entry->key_size : 0;
    return ENTRY_HEAD + origin + entry->size + RECORD_CHECKSUM_SIZE;
}

static char *put_number(char *at, uint64_t number) {
    assert(number <= RAFT_NUMBER_MAX);
    if (number == 0) {
        return at;
    }
    bytes_put_u64(at, number);
    return at + 8;
}

static char *put_key(char *at, const struct raft_entry *entry) {
    if (entry->key_size == 0) {
        return at;
    }
    assert(entry->key_size <= RECORD_KEY_BYTES_MAX);
    bytes_put_u16(at, (uint16_t)entry->key_size);
    memcpy(at + ENTRY_KEY_WIDTH, entry->key, entry->key_size);
    return at + ENTRY_KEY_WIDTH + entry->key_size;
}

/* The entries that open or close a session have no data. */
static bool is_cluster_entry(const struct raft_entry *entry) {
    return entry->type == RAFT_SESSION && entry->size > 0;
}

/* Encodes an entry without the checksum. Returns the size. */
static size_t encode_entry(const struct raft_entry *entry, char *out_bytes) {
    assert(entry->type >= RAFT_COMMAND && entry->type <= RAFT_SESSION);
    assert(entry->id.index >= 1 && entry->id.index <= RAFT_NUMBER_MAX && entry->id.term <= RAFT_NUMBER_MAX);
    out_bytes[0] = is_cluster_entry(entry) ? CLUSTER_VERSION : ENTRY_VERSION;
    out_bytes[1] = is_cluster_entry(entry) ? CLUSTER_TYPE : (char)entry->type;
    out_bytes[2] = (char)entry_flags(entry);
    bytes_put_u64(out_bytes + 3, entry->id.term);
    char *at = put_number(out_bytes + ENTRY_HEAD, entry->time_ms);
    at = put_number(at, entry->session);
    at = put_number(at, entry->sequence);
    at = put_key(at, entry);
    if (entry->size > 0) {
        memcpy(at, entry->data, entry->size);
        at += entry->size;
    }
    return (size_t)(at - out_bytes);
}

size_t record_encode_entry(const struct raft_entry *entry, char *out_bytes) {
    return record_seal(record_entry_key(entry->id.index), out_bytes, encode_entry(entry, out_bytes));
}

/* The unparsed remainder of an entry. */
struct entry_rest {
    const char *at;
    size_t size;
    bool bad; /* A field was out of range or truncated. */
};

static uint64_t take_number(struct entry_rest *rest, bool present) {
    if (!present || rest->bad) {
        return 0;
    }
    uint64_t number = rest->size < 8 ? 0 : bytes_get_u64(rest->at);
    if (number == 0 || number > RAFT_NUMBER_MAX) {
        rest->bad = true; /* 0 is encoded by omitting the field, so that an entry has only one encoding. */
        return 0;
    }
    rest->at += 8;
    rest->size -= 8;
    return number;
}

static void take_key(struct entry_rest *rest, bool present, struct raft_entry *entry) {
    if (!present || rest->bad) {
        return;
    }
    size_t size = rest->size < ENTRY_KEY_WIDTH ? 0 : bytes_get_u16(rest->at);
    if (size == 0 || size > rest->size - ENTRY_KEY_WIDTH) {
        rest->bad = true;
        return;
    }
    entry->key = rest->at + ENTRY_KEY_WIDTH;
    entry->key_size = (uint32_t)size;
    rest->at += ENTRY_KEY_WIDTH + size;
    rest->size -= ENTRY_KEY_WIDTH + size;
}

/* Returns the entry type, or 0 if `type` is invalid in that version. */
static unsigned read_type(char version, char type) {
    if (version == CLUSTER_VERSION) {
        return type == CLUSTER_TYPE ? RAFT_SESSION : 0;
    }
    return type >= RAFT_COMMAND && type <= RAFT_SESSION ? (unsigned)type : 0;
}

/* Decodes an entry without the checksum, of a version up to CLUSTER_VERSION. */
static enum record_error decode_entry(raft_index index, const char *bytes, size_t size, struct raft_entry *out_entry) {
    bool first_version = size > 0 && bytes[0] == RECORD_VERSION_1;
    size_t head = first_version ? ENTRY_HEAD_1 : ENTRY_HEAD;
    if (size < head) {
        return RECORD_SHORT;
    }
    unsigned flags = first_version ? 0 : (unsigned char)bytes[2];
    raft_term term = bytes_get_u64(bytes + head - 8);
    struct entry_rest rest = {.at = bytes + head, .size = size - head};
    struct raft_entry found = {.id = {.index = index, .term = term}};
    found.time_ms = take_number(&rest, (flags & ENTRY_TIME) != 0);
    found.session = take_number(&rest, (flags & ENTRY_SESSION) != 0);
    found.sequence = take_number(&rest, (flags & ENTRY_SEQUENCE) != 0);
    take_key(&rest, (flags & ENTRY_KEY) != 0, &found);
    unsigned type = read_type(bytes[0], bytes[1]);
    if (type == 0 || (flags & ~(unsigned)ENTRY_FLAGS) != 0 || rest.bad || term > RAFT_NUMBER_MAX ||
        rest.size > UINT32_MAX || index < 1 || index > RAFT_NUMBER_MAX) {
        return RECORD_VALUE;
    }
    found.type = (enum raft_entry_type)type;
    found.size = (uint32_t)rest.size;
    found.data = rest.size == 0 ? NULL : rest.at;
    if (bytes[0] == CLUSTER_VERSION && found.size == 0) {
        return RECORD_VALUE; /* It would be read as an entry that opens a session. */
    }
    *out_entry = found;
    return RECORD_OK;
}

enum record_error record_decode_entry(raft_index index, const char *bytes, size_t size, struct raft_entry *out_entry) {
    enum record_error error = record_unseal(record_entry_key(index), bytes, size, CLUSTER_VERSION, ENTRY_HEAD_1, false);
    return error == RECORD_OK ? decode_entry(index, bytes, size - RECORD_CHECKSUM_SIZE, out_entry) : error;
}

/* -- Several entries in one record -- */

size_t record_run_room(const struct raft_entry *entry) {
    return RUN_HEAD + RUN_SIZE_WIDTH + record_entry_size(entry);
}

size_t record_run_add(char *bytes, size_t size, const struct raft_entry *entry) {
    if (size == 0) {
        bytes[0] = RUN_VERSION;
        bytes_put_u32(bytes + 1, 0);
        size = RUN_HEAD;
    }
    bytes_put_u32(bytes + 1, bytes_get_u32(bytes + 1) + 1);
    size_t entry_size = encode_entry(entry, bytes + size + RUN_SIZE_WIDTH);
    assert(entry_size <= UINT32_MAX);
    bytes_put_u32(bytes + size, (uint32_t)entry_size);
    return size + RUN_SIZE_WIDTH + entry_size;
}

size_t record_run_end(char *bytes, size_t size, raft_index last) {
    return record_seal(record_entry_key(last), bytes, size);
}

size_t record_run_pack(const char *bytes, size_t size, raft_index last, char *out_bytes) {
    size_t packed = packing_pack(bytes + RUN_HEAD, size - RUN_HEAD, out_bytes + RUN_HEAD);
    if (packed == 0) {
        return 0;
    }
    memcpy(out_bytes, bytes, RUN_HEAD);
    out_bytes[0] = PACKED_VERSION;
    return record_run_end(out_bytes, RUN_HEAD + packed, last);
}

enum record_error record_decode_entries(raft_index last, const char *bytes, size_t size,
                                        struct record_entries *out_entries) {
    enum record_error error = record_unseal(record_entry_key(last), bytes, size, PACKED_VERSION, RUN_HEAD, false);
    if (error != RECORD_OK) {
        return error;
    }
    struct record_entries found = {
        .next = last, .last = last, .at = bytes, .size = size - RECORD_CHECKSUM_SIZE, .is_run = bytes[0] >= RUN_VERSION};
    if (found.is_run) {
        uint32_t count = bytes_get_u32(bytes + 1);
        if (count < 1 || count > last) {
            return RECORD_VALUE;
        }
        found.next = last - count + 1;
        found.at += RUN_HEAD;
        found.size -= RUN_HEAD;
    }
    if (bytes[0] == PACKED_VERSION) {
        found.unpacked = packing_unpack(found.at, found.size, &found.size);
        if (found.unpacked == NULL) {
            return RECORD_VALUE;
        }
        found.at = found.unpacked;
    }
    *out_entries = found;
    return RECORD_OK;
}

void record_entries_free(struct record_entries *entries) {
    free(entries->unpacked);
    entries->unpacked = NULL;
}

enum record_error record_next_entry(struct record_entries *entries, struct raft_entry *out_entry) {
    assert(entries->next <= entries->last);
    size_t size = entries->size;
    if (entries->is_run) {
        if (entries->size < RUN_SIZE_WIDTH) {
            return RECORD_SHORT;
        }
        size = bytes_get_u32(entries->at);
        entries->at += RUN_SIZE_WIDTH;
        entries->size -= RUN_SIZE_WIDTH;
        bool fits = entries->next == entries->last ? size == entries->size : size <= entries->size;
        if (!fits || size == 0 || entries->at[0] < ENTRY_VERSION || entries->at[0] > CLUSTER_VERSION) {
            return RECORD_VALUE;
        }
    }
    enum record_error error = decode_entry(entries->next, entries->at, size, out_entry);
    entries->next++;
    entries->at += size;
    entries->size -= size;
    return error;
}
