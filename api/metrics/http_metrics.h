/* The API's own figures for /metrics: requests, and the outcomes of commands and queries. Only the reactor's thread uses
 * them, so counting is a plain addition. */
#ifndef RAFTD_API_HTTP_METRICS_H
#define RAFTD_API_HTTP_METRICS_H

#include "api/metrics/latency_window.h"
#include "server/base/histogram.h"
#include "server/node/node.h"

enum { HTTP_METRICS_STATUS_COUNT = 4 /* 2xx to 5xx */, HTTP_METRICS_CONSISTENCY_COUNT = NODE_STALE + 1 };

/* The label by which requests are counted. */
enum route_class {
    ROUTE_CLASS_NONE, /* No route matches the path and method. */
    ROUTE_CLASS_PROPOSE,
    ROUTE_CLASS_QUERY,
    ROUTE_CLASS_SESSION,
    ROUTE_CLASS_WATCH,
    ROUTE_CLASS_STATUS,
    ROUTE_CLASS_ADMIN, /* Members, leader, snapshots. */
    ROUTE_CLASS_PEER,
    ROUTE_CLASS_MONITOR, /* Health and metrics. */
    ROUTE_CLASS_PAGE,
    ROUTE_CLASS_COUNT
};
const char *route_class_name(enum route_class class);

/* The outcome of a command or query, as reported to the client. */
enum http_metrics_outcome {
    HTTP_METRICS_DONE,      /* The request got a result, or a service's deliberate refusal. */
    HTTP_METRICS_DUPLICATE, /* A retry that got the first attempt's response. Commands only. */
    HTTP_METRICS_INVALID,   /* Rejected for its content; the client must correct it. */
    HTTP_METRICS_REJECTED,  /* Rejected for the state of the node or cluster; it never takes effect. */
    HTTP_METRICS_UNKNOWN,   /* A command that may still take effect. */
    HTTP_METRICS_GONE,      /* The client disconnected before the response. */
    HTTP_METRICS_OUTCOME_COUNT
};

/* Must be zero-initialized. */
struct http_metrics {
    struct histogram http[ROUTE_CLASS_COUNT][HTTP_METRICS_STATUS_COUNT]; /* Time from complete request to response. */
    struct histogram propose;                                            /* Latency of successful single commands. */
    struct histogram query[HTTP_METRICS_CONSISTENCY_COUNT];              /* Latency of successful queries. */
    uint64_t commands[HTTP_METRICS_OUTCOME_COUNT];
    uint64_t queries[HTTP_METRICS_OUTCOME_COUNT];
    uint64_t abandoned;  /* Requests whose client disconnected before the response. */
    uint64_t overloaded; /* Requests that got status 429, as a whole or for one line. */

    struct latency_window recent_writes; /* Successful commands and batches since the last sample. */
    struct latency_window recent_reads;  /* Successful queries since the last sample. */
};

/* Counts a response with this status, when it is handed to the HTTP library. */
void http_metrics_count_response(struct http_metrics *metrics, enum route_class class, unsigned status, uint64_t taken_us);
/* Records the latency of a successful single command. */
void http_metrics_count_write(struct http_metrics *metrics, uint64_t taken_us);
/* Records the latency of a successful query. */
void http_metrics_count_read(struct http_metrics *metrics, enum node_consistency consistency, uint64_t taken_us);
/* Returns the number of successful queries so far. */
uint64_t http_metrics_sum_reads(const struct http_metrics *metrics);
/* Returns the outcome of a command or query that ended with `problem`. PROBLEM_NONE means success. */
enum http_metrics_outcome http_metrics_outcome(const struct problem *problem, bool duplicate);
const char *http_metrics_outcome_name(enum http_metrics_outcome outcome);

/* Limits of the window of recent proposal latencies, measured from the complete request to its result. */
enum {
    LATENCY_KEPT = 512,     /* Number of newest samples kept. */
    LATENCY_KEPT_MS = 10000 /* Maximum age of a sample. */
};

/* Must be zero-initialized. */
struct propose_latency {
    uint64_t count; /* Samples added so far. */
    uint64_t at_ms[LATENCY_KEPT];
    uint32_t taken_us[LATENCY_KEPT];
};

/* Returns the time of the monotonic clock, for measuring latencies. */
uint64_t propose_latency_now_us(void);
void propose_latency_add(struct propose_latency *latency, uint64_t now_ms, uint64_t taken_us);
/* Computes the median and the 99th percentile. Returns false if there are no recent samples. */
bool propose_latency_read(const struct propose_latency *latency, uint64_t now_ms, double *out_p50_ms, double *out_p99_ms);

#endif
