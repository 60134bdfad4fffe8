#include "api/etcd/streams/watch_access.h"

#include "api/permission/permission.h"
#include "server/base/memory.h"
#include "server/machine/etcd/scope.h"

#include <stdio.h>
#include <string.h>

bool gateway_stream_check_access(const struct gateway_stream *stream, const struct etcd_watch_create *create,
                                 struct problem *out_problem) {
    const struct machine_keys keys = etcd_keys_of_range(create->key, create->range_end, false);
    return permission_check_keys(stream->principal, &keys, out_problem);
}

void gateway_stream_deny(struct gateway_stream *stream, const struct problem *problem) {
    struct gateway_error error = gateway_error_of(problem, stream->principal, stream->has_token);
    stream->transport->end(stream, &error);
}

/* The reason begins with etcd's, which clients search for. */
char *gateway_stream_deny_watch(const struct gateway_stream *stream, const struct problem *problem) {
    char reason[2 * PROBLEM_DETAIL_SIZE];
    (void)snprintf(reason, sizeof reason, "rpc error: code = PermissionDenied desc = %s",
                   gateway_error_of(problem, stream->principal, stream->has_token).text);
    stream->transport->audit_denial(stream, problem);
    return memory_text(reason, strlen(reason));
}
