/* The protobuf messages of etcd's KV service that the load generator sends and reads. */
#include "tests/bench/load/load.h"

#include <stdlib.h>
#include <string.h>

enum { VARINT = 0, LENGTH_DELIMITED = 2, VARINT_MAX = 10 };
enum {
    /* The comparison's size depends on the revision, so it is written anew for each call, at the end of this space. */
    TXN_HEAD_BYTES = 64,
    TXN_FAILURE_BYTES = 6 + KEY_BYTES,
};

/* -- Requests -- */

static char *put_varint(char *out, uint64_t number) {
    for (; number > 127; number >>= 7)
        *out++ = (char)(number | 128);
    *out++ = (char)number;
    return out;
}

static size_t field_size(size_t content) {
    char length[VARINT_MAX];
    return 1 + (size_t)(put_varint(length, content) - length) + content;
}

/* Writes the tag and the length of a length-delimited field. */
static char *put_field(char *out, int number, size_t content) {
    *out++ = (char)(number << 3 | LENGTH_DELIMITED);
    return put_varint(out, content);
}

static char *put_value(char *out, const struct options *options, uint64_t *random) {
    out = put_field(out, 2, options->value_bytes);
    for (size_t i = 0; i < options->value_bytes; i++)
        *out++ = (char)(options->binary ? (char)(random_next(random) >> 24) : random_letter(random));
    return out;
}

static void put_prefix(char *message, size_t size) {
    message[0] = 0;
    put_number(message + 1, (int32_t)(size - PREFIX_BYTES));
}

void grpc_build(struct request *request, const struct options *options, enum kind kind, uint64_t *random) {
    size_t put = field_size(KEY_BYTES) + field_size(options->value_bytes);
    request->keys = kind == KIND_READ ? 1 : options->batch;
    request->stride = field_size(field_size(put));
    request->bytes = malloc(TXN_HEAD_BYTES + request->keys * request->stride + TXN_FAILURE_BYTES);
    if (!request->bytes)
        abort();
    char *out = request->bytes + (options->compare ? TXN_HEAD_BYTES : PREFIX_BYTES);
    for (size_t i = 0; i < request->keys; i++) {
        if (request->keys > 1 || options->compare) /* Wraps the Put as the next operation of the Txn's success list. */
            out = put_field(put_field(out, 2, field_size(put)), 2, put);
        out = put_field(out, 1, KEY_BYTES);
        if (i == 0)
            request->first_key = (size_t)(out - request->bytes);
        out += KEY_BYTES;
        if (kind == KIND_WRITE)
            out = put_value(out, options, random);
    }
    if (options->compare) { /* The failure list has a Range of the key. */
        out = put_field(put_field(out, 3, field_size(field_size(KEY_BYTES))), 1, field_size(KEY_BYTES));
        out = put_field(out, 1, KEY_BYTES) + KEY_BYTES;
    }
    if (kind == KIND_READ && strcmp(options->consistency, "stale") == 0)
        out = mempcpy(out, "\x38\x01", 2); /* "serializable" */
    request->length = (size_t)(out - request->bytes);
    put_prefix(request->bytes, request->length);
}

size_t grpc_complete_txn(struct request *request, uint64_t mod_revision) {
    const char *key = request->bytes + request->first_key;
    memcpy(request->bytes + request->length - KEY_BYTES, key, KEY_BYTES);

    char compare[TXN_HEAD_BYTES];
    char *end = mempcpy(compare, "\x10\x02", 2); /* The target MOD; the result EQUAL is the default. */
    end = mempcpy(put_field(end, 3, KEY_BYTES), key, KEY_BYTES);
    *end++ = 6 << 3 | VARINT;
    size_t size = (size_t)(put_varint(end, mod_revision) - compare);

    size_t unused = TXN_HEAD_BYTES - PREFIX_BYTES - field_size(size);
    put_prefix(request->bytes + unused, request->length - unused);
    memcpy(put_field(request->bytes + unused + PREFIX_BYTES, 1, size), compare, size);
    return request->length - unused;
}

/* -- Responses -- */

struct field {
    uint64_t number;      /* The value of a varint. */
    const char *at, *end; /* The content of a length-delimited field, as far as it was kept. */
};

static uint64_t read_varint(struct field *message) {
    uint64_t number = 0;
    for (unsigned shift = 0; message->at < message->end && shift < 64; shift += 7) {
        unsigned char byte = (unsigned char)*message->at++;
        number |= (uint64_t)(byte & 127) << shift;
        if (byte < 128)
            break;
    }
    return number;
}

/* Returns the first field with this number, or an empty one. */
static struct field find_field(struct field message, unsigned number) {
    while (message.at < message.end) {
        uint64_t tag = read_varint(&message);
        struct field field = {.number = read_varint(&message)};
        field.at = message.at;
        if ((tag & 7) == LENGTH_DELIMITED)
            message.at = field.number < (uint64_t)(message.end - message.at) ? message.at + field.number : message.end;
        field.end = message.at;
        if (tag >> 3 == number)
            return field;
    }
    return (struct field){.at = message.end, .end = message.end};
}

bool grpc_read_txn(const struct grpc *grpc, uint64_t *mod_revision) {
    struct field response = {.at = grpc->response + PREFIX_BYTES, .end = grpc->response + grpc->response_size};
    if (find_field(response, 2).number) {                              /* succeeded */
        *mod_revision = find_field(find_field(response, 1), 3).number; /* header.revision */
        return true;
    }
    struct field range = find_field(find_field(response, 3), 1); /* responses[0].response_range */
    *mod_revision = find_field(find_field(range, 2), 3).number;  /* kvs[0].mod_revision */
    return false;
}
