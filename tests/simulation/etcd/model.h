/* A sequential model of etcd, written from its API reference. It shares no code with raftd's state machine.
 *
 * The model keeps the state after every log entry and the keys at every revision, and forgets nothing. Requests and
 * responses are protobuf. */
#ifndef TESTS_SIMULATION_ETCD_MODEL_H
#define TESTS_SIMULATION_ETCD_MODEL_H

#include "proto.h"
#include "wire.h"

struct model_kv {
    struct bytes key;
    struct bytes value;
    int64_t create;
    int64_t mod;
    int64_t version; /* 0 in the event of a deletion. */
    int64_t lease;
};

/* An immutable list in key order. */
struct model_keys {
    const struct model_kv *list;
    size_t count;
};

struct model_lease {
    int64_t id;
    int64_t ttl_s;
    uint64_t deadline_ms; /* In cluster time. */
    size_t granted_index; /* The log index of the grant. */
    size_t renewed_index; /* The log index of the grant or of the last renewal. */
};

struct model_state {
    int64_t revision;
    int64_t compacted; /* -1 before the first compaction. */
    uint64_t time_ms;  /* Cluster time. */
    struct model_keys keys;
    const struct model_lease *leases; /* Immutable, in order of deadline and ID. */
    size_t lease_count;
};

struct model_revision {
    struct model_keys keys;
    const struct model_kv *events; /* In order of execution. */
    size_t event_count;
    size_t index; /* The log index that created the revision. */
};

struct model {
    struct model_state *states; /* Owned; by log index. */
    size_t state_count;
    size_t state_capacity;
    struct model_revision *revisions; /* Owned; by revision. */
    size_t revision_capacity;
    void **allocations; /* Owned, and so is each item. */
    size_t allocation_count;
    size_t allocation_capacity;
    struct bytes secret; /* The first secret for lease IDs in the log; empty if there is none. */
};

struct model_error {
    int code;
    const char *text;
};

struct model_result {
    const struct model_error *error; /* If not NULL, the other members are zero. */
    int64_t revision;                /* The revision in the response's header. */
    struct wire body;                /* Owned; the response without its header. */
};

void model_init(struct model *model);
void model_free(struct model *model);
/* Returns a copy that lives as long as the model. */
struct bytes model_keep(struct model *model, struct bytes bytes);
const struct model_state *model_latest(const struct model *model);

/* Begins the next log entry. model_apply and model_expire change the state of that entry. */
void model_begin_entry(struct model *model, uint64_t time_ms);
/* Applies a write. `request` must live as long as the model. `generated_id` is the ID for a grant that names none. */
struct model_result model_apply(struct model *model, enum method method, struct bytes request, int64_t generated_id);
/* Applies raftd's putexpiring, given as a txn with its comparisons and without operations. Returns the ID of the key's
 * lease, or 0 if a comparison fails; with `negate`, if none fails. */
int64_t model_put_expiring(struct model *model, struct bytes conditions, bool negate, struct bytes key, struct bytes value,
                           uint64_t ttl_ms);
/* Revokes the lease with the earliest deadline. Returns false if that deadline has not passed. */
bool model_expire(struct model *model, struct model_lease *out_lease);

/* Returns the result of a request for which model_is_write is false. */
struct model_result model_read(const struct model *model, const struct model_state *state, enum method method,
                               struct bytes request);
bool model_is_write(enum method method, struct bytes request);
/* Returns the model's error with this code and text, or NULL. */
const struct model_error *model_find_error(int code, const char *text);

/* Returns true if `key` is in the range that a request describes by `begin` and `end`. */
bool model_in_range(struct bytes key, struct bytes begin, struct bytes end);
/* The lookups return NULL if there is no such item. */
const struct model_kv *model_find_key(struct model_keys keys, struct bytes key);
const struct model_lease *model_find_lease(const struct model_state *state, int64_t id);
/* Returns the oldest key below "NAME/", which holds the lock or leads the election. */
const struct model_kv *model_find_owner(struct model_keys keys, struct bytes name);
void model_write_kv(struct wire *wire, unsigned number, const struct model_kv *kv);

#endif
