/* --audit-writes: a line in the audit log for each command of a client, with its keys and its index, and without values. */
#ifndef RAFTD_API_WRITE_AUDIT_H
#define RAFTD_API_WRITE_AUDIT_H

#include "api/http/request.h"

/* The client behind a proposal. */
struct write_source {
    const struct access_principal *principal;
    int descriptor; /* The client's socket. */
    const char *method;
    const char *root; /* The start of the path that the route omits; may be empty. */
    const char *path;
};

struct write_source write_source_of(const struct request *request);

/* Calls node_propose. The lines are written when the outcomes are known, even if the client has disconnected by then. */
uint64_t write_audit_propose(struct api *api, struct write_source source, const struct node_proposal *proposal,
                             struct node_wait wait, node_propose_done done, void *context);

#endif
