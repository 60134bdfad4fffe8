/* Writes responses in the format of etcd's JSON gateway: 64-bit integers are strings, bytes are base64, and members that
 * are zero, false or empty are omitted. */
#ifndef RAFTD_MACHINE_ETCD_REPLY_H
#define RAFTD_MACHINE_ETCD_REPLY_H

#include "server/base/cause.h"
#include "server/machine/etcd/kv.h"

/* The reason why a request failed: a gRPC status code and etcd's message. */
struct etcd_error {
    unsigned code;
    const char *text;
    enum limit limit;
};
extern const struct etcd_error etcd_error_compacted;
extern const struct etcd_error etcd_error_future;
extern const struct etcd_error etcd_error_lease_not_found;
extern const struct etcd_error etcd_error_lease_exists;
extern const struct etcd_error etcd_error_lease_ttl;
extern const struct etcd_error etcd_error_lease_full[2]; /* Below STORE_LEVEL, and from that level on. */
extern const struct etcd_error etcd_error_key_not_found;
extern const struct etcd_error etcd_error_too_many_deleted; /* Below MACHINE_LEVEL_EVENTS. */
extern const struct etcd_error etcd_error_request_deletes_too_many;
extern const struct etcd_error etcd_error_too_large;
extern const struct etcd_error etcd_error_too_much_work;

/* Limit for the size of one result as JSON. It leaves a margin below MACHINE_RESULT_BYTES_MAX, 16 MiB. */
enum { REPLY_BYTES_MAX = 15 * 1024 * 1024 };
enum { REPLY_PAIR_UNITS = 4 /* The work of encoding a pair, besides its bytes (server/base/work.h). */ };

void reply_int64(struct json_writer *writer, const char *name, int64_t number);
void reply_bytes(struct json_writer *writer, const char *name, struct json_span bytes);
/* Writes the member "header" with only the revision. The state machine does not know the cluster, node and term. */
void reply_header(struct json_writer *writer, int64_t revision);
/* Writes a response that has only a header. */
void reply_bare(struct json_writer *writer, int64_t revision);
/* Writes a pair as a KeyValue object. */
void reply_kv(struct json_writer *writer, const struct pair *pair, bool key_only);
/* Writes a pair as the member `name`, or nothing if `pair` is NULL. */
void reply_kv_member(struct json_writer *writer, const char *name, const struct pair *pair);
/* Writes {"error":TEXT,"code":N}. */
void reply_error(struct json_writer *writer, const struct etcd_error *error);
/* Returns true if reply_error has written the result. */
bool reply_is_error(struct json_span result);
/* Returns true if the result begins with a header, as all do that are no errors. */
bool reply_has_header(struct json_span result);
/* Returns true if the result, which must be valid JSON, has nothing but the revision, like that of most puts. */
bool reply_read_bare(struct json_span result, uint64_t *out_revision);
/* Decodes the TEXT of such a result, which the state hash fixes and sessions store. Returns the error above if it reports a
 * limit, and otherwise NULL. */
const struct etcd_error *reply_find_limit_error(const char *text);
/* Returns the error with that text from a list that ends with NULL, or NULL. */
const struct etcd_error *reply_find_error(const struct etcd_error *const *error, const char *text);

#endif
