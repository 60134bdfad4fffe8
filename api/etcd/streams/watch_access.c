#include "api/etcd/streams/watch_access.h"

#include "api/permission/permission.h"
#include "server/machine/etcd/scope.h"

bool gateway_stream_check_access(const struct gateway_stream *stream, const struct etcd_watch_create *create,
                                 struct problem *out_problem) {
    const struct machine_keys keys = etcd_keys_of_range(create->key, create->range_end, false);
    return permission_check_keys(stream->principal, &keys, out_problem);
}

void gateway_stream_deny(struct gateway_stream *stream, const struct problem *problem) {
    struct gateway_error error = gateway_error_of(problem, stream->principal, stream->has_token);
    stream->transport->end(stream, &error);
}
