#include "api/kv/call.h"

#include "api/http/parameters.h"
#include "api/http/route.h"
#include "server/base/duration.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/json/base64.h"
#include "server/machine/hashmap/hashmap.h"

#include <stdlib.h>

enum { QUOTED_NAME_MAX = 40 /* Bytes of an unknown parameter's name that an error repeats. */ };

/* -- Parameters -- */

static bool read_flag(struct json_span text, bool *out_flag) {
    *out_flag = text.size == 0 || json_span_is(text, "true");
    return *out_flag || json_span_is(text, "false");
}

/* target_parse has decoded the parameter. `call->key` is still the key of the path. */
static bool read_key(struct json_span text, struct kv_call *call) {
    (void)text;
    return call->key.size == 0;
}

static bool read_prefix(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->prefix);
}

static bool read_all(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->all);
}

static bool read_watch(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->watch);
}

static bool read_history(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->history);
}

static bool read_usage(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->usage);
}

static bool read_whole(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->whole);
}

static bool read_keys(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->keys);
}

static bool read_first(struct json_span text, struct kv_call *call) {
    return json_number_uint64(text, UINT64_MAX, &call->first) && call->first > 0;
}

static bool read_meta(struct json_span text, struct kv_call *call) {
    return read_flag(text, &call->meta);
}

static bool read_ttl(struct json_span text, struct kv_call *call) {
    call->ttl_ms = duration_parse(text.data, text.size, HASHMAP_TTL_MS_MAX);
    return call->ttl_ms > 0;
}

static bool read_after(struct json_span text, struct kv_call *call) {
    if (call->has_after || text.size > sizeof call->after) {
        return false;
    }
    memcpy(call->after, text.data, text.size);
    call->after_size = text.size;
    call->has_after = true;
    return true;
}

/* A URL cannot contain a NUL, but a key can. */
static bool read_after_base64(struct json_span text, struct kv_call *call) {
    char *bytes = memory_alloc(text.size + 1);
    size_t size;
    size_t offset;
    bool valid = base64_decode(text, bytes, &size, &offset) && read_after((struct json_span){bytes, size}, call);
    free(bytes);
    return valid;
}

