/* The state of the API server, as its handlers see it, and its fixed limits. */
#ifndef RAFTD_API_HTTP_INTERNAL_H
#define RAFTD_API_HTTP_INTERNAL_H

#include "api/http/peer_releases.h"
#include "api/http/api_options.h"
#include "api/http/catch_up.h"
#include "api/http/client_urls.h"
#include "api/http/credentials.h"
#include "api/metrics/clients.h"
#include "api/metrics/http_metrics.h"
#include "api/http/guard.h"
#include "api/metrics/limit_hits.h"
#include "api/http/route.h"
#include "api/limits/throttle.h"
#include "api/metrics/samples.h"
#include "api/metrics/troubles.h"
#include "server/access/log_limit.h"
#include "server/access/ports.h"
#include "server/base/memory.h"
#include "server/common/account.h"
#include "server/peers/peer_hosts.h"

struct acceptor;
struct drift_metrics;
struct largest_folders;
struct grpc;
struct http;

/* Limits that no flag changes. Each is tested at its boundary. */
enum {
    API_NDJSON_LINES_MAX = 100000,         /* Commands in one NDJSON body: a tiny line has a larger response. */
    API_DROPPED_BODY_MAX = 64 * 1024,      /* A rejected body up to this size is read, to keep the connection. */
    API_ANONYMOUS_BODY_MAX = 4096,         /* A body for a route that needs no token. */
    API_RECHECK_MS = 10000,                /* Interval at which open requests are checked for an expired certificate. */
    API_ACCOUNT_BYTES = 640 * 1024 * 1024, /* The size of the account if the options give none. */
    API_AMPLE_BYTES = 512 * 1024 * 1024,   /* With an account of this size, only their number limits connections. */
    API_HTTP_BYTES = 52 * 1024,            /* Memory of an HTTP/1 connection whose pool has HTTP_POOL_BYTES. */
    API_TLS_BYTES = 24 * 1024,             /* Memory of a connection's TLS session. */
    API_ANONYMOUS_PART = 8,                /* Anonymous calls get the size of the account divided by this. */
    API_SMALL_RESPONSE = 1024,             /* Size up to which a response, such as an error, is never rejected. */
    API_SMALL_BODY = 64 * 1024,            /* Size up to which a body is allocated at once. */
    API_BODY_STEP = 2 * 1024 * 1024,       /* Size up to which a peer's body is allocated at once. */
    API_LINE_BYTES = 512,                  /* Maximum size of the response to one line, without its result. */
    API_DOCTORS_MAX = 4,                   /* Concurrent checkups: each queries all members, and they each other. */
    API_TRACES_MAX = 4,                    /* Concurrent GET /v1/trace and the like: each queries all members. */
    API_STATUS_ROUNDS_MAX = 4,             /* Concurrent status rounds for /v1/cluster: each queries all members. */
    API_REDIRECTS_MAX = 32,                /* Concurrent requests to the leader for its client URL. */
    API_NODE_REQUEST_TIMEOUT_MS = 1000     /* Timeout of requests to other nodes, as for /v1/cluster and redirects. */
};

