/* Probes the listed nodes for a cluster before this node starts, with the probe of cluster formation (/raft/v1/probe).
 *
 * A node that may restore a backup waits CLUSTER_PROBE_MS for silent nodes, and that long again for each with a smaller ID
 * (URL, if it has a name). So usually only one node restores. If several do, their clusters merge later
 * (server/node/membership/admission.h). Blocks, and uses only the caller's thread. */
#ifndef RAFTD_CLUSTER_PROBE_H
#define RAFTD_CLUSTER_PROBE_H

#include "server/members/members.h"
#include "server/access/tls.h"
#include "server/peers/message.h"
#include "storage/storage.h"

enum { CLUSTER_PROBE_MS = 5000, CLUSTER_PROBE_FETCH_MS = 30000, CLUSTER_PROBE_TEXT_SIZE = 512 };

struct cluster_probe_request {
    const struct members *list; /* --cluster. */
    const struct storage_identity *self;
    const char *machine;         /* Name of the state machine. */
    const struct tls_files *tls; /* NULL: http. */
    const char *token;           /* The peer token; NULL: none. */
    bool may_found;              /* Probes a node only until it responds, and ends when all have. */
};

/* Returns how long cluster_probe_fetch takes at most. If `may_found`, that time begins after the first lookup of each
 * host name, for which it waits up to CLUSTER_PROBE_FETCH_MS. */
uint64_t cluster_probe_longest_ms(const struct cluster_probe_request *request);

/* Handles the response of a node that is in a formed cluster. Returns true to end the probes. */
typedef bool cluster_probe_on_members(void *context, const struct members_member *source,
                                      const struct message_answer *response);
/* Probes the listed nodes again and again, until `on_members` returns true: at most
 * CLUSTER_PROBE_MS after its first call. `out_text` lists the silent nodes. Returns false if SIGTERM or SIGINT is pending.
 */
bool cluster_probe_fetch(const struct cluster_probe_request *request, cluster_probe_on_members *on_members, void *context,
                         char out_text[CLUSTER_PROBE_TEXT_SIZE]);

#endif
