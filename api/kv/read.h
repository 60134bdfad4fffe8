/* GET of /v1/kv: the value of a key, or a page of the keys with a prefix. */
#ifndef RAFTD_API_KV_READ_H
#define RAFTD_API_KV_READ_H

#include "api/http/request.h"
#include "api/kv/dialect.h"

/* Runs the call's query, and responds. The call is borrowed until the function returns. */
void kv_read(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call);

#endif
