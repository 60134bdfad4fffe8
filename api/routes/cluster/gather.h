/* Gathers the records that all members have of one trace or failover. Each other member gets a request below /raft/v1/ and
 * responds with a JSON object that has a member "steps". This node writes its own record. */
#ifndef RAFTD_API_GATHER_H
#define RAFTD_API_GATHER_H

#include "api/http/internal.h"

struct gather_node {
    raft_node_id id;
    const char *state;         /* NULL if there is a record; otherwise "silent", "unsupported" or "refused". */
    struct json_span recorded; /* The node's record. Valid if `state` is NULL. */
};

struct gather {
    const char *path; /* Appended to each member's URL; copied. */
    void (*write_own)(const struct request *request, struct json_writer *writer);
    /* Responds to the request. `nodes` is borrowed for the call. */
    void (*respond)(struct request *request, const struct gather_node *nodes, size_t count);
};

/* Starts gathering; for use in a handler. Suspends the request, or responds at once. */
void gather_begin(struct request *request, const struct gather *gather);
/* Writes the node's record as it was received, or only its id and state if there is no record. */
void gather_write_node(const struct gather_node *node, struct json_writer *writer);

#endif
