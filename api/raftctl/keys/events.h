/* The parsed events of a stream of /v1/kv. */
#ifndef RAFTCTL_EVENTS_H
#define RAFTCTL_EVENTS_H

#include "api/raftctl/ctl.h"
#include "api/raftctl/formats/entry.h"

enum event_kind { EVENT_RESET, EVENT_PUT, EVENT_DELETE, EVENT_SYNCED };

/* Receives an event. A put has key and value, a deletion only the key. Returns false to end the stream. */
typedef bool (*events_callback)(void *context, enum event_kind kind, const struct entry *entry);

/* Follows the stream at `path`, on another node if one fails. Returns the client's response, which is done if the callback
 * has ended the stream. */
const struct raftclient_answer *events_follow(const struct ctl *ctl, const char *path, events_callback callback,
                                              void *context);

#endif
