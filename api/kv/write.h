/* PUT and DELETE of /v1/kv. */
#ifndef RAFTD_API_KV_WRITE_H
#define RAFTD_API_KV_WRITE_H

#include "api/http/request.h"
#include "api/kv/dialect.h"

/* Each function proposes the call's command, and responds. The call is borrowed until it returns. */
void kv_put(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call);
void kv_delete(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call);

#endif
