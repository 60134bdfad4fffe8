/* How a leader changes the members, one change at a time (ch. 4): asks new nodes who they are, begins, hands in the steps
 * that the consensus module says are due, and sees the end.
 *
 *     IDLE --- new nodes ---> ASKING --- all answered ---> BEGINNING --- appended ---> RUNNING --- settled ---> IDLE
 *     BEGINNING --- the leader itself is to go ---> HANDING_OVER --- another leads ---> IDLE
 *
 * RUNNING is also what a leader finds in its log, begun by another. A node whose place is taken by its blank successor is
 * removed first and then added: twice through BEGINNING and RUNNING. */
#ifndef RAFTD_MEMBER_CHANGE_LEADER_H
#define RAFTD_MEMBER_CHANGE_LEADER_H

#include "server/node/membership/failed_joins.h"
#include "server/node/membership/rules.h"
#include "server/node/node.h"

enum {
    MEMBER_CHANGE_LEADER_LAG_MS = 30000, /* A voter has an election timeout and this long to store the log. */
    MEMBER_CHANGE_LEADER_PROBE_MS = 200, /* Between two questions to the same new node. */
    MEMBER_CHANGE_LEADER_SYNC_MS = 500   /* With `if_in_sync`, a learner has a heartbeat and this long to respond. */
};

enum member_change_leader_state {
    MEMBER_CHANGE_LEADER_IDLE,
    MEMBER_CHANGE_LEADER_ASKING,
    MEMBER_CHANGE_LEADER_BEGINNING, /* Until an entry of this term is committed, and a majority has responded. */
    MEMBER_CHANGE_LEADER_RUNNING,
    MEMBER_CHANGE_LEADER_HANDING_OVER
};

/* A check for a majority that can write. It has not started while it is zeroed, and is valid for one term of leadership. */
struct majority_check {
    raft_round round; /* The first round of the consensus core that counts. */
    uint64_t since;   /* The node's number (node_new_number) at the start. */
    raft_index index; /* The index that voters must store: the last at the start, and then that of the no-op. */
    bool has_noop;    /* The leader has appended a no-op for this check. */
    uint64_t begun_ms;
};

struct member_change_leader {
    /* Set by who takes the requests. The change has ended: all who wait for it have their answer; `problem` NULL: as the
     * members are now. */
    void (*ended)(struct node *node, const struct problem *problem);
    /* All who wait for it have to ask whoever leads next; `maybe`: it may have taken effect. */
    void (*released)(struct node *node, bool maybe, bool forward);

    enum member_change_leader_state state;
    bool found;           /* In the log: another leader began it. */
    struct change change; /* Unless found. */
    struct members target;
    struct members origin; /* The members before. */
    bool replacing;        /* The first half of REPLACE. */
    raft_term term;
    raft_index index;    /* Of the first entry of it; 0: nothing is appended yet. */
    uint64_t since;      /* ASKING: the number of that; */
    uint64_t give_up_ms; /* who has not answered by then is not there. */

    uint64_t requested_ms;   /* When ASKING began. */
    raft_index commit_index; /* The commit index at that time. */

    struct majority_check majority; /* The check before the next entry. */

    bool due; /* The consensus module wants `due_configuration` appended. */
    struct raft_configuration due_configuration;
    bool gives_up;            /* `due_configuration` reverts the change. */
    raft_node_id given_up_on; /* 0: nobody. */
    bool cannot_write;        /* The change is reverted because `given_up_on` cannot write. */

    struct failed_joins failed_joins;
};

/* Takes a change when nothing is under way. True: it is under way now, or `out_problem` has code PROBLEM_NONE and it is
 * done already. False: `out_problem`. */
bool member_change_leader_take(struct node *node, const struct change *change, struct problem *out_problem);
/* Something is under way: does whoever wants this wait for the same end? */
bool member_change_leader_is_for(const struct node *node, const struct change *change);
bool member_change_leader_is_busy(const struct node *node);
/* Returns true if the running change is one that nodes make by themselves (server/node/membership/reservations.h), or a
 * promotion that is still being checked. */
bool member_change_leader_is_automatic(const struct node *node);
/* What the log ends with may be the last step of a change or no change at all: known as soon as it is committed. */
bool member_change_leader_is_unclear(const struct node *node);
/* Returns the leader's view of member `id`. A member that the leader does not replicate to is not responding. */
struct rules_progress member_change_leader_progress(const struct node *node, raft_node_id id);
void member_change_leader_turn(struct node *node);
/* After the actions of a turn. */
void member_change_leader_settle(struct node *node);
/* What the actions say is to be appended: noted while they are performed, appended afterwards. */
void member_change_leader_note_due(struct node *node, const struct raft_actions *actions);
void member_change_leader_append_due(struct node *node);

#endif
