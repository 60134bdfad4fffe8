/* Caches the status of all members while a client watches the cluster. Polls each member's status, and fetches its events
 * if there are new ones or the cached ones are older than MEMBERS_LIVE_EVENTS_MS. All watchers share the same rounds.
 *
 * A round starts every MEMBERS_LIVE_ROUND_MS. It polls the next MEMBERS_LIVE_POLLED members, or a third of the other
 * members if that is more. This keeps a round cheap, and still reaches every member within three rounds. A member has at
 * most one status request in progress. If that fails, or times out after API_NODE_REQUEST_TIMEOUT_MS, the member counts as
 * unreachable until it responds again. */
#ifndef RAFTD_API_MEMBERS_LIVE_H
#define RAFTD_API_MEMBERS_LIVE_H

#include "api/http/internal.h"

#include "server/json/json.h"

enum { MEMBERS_LIVE_ROUND_MS = 200, MEMBERS_LIVE_POLLED = 3, MEMBERS_LIVE_EVENTS_MS = 4 * 60 * 1000 };

struct members_live;

/* Each watcher calls both functions once. The first watcher starts the polling, and the last one stops it. */
void members_live_begin(struct api *api);
void members_live_end(struct api *api);

/* Starts a round of polling if one is due. */
void members_live_turn(struct api *api);
/* Returns true once the first request to every member has completed or timed out. */
bool members_live_is_complete(const struct api *api);

/* Returns {"leader","term","nodes":[...]} as in GET /v1/cluster, with the "round_trip_ms" of the last request in each node.
 * `inside` is the result of request_is_inside. The text is borrowed until the next call of a members_live function or
 * of peers_run. */
struct json_span members_live_view(struct api *api, bool inside);

/* The version of a member's events that a watcher has received. */
struct members_live_sent {
    raft_node_id id;
    uint64_t version;
};

/* Calls `on_events` for each member whose cached events are newer than the version in `sent`, and updates `sent`.
 * `events` has the format of GET /v1/events, and was fetched `age_ms` ago. */
void members_live_send_events(struct api *api, struct members_live_sent sent[RAFT_MEMBERS_MAX + 1],
                              void (*on_events)(void *context, raft_node_id id, uint64_t age_ms, struct json_span events),
                              void *context);

#endif
