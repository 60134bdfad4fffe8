/* What this node knows of all members, kept fresh while somebody follows the cluster: each member is asked for its status
 * again and again, and for its events when there are new ones, or the last are old. One round serves all who follow.
 *
 * Every MEMBERS_LIVE_ROUND_MS MEMBERS_LIVE_ASKED of them are asked, in turn, or a third of them when that is more: so the
 * cost of a round hardly grows with the cluster, and nobody is left alone for long. Nobody is asked twice at once: one that
 * hangs is not reachable from when a question has waited for API_ASK_TIMEOUT_MS until it answers again. */
#ifndef RAFTD_API_MEMBERS_LIVE_H
#define RAFTD_API_MEMBERS_LIVE_H

#include "api/http/internal.h"

#include "server/json/json.h"

enum { MEMBERS_LIVE_ROUND_MS = 200, MEMBERS_LIVE_ASKED = 3, MEMBERS_LIVE_EVENTS_MS = 4 * 60 * 1000 };

struct members_live;

/* Whoever follows begins once and ends once; the first begins the asking, the last ends it. */
void members_live_begin(struct api *api);
void members_live_end(struct api *api);

/* Asks whom it is time to ask. */
void members_live_turn(struct api *api);
/* Everybody has answered, or did not in time. */
bool members_live_is_whole(const struct api *api);

/* {"leader","term","nodes":[...]} as in GET /v1/cluster, and in each node "round_trip_ms" of the last question. `inside` as
 * request_is_inside. Borrowed until the next call of this room. */
struct json_span members_live_view(struct api *api, bool inside);

/* The events of each member that tells some, as GET /v1/events has them: calls `tell` for those whose newest are not in
 * `told`, and notes them there. `late_ms` is how long ago they were told. */
struct members_live_told {
    raft_node_id id;
    uint64_t version;
};
void members_live_tell_events(struct api *api, struct members_live_told told[RAFT_MEMBERS_MAX + 1],
                              void (*tell)(void *context, raft_node_id id, uint64_t late_ms, struct json_span events),
                              void *context);

#endif
