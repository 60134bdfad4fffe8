/* GET /v1/kv/KEY?watch and /v1/kv/PREFIX?prefix&watch: streams the changes of keys as Server-Sent Events. */
#ifndef RAFTD_API_KV_STREAM_H
#define RAFTD_API_KV_STREAM_H

#include "api/http/request.h"
#include "api/kv/dialect.h"

/* Starts the stream, or responds with an error. */
void kv_stream_begin(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call);

#endif
