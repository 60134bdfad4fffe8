#include "api/raftctl/keys/entry.h"

#include "server/base/memory.h"
#include "server/json/base64.h"
#include "server/json/utf8.h"
#include "server/json/verbatim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void entry_buffers_free(struct entry_buffers *buffers) {
    free(buffers->key.data);
    free(buffers->value.data);
    *buffers = (struct entry_buffers){0};
}

struct json_span entry_decode_string(struct json_span string, struct entry_bytes *storage) {
    storage->data = memory_grow(storage->data, &storage->capacity, string.size, 1);
    return (struct json_span){storage->data, json_string_decode(string, storage->data)};
}

bool entry_decode_base64(struct json_span string, struct entry_bytes *storage, struct json_span *out_bytes) {
    *out_bytes = json_span_of("");
    if (string.data == NULL || json_type(string) != JSON_STRING) {
        return string.data == NULL || json_type(string) == JSON_NULL;
    }
    /* The first half takes the text without its JSON escapes, the second half the bytes. */
    storage->data = memory_grow(storage->data, &storage->capacity, 2 * string.size, 1);
    struct json_span text = entry_decode_string(string, storage);
    char *bytes = storage->data + string.size;
    size_t offset;
    out_bytes->data = bytes;
    return base64_decode(text, bytes, &out_bytes->size, &offset);
}

bool entry_parse_int64(struct json_span number, uint64_t *out_number) {
    if (json_type(number) == JSON_STRING) {
        number = (struct json_span){number.data + 1, number.size - 2};
    }
    size_t sign = number.size > 0 && number.data[0] == '-';
    if (!json_number_uint64((struct json_span){number.data + sign, number.size - sign}, UINT64_MAX, out_number)) {
        return false;
    }
    *out_number = sign ? 0 - *out_number : *out_number;
    return true;
}

const char *entry_parse(struct json_span object, struct entry_buffers *buffers, struct entry *out_entry) {
    enum { KEY, VALUE, KEY_BASE64, VALUE_BASE64, TTL, AT, LEASE, MODIFIED, VERBATIM, NOTE, MEMBERS };
    static const char *const names[MEMBERS] = {"key",   "value", "key_base64", "value_base64", "ttl_ms",
                                               "at_ms", "lease", "modified",   "verbatim",     "note"};
    struct json_span members[MEMBERS] = {0}, name, member;
    if (json_type(object) != JSON_OBJECT) {
        return "an entry must be a JSON object";
    }
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &member);) {
        size_t i = 0;
        while (i < MEMBERS && !json_string_is(name, names[i])) {
            i++;
        }
        if (i == VALUE || (i < MEMBERS && json_type(member) != JSON_NULL)) {
            members[i] = member;
        }
    }
    *out_entry = (struct entry){.value = members[VALUE], .is_json = members[VALUE].data != NULL};
    if (members[KEY].data != NULL && json_type(members[KEY]) == JSON_STRING) {
        out_entry->key = entry_decode_string(members[KEY], &buffers->key);
        out_entry->is_key_text = true;
    } else if (members[KEY_BASE64].data == NULL) {
        return "the entry needs a string as \"key\"";
    } else if (!entry_decode_base64(members[KEY_BASE64], &buffers->key, &out_entry->key)) {
        return "\"key_base64\" is not base64";
    }
    if (!out_entry->is_json && members[VALUE_BASE64].data != NULL &&
        !entry_decode_base64(members[VALUE_BASE64], &buffers->value, &out_entry->value)) {
        return "\"value_base64\" is not base64";
    }
    const struct json_span verbatim = members[members[VERBATIM].data != nullptr ? VERBATIM : NOTE];
    if (out_entry->is_json && verbatim.data != nullptr && json_type(verbatim) == JSON_STRING) {
        const struct json_span text = entry_decode_string(verbatim, &buffers->value);
        out_entry->value = verbatim_matches(text, out_entry->value) ? text : out_entry->value;
    }
    if (members[TTL].data != NULL &&
        (!entry_parse_int64(members[TTL], &out_entry->ttl_ms) || (int64_t)out_entry->ttl_ms <= 0)) {
        return "\"ttl_ms\" must be a whole number above 0";
    }
    out_entry->is_timer = members[AT].data != NULL;
    if (out_entry->is_timer && !entry_parse_int64(members[AT], &out_entry->at_ms)) {
        return "\"at_ms\" must be a whole number";
    }
    if (members[LEASE].data != NULL && !entry_parse_int64(members[LEASE], &out_entry->lease)) {
        return "\"lease\" must be a whole number";
    }
    if (members[MODIFIED].data != NULL && !entry_parse_int64(members[MODIFIED], &out_entry->modified)) {
        return "\"modified\" must be a whole number";
    }
    return NULL;
}

struct json_span entry_value_bytes(const struct entry *entry, struct entry_bytes *storage) {
    bool is_string = entry->is_json && json_type(entry->value) == JSON_STRING;
    return is_string ? entry_decode_string(entry->value, storage) : entry->value;
}

static void write_bytes(struct json_writer *writer, const char *name, const char *base64_name, struct json_span bytes,
                        bool is_text) {
    if (is_text || json_is_utf8(bytes)) {
        json_write_member_string(writer, name, bytes.data, bytes.size);
    } else {
        json_write_name(writer, base64_name);
        base64_write(writer, bytes);
    }
}

void entry_write_value(struct json_writer *writer, const char *name, const char *base64_name, const struct entry *entry) {
    if (entry->is_json) {
        json_write_name(writer, name);
        json_write_value_one_line(writer, entry->value);
    } else if (entry->value.data != NULL) {
        write_bytes(writer, name, base64_name, entry->value, false);
    }
}

void entry_write_members(struct json_writer *writer, const struct entry *entry) {
    write_bytes(writer, "key", "key_base64", entry->key, entry->is_key_text);
    entry_write_value(writer, "value", "value_base64", entry);
}

void entry_write_timer(struct json_writer *writer, const struct entry *entry) {
    if (entry->is_timer) {
        json_write_member_uint64(writer, "at_ms", entry->at_ms);
    }
}

void entry_write_line(struct json_writer *writer, const struct entry *entry) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "op", entry->ttl_ms > 0 ? "set" : "put");
    entry_write_members(writer, entry);
    json_write_optional_uint64(writer, "ttl_ms", entry->ttl_ms);
    if (entry->is_json) {
        verbatim_write(writer, "note", entry->value); /* A command ignores that member. */
    }
    entry_write_timer(writer, entry);
    if (entry->ttl_ms > 0 && entry->lease != 0) {
        char id[sizeof "-9223372036854775808"];
        snprintf(id, sizeof id, "%" PRId64, (int64_t)entry->lease);
        json_write_member_text(writer, "lease", id);
    }
    json_write_object_end(writer);
}
