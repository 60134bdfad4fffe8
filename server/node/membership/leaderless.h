/* Lets a member that has no contact with a leader find out whether it was removed and which node leads, and announce a
 * changed URL.
 *
 * A removed node normally learns of its removal from the log (§4.2.2). One that was offline at the time gets no more
 * messages from the leader. It probes the other nodes, and stops campaigning if one of them has a later, committed
 * configuration without it. If a leader contacts it after all, it has been added again. */
#ifndef RAFTD_LEADERLESS_H
#define RAFTD_LEADERLESS_H

#include "server/node/node.h"

enum { LEADERLESS_SILENCE = 3 /* Election timeouts without a leader before probing starts. */ };

struct leaderless {
    uint64_t since; /* Only probes of `target` with a higher number count; 0 if none is pending. */
    uint64_t next_ms;
    size_t turn;                             /* The round-robin position of the next node to probe. */
    raft_node_id notified[RAFT_MEMBERS_MAX]; /* The members that were notified of the new URL. */
    size_t notified_count;
    size_t notified_turn; /* The value of `turn` at the last notification. */
    struct members_member target;
    struct members_member met;   /* The member to notify next, with the URL at which it responded; id 0 if none. */
    struct members_member named; /* The leader that the last response named, to be probed next; id 0 if none. */
    bool left_out;               /* The leader itself has confirmed that this node is not a member. */
    /* Another node has this node at a different URL, in a later configuration, or in an earlier one while this node's own
     * is not known to be committed. */
    bool misplaced;
    uint64_t request_number; /* The number of this node's pending request to move or be added; 0 if none. */
    uint64_t move_ms;
    char url_problem[PROBLEM_DETAIL_SIZE]; /* Why the leader could not call this node's new URL; otherwise empty. */
    raft_term uncalled_term; /* The last term for which this node has logged that the leader does not call it. */
};

void leaderless_turn(struct node *node, bool clients_wait);
/* Returns true if this node leads, and has yet to append its new URL. A successor could not request its vote. */
bool leaderless_is_moving_leader(const struct node *node);
/* Handles the end of a membership change request. Returns false if this module did not send it. */
bool leaderless_on_change_response(struct node *node, uint64_t number, const struct message_answer *response);

#endif
