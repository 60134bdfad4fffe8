#include "api/kv/entry.h"

#include "api/http/answer.h"
#include "api/permission/key_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct kv_entry kv_entry_of(const struct key_entry *entry, bool is_json) {
    return (struct kv_entry){.key = entry->key,
                             .value = entry->value,
                             .modified = entry->modified,
                             .is_json = is_json,
                             .is_timer = entry->is_timer,
                             .at_ms = entry->at_ms};
}

void kv_write_etag(uint64_t modified, char out_etag[KV_ETAG_SIZE]) {
    char buffer[FIELD_NUMBER_SIZE];
    out_etag[0] = '"';
    strcpy(stpcpy(out_etag + 1, answer_format_number(modified, buffer)), "\"");
}

void kv_write_key(struct json_writer *writer, struct json_span key, bool is_json) {
    if (is_json) { /* A key of `hashmap` may hold a lone surrogate, which json_write_string escapes. */
        json_write_member_string(writer, "key", key.data, key.size);
    } else {
        key_text_write(writer, "key", key);
    }
}

static void write_value(struct json_writer *writer, const struct kv_entry *entry, bool one_line) {
    if (entry->is_json) {
        json_write_name(writer, "value");
        (one_line ? json_write_value_one_line : json_write_value)(writer, entry->value);
    } else {
        key_text_write(writer, "value", entry->value);
    }
}

void kv_write_entry_members(struct json_writer *writer, const struct kv_entry *entry, bool one_line) {
    kv_write_key(writer, entry->key, entry->is_json);
    if (!entry->omits_value) {
        write_value(writer, entry, one_line);
    }
    json_write_member_uint64(writer, "modified", entry->modified);
    if (entry->is_timer) {
        json_write_member_uint64(writer, "at_ms", entry->at_ms);
    }
}

void kv_write_entry(struct json_writer *writer, const struct kv_entry *entry, bool one_line) {
    json_write_object_begin(writer);
    kv_write_entry_members(writer, entry, one_line);
    json_write_object_end(writer);
}

void kv_write_expiry(struct json_writer *writer, const struct key_entry *entry) {
    json_write_optional_uint64(writer, "ttl_ms", entry->ttl_ms);
    if (entry->lease != 0) {
        char lease[sizeof "-9223372036854775808"];
        snprintf(lease, sizeof lease, "%" PRId64, entry->lease);
        json_write_member_text(writer, "lease", lease);
    }
}
