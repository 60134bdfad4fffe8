#include "server/sessions/stamp.h"

#include "server/base/buffer.h"
#include "server/base/memory.h"
#include "server/json/span.h"

#include <assert.h>
#include <string.h>

enum { SEED_DIGITS = 2 * MACHINE_SEED_BYTES };

static const char hex_digits[] = "0123456789abcdef";

/* Ends the stamp in `writer` with the entry's key, and moves it into a new buffer with the command. */
static void attach_stamp(struct raft_entry *entry, struct json_writer *writer) {
    if (entry->key_size > 0) {
        json_write_member_value(writer, "idempotency_key", (struct json_span){entry->key, entry->key_size});
    }
    json_write_object_end(writer);
    const size_t size = writer->size + entry->size;
    char *bytes = memory_alloc(size); /* The writer's spare capacity would stay in the cache. */
    memcpy(bytes, writer->data, writer->size);
    memory_put(bytes + writer->size, entry->data, entry->size);
    entry->buffer = buffer_take(bytes, size);
    entry->key = bytes;
    entry->key_size = (uint32_t)writer->size;
    entry->data = bytes + writer->size;
    json_writer_discard(writer);
}

void stamp_add(struct raft_entry *entry, const struct machine_stamp *stamp) {
    char seed[SEED_DIGITS + 1] = "";
    for (size_t i = 0; i < MACHINE_SEED_BYTES; i++) {
        seed[2 * i] = hex_digits[stamp->seed[i] >> 4];
        seed[(2 * i) + 1] = hex_digits[stamp->seed[i] & 15];
    }
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "utc_ms", stamp->utc_ms);
    json_write_member_text(&writer, "seed", seed);
    attach_stamp(entry, &writer);
    assert(entry->key_size <= STAMP_TEXT_MAX);
}

void stamp_add_attribution(struct raft_entry *entry, const struct stamp_attribution *attribution) {
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_string(&writer, "by", attribution->by.name, attribution->by.size);
    json_write_member_uint64(&writer, "history_bytes", attribution->history_bytes);
    json_write_member_uint64(&writer, "utc_ms", attribution->utc_ms);
    attach_stamp(entry, &writer);
}

/* The JSON values of an attribution's members. */
struct attribution_members {
    struct json_span by;
    struct json_span history_bytes;
    struct json_span utc_ms;
    struct json_span key; /* Empty if the command has no idempotency key. */
};

/* Takes the member that begins with exactly `label` from scanned text. Returns false if another one comes. */
__attribute__((always_inline)) static inline bool take_member(struct json_cursor *cursor, const char *label,
                                                              struct json_span *out_value) {
    const size_t size = strlen(label);
    if ((size_t)(cursor->end - cursor->at) <= size || memcmp(cursor->at, label, size) != 0 || cursor->at[size] <= ' ') {
        return false;
    }
    const char *value = cursor->at + size;
    cursor->at = json_skip_value(value, cursor->end);
    *out_value = (struct json_span){value, (size_t)(cursor->at - value)};
    return true;
}

/* Returns false unless `text` has the form that stamp_add_attribution writes. With several authors, most entries have an
 * attribution, and a general parser would nearly double a follower's work. */
static bool split_attribution(struct json_span text, struct attribution_members *out_members) {
    struct json_cursor cursor = {text.data, text.data + text.size};
    if (!take_member(&cursor, "{\"by\":", &out_members->by) ||
        !take_member(&cursor, ",\"history_bytes\":", &out_members->history_bytes) ||
        !take_member(&cursor, ",\"utc_ms\":", &out_members->utc_ms)) {
        return false;
    }
    if (!take_member(&cursor, ",\"idempotency_key\":", &out_members->key)) {
        out_members->key = (struct json_span){};
    }
    return cursor.at + 1 == cursor.end;
}

bool stamp_read_attribution(struct json_span text, struct stamp_attribution *out_attribution) {
    struct attribution_members members;
    return text.size > 0 && split_attribution(text, &members) && author_read(members.by, &out_attribution->by) &&
           json_number_uint64(members.history_bytes, RAFT_NUMBER_MAX, &out_attribution->history_bytes) &&
           json_number_uint64(members.utc_ms, RAFT_NUMBER_MAX, &out_attribution->utc_ms) && out_attribution->utc_ms > 0;
}

struct json_span stamp_of_entry(const struct raft_entry *entry) {
    return (struct json_span){entry->key, entry->key_size > 0 && entry->key[0] == '{' ? entry->key_size : 0};
}

struct json_span stamp_find_key(struct json_span stamp) {
    struct attribution_members members;
    if (split_attribution(stamp, &members)) {
        return members.key;
    }
    struct json_span key;
    return json_member(stamp, "idempotency_key", &key) ? key : (struct json_span){0};
}

struct json_span stamp_key_of_entry(const struct raft_entry *entry) {
    const struct json_span stamp = stamp_of_entry(entry);
    return stamp.size > 0 ? stamp_find_key(stamp) : (struct json_span){entry->key, entry->key_size};
}

bool stamp_read(struct json_span text, struct machine_stamp *out_stamp) {
    struct json_span seed;
    if (text.size == 0 || text.size > STAMP_TEXT_MAX || json_type(text) != JSON_OBJECT ||
        !json_member_uint64(text, "utc_ms", RAFT_NUMBER_MAX, &out_stamp->utc_ms) || !json_member(text, "seed", &seed) ||
        json_type(seed) != JSON_STRING || seed.size != SEED_DIGITS + 2 ||
        strspn(seed.data + 1, hex_digits) != SEED_DIGITS) {
        return false;
    }
    for (size_t i = 0; i < MACHINE_SEED_BYTES; i++) {
        const char *high = strchr(hex_digits, seed.data[1 + (2 * i)]);
        const char *low = strchr(hex_digits, seed.data[2 + (2 * i)]);
        out_stamp->seed[i] = (uint8_t)((16 * (high - hex_digits)) + (low - hex_digits));
    }
    return true;
}
