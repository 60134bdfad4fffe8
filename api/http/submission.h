/* The state that api/submit keeps for a client. A request, a call or a watch embeds it, so that no write allocates it. */
#ifndef RAFTD_API_HTTP_SUBMISSION_H
#define RAFTD_API_HTTP_SUBMISSION_H

#include "api/http/access.h"
#include "api/http/internal.h"

/* The metrics that a write or a read enters. */
enum submission_metrics {
    SUBMISSION_UNCOUNTED,
    SUBMISSION_COUNTED, /* Each outcome, and the latency of a success. */
    SUBMISSION_PROBE,   /* Each outcome of a read. The latencies are those of clients only. */
    SUBMISSION_BATCH    /* Each outcome. The latency stays out of the histogram, which is for single commands. */
};

/* A client, and its write or read at the node. It has at most one at a time. The owner sets the first group of members. */
struct submission {
    struct api *api;
    const struct access_principal *principal; /* Borrowed. NULL: the node acts on its own behalf. */
    struct account_client *client;            /* Borrowed. NULL: the memory is not charged. */
    struct node_wait wait;                    /* Applies to each request to the node. */
    uint64_t begun_us;                        /* The start of the latency. */

    uint64_t ticket;           /* Identifies the pending request at the node; 0 if there is none. */
    struct deferred *deferred; /* Owned; NULL unless the write or read is needed after another request. */
    node_propose_done on_applied;
    node_query_done on_read;
    void *context;
    struct machine_keys keys; /* Those of struct api_read, if `has_keys` is set. */
    size_t count;             /* The number of commands; 0 for a read. */
    enum submission_metrics metrics;
    enum node_consistency consistency;
    bool has_keys;
    bool has_fallback; /* The owner reads instead if the disk is full, so that outcome is not counted. */
};

#endif
