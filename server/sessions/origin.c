#include "server/sessions/origin.h"

#include "server/base/buffer.h"
#include "server/base/memory.h"
#include "server/json/word.h"
#include "server/sessions/sessions_hash.h"
#include "server/sessions/stamp.h"

#include <assert.h>
#include <string.h>

struct origin origin_plain(void) {
    return (struct origin){.type = RAFT_COMMAND};
}

bool origin_is_plain(const struct origin *origin) {
    return origin->type == RAFT_COMMAND && origin->session == 0 && origin->sequence == 0 && origin->key.size == 0;
}

bool origin_has_owner(const struct origin *origin) {
    static const char label[] = "\"" ORIGIN_OWNER_LABEL;
    bool has_session = origin->type == RAFT_SESSION || (origin->type == RAFT_COMMAND && origin->session != 0);
    return has_session && origin->key.size > strlen(label) && memcmp(origin->key.data, label, strlen(label)) == 0;
}

uint64_t origin_owner(struct json_span key) {
    return key.size > 0 ? sessions_hash_of(key).high | 1 : 0;
}

uint64_t origin_session_id(const struct origin *origin, uint64_t index) {
    return origin->session != 0 ? sessions_owned_id(origin_owner(origin->key), origin->session, index) : 0;
}

/* A JSON string that decodes to a key, and is not written longer than needed by much. */
static bool is_written_key(struct json_span key) {
    if (json_type(key) != JSON_STRING || key.size > ORIGIN_KEY_WRITTEN_MAX) {
        return false;
    }
    struct origin_key decoded = origin_read_key(key);
    return origin_is_key(decoded.bytes, decoded.size);
}

const char *origin_check(const struct origin *origin, const char **out_name) {
    bool is_command = origin->type == RAFT_COMMAND;
    *out_name = "seq";
    if (is_command && origin->session != 0 && origin->sequence == 0) {
        return "is missing, but a session needs it";
    }
    if (origin->sequence != 0 && (!is_command || origin->session == 0)) {
        return "is allowed only for a command in a session";
    }
    *out_name = "session";
    if (origin->session != 0 && !is_command && origin->type != RAFT_SESSION) {
        return "is allowed only in command and session entries";
    }
    *out_name = "idempotency_key";
    if (origin->key.size == 0) {
        return NULL;
    }
    if ((!is_command || origin->session != 0) && !origin_has_owner(origin)) {
        return "is allowed only for a command outside a session";
    }
    return is_written_key(origin->key) ? NULL : "must be a string of 1 to 128 printable ASCII characters";
}

bool origin_is_key(const char *bytes, size_t size) {
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] < ' ' || bytes[i] > '~') {
            return false;
        }
    }
    return size >= 1 && size <= SESSIONS_KEY_SIZE_MAX;
}

struct origin_key origin_write_key(const char *bytes, size_t size) {
    assert(origin_is_key(bytes, size));
    struct origin_key key;
    size_t plain = (size_t)(json_skip_plain(bytes, bytes + size) - bytes);
    key.bytes[0] = '"';
    memcpy(key.bytes + 1, bytes, plain);
    key.size = 1 + plain;
    for (size_t i = plain; i < size; i++) {
        if (bytes[i] == '"' || bytes[i] == '\\') {
            key.bytes[key.size++] = '\\';
        }
        key.bytes[key.size++] = bytes[i];
    }
    key.bytes[key.size++] = '"';
    return key;
}

struct buffer *origin_with_key(const char *key, size_t key_size, struct json_span *inout_command,
                               struct origin *out_origin) {
    struct origin_key written = origin_write_key(key, key_size);
    char *bytes = memory_alloc(inout_command->size + written.size);
    memcpy(bytes, inout_command->data, inout_command->size);
    memcpy(bytes + inout_command->size, written.bytes, written.size);
    inout_command->data = bytes;
    *out_origin = origin_plain();
    out_origin->key = (struct json_span){.data = bytes + inout_command->size, .size = written.size};
    return buffer_take(bytes, inout_command->size + written.size);
}

struct origin_key origin_read_key(struct json_span key) {
    assert(key.size <= ORIGIN_KEY_WRITTEN_MAX);
    struct origin_key decoded;
    decoded.size = json_string_decode(key, decoded.bytes);
    return decoded;
}

struct origin origin_of_entry(const struct raft_entry *entry) {
    return (struct origin){
        .type = entry->type, .session = entry->session, .sequence = entry->sequence, .key = stamp_key_of_entry(entry)};
}

void origin_to_entry(const struct origin *origin, struct raft_entry *entry) {
    entry->type = origin->type;
    entry->session = origin->session;
    entry->sequence = origin->sequence;
    entry->key = origin->key.size == 0 ? NULL : origin->key.data;
    entry->key_size = (uint32_t)origin->key.size;
}

void origin_write_members(const struct origin *origin, struct json_writer *writer) {
    if (origin->session != 0) {
        json_write_member_uint64(writer, "session", origin->session);
    }
    if (origin->sequence != 0) {
        json_write_member_uint64(writer, "seq", origin->sequence);
    }
    if (origin->key.size != 0) {
        json_write_member_value(writer, "idempotency_key", origin->key);
    }
}

uint64_t origin_identify(const struct origin *origin) {
    if (origin->session != 0 || origin->key.size == 0 || origin->type != RAFT_COMMAND) {
        return origin->session;
    }
    return sessions_hash_of(origin->key).low | 1;
}
