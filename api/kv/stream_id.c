#include "api/kv/stream_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const char hex_digits[] = "0123456789abcdef";
static const char base64url[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
static const char copy_letters[] = {
    [KEY_COPY_UNKNOWN] = 'u', [KEY_COPY_EMPTY] = 'e', [KEY_COPY_PARTIAL] = 'p', [KEY_COPY_WHOLE] = 'w'};

struct kv_stream_scope kv_stream_scope_of(const char *cluster_id, struct json_span key, bool is_prefix) {
    struct kv_stream_scope scope = {.key = key};
    uint64_t hash = sessions_hash_of(json_span_of(cluster_id)).high ^ sessions_hash_of(key).low ^ is_prefix;
    snprintf(scope.hash, sizeof scope.hash, "%016" PRIx64, hash);
    return scope;
}

static void write_number(struct json_writer *writer, uint64_t number) {
    char text[sizeof "-18446744073709551615"];
    char *first = text + sizeof text;
    do {
        *--first = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    *--first = '-';
    json_write_bytes(writer, first, (size_t)(text + sizeof text - first));
}

/* Encodes bytes in base64url without padding. Returns the number of letters. */
static size_t encode_key(const char *bytes, size_t size, char *out) {
    size_t count = 0;
    unsigned bits = 0;
    unsigned pending = 0;
    for (size_t i = 0; i < size; i++) {
        bits = (bits & 0xFF) << 8 | (unsigned char)bytes[i];
        for (pending += 8; pending >= 6; pending -= 6) {
            out[count++] = base64url[bits >> (pending - 6) & 63];
        }
    }
    if (pending > 0) {
        out[count++] = base64url[bits << (6 - pending) & 63];
    }
    return count;
}

void kv_stream_id_write(struct json_writer *writer, const struct kv_stream_scope *scope,
                        const struct key_position *position) {
    char tail[2 + (4 * PAIR_KEY_SIZE_MAX + 2) / 3];
    size_t size = 0;
    tail[size++] = '-';
    tail[size++] = copy_letters[position->copy];
    if (position->copy == KEY_COPY_PARTIAL && position->last_key.size > scope->key.size) {
        size +=
            encode_key(position->last_key.data + scope->key.size, position->last_key.size - scope->key.size, tail + size);
    }
    json_write_bytes(writer, scope->hash, KV_STREAM_SCOPE_DIGITS);
    write_number(writer, position->since);
    write_number(writer, position->seen);
    json_write_bytes(writer, tail, size);
}

/* Removes the text up to the next hyphen from `*io_rest`, and the hyphen. Returns false if there is none. */
static bool take_field(struct json_span *io_rest, struct json_span *out_field) {
    const char *hyphen = memchr(io_rest->data, '-', io_rest->size);
    if (hyphen == NULL) {
        return false;
    }
    *out_field = (struct json_span){io_rest->data, (size_t)(hyphen - io_rest->data)};
    *io_rest = (struct json_span){hyphen + 1, io_rest->size - out_field->size - 1};
    return true;
}

static bool take_index(struct json_span *io_rest, raft_index *out_index) {
    struct json_span field;
    return take_field(io_rest, &field) && field.size > 0 && json_number_uint64(field, RAFT_NUMBER_MAX, out_index);
}

static bool consists_of(struct json_span text, const char *letters, size_t count) {
    for (size_t i = 0; i < text.size; i++) {
        if (memchr(letters, text.data[i], count) == NULL) {
            return false;
        }
    }
    return true;
}

/* Decodes letters of base64url. */
static void decode_key(struct json_span text, char *out) {
    unsigned bits = 0;
    unsigned pending = 0;
    for (size_t i = 0; i < text.size; i++) {
        bits =
            (bits & 0xFF) << 6 | (unsigned)((const char *)memchr(base64url, text.data[i], strlen(base64url)) - base64url);
        pending += 6;
        if (pending >= 8) {
            pending -= 8;
            *out++ = (char)(bits >> pending);
        }
    }
}

bool kv_stream_id_parse(struct json_span id, const struct kv_stream_scope *scope, struct key_position *out_position,
                        char out_key[PAIR_KEY_SIZE_MAX]) {
    *out_position = (struct key_position){.copy = KEY_COPY_UNKNOWN};
    if (id.size == strlen(KV_STREAM_ID_NONE) && memcmp(id.data, KV_STREAM_ID_NONE, id.size) == 0) {
        return true;
    }
    struct key_position position = *out_position;
    struct json_span hash;
    if (!take_field(&id, &hash) || hash.size != KV_STREAM_SCOPE_DIGITS ||
        !consists_of(hash, hex_digits, strlen(hex_digits)) || !take_index(&id, &position.since) ||
        !take_index(&id, &position.seen) || position.since > position.seen || id.size == 0) {
        return false;
    }
    const char *letter = memchr(copy_letters, id.data[0], sizeof copy_letters);
    const struct json_span suffix = {id.data + 1, id.size - 1};
    if (letter == NULL || !consists_of(suffix, base64url, strlen(base64url)) || suffix.size % 4 == 1 ||
        (suffix.size > 0 && *letter != copy_letters[KEY_COPY_PARTIAL])) {
        return false;
    }
    if (memcmp(hash.data, scope->hash, hash.size) != 0) {
        return true;
    }
    position.copy = (enum key_copy_state)(letter - copy_letters);
    position.last_key = (struct json_span){out_key, scope->key.size + suffix.size * 3 / 4};
    if (position.last_key.size > PAIR_KEY_SIZE_MAX) {
        return false;
    }
    memcpy(out_key, scope->key.data, scope->key.size);
    decode_key(suffix, out_key + scope->key.size);
    *out_position = position;
    return true;
}
