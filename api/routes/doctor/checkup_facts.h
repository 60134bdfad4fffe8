/* The facts by which the advice under Helm, and that with a bundle, choose the cure of a finding. */
#ifndef RAFTD_API_CHECKUP_FACTS_H
#define RAFTD_API_CHECKUP_FACTS_H

#include "api/routes/doctor/checkup.h"

enum fact {
    ALWAYS = 0,
    /* Facts about the cluster. */
    NO_MAJORITY = 1 << 0,      /* Rejected tokens or certificates do not explain it. The next three imply this one. */
    VOTERS_SILENT = 1 << 1,    /* Some voters do not respond. */
    VOTERS_ELSEWHERE = 1 << 2, /* Some voters are in another cluster. */
    MAJORITY_LOST = 1 << 3,    /* Too many voters are empty, or there has been no leader for long. */
    ALONE = 1 << 4,            /* No voter takes part. */
    /* Facts about the node of the finding. */
    SELF = 1 << 5,
    EMPTY = 1 << 6,
    ELSEWHERE = 1 << 7,
    IN_CONTACT = 1 << 8,
    LONG_SILENT = 1 << 9,
    LEADS_ELSEWHERE = 1 << 10, /* Its cluster is another one, and has a leader. */
    REPLACEABLE = 1 << 11,     /* There is a leader, and the other voters are a majority with the data. */
    TOKEN_REJECTED = 1 << 12
};

/* Returns the node of the finding, or this node if the finding has none. */
const struct checkup_node *checkup_find_subject(const struct checkup *checkup, const struct checkup_finding *found);
/* Returns the facts about the cluster and about `node`. */
unsigned checkup_find_facts(const struct checkup *checkup, const struct checkup_node *node);
/* Returns true for a voter that does not respond. */
bool checkup_is_silent_voter(const struct checkup_node *node);
/* Returns the ID of a node whose call to `node` had this result, or 0. */
raft_node_id checkup_find_caller(const struct checkup *checkup, const struct checkup_node *node, enum checkup_reach reach);

#endif
