#include "api/grpc/headers.h"

#include <string.h>

enum { FIELD_BYTES = 32, TIMEOUT_DIGITS_MAX = 8 };

static bool is(const char *text, size_t size, const char *wanted) {
    return size == strlen(wanted) && memcmp(text, wanted, size) == 0;
}

bool grpc_timeout_read(const char *text, size_t size, uint64_t *out_ms) {
    static const struct {
        char name;
        uint64_t ns;
    } units[] = {{'H', UINT64_C(3600000000000)},
                 {'M', UINT64_C(60000000000)},
                 {'S', 1000000000},
                 {'m', 1000000},
                 {'u', 1000},
                 {'n', 1}};
    if (size < 2 || size > TIMEOUT_DIGITS_MAX + 1) {
        return false;
    }
    uint64_t number = 0;
    for (size_t i = 0; i + 1 < size; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return false;
        }
        number = number * 10 + (uint64_t)(text[i] - '0');
    }
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (units[i].name == text[size - 1]) {
            uint64_t milliseconds =
                units[i].ns >= 1000000 ? number * (units[i].ns / 1000000) : number * units[i].ns / 1000000;
            *out_ms = milliseconds > 0 ? milliseconds : 1;
            return true;
        }
    }
    return false;
}

static void take_token(struct grpc_head *head, const char *value, size_t size) {
    size_t kept = size < sizeof head->token ? size : sizeof head->token; /* Longer than any: nobody's. */
    memcpy(head->token, value, kept);
    head->authorization.text = head->token;
    head->authorization.size = kept;
    head->authorization.count++;
}

/* kube-apiserver sends it with a scheme. */
static void take_authority(struct grpc_head *head, const char *value, size_t size) {
    const char *slash = memrchr(value, '/', size);
    const char *host = slash != NULL ? slash + 1 : value;
    size -= (size_t)(host - value);
    if (size <= sizeof head->authority) {
        memcpy(head->authority, host, size);
        head->authority_size = size;
    }
}

bool grpc_head_add(struct grpc_head *head, const char *name, size_t name_size, const char *value, size_t value_size) {
    head->bytes += name_size + value_size + FIELD_BYTES;
    if (head->bytes > GRPC_HEAD_MAX) {
        return false;
    }
    if (is(name, name_size, ":path")) {
        memcpy(head->path, value, value_size < GRPC_PATH_MAX ? value_size : GRPC_PATH_MAX);
        head->path_size = value_size;
    } else if (is(name, name_size, ":authority")) {
        take_authority(head, value, value_size);
    } else if (is(name, name_size, ":method")) {
        head->posts = is(value, value_size, "POST");
    } else if (is(name, name_size, "content-type")) {
        static const char type[] = "application/grpc"; /* What may follow names the encoding: "+proto", ";charset". */
        const size_t size = sizeof type - 1;
        head->is_grpc = value_size >= size && memcmp(value, type, size) == 0 &&
                        (value_size == size || value[size] == '+' || value[size] == ';');
    } else if (is(name, name_size, "grpc-timeout")) {
        head->bad_timeout = !grpc_timeout_read(value, value_size, &head->timeout_ms);
    } else if (is(name, name_size, "hasleader")) {
        head->has_leader = is(value, value_size, "true");
    } else if (is(name, name_size, "token") || is(name, name_size, "authorization")) {
        take_token(head, value, value_size);
    }
    return true;
}
