/* --audit-writes: a line in the audit log for each command of a client, with its keys and its index, and without values.
 * A change of etcd's users has such a line in any audit log. */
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

/* Returns the observer for a proposal. It writes the lines when the outcomes are known, even if the client has left. */
struct node_observer write_audit_observe(struct api *api, const struct write_source *source,
                                         const struct node_proposal *proposal);

#endif
