#include "api/kv/entry.h"

#include "server/json/utf8.h"
#include "server/machine/etcd/codec/base64.h"

#include <inttypes.h>
#include <stdio.h>

bool kv_is_utf8(struct json_span bytes) {
    for (size_t at = 0; at < bytes.size;) {
        uint64_t word = UINT64_MAX;
        if (bytes.size - at >= sizeof word) {
            memcpy(&word, bytes.data + at, sizeof word);
        }
        if ((word & UINT64_C(0x8080808080808080)) == 0) {
            at += sizeof word;
        } else if ((unsigned char)bytes.data[at] < 0x80) {
            at++;
        } else {
            struct json_utf8 sequence = json_utf8_look(bytes.data + at, bytes.data + bytes.size);
            if (sequence.needed == 0 || sequence.good != sequence.needed) {
                return false;
            }
            at += sequence.needed;
        }
    }
    return true;
}

void kv_write_etag(uint64_t modified, char out_etag[KV_ETAG_SIZE]) {
    snprintf(out_etag, KV_ETAG_SIZE, "\"%" PRIu64 "\"", modified);
}

void kv_write_key(struct json_writer *writer, struct json_span key, bool is_json) {
    /* A key of `hashmap` may hold a lone surrogate, which json_write_string escapes. */
    if (is_json || kv_is_utf8(key)) {
        json_write_name(writer, "key");
        json_write_string(writer, key.data, key.size);
    } else {
        json_write_name(writer, "key_base64");
        base64_write(writer, key);
    }
}

void kv_write_entry_members(struct json_writer *writer, const struct kv_entry *entry, bool one_line) {
    kv_write_key(writer, entry->key, entry->is_json);
    if (entry->is_json) {
        json_write_name(writer, "value");
        (one_line ? json_write_value_one_line : json_write_value)(writer, entry->value);
    } else if (kv_is_utf8(entry->value)) {
        json_write_name(writer, "value");
        json_write_string(writer, entry->value.data, entry->value.size);
    } else {
        json_write_name(writer, "value_base64");
        base64_write(writer, entry->value);
    }
    json_write_member_uint64(writer, "modified", entry->modified);
}

void kv_write_entry(struct json_writer *writer, const struct kv_entry *entry, bool one_line) {
    json_write_object_begin(writer);
    kv_write_entry_members(writer, entry, one_line);
    json_write_object_end(writer);
}
