/* What the files of this room share: one api, as handlers see it. */
#ifndef RAFTD_API_INSIDE_H
#define RAFTD_API_INSIDE_H

#include "api/http/allowance.h"
#include "api/http/api_options.h"
#include "api/http/client_urls.h"
#include "api/metrics/http_metrics.h"
#include "api/http/guard.h"
#include "api/http/route.h"
#include "api/metrics/samples.h"
#include "server/access/log_limit.h"

struct door;
struct grpc;
struct http;

/* Limits that are not flags, each tested at its edge. */
enum {
    API_NDJSON_LINES_MAX = 100000,       /* Commands in one NDJSON body: answers are larger than lines can be small. */
    API_DROPPED_BODY_MAX = 64 * 1024,    /* A refused request's body up to this is read, so that its connection lives on. */
    API_ANONYMOUS_BODY_MAX = 4096,       /* A body for a route that needs no token. */
    API_RECHECK_MS = 10000,              /* Interval at which open requests are checked for an expired certificate. */
    API_BODIES_MAX = 256 * 1024 * 1024,  /* All bodies being read at once; small ones and peers' are not held back. */
    API_ANSWERS_MAX = 256 * 1024 * 1024, /* All answers not yet read, but for small ones and peers'. */
    API_SMALL_BODY = 64 * 1024,          /* What counts as small. */
    API_COMING_MAX = 1024 * 1024,        /* What a body being read takes at most of the room for commands that wait. */
    API_LINE_BYTES = 512,                /* What the answer to a line takes without its result, at most. */
    API_DOCTORS_MAX = 4,                 /* GET /v1/doctor at once: each asks all members, and each of these all others. */
    API_TRACES_MAX = 4,                  /* GET /v1/trace at once: each asks all members. */
    API_STATUS_ROUNDS_MAX = 4,           /* Of all members for /v1/cluster, at once: each asks every one of them. */
    API_REDIRECTS_MAX = 32,              /* Questions to the leader where its clients reach it, at once. */
    API_ASK_TIMEOUT_MS = 1000            /* Of the questions to other nodes behind /v1/cluster and redirects. */
};

struct api {
    struct api_options options;
    struct api_host host;
    struct node *node;
    struct peers *peers;
    struct guard guard;
    struct client_urls client_urls;
    struct allowance bodies;                /* API_BODIES_MAX: being read. */
    struct allowance coming;                /* The same bodies, each up to API_COMING_MAX; without a limit of its own. */
    struct allowance answers;               /* API_ANSWERS_MAX. */
    struct propose_latency propose_latency; /* Of proposals that were asked of this node. */
    struct http_metrics http_metrics;
    struct samples samples;
    struct members_live *members_live;                      /* Owned; NULL while nobody follows the cluster. */
    struct members_status *statuses[API_STATUS_ROUNDS_MAX]; /* Under way; owned; NULL: none. */
    struct members_status *next_status;                     /* Waits for one of these to end; owned; NULL: nobody waits. */
    struct door *door;                                      /* Owned. */
    struct http *http;                                      /* Owned. */
    struct grpc *grpc;                                      /* Owned; NULL: nobody speaks it here. */
    size_t grpc_connections;                                /* Open; they count with those of HTTP/1. */
    uint16_t port;                                          /* On which it listens. */
    /* As route_search, in the table of all routes. */
    const struct route *(*find_route)(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
    void *other_api;  /* Of options.other_api; NULL: there is none. */
    size_t watches;   /* Of its clients. */
    size_t doctors;   /* Under way, */
    size_t traces;    /* as these, */
    size_t redirects; /* and these, while the leader is asked. */
    uint64_t now_ms;
    bool stopping;            /* No more connections are taken. */
    uint64_t started_wall_ms; /* By the wall clock, which may have been set since. */
    unsigned downloads;       /* Of snapshots: each holds a file open. */

    uint64_t tokens_generation; /* Of the token file against which all open requests were last checked. */
    uint64_t next_recheck_ms;
    struct log_limit certificate_log;
};

#endif
