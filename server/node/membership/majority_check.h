/* Checks that a majority of the voters of a future configuration responds. Only responses to requests that the leader sends
 * after the check has started count: a member that responded a moment ago may have stopped since. */
#ifndef RAFTD_MAJORITY_CHECK_H
#define RAFTD_MAJORITY_CHECK_H

#include "server/node/node.h"

/* A check has not started while it is zeroed. It is valid for one term of leadership. */
struct majority_check {
    raft_round round; /* The first round of the consensus core that counts. */
    uint64_t since;   /* The node's number (node_new_number) at the start. */
};

enum majority_check_verdict {
    MAJORITY_CHECK_PENDING,
    MAJORITY_CHECK_PASSED,
    MAJORITY_CHECK_FAILED /* Too many voters refuse connections, or have been silent for an election timeout. */
};

struct majority_check_result {
    enum majority_check_verdict verdict;
    raft_node_id furthest; /* The peer with the longest log among the voters that have responded; 0 if there is none. */
    size_t silent_count;
    raft_node_id silent[RAFT_MEMBERS_MAX];
};

/* Starts the check if necessary, and returns its state for the voters of `target`. Voters that are not members yet count as
 * responding, because they have to catch up before they vote. Call it on the leader only. */
struct majority_check_result majority_check_poll(struct node *node, struct majority_check *check,
                                                 const struct raft_configuration *target);
/* Sets the conflict that names the silent voters. */
void majority_check_problem(const raft_node_id *silent, size_t count, struct problem *out_problem);

#endif
