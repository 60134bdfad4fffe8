/* How a blank node gets into a cluster that runs: by --join, by --replace in the place of the one that lost its disk
 * (docs/members.md) or that was removed, or because one of its --cluster list is restored from a backup
 * (server/bootstrap/restore.h).
 *
 *     asks who is there (probe) --- a member ---> asks it to change the members ---> the leader calls: formation_claimed
 *
 * It tries the given URL, then the known members, and repeats that with back-off.
 * Before each request, the node checks that it can call the leader. The leader checks the other direction. */
#ifndef RAFTD_JOINING_H
#define RAFTD_JOINING_H

#include "server/node/node.h"

enum { JOINING_PAUSE_MS = 200, JOINING_PAUSE_MAX_MS = 3000 };

struct joining {
    uint64_t since;   /* Of the question to `asked`; 0: it is still to be chosen. */
    uint64_t request; /* The change that is asked for; 0: none. */
    uint64_t next_ms;
    uint32_t pause_ms;
    size_t turn;                 /* The next target: 0 for the given URL, then contacts->known. */
    struct members_member asked; /* Id and incarnation as far as known. */
    char url[MEMBERS_URL_SIZE];  /* Where to begin; empty: not known yet. */
    char why[PROBLEM_DETAIL_SIZE];
    bool refused;    /* The last request failed. Its reason stays while it is repeated. */
    bool is_cut_off; /* The last attempt ended because this node could not call the leader. */

    raft_node_id outsider; /* On a member: see node_outsider. */
    uint64_t outsider_ms;  /* The time of its last probe. */
};

/* True: a blank node that asks to be taken in, unasked by anybody. */
bool joining_is_wanted(const struct node *node);
/* Responds to a probe. Rejects it while this node cannot call the leader, so that no client adds the node either. */
void joining_receive_probe(struct node *node, const struct message_request *request, uint64_t ticket);
void joining_turn(struct node *node);
/* The end of a change. False: not one of these. */
bool joining_change_answered(struct node *node, uint64_t number, const struct message_answer *answer, const char *why);
/* What it waits for, in words, when it asks to be taken in. */
void joining_waiting(const struct node *node, struct node_status *status);

#endif
