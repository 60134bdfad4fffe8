/* GET /v1/kv/KEY?watch and /v1/kv/PREFIX?prefix&watch: streams the changes of keys as Server-Sent Events. */
#ifndef RAFTD_API_KV_STREAM_H
#define RAFTD_API_KV_STREAM_H

#include "api/http/request.h"

/* Starts the stream, or responds with an error. The state machine is `hashmap` or `etcd`. `key` is decoded, has at most
 * PAIR_KEY_SIZE_MAX bytes, and is borrowed from the request. */
void kv_stream_begin(struct request *request, struct json_span key, bool prefix);

#endif
