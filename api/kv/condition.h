/* If-Match and If-None-Match of a request to /v1/kv (RFC 9110, section 13.1). */
#ifndef RAFTD_API_KV_CONDITION_H
#define RAFTD_API_KV_CONDITION_H

#include "api/http/head.h"
#include "server/machine/key_condition.h"

enum { KV_CONDITION_TAGS_MAX = 100 /* Below the default limit for the comparisons of a txn of `etcd`. */ };

enum kv_condition_kind {
    KV_ALWAYS,
    KV_IF_ONE_OF,  /* If-Match: "N", ... */
    KV_IF_NONE_OF, /* If-None-Match: "N", ... */
    KV_IF_PRESENT, /* If-Match: * */
    KV_IF_ABSENT   /* If-None-Match: * */
};

struct kv_condition {
    enum kv_condition_kind kind;
    /* The numbers of the listed ETags, without those that no key can have. So `count` may be 0. */
    size_t count;
    uint64_t versions[KV_CONDITION_TAGS_MAX];
};

/* Parses If-Match, and for a write also If-None-Match. Returns NULL, or the reason why the request is invalid. */
const char *kv_condition_parse(const struct head *head, bool is_write, struct kv_condition *out_condition);

/* Returns true if a write can wait for the condition: it is * or one ETag. */
bool kv_condition_is_single(const struct kv_condition *condition);
/* Returns such a condition in the form of the node. */
struct key_condition kv_condition_convert(const struct kv_condition *condition, struct json_span key);

/* Returns true if If-Match holds for an existing key or list, or if there is no such header. `version` is the number of its
 * ETag, or 0 for a weak one. The header must be valid. */
bool kv_condition_allows_read(const struct head *head, uint64_t version);

#endif
