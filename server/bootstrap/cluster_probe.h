/* Whether any node of --cluster belongs to a cluster already: asked by one that is about to found another
 * (server/bootstrap/restore.h), before the node itself runs. The question is formation's (/raft/v1/probe).
 *
 * Who answers is done with. Who does not is asked again until CLUSTER_PROBE_MS are over: it may be starting, too. It may
 * even be about to found the same cluster as this node. So that only one of them does, each gives those with a smaller id
 * the time for it: `founding_ms` more for each that is silent. Founding takes a while, so all are asked once more at its
 * end: with `founding_ms` 0, each once.
 *
 * A node that is gone cannot hold a restore up for longer, and nobody can tell it from one that is cut off: what that one
 * belongs to stays unknown. Blocks; threads: the caller's only. */
#ifndef RAFTD_CLUSTER_PROBE_H
#define RAFTD_CLUSTER_PROBE_H

#include "server/members/members.h"
#include "server/access/tls.h"
#include "storage/storage.h"

enum { CLUSTER_PROBE_MS = 5000, CLUSTER_PROBE_TEXT_SIZE = 512 };

struct cluster_probe_request {
    const struct members *list; /* --cluster. */
    const struct storage_identity *self;
    const char *machine;         /* Its name. */
    const struct tls_files *tls; /* NULL: http. */
    const char *token;           /* For peers; NULL: none. */
    uint64_t founding_ms;        /* What it takes to found a cluster, and be there to say so; 0: nobody is waited for. */
};

enum cluster_probe_end {
    CLUSTER_PROBE_NO_CLUSTER, /* Nobody who answered belongs to one. `out_text` names who did not answer; empty: all did. */
    CLUSTER_PROBE_CLUSTER,    /* `out_text` says who belongs to which. */
    CLUSTER_PROBE_RESTORED,   /* The same, and it was founded on a backup or a survivor and takes the listed blank nodes in.
                               */
    CLUSTER_PROBE_CUT_SHORT   /* The process has been told to end (SIGTERM or SIGINT is pending). */
};

/* How long it takes when nobody answers. */
uint64_t cluster_probe_longest_ms(const struct cluster_probe_request *request);
enum cluster_probe_end cluster_probe_take(const struct cluster_probe_request *request,
                                          char out_text[CLUSTER_PROBE_TEXT_SIZE]);

#endif
