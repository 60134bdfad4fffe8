#include "api/metrics/http_metrics.h"

#include "server/base/min_max.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdlib.h>

const char *route_class_name(enum route_class class) {
    static const char *const names[ROUTE_CLASS_COUNT] = {
        [ROUTE_CLASS_NONE] = "none",       [ROUTE_CLASS_PROPOSE] = "propose", [ROUTE_CLASS_QUERY] = "query",
        [ROUTE_CLASS_SESSION] = "session", [ROUTE_CLASS_WATCH] = "watch",     [ROUTE_CLASS_STATUS] = "status",
        [ROUTE_CLASS_ADMIN] = "admin",     [ROUTE_CLASS_PEER] = "peer",       [ROUTE_CLASS_MONITOR] = "monitor",
        [ROUTE_CLASS_PAGE] = "page",
    };
    return names[class];
}

void http_metrics_count_response(struct http_metrics *metrics, enum route_class class, unsigned status, uint64_t taken_us) {
    assert(status >= 200 && status < 600);
    histogram_add(&metrics->http[class][status / 100 - 2], taken_us);
    metrics->overloaded += status == 429 ? 1 : 0;
}

void http_metrics_count_write(struct http_metrics *metrics, uint64_t taken_us) {
    histogram_add(&metrics->propose, taken_us);
    latency_window_add(&metrics->recent_writes, taken_us);
}

void http_metrics_count_read(struct http_metrics *metrics, enum node_consistency consistency, uint64_t taken_us) {
    histogram_add(&metrics->query[consistency], taken_us);
    latency_window_add(&metrics->recent_reads, taken_us);
}

uint64_t http_metrics_sum_reads(const struct http_metrics *metrics) {
    uint64_t sum = 0;
    for (size_t i = 0; i < HTTP_METRICS_CONSISTENCY_COUNT; i++) {
        sum += histogram_count(&metrics->query[i]);
    }
    return sum;
}

enum http_metrics_outcome http_metrics_outcome(const struct problem *problem, bool duplicate) {
    /* A wait that is over counts like a command whose condition has failed in the log. */
    if (problem->code == PROBLEM_NONE || problem->is_deliberate || problem->code == PROBLEM_CONDITION_FAILED) {
        return duplicate ? HTTP_METRICS_DUPLICATE : HTTP_METRICS_DONE;
    }
    if (problem->outcome_unknown) {
        return HTTP_METRICS_UNKNOWN;
    }
    unsigned status = problem_status(problem->code);
    return status >= 400 && status < 500 && problem->code != PROBLEM_OVERLOADED ? HTTP_METRICS_INVALID
                                                                                : HTTP_METRICS_REJECTED;
}

const char *http_metrics_outcome_name(enum http_metrics_outcome outcome) {
    static const char *const names[HTTP_METRICS_OUTCOME_COUNT] = {
        [HTTP_METRICS_DONE] = "done",         [HTTP_METRICS_DUPLICATE] = "duplicate", [HTTP_METRICS_INVALID] = "invalid",
        [HTTP_METRICS_REJECTED] = "rejected", [HTTP_METRICS_UNKNOWN] = "unknown",     [HTTP_METRICS_GONE] = "gone",
    };
    return names[outcome];
}

uint64_t propose_latency_now_us(void) {
    return now_us(CLOCK_MONOTONIC);
}

void propose_latency_add(struct propose_latency *latency, uint64_t now_ms, uint64_t taken_us) {
    uint64_t slot = latency->count++ % LATENCY_KEPT;
    latency->at_ms[slot] = now_ms;
    latency->taken_us[slot] = (uint32_t)MIN(taken_us, UINT32_MAX);
}

static int compare_uint32(const void *left, const void *right) {
    uint32_t a = *(const uint32_t *)left;
    uint32_t b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

bool propose_latency_read(const struct propose_latency *latency, uint64_t now_ms, double *out_p50_ms, double *out_p99_ms) {
    uint32_t sorted[LATENCY_KEPT];
    size_t count = 0;
    for (size_t i = 0; i < LATENCY_KEPT && i < latency->count; i++) {
        if (now_ms - latency->at_ms[i] < LATENCY_KEPT_MS) {
            sorted[count++] = latency->taken_us[i];
        }
    }
    if (count == 0) {
        return false;
    }
    qsort(sorted, count, sizeof *sorted, compare_uint32);
    const size_t p50 = (count - 1) / 2;
    const size_t p99 = (count - 1) * 99 / 100;
    *out_p50_ms = sorted[p50] / 1000.0;
    *out_p99_ms = sorted[p99] / 1000.0;
    return true;
}
