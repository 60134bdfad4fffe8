/* A key with its value, as lists and streams show it. */
#ifndef RAFTD_API_KV_ENTRY_H
#define RAFTD_API_KV_ENTRY_H

#include "server/json/json.h"
#include "server/machine/key_source.h"

/* The spans are borrowed. */
struct kv_entry {
    struct json_span key; /* The bytes of the key. */
    struct json_span value;
    bool omits_value;
    uint64_t modified; /* The number of the key's last change; 0 if the state machine does not record it yet. */
    bool is_json;      /* The key and the value are `hashmap`'s: text and JSON. Otherwise both are any bytes. */
    bool is_timer;     /* Only a service has timers. */
    uint64_t at_ms;    /* The time at which a timer is due, since 1970. */
};

/* Returns the entry for a key of the state. */
struct kv_entry kv_entry_of(const struct key_entry *entry, bool is_json);

enum { KV_ETAG_SIZE = sizeof "\"18446744073709551615\"" };
/* Writes the ETag of a key: the number of its last change, in quotes. */
void kv_write_etag(uint64_t modified, char out_etag[KV_ETAG_SIZE]);

/* Writes the member "key", or "key_base64" for bytes that are not UTF-8. */
void kv_write_key(struct json_writer *writer, struct json_span key, bool is_json);
/* Writes {"key":K,"value":V,"modified":M}, and "at_ms" for a timer. Bytes that are not UTF-8 go into "key_base64" or
 * "value_base64". With `one_line`, line breaks between the tokens of a JSON value become spaces. */
void kv_write_entry(struct json_writer *writer, const struct kv_entry *entry, bool one_line);
/* Like kv_write_entry, without the braces. */
void kv_write_entry_members(struct json_writer *writer, const struct kv_entry *entry, bool one_line);
/* Writes the members "ttl_ms" and "lease", if the key has them. */
void kv_write_expiry(struct json_writer *writer, const struct key_entry *entry);

#endif
