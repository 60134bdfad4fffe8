/* Brings a blank node into a running cluster. That happens with --join, with --replace for a member that has lost its disk
 * (docs/members.md) or was removed, or because a node of its --cluster list is restored from a backup
 * (server/bootstrap/restore.h).
 *
 *     probes a URL --- a member responds ---> requests a membership change ---> the leader calls: formation_claimed
 *
 * It tries the given URL, then the known members, and repeats that with back-off. Before each request, the node checks that
 * it can call the leader. The leader checks the other direction. */
#ifndef RAFTD_JOINING_H
#define RAFTD_JOINING_H

#include "server/node/node.h"

enum { JOINING_PAUSE_MS = 200, JOINING_PAUSE_MAX_MS = 3000 };

struct joining {
    uint64_t since;   /* The node's number when the probe of the target began; 0: no target is chosen yet. */
    uint64_t request; /* The pending request for the change; 0: none. */
    uint64_t next_ms;
    uint32_t pause_ms;
    size_t turn;                 /* The next target: 0 for the given URL, then contacts->known. */
    struct members_member asked; /* The target; its ID and incarnation as far as they are known. */
    char url[MEMBERS_URL_SIZE];  /* Where to begin; empty: not known yet. */
    char why[PROBLEM_DETAIL_SIZE];
    bool refused;    /* The last request failed. Its reason stays while it is repeated. */
    bool is_cut_off; /* The last attempt ended because this node could not call the leader. */

    raft_node_id outsider; /* On a member: see node_outsider. */
    uint64_t outsider_ms;  /* The time of its last probe. */
};

/* Returns true if this node is blank, and has to request its admission by itself. */
bool joining_is_wanted(const struct node *node);
/* Responds to a probe. Rejects it while this node cannot call the leader, so that no client adds the node either. */
void joining_receive_probe(struct node *node, const struct message_request *request, uint64_t ticket);
void joining_turn(struct node *node);
/* Handles the end of a request for a change. Returns false if this file has not sent it. */
bool joining_change_answered(struct node *node, uint64_t number, const struct message_answer *answer, const char *why);
/* Describes in `status` what the node waits for while it requests admission. */
void joining_waiting(const struct node *node, struct node_status *status);

#endif
