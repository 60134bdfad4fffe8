/* Configuration of the API server: its settings, and the callbacks that report on the host's disk. */
#ifndef RAFTD_API_OPTIONS_H
#define RAFTD_API_OPTIONS_H

#include "server/access/audit.h"
#include "server/backup/backups.h"
#include "server/common/listener.h"
#include "server/common/password.h"
#include "server/node/node.h"
#include "server/peers/peers.h"
#include "server/access/tls.h"
#include "server/access/tokens.h"

struct absences;
struct extension_api;
struct kv_dialect;
struct login_uses;

/* Pointers are borrowed for the lifetime of the api. */
struct api_options {
    const char *listen_host; /* As in --listen: an address or a name; "" and "*" are not accepted. */
    uint16_t listen_port;
    int listen_socket;                /* Already listens at that address; api_create duplicates it. 0: none. */
    const struct listener *listeners; /* Separate ports, which replace the one above. */
    size_t listener_count;
    const char *initial_cluster;  /* NAME=URL, separated by commas; may be NULL. */
    bool has_etcd_options;        /* options_follow_etcd */
    bool supports_users;          /* options_support_users */
    bool certificates_name_users; /* --client-cert-auth */
    bool allows_any_host;         /* Only browsers must send a known Host. */
    const char *advertise_url;
    bool has_remote_members; /* At the start, another listed member has a URL that is not loopback. */
    const char *client_url;
    const char *const *allow_hosts;        /* --allow-host, NULL-terminated; may be NULL. */
    const char *const *allow_origins;      /* --allow-origin, NULL-terminated; may be NULL. */
    struct tokens *tokens;                 /* --token-file; NULL: authentication is off. */
    const char *token_file;                /* Its path, for advice. */
    const char *machine_path;              /* --machine, if that is a library or a program; otherwise NULL. */
    struct audit *audit;                   /* --audit-log; NULL: none. */
    const struct backups *backups;         /* For /metrics; NULL: this node makes no backups. */
    const struct absences *absences;       /* For /v1/events; may be NULL. */
    struct tls *tls;                       /* --tls-cert; NULL: http. */
    struct tls *peer_tls;                  /* For the ports of peers; may be NULL. */
    struct tls *peer_client_tls;           /* For requests to peers, if it is not `peer_tls`; may be NULL. */
    const struct diagnostics *diagnostics; /* NULL: nothing is logged. */
    struct password_hasher hasher;
    struct login_uses *login_uses; /* NULL: the tokens of users do not expire. */
    struct limits limits;
    uint64_t learners_max;               /* Learners that MemberAdd allows at a time; 0: one. */
    size_t peer_bytes_max;               /* Bodies on /raft/: an AppendEntries or a forwarded batch with its framing. */
    bool joins;                          /* The node is configured to join an existing cluster. */
    bool prefer_http2;                   /* Always selects HTTP/2 for a TLS client that offers both protocols. */
    bool audit_writes;                   /* --audit-writes. */
    const struct machine *machine;       /* api_select_machine sets it, and the four members below. */
    const struct user_source *users;     /* The users of a built-in state machine; NULL: it has none. */
    const struct key_source *key_source; /* The keys of a built-in state machine or a service, or NULL. */
    const struct kv_dialect *kv_dialect; /* The translation for /v1/kv (api/kv/dialect.h); NULL: none. */
    const struct extension_api *extension_api; /* The state machine's own routes (api/http/extension_api.h); NULL: none. */
    uint64_t started_ms;
};

/* Disk figures that the status shows beside the node's own state. No callback waits for the disk. */
struct api_host {
    void *context;
    void (*wake)(void *context);                /* Ends the wait of the event loop, from any thread. May be NULL. */
    uint64_t (*storage_bytes)(void *context);   /* Returns the size of all data on disk. */
    uint64_t (*snapshots_bytes)(void *context); /* Returns the snapshots' share of that size. */
    uint64_t (*disk_latency)(void *context, double *out_p50_ms,
                             double *out_p99_ms);                        /* Returns the number of synced batches. */
    void (*disk_writes)(void *context, struct histogram *out_durations); /* Reports the durations of all synced batches. */
};

#endif
