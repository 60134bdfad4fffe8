/* Collects the feature levels (cluster_level.h) that the members support, including learners. */
#ifndef RAFTD_MEMBER_LEVELS_H
#define RAFTD_MEMBER_LEVELS_H

#include "server/node/node.h"

enum { MEMBER_LEVELS_RETRY_MS = 200 /* The interval between probes of one member. */ };

struct member_levels {
    size_t count; /* The number of members, not counting this node. */
    struct member_levels_member {
        raft_node_id id;
        bool responded;
        uint64_t level; /* The newest level that the member supports. */
    } list[RAFT_MEMBERS_MAX];
    bool known;      /* All members have responded. */
    uint32_t common; /* The newest level that this node and all responding members support. */
};

/* Probes the members and reports their responses to probes numbered above `since` (peer_table.h). Call it in every turn for
 * as long as the result is needed. */
void member_levels_probe(struct node *node, uint64_t since, struct member_levels *out_levels);

#endif
