/* What an api is told when it is made: its limits, and whom it asks about the machine that it runs on. */
#ifndef RAFTD_API_OPTIONS_H
#define RAFTD_API_OPTIONS_H

#include "server/access/audit.h"
#include "server/backup/backups.h"
#include "server/node/node.h"
#include "server/peers/peers.h"
#include "server/access/tls.h"
#include "server/access/tokens.h"

struct other_api;

/* Every limit: unit in the name; defaults in options_table.c; flags and docs/limits.md name them. Pointers are borrowed for
 * the api's life. */
struct api_options {
    const char *listen_host; /* As in --listen: an address or a name; "" and "*" are not accepted. */
    uint16_t listen_port;
    const char *advertise_url;
    const char *client_url;
    const char *const *allow_hosts;        /* --allow-host, NULL-terminated; may be NULL. */
    const char *const *allow_origins;      /* --allow-origin, NULL-terminated; may be NULL. */
    struct tokens *tokens;                 /* --token-file; NULL: nobody is asked who they are. */
    struct audit *audit;                   /* --audit-log; NULL: none. */
    const struct backups *backups;         /* Borrowed; NULL: none are made here. For /metrics. */
    struct tls *tls;                       /* --tls-cert; NULL: http. */
    const struct diagnostics *diagnostics; /* NULL: nothing is logged. */
    size_t command_bytes_max;              /* 1 MiB. */
    size_t query_bytes_max;                /* 64 KiB. */
    size_t ndjson_bytes_max;               /* 64 MiB. */
    size_t unread_bytes_max;  /* Less than API_BODIES_MAX and API_ANSWERS_MAX where memory is short; 0: these. */
    size_t peer_bytes_max;    /* Bodies on /raft/: an AppendEntries or a forwarded batch with its framing. */
    unsigned connections_max; /* Client connections; beyond it the longest idle one is closed. */
    uint32_t idle_timeout_ms; /* 75 s: longer than load balancers keep a connection, mostly 60 s. */
    const char *machine_name;
    const struct other_api *other_api; /* Routes that the machine brings (api/http/extension_api.h); NULL: none. */
    uint32_t election_timeout_ms;
    uint64_t started_ms;
};

/* What the status shows beside the node's own facts. None of it waits for the disk. */
struct api_host {
    void *context;
    uint64_t (*storage_bytes)(void *context);   /* Of all that is on disk, */
    uint64_t (*snapshots_bytes)(void *context); /* and of the snapshots in it. */
    uint64_t (*disk_latency)(void *context, double *out_p50_ms,
                             double *out_p99_ms);                        /* Answers the number of synced batches. */
    void (*disk_writes)(void *context, struct histogram *out_durations); /* Of all of them. */
};

#endif
