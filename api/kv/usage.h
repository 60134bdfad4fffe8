/* GET /v1/kv/PREFIX?prefix&usage: a page of the bytes and keys of each folder (server/machine/key_usage.h). */
#ifndef RAFTD_API_KV_USAGE_H
#define RAFTD_API_KV_USAGE_H

#include "api/http/request.h"
#include "api/kv/dialect.h"

/* Starts the read, or responds with an error. */
void kv_usage_begin(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call);

#endif
