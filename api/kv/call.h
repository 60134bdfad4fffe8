/* The key, the parameters and the conditions of a request to /v1/kv. */
#ifndef RAFTD_API_KV_CALL_H
#define RAFTD_API_KV_CALL_H

#include "api/http/target.h"
#include "api/kv/condition.h"
#include "server/common/problem.h"
#include "server/json/json.h"
#include "server/machine/btree/pair.h"

enum kv_method { KV_GET, KV_PUT, KV_DELETE };

struct kv_call {
    struct json_span key; /* The key or prefix, decoded. Borrowed from the target. */
    bool prefix;
    bool all;
    bool watch;
    bool history;
    bool usage;
    bool whole;      /* The list has all keys, in place of one page. */
    bool keys;       /* A whole list omits the values. */
    bool meta;       /* A watch or a whole list shows when keys expire. */
    uint64_t first;  /* A whole list ends after so many keys; 0: it has no limit. */
    uint64_t ttl_ms; /* 0 if the key does not expire. */
    bool has_after;
    bool has_cursor; /* `after` has the decoded cursor of a page of `usage`. */
    size_t after_size;
    char after[PAIR_KEY_SIZE_MAX]; /* The key after which a list starts, or the position in a history; decoded. */
    struct kv_condition condition;
};

/* Returns the key or prefix of a request to ROUTE_KEY: the parameter `key`, or else the rest of the path. */
struct json_span kv_call_key(const struct target *target);

/* Parses a request to ROUTE_KEY. `known` has the PARAMETER_ bits of the route, which
 * parameters_parse has read. Returns false with a problem if the request is invalid, or has any other parameter. */
bool kv_call_parse(enum kv_method method, const struct target *target, unsigned known, const struct head *head,
                   struct kv_call *out_call, struct problem *out_problem);

#endif
