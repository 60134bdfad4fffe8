/* Decides when a forwarded request stops waiting for a leader that has been replaced.
 *
 * A former leader that still runs reports the outcome itself, as after a leadership transfer. So the request waits while
 * that node responds to probes, unless this node's log proves that its commands were not committed. */
#ifndef RAFTD_REPLACED_LEADER_H
#define RAFTD_REPLACED_LEADER_H

#include "server/node/requests_in_flight.h"
#include "server/peers/transport.h"

/* Removes one call that must wait no longer, and copies it out. Returns false if there is none. `out_end` is
 * TRANSPORT_NOT_SENT if the request can never take effect, otherwise TRANSPORT_BROKEN. Call it in every turn. */
bool replaced_leader_take_call(struct node *node, struct call *out_call, enum transport_end *out_end);

#endif
