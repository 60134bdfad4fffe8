/* Parses the request headers of a call, one field at a time as HPACK decodes them. */
#ifndef RAFTD_API_GRPC_HEADERS_H
#define RAFTD_API_GRPC_HEADERS_H

#include "api/grpc/call.h"

enum {
    GRPC_PATH_MAX = 128,
    GRPC_AUTHORITY_MAX = 256,
    GRPC_HEADERS_MAX = 32 * 1024 /* Names, values and 32 bytes for each field (RFC 9113 §6.5.2). */
};

/* Must be zero-initialized. */
struct grpc_headers {
    size_t bytes;
    char path[GRPC_PATH_MAX];
    size_t path_size;                   /* Above GRPC_PATH_MAX: `path` is truncated. */
    char authority[GRPC_AUTHORITY_MAX]; /* The host by which the client addresses this node. */
    size_t authority_size;              /* 0: :authority is missing or too long. */
    char token[TOKENS_TOKEN_MAX + sizeof "Bearer "];
    struct head_value authorization; /* Points to `token`. */
    bool is_post;
    bool is_grpc;
    bool has_origin; /* A browser sends the call. */
    bool requires_leader;
    bool from_java;
    bool bad_timeout;
    uint64_t timeout_ms; /* 0: none. */
};

/* Adds one field. Returns false if the headers exceed GRPC_HEADERS_MAX. */
bool grpc_headers_add(struct grpc_headers *headers, const char *name, size_t name_size, const char *value,
                      size_t value_size);

/* Parses a "grpc-timeout" value such as "5S" or "4988156u": up to eight digits and a unit. Stores milliseconds, at least 1.
 * Returns false if the value is malformed. */
bool grpc_parse_timeout(const char *text, size_t size, uint64_t *out_ms);

#endif
