/* This node's history for the charts of the admin UI: one sample a second, kept for a day at decreasing resolution. */
#ifndef RAFTD_API_SAMPLES_H
#define RAFTD_API_SAMPLES_H

#include "server/json/json.h"

#include <stdint.h>

enum {
    SAMPLES_KEPT = 300, /* Samples in each span. */
    SAMPLES_SPANS = 3,  /* The spans are five minutes, an hour and a day. */
    SAMPLES_MS = 1000
};
#define SAMPLES_UNKNOWN UINT64_MAX

struct sample {
    uint64_t at_ms;
    uint64_t commit_index;
    uint64_t waiting; /* Commands proposed on this node that have no response yet. */
    uint64_t storage_bytes;
    uint64_t snapshot_bytes;
    uint64_t served;      /* Requests of clients since the node started (clients.h). */
    uint64_t failed;      /* Requests of clients since the node started. */
    uint64_t reads;       /* Successful queries of this node's clients since it started. */
    uint64_t state_bytes; /* Without the history; SAMPLES_UNKNOWN if the state machine does not report it, or the state is
                             old. */
    uint64_t keys;        /* SAMPLES_UNKNOWN if the state machine has no keys, or the state is old. */
    double latency_ms[2]; /* Latency of the writes since the previous sample, p50 and p99; negative if there were none. */
    double read_ms[2];    /* Latency of the reads since the previous sample, p50 and p99; negative if there were none. */
    double disk_ms[2];    /* Disk write latency, p50 and p99. */
};

/* A ring of samples. One that covers several seconds has their newest time, commit index and numbers of requests, and the
 * maximum of every other figure. */
struct samples_span {
    struct sample kept[SAMPLES_KEPT];
    uint64_t count; /* Samples begun so far; the newest is kept[(count - 1) % SAMPLES_KEPT]. */
    uint64_t due_ms;
};

/* Must be zero-initialized. */
struct samples {
    struct samples_span spans[SAMPLES_SPANS];
};

/* Returns true if the next sample is due. No timer wakes the node for it, since an idle node has nothing to chart. */
bool samples_are_due(const struct samples *samples, uint64_t now_ms);
void samples_add(struct samples *samples, const struct sample *sample);
/* Writes one span as {"age_ms":[],"commit_index":[],...}: an array for each figure, oldest first. */
void samples_write(const struct samples *samples, unsigned span, uint64_t now_ms, struct json_writer *writer);
/* Writes the newest sample as {"age_ms":0,"commit_index":0,...}, or null if there is none. */
void samples_write_newest(const struct samples *samples, uint64_t now_ms, struct json_writer *writer);

#endif