struct api {
    struct api_options options;
    struct api_host host;
    struct node *node;
    struct peers *peers;
    struct guard guard;
    struct credentials credentials;
    struct catch_up catch_up;
    struct client_urls client_urls;
    struct account account;   /* The memory that the node holds for clients. */
    struct account anonymous; /* The same for anonymous calls by HTTP/2, so that they displace no other client. */
    uint64_t state_bytes;     /* The size of the state and its history at the last sample. */
    struct throttle throttle; /* Large writes that are in progress, or wait. */
    struct propose_latency propose_latency; /* Latency of the proposals that this node received. */
    struct http_metrics http_metrics;
    struct clients clients;
    struct samples samples;
    struct troubles troubles;
    raft_index sampled_commit_index;                        /* The cluster's commit index at the last sample; 0: unknown. */
    struct drift_metrics *drift_metrics;                    /* Owned; NULL until the node is scraped as the leader. */
    struct largest_folders *largest_folders;                /* Owned; NULL until the doctor needs them. */
    struct members_live *members_live;                      /* Owned; NULL while no client watches the cluster. */
    struct members_status *statuses[API_STATUS_ROUNDS_MAX]; /* Owned; the rounds in progress; NULL: free. */
    struct members_status *next_status;                     /* Owned; waits for a free slot in `statuses`; NULL: none. */
    struct acceptor *acceptor;                              /* Owned. */
    struct http *http;                                      /* Owned. */
    struct grpc *grpc;                                      /* Owned; the HTTP/2 server. */
    size_t grpc_connections;                                /* Open now. */
    struct listener listeners[LISTENERS_MAX];               /* With the ports that they are bound to. */
    size_t listener_count;
    struct peer_hosts *peer_hosts; /* Owned; NULL unless peers have a certificate of their own. */
    /* Searches the table of all routes, like route_search. */
    const struct route *(*find_route)(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
    void *extension_state;             /* State of options.extension_api; NULL: there is none. */
    bool has_work;                     /* The extension API has yielded, so the loop must not sleep. */
    size_t watches;                    /* Open watches of this node's clients. */
    size_t doctors;                    /* Checkups of GET /v1/doctor in progress. */
    struct doctor_survey *next_survey; /* The checkup that further requests wait for; NULL: none. */
    size_t traces;                     /* Requests in progress that gather records from all members. */
    size_t redirects;                  /* Redirects that wait for the leader's client URL. */
    uint64_t now_ms;
    bool draining;            /* Responses to clients close their connections. */
    bool stopping;            /* No more connections are accepted. */
    uint64_t started_wall_ms; /* Start time by the wall clock, which may have been set since. */
    unsigned downloads;       /* Snapshot downloads in progress: each holds a file open. */

    size_t http_streams; /* Responses by HTTP that have no end, such as watches. */

    uint64_t tokens_generation;  /* Version of the token file against which open requests were last checked. */
    uint64_t tokens_reloaded_ms; /* When `tokens_generation` last changed. */
    uint64_t table_generation;   /* Version of the cluster's tokens against which they were last checked. */
    uint64_t users_version;      /* The same for etcd's users; 0: Auth is disabled. */
    bool has_replayed;           /* The state has all entries that were known to be committed at the start. */
    uint64_t next_recheck_ms;
    struct log_limit certificate_log;
    struct peer_releases peer_releases;
    struct log_limit release_log; /* For the peers that `peer_releases` rejects. */
    struct limit_hits limit_hits[LIMIT_COUNT];
};

/* Returns the certificate for a listener of this kind, or NULL. */
static inline struct tls *api_tls(const struct api *api, enum listener_kind kind) {
    return kind == LISTENER_PEER ? api->options.peer_tls : api->options.tls;
}

/* Returns when the first of the node's certificates expires, in seconds since 1970, or 0 if it has none. */
static inline int64_t api_certificate_expiry_s(const struct api *api) {
    const struct tls *const all[] = {api->options.tls, api->options.peer_tls, api->options.peer_client_tls};
    int64_t first_s = 0;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (all[i] != NULL && (first_s == 0 || tls_expires_s(all[i]) < first_s)) {
            first_s = tls_expires_s(all[i]);
        }
    }
    return first_s;
}

/* Returns the node's status, which the caller frees. It has tens of kilobytes: too much for the stack. */
static inline struct node_status *api_read_status(const struct api *api) {
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(api->node, status);
    return status;
}

/* Returns the size of the data directory without its snapshots, which is mostly the log. */
static inline uint64_t api_measure_log_bytes(const struct api *api) {
    const uint64_t all = api->host.storage_bytes(api->host.context);
    const uint64_t snapshots = api->host.snapshots_bytes(api->host.context);
    return all > snapshots ? all - snapshots : 0;
}

/* Counts a request with its outcome (api/metrics/clients.h), if its class reads or writes data. Requests of operators,
 * probes and peers, and those for unknown paths, count as neither served nor failed. */
static inline void api_count_request(struct api *api, enum route_class class, unsigned outcome) {
    if (class == ROUTE_CLASS_PROPOSE || class == ROUTE_CLASS_QUERY || class == ROUTE_CLASS_SESSION ||
        class == ROUTE_CLASS_WATCH) {
        clients_count(&api->clients, outcome, api->now_ms, api->options.diagnostics);
    }
}

/* Records that a limit has turned a client away. Does nothing for LIMIT_NONE. */
static inline void api_record_limit(struct api *api, enum limit limit) {
    limit_hits_add(api->limit_hits, limit, api->now_ms, api->options.diagnostics);
}

/* Records the limit that the problem reports, if any. */
static inline void api_record_limit_of_problem(struct api *api, const struct problem *problem) {
    api_record_limit(api, problem->code != PROBLEM_NONE ? problem->cause.limit : LIMIT_NONE);
}

/* Records the limit that has dropped or replaced the result of an applied command, if any. */
static inline void api_record_limit_of_result(struct api *api, const struct message_outcome *outcome) {
    bool is_dropped = outcome->omitted && !outcome->duplicate; /* A retry gets no result if its session has not kept one. */
    api_record_limit(api, is_dropped                              ? LIMIT_RESULT_BYTES
                          : outcome->problem.code == PROBLEM_NONE ? outcome->problem.cause.limit
                                                                  : LIMIT_NONE);
}

#endif