static bool read_cursor(struct json_span text, struct kv_call *call) {
    if (text.size % 2 != 0 || text.size / 2 > sizeof call->after) {
        return false;
    }
    call->has_cursor = true;
    call->after_size = text.size / 2;
    for (size_t i = 0; i < call->after_size; i++) {
        const int high = text_hex_digit(text.data[2 * i]);
        const int low = text_hex_digit(text.data[(2 * i) + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        call->after[i] = (char)((high * 16) + low);
    }
    return true;
}

#define FOR(method) (1U << KV_##method)
#define FLAG        "stand alone, or be true or false in lower case"

static const struct parameter {
    const char *name;
    unsigned methods;
    bool (*read)(struct json_span text, struct kv_call *call);
    const char *rule; /* Completes "the parameter NAME must". */
} parameters[] = {
    {"key", FOR(GET) | FOR(PUT) | FOR(DELETE), read_key, "replace the key of the path: /v1/kv/?key=KEY"},
    {"prefix", FOR(GET) | FOR(DELETE), read_prefix, FLAG "; the prefix belongs in the path: /v1/kv/PREFIX?prefix"},
    {"all", FOR(DELETE), read_all, FLAG},
    {"watch", FOR(GET), read_watch, FLAG},
    {"history", FOR(GET), read_history, FLAG},
    {"usage", FOR(GET), read_usage, FLAG},
    {"cursor", FOR(GET), read_cursor, "be the cursor of the previous page"},
    {"whole", FOR(GET), read_whole, FLAG},
    {"first", FOR(GET), read_first, "be a number from 1 on"},
    {"keys", FOR(GET), read_keys, FLAG},
    {"meta", FOR(GET), read_meta, FLAG},
    {"ttl", FOR(PUT), read_ttl, "be a duration such as 500ms, 30s, 5m, 12h or 7d, above zero and at most 100 years"},
    {"after", FOR(GET), read_after, "be a key, and excludes after_base64"},
    {"after_base64", FOR(GET), read_after_base64, "be a key in base64, with %2B for +, and excludes after"},
};
enum { PARAMETER_COUNT = sizeof parameters / sizeof parameters[0] };

/* Parameters of another method, of Consul and of etcd's v2 API. Ignoring one would turn a conditional write into an
 * unconditional one. */
static const struct {
    const char *name;
    const char *advice;
} foreign_parameters[] = {
    {"history", "only GET reads a history; to undo or erase changes, send revert or purge to /v1/propose"},
    {"cas", "send the key's ETag in the header If-Match: \"N\", or If-None-Match: * to create the key"},
    {"recurse", "use /v1/kv/PREFIX?prefix"},
    {"recursive", "use /v1/kv/PREFIX?prefix"},
    {"keys", "GET /v1/kv/PREFIX?prefix&whole&keys lists keys"},
    {"raw", "GET /v1/kv/KEY already returns the value alone"},
    {"acquire", "to take a lock, PUT /v1/kv/KEY?ttl=30s&wait=60s with the header If-None-Match: *"},
    {"release", "to release a lock, DELETE /v1/kv/KEY with its ETag in the header If-Match: \"N\""},
    {"index", "to wait for a change, GET /v1/kv/KEY?wait=60s with the header If-None-Match: \"N\", or use ?watch"},
    {"stale", "use consistency=stale"},
    {"consistent", "reads are linearizable by default"},
};

static bool reject_unknown(enum kv_method method, const struct target_pair *pair, struct problem *out_problem) {
    static const char *const known[] = {
        [KV_GET] = ("GET takes prefix, history, whole, first, keys, limit, after, usage, cursor, watch, meta, wait, "
                    "consistency, min_index, pretty, timeout and forward"),
        [KV_PUT] = "PUT takes ttl, wait, session, seq, trace, pretty, timeout and forward; the value is the body",
        [KV_DELETE] = "DELETE takes prefix, all, wait, session, seq, trace, pretty, timeout and forward"};
    const char *advice = known[method];
    for (size_t i = 0; i < sizeof foreign_parameters / sizeof foreign_parameters[0]; i++) {
        if (target_is(pair->name, pair->name_size, foreign_parameters[i].name)) {
            advice = foreign_parameters[i].advice;
        }
    }
    return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "unknown parameter %.*s: %s",
                          (int)MIN(pair->name_size, QUOTED_NAME_MAX), pair->name, advice);
}

static const struct parameter *find_parameter(enum kv_method method, const struct target_pair *pair) {
    for (size_t i = 0; i < PARAMETER_COUNT; i++) {
        if ((parameters[i].methods & 1U << method) != 0 && target_is(pair->name, pair->name_size, parameters[i].name)) {
            return &parameters[i];
        }
    }
    return NULL;
}

static bool read_parameter(const struct parameter *parameter, const struct target_pair *pair, struct kv_call *call) {
    char *text = memory_alloc(pair->value_size + 1);
    bool valid = parameter->read((struct json_span){text, target_decode(pair->value, pair->value_size, text)}, call);
    free(text);
    return valid;
}

static bool read_parameters(enum kv_method method, const struct target *target, unsigned known, struct kv_call *call,
                            struct problem *out_problem) {
    bool seen[PARAMETER_COUNT] = {false};
    const char *at = target->query;
    for (struct target_pair pair; target_next_pair(&at, target->query + target->query_size, &pair);) {
        if (parameters_include(known, &pair)) {
            continue;
        }
        const struct parameter *parameter = find_parameter(method, &pair);
        if (parameter == NULL) {
            return reject_unknown(method, &pair, out_problem);
        }
        if (seen[parameter - parameters]) {
            return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "the parameter %s is given twice", parameter->name);
        }
        seen[parameter - parameters] = true;
        if (!read_parameter(parameter, &pair, call)) {
            return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "the parameter %s must %s", parameter->name,
                                  parameter->rule);
        }
    }
    return true;
}

/* -- The whole request -- */

/* Returns the parameters limit and pretty. */
static struct parameters parse_paging(const struct target *target) {
    struct parameters parsed = {0};
    struct problem unused;
    (void)parameters_parse(target, PARAMETER_LIMIT | PARAMETER_PRETTY | PARAMETER_KEYS, &parsed, &unused);
    return parsed;
}

/* Returns true for a limit other than the default, which clients generated from openapi.json send with every read. */
static bool has_own_limit(const struct target *target) {
    return parse_paging(target).limit != NODE_LOG_LIMIT_DEFAULT;
}

/* Like find_conflict, for the parameters of a whole list. */
static const char *find_list_conflict(const struct target *target, const struct head *head, const struct kv_call *call) {
    if (call->keys && !call->whole) {
        return "the parameter keys needs a whole list: /v1/kv/PREFIX?prefix&whole&keys";
    }
    if (!call->whole) {
        return call->first > 0 ? "the parameter first needs the parameter whole; a page takes limit" : nullptr;
    }
    if (!call->prefix) {
        return "the parameter whole needs the parameter prefix";
    }
    if (call->has_after || has_own_limit(target)) {
        return "a whole list has no pages, so it takes no limit or after; to get only its first N keys, add first=N";
    }
    if (call->watch || target_has(target, "wait") || head->if_match.count > 0 || head->if_none_match.count > 0) {
        return "a whole list has no ETag, and takes no watch, wait, If-Match or If-None-Match; to follow the keys, use "
               "?prefix&watch";
    }
    return parse_paging(target).pretty ? "a whole list is not indented; omit pretty, and pipe it through jq" : nullptr;
}

