/* Watches that are not part of the library's interface. */
#ifndef RAFTCLIENT_WATCH_H
#define RAFTCLIENT_WATCH_H

#include "api/client/raftclient.h"
#include "api/client/sse.h"

/* Follows the stream of /v1/kv at `path`, and continues on another node when one fails. Passes every event except `end` to
 * `on_key_event`. Returns as raftclient_watch does. */
const struct raftclient_answer *watch_keys(struct raftclient *client, const char *path, sse_on_event on_key_event,
                                           void *context);

#endif
