/* Puts together what every member has recorded of one thing. Each is asked at a path below /raft/v1/ and answers with a
 * JSON object that has a member "steps"; this node writes its own. */
#ifndef RAFTD_API_GATHER_H
#define RAFTD_API_GATHER_H

#include "api/http/internal.h"

struct gather_node {
    raft_node_id id;
    const char *state;         /* Why there is no answer: silent, unsupported or refused; NULL: there is one, */
    struct json_span recorded; /* this. */
};

struct gather {
    const char *path; /* Below a member's URL; copied. */
    void (*write_own)(const struct request *request, struct json_writer *writer);
    /* Answers the request. `nodes` are borrowed for the call. */
    void (*tell)(struct request *request, const struct gather_node *nodes, size_t count);
};

/* From a handler: the request waits, or is answered at once. */
void gather_begin(struct request *request, const struct gather *gather);
/* One of them as it came, or who it is and its state. */
void gather_write_node(const struct gather_node *node, struct json_writer *writer);

#endif
