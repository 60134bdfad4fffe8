/* What all members say of themselves, for requests that want to know: they are asked for their status at once, each for no
 * longer than API_ASK_TIMEOUT_MS, so that a dead one costs that much, not more.
 *
 * A client must not be able to take this node's descriptors by asking again and again for those who do not answer. So no
 * more than API_STATUS_ROUNDS_MAX rounds are under way; who comes then waits for the next, which serves all who came
 * meanwhile. Everybody is told what was asked for after he came. */
#ifndef RAFTD_API_MEMBERS_STATUS_H
#define RAFTD_API_MEMBERS_STATUS_H

#include "api/routes/node_requests.h"

struct members_status;

/* Answers a request that has waited. `asked` is borrowed for the call. */
typedef void (*members_status_done)(struct request *request, const struct ask_nodes *asked);

/* From a handler: the request waits, or is answered at once when there is nobody to ask. */
void members_status_wait(struct request *request, members_status_done done);

/* The same for who is no request: `told` is called once, perhaps at once, unless it leaves before. */
typedef void (*members_status_told)(void *context, const struct ask_nodes *asked);
void members_status_ask(struct api *api, members_status_told told, void *context);
void members_status_leave(struct api *api, const void *context);

/* Ends those under way, which nobody waits for any more. */
void members_status_end_all(struct api *api);

#endif
