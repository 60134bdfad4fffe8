/* Checks whether any node of --cluster already belongs to a cluster. A node does this before it starts, if it is about to
 * found a new one (server/bootstrap/restore.h). It sends the same probe as cluster formation (/raft/v1/probe).
 *
 * A node that responds is not probed again. A silent node may still be starting, so it is retried for CLUSTER_PROBE_MS. It
 * may even be about to found the same cluster. So that only one node does, each waits `founding_ms` longer for every silent
 * node with a smaller ID (URL, if it has a name). Founding takes time, so the caller probes again when it ends, with
 * `founding_ms` 0: then each node gets one attempt.
 *
 * A dead node cannot delay a restore beyond that. It is indistinguishable from a partitioned node, whose cluster therefore
 * stays unknown. Blocks, and uses only the caller's thread. */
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
    const char *machine;          /* Name of the state machine. */
    const struct tls_files *tls;  /* NULL: http. */
    const char *token;            /* The peer token; NULL: none. */
    uint64_t founding_ms;         /* Time that a node needs to found a cluster and start responding; 0: no retries. */
    uint64_t *out_backup_version; /* Unless NULL, receives what the founder of a restored cluster reports. */
};

enum cluster_probe_result {
    CLUSTER_PROBE_NO_CLUSTER, /* No responder is in a cluster. `out_text` lists the silent nodes, if any. */
    CLUSTER_PROBE_CLUSTER,    /* `out_text` names a node and its cluster. */
    CLUSTER_PROBE_RESTORED,   /* Likewise, but the only cluster found was restored or recovered, and admits blank nodes. */
    CLUSTER_PROBE_INTERRUPTED /* SIGTERM or SIGINT is pending. */
};

/* Returns how long cluster_probe_run takes at most, when no node responds. */
uint64_t cluster_probe_longest_ms(const struct cluster_probe_request *request);
enum cluster_probe_result cluster_probe_run(const struct cluster_probe_request *request,
                                            char out_text[CLUSTER_PROBE_TEXT_SIZE]);

/* Handles the response of a node that is in a formed cluster. Returns true to end the probes. */
typedef bool cluster_probe_on_members(void *context, const struct members_member *source,
                                      const struct message_answer *response);
/* Probes the listed nodes again and again, until `on_members` returns true: for at most CLUSTER_PROBE_FETCH_MS, and at most
 * CLUSTER_PROBE_MS after its first call. `out_text` lists the silent nodes. Returns false if SIGTERM or SIGINT is pending.
 */
bool cluster_probe_fetch(const struct cluster_probe_request *request, cluster_probe_on_members *on_members, void *context,
                         char out_text[CLUSTER_PROBE_TEXT_SIZE]);

#endif
