/* The key, the parameters and the conditions of a request to /v1/kv. */
#ifndef RAFTD_API_KV_CALL_H
#define RAFTD_API_KV_CALL_H

#include "api/http/head.h"
#include "api/http/target.h"
#include "server/common/problem.h"
#include "server/json/json.h"
#include "server/machine/btree/pair.h"

enum kv_method { KV_GET, KV_PUT, KV_DELETE };

enum kv_condition {
    KV_ALWAYS,
    KV_IF_MODIFIED, /* If-Match: "N" */
    KV_IF_PRESENT,  /* If-Match: * */
    KV_IF_ABSENT    /* If-None-Match: * */
};

struct kv_call {
    struct json_span key; /* The key or prefix, decoded. Borrowed from the target. */
    bool prefix;
    bool all;
    bool watch;
    bool meta;       /* The events of a watch show when keys expire. */
    uint64_t ttl_ms; /* 0 if the key does not expire. */
    enum kv_condition condition;
    uint64_t modified; /* The number of KV_IF_MODIFIED. */
    bool has_after;
    size_t after_size;
    char after[PAIR_KEY_SIZE_MAX]; /* The key after which a list starts, decoded. */
};

/* Parses a request whose path starts with ROUTE_KEY_PREFIX. `known` has the PARAMETER_ bits of the route, which
 * parameters_parse has read. Returns false with a problem if the request is invalid, or has any other parameter. */
bool kv_call_parse(enum kv_method method, const struct target *target, unsigned known, const struct head *head,
                   struct kv_call *out_call, struct problem *out_problem);

#endif
