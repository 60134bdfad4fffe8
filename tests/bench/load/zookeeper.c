#include "tests/bench/load/load.h"

#include <stdlib.h>
#include <string.h>

enum {
    SET_DATA = 5, /* SET_DATA and TRANSACTION are request types. */
    TRANSACTION = 14,
    FAILED = -1,         /* Result type of a failed operation in a transaction. */
    SESSION_MS = 600000, /* Long enough to outlast the measurement of another system. */
    ERROR_AT = 16,       /* Offset of the error code in a response. */
    TYPE_AT = 20,        /* Offset of the type of a transaction's first result. */
    KEPT_BYTES = 24,
};

/* Writes a connect request: protocol version, last transaction seen, timeout, and an empty session ID and password. */
static char *put_connect_request(char *out) {
    memset(out, 0, 44);
    put_number(out + 12, SESSION_MS);
    put_number(out + 24, 16);
    return out + 44;
}

/* Writes a setData request: the path, the value, and version -1, which matches any version. */
static char *put_write(char *out, struct request *request, const struct options *options, uint64_t *random) {
    out = put_number(out, 1 + KEY_BYTES);
    *out++ = '/';
    if (request->keys++ == 0)
        request->first_key = (size_t)(out - request->bytes);
    out = put_number(out + KEY_BYTES, (int32_t)options->value_bytes);
    for (size_t i = 0; i < options->value_bytes; i++)
        *out++ = random_letter(random);
    return put_number(out, -1);
}

/* Writes the header of an operation in a transaction: type, end flag, and an error code that only responses use. */
static char *put_operation_header(char *out, int32_t type, bool ends) {
    out = put_number(out, type);
    *out++ = ends;
    return put_number(out, -1);
}

void zookeeper_build(struct request *request, const struct options *options, enum kind kind, uint64_t *random) {
    request->bytes = malloc(64 + options->batch * (options->value_bytes + 64));
    if (!request->bytes)
        abort();
    char *out = request->bytes + 4; /* Leaves space for the length. */
    if (kind == KIND_GREETING) {
        out = put_connect_request(out);
    } else {
        out = put_number(put_number(out, 1), options->batch > 1 ? TRANSACTION : SET_DATA);
        const char *first = out;
        for (size_t i = 0; i < options->batch; i++) {
            out =
                put_write(options->batch > 1 ? put_operation_header(out, SET_DATA, false) : out, request, options, random);
            if (i == 0)
                request->stride = (size_t)(out - first);
        }
        if (options->batch > 1)
            out = put_operation_header(out, -1, true);
    }
    request->length = (size_t)(out - request->bytes);
    put_number(request->bytes, (int32_t)request->length - 4);
}

static void set_status(struct answer *answer) {
    size_t length = answer->head_length;
    const char *error = answer->head + ERROR_AT, *type = answer->head + TYPE_AT;
    bool failed = length < TYPE_AT || number_at(error) != 0 || (length > TYPE_AT && number_at(type) == FAILED);
    answer->status = failed ? 500 : 200;
    answer->state = ANSWER_DONE;
}

size_t zookeeper_feed(struct answer *answer, const char *bytes, size_t count) {
    size_t at = 0;
    for (; at < count && answer->state == ANSWER_HEAD; at++) {
        if (answer->head_length < KEPT_BYTES)
            answer->head[answer->head_length] = bytes[at];
        answer->head_length++;
        if (answer->head_length >= 4 && answer->head_length == 4 + (size_t)number_at(answer->head))
            set_status(answer);
    }
    return at;
}
