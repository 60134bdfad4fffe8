/* Permissions by prefix for watches. */
#ifndef RAFTD_API_ETCD_WATCH_ACCESS_H
#define RAFTD_API_ETCD_WATCH_ACCESS_H

#include "api/etcd/streams/watch.h"

/* Returns true if the stream's client may read the keys of the watch. */
bool gateway_stream_check_access(const struct gateway_stream *stream, const struct etcd_watch_create *create,
                                 struct problem *out_problem);
/* Ends the stream with the problem of gateway_stream_check_access, and frees it. */
void gateway_stream_deny(struct gateway_stream *stream, const struct problem *problem);
/* Audits that problem for a stream that has other watches. Returns the watch's cancel_reason, which the caller frees. */
char *gateway_stream_deny_watch(const struct gateway_stream *stream, const struct problem *problem);

#endif
