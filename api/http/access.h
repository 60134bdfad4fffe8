/* Who asks, and whether that may be (docs/tokens.md): the token of a request, or the certificate of its connection, against
 * the role that its route needs. */
#ifndef RAFTD_API_ACCESS_H
#define RAFTD_API_ACCESS_H

#include "api/http/head.h"
#include "api/http/route.h"
#include "server/access/audit.h"
#include "server/common/problem.h"
#include "server/access/certificate_identity.h"

struct answer;
struct api;
struct request;

/* Whose token or certificate it is. */
struct access_who {
    enum tokens_role role;           /* TOKENS_NO_ROLE: nobody's, or nobody is asked. */
    char name[TOKENS_TOKEN_MAX + 1]; /* The token's, or the one by which the certificate is known. Empty: it has none. */
    bool missing;                    /* There is neither, and tokens are optional: the role was given for nothing. */
    bool certificate_rejected;       /* The client has a certificate and no token, and the certificate has no role. */
    uint64_t token_id;               /* See tokens_find; 0: the client has no valid token. */
};

static inline const char *access_role_name(const struct access_who *who) {
    return who->missing ? "" : tokens_role_name(who->role);
}

/* True: go on. False: `out_problem` is `unauthorized` (no token, or none of ours) or `forbidden` (too small a role). With
 * `tokens` NULL nobody is asked. `certified` counts for who shows no token; NULL: there is no TLS. `out_who` is filled in
 * either way. */
bool access_check(const struct tokens *tokens, const struct certificate_identity *certified, const struct route *route,
                  const struct head *head, struct access_who *out_who, struct problem *out_problem);

/* Checks a request that access_check has accepted against the present token file, and updates its role. Returns false as
 * access_check does. */
bool access_recheck(const struct tokens *tokens, const struct certificate_identity *certified, enum tokens_role needed,
                    struct access_who *who, struct problem *out_problem);

/* Logs why the certificate on this socket was not accepted, and its names. The rate is limited. */
void access_log_certificate(struct api *api, int descriptor, const struct certificate_identity *certified, const char *why);
/* Returns why a certificate has no role. */
const char *access_certificate_reason(const struct certificate_identity *certified);

/* For what needs a larger role than its route, which the body tells. False: `out_problem` is `forbidden`. */
bool access_check_role(const struct tokens *tokens, const struct access_who *who, enum tokens_role needed,
                       struct problem *out_problem);

/* The same for who says that it is node `id`: where nodes have certificates, by the one of its connection. `id` 0: any
 * node. */
bool access_check_node(struct request *request, uint64_t id, struct problem *out_problem);

/* Which answers stand in the audit log (server/access/audit.h): those of routes that need the role admin, and refusals of
 * whoever may not ask. */

/* An answer is about to leave. */
void auditing_answer(const struct request *request, const struct answer *answer);

/* Whoever waited has hung up: what was asked may go on all the same. */
void auditing_gone(const struct request *request);

/* A response that had begun was ended, because its credentials are no longer valid. */
void auditing_revoked(const struct request *request, const struct problem *problem);

/* A line about whoever is at the other end of that socket: `line` has all but the address. */
void auditing_write(const struct api *api, int descriptor, struct audit_request *line);

/* The request was let in without a token, since tokens are optional. */
void auditing_missing(const struct request *request);
/* The same for whoever is at the other end of that socket. */
void auditing_missing_at(const struct api *api, int descriptor, const char *method, const char *path);

#endif
