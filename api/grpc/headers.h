/* What stands in the header of a call: names and values as HPACK gave them, one after the other. */
#ifndef RAFTD_API_GRPC_HEAD_H
#define RAFTD_API_GRPC_HEAD_H

#include "api/grpc/call.h"

enum {
    GRPC_PATH_MAX = 128,
    GRPC_AUTHORITY_MAX = 256,
    GRPC_HEAD_MAX = 32 * 1024 /* Names and values, and 32 bytes for each, as RFC 9113 §6.5.2 counts them. */
};

/* Zero-initialise to begin. */
struct grpc_head {
    size_t bytes;
    char path[GRPC_PATH_MAX];
    size_t path_size;                   /* Above GRPC_PATH_MAX: the rest was left out. */
    char authority[GRPC_AUTHORITY_MAX]; /* The node as its client calls it. */
    size_t authority_size;              /* 0: it was longer, or there was none. */
    char token[TOKENS_TOKEN_MAX + sizeof "Bearer "];
    struct head_value authorization; /* Points to `token`. */
    bool posts;
    bool is_grpc;
    bool has_leader;
    bool bad_timeout;
    uint64_t timeout_ms; /* 0: none. */
};

/* False: it is longer than headers may be. */
bool grpc_head_add(struct grpc_head *head, const char *name, size_t name_size, const char *value, size_t value_size);

/* "5S", "4988156u": up to eight digits and a unit, in milliseconds and at least one. False: it is something else. */
bool grpc_timeout_read(const char *text, size_t size, uint64_t *out_ms);

#endif
