/* The event ids of a stream of keys. An id holds the client's position (server/node/key_stream.h):
 *
 *     SCOPE-SINCE-SEEN-COPY
 *
 * SCOPE is a hash of the cluster id and the watched key or prefix. COPY is "u" (unknown), "e" (empty), "w" (whole), or "p"
 * (partial) followed by the last key, without the prefix and in base64url. */
#ifndef RAFTD_API_KV_STREAM_ID_H
#define RAFTD_API_KV_STREAM_ID_H

#include "server/machine/btree/pair.h"
#include "server/node/key_stream.h"

/* The id of a client that has received nothing. */
#define KV_STREAM_ID_NONE "0"

enum { KV_STREAM_SCOPE_DIGITS = 16 };

struct kv_stream_scope {
    char hash[KV_STREAM_SCOPE_DIGITS + 1];
    struct json_span key; /* Borrowed. */
};

struct kv_stream_scope kv_stream_scope_of(const char *cluster_id, struct json_span key, bool is_prefix);
void kv_stream_id_write(struct json_writer *writer, const struct kv_stream_scope *scope,
                        const struct key_position *position);
/* Parses an id, and returns false if it is malformed. An id of another scope gives the position of a new stream. The
 * position's last key is stored in `out_key`. */
bool kv_stream_id_parse(struct json_span id, const struct kv_stream_scope *scope, struct key_position *out_position,
                        char out_key[PAIR_KEY_SIZE_MAX]);

#endif