/* Like find_conflict, for the parameters of a history. */
static const char *find_history_conflict(const struct target *target, const struct kv_call *call) {
    if (call->watch) {
        return "a history takes no watch; to wait for a change, use wait with If-None-Match";
    }
    if (call->whole || call->first > 0 || call->meta) {
        return "a history takes no whole, first or meta; read its pages with limit and after";
    }
    if (target_has(target, "q")) {
        return "the parameter q is a whole query, so it takes no history";
    }
    return call->condition.kind != KV_ALWAYS ? "If-Match does not apply to a history" : nullptr;
}

/* Like find_conflict, for the parameters of the usage. */
static const char *find_usage_conflict(const struct target *target, const struct head *head, const struct kv_call *call) {
    if (!call->usage) {
        return call->has_cursor ? "the parameter cursor needs the parameter usage; a list takes after" : nullptr;
    }
    if (!call->prefix) {
        return "the parameter usage needs the parameter prefix";
    }
    if (call->history || call->whole || call->has_after || has_own_limit(target)) {
        return "the parameter usage takes no history, whole, limit or after; read its pages with cursor";
    }
    if (call->watch || target_has(target, "wait") || head->if_match.count > 0 || head->if_none_match.count > 0) {
        return "the usage has no ETag, and takes no watch, wait, If-Match or If-None-Match";
    }
    return nullptr;
}

/* Returns the reason why the parts of the request do not fit together, or NULL. */
static const char *find_conflict(enum kv_method method, const struct target *target, const struct kv_call *call) {
    bool pages = call->has_after || has_own_limit(target);
    if (target_has(target, "q")) { /* Only the route of a service knows this parameter. */
        bool is_alone = call->key.size == 0 && !call->prefix && !call->watch && !call->meta && !pages &&
                        call->condition.kind == KV_ALWAYS;
        return is_alone
                   ? NULL
                   : "the parameter q is a whole query, so it takes no key, prefix, limit, after, watch, meta or If-Match";
    }
    if (call->key.size == 0 && !call->prefix) {
        return method == KV_GET ? "the key is empty; to list all keys, use /v1/kv/?prefix"
                                : "the key is empty; it is the rest of the path: /v1/kv/KEY";
    }
    if (method == KV_DELETE && call->key.size == 0 && !call->all) {
        return "an empty prefix deletes all keys; to confirm that, use /v1/kv/?prefix&all";
    }
    if (call->all && !call->prefix) {
        return "the parameter all needs the parameter prefix";
    }
    if (method == KV_DELETE && call->prefix && call->condition.kind != KV_ALWAYS) {
        return "If-Match and If-None-Match apply to one key, not to a deletion by prefix";
    }
    if (method != KV_GET && target_has(target, "wait")) {
        return kv_condition_is_single(&call->condition)
                   ? nullptr
                   : "a write with wait needs If-None-Match or If-Match, with * or one ETag of the key";
    }
    if (call->condition.kind != KV_ALWAYS && (call->watch || target_has(target, "wait"))) {
        return "If-Match does not apply to watch or wait; to wait for a change, use If-None-Match";
    }
    if (call->watch && (pages || target_has(target, "wait"))) {
        return "a watch streams all keys and does not end, so it takes no limit, after or wait";
    }
    if (call->meta && !call->watch && !call->whole) {
        return "the parameter meta needs the parameter watch or whole";
    }
    return pages && !call->prefix && !call->history ? "the parameters limit and after need the parameter prefix or history"
                                                    : NULL;
}

static struct json_span find_key_in_path(const struct target *target) {
    size_t skipped = MIN(target->path_size, strlen(ROUTE_KEY_PREFIX));
    return (struct json_span){target->path + skipped, target->path_size - skipped};
}

struct json_span kv_call_key(const struct target *target) {
    return target->key != NULL ? (struct json_span){target->key, target->key_size} : find_key_in_path(target);
}

bool kv_call_parse(enum kv_method method, const struct target *target, unsigned known, const struct head *head,
                   struct kv_call *out_call, struct problem *out_problem) {
    memset(out_call, 0, offsetof(struct kv_call, after));
    out_call->key = find_key_in_path(target);
    if (!read_parameters(method, target, known, out_call, out_problem)) {
        return false;
    }
    out_call->key = kv_call_key(target);
    const char *invalid = kv_condition_parse(head, method != KV_GET, &out_call->condition);
    const char *conflict = invalid == nullptr && out_call->history ? find_history_conflict(target, out_call) : invalid;
    conflict = conflict != NULL ? conflict : find_usage_conflict(target, head, out_call);
    conflict = conflict != NULL ? conflict : find_conflict(method, target, out_call);
    conflict = conflict != NULL ? conflict : find_list_conflict(target, head, out_call);
    if (conflict != NULL) {
        problem_set(out_problem, PROBLEM_BAD_REQUEST, false, "%s", conflict);
        bool has_too_many = invalid != NULL && out_call->condition.count == KV_CONDITION_TAGS_MAX;
        out_problem->cause.limit = has_too_many ? LIMIT_PARAMETERS : LIMIT_NONE;
    }
    return conflict == NULL;
}
