/* A key with its value and TTL, as a file or a node supplies it, and its line in an export. */
#ifndef RAFTCTL_ENTRY_H
#define RAFTCTL_ENTRY_H

#include "server/json/json.h"

struct entry {
    struct json_span key;   /* Decoded bytes. Borrowed. */
    struct json_span value; /* Borrowed. */
    bool is_key_text;       /* The key comes from a JSON string, so it may have lone surrogates. */
    bool is_json;           /* The value is a scanned JSON text. Otherwise it is plain bytes. */
    bool is_text;           /* The plain bytes are text, whatever type the key has now. */
    uint64_t ttl_ms;        /* 0: the key does not expire. */
    bool is_timer;          /* The key is a timer of a service. */
    uint64_t at_ms;         /* The time at which a timer is due, since 1970. */
    uint64_t lease;         /* Keys with the same lease expire together. 0: none. */
    uint64_t modified;      /* Number of the key's last change. 0: unknown. */
    uint64_t line;          /* Line of the file on which the entry begins. 0: it is a file in a folder. */
};

/* Returns true if the value has no stated type, so that it takes that of the value which it replaces. */
static inline bool entry_is_untyped(const struct entry *entry) {
    return !entry->is_json && !entry->is_text;
}

/* Storage for decoded bytes. Zero-initialize it; the owner frees `data`. */
struct entry_bytes {
    char *data;
    size_t capacity;
};

/* Storage for one decoded entry, reused from entry to entry. */
struct entry_buffers {
    struct entry_bytes key;
    struct entry_bytes value;
};

void entry_buffers_free(struct entry_buffers *buffers);

/* Returns the bytes of a JSON string, which stay in `storage` until its next use. */
struct json_span entry_decode_string(struct json_span string, struct entry_bytes *storage);
/* Decodes a JSON string in base64. `null` or a missing member yields no bytes. Returns false for anything else. */
bool entry_decode_base64(struct json_span string, struct entry_bytes *storage, struct json_span *out_bytes);
/* Parses a 64-bit integer, with or without quotes. A negative one wraps around. Returns false if it is none. */
bool entry_parse_int64(struct json_span number, uint64_t *out_number);

/* Parses a line of an export, or an entry of /v1/kv. `value.data` is NULL if the object has no value. Returns NULL on
 * success, or else the cause. */
const char *entry_parse(struct json_span object, struct entry_buffers *buffers, struct entry *out_entry);

/* Returns the value as bytes: the text of a JSON string, decoded into `storage`, or else the value as it is. */
struct json_span entry_value_bytes(const struct entry *entry, struct entry_bytes *storage);

/* Writes `key` and `value` into an open object; `key_base64` and `value_base64` for bytes that are not UTF-8. */
void entry_write_members(struct json_writer *writer, const struct entry *entry);
/* Writes only the value, as the member `name`, or as `base64_name` if it is bytes that are not UTF-8. */
void entry_write_value(struct json_writer *writer, const char *name, const char *base64_name, const struct entry *entry);
/* Writes `at_ms` into an open object, if the entry is a timer. */
void entry_write_timer(struct json_writer *writer, const struct entry *entry);
/* Writes the line of an export, without the line end. For `hashmap` it is also the command that stores the key. */
void entry_write_line(struct json_writer *writer, const struct entry *entry);

#endif
