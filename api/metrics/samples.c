#include "api/metrics/samples.h"

#include "server/base/min_max.h"

static const uint64_t step_ms[SAMPLES_SPANS] = {SAMPLES_MS, 12 * SAMPLES_MS, 288 * SAMPLES_MS};

bool samples_are_due(const struct samples *samples, uint64_t now_ms) {
    return now_ms >= samples->spans[0].due_ms;
}

static uint64_t max_known(uint64_t a, uint64_t b) {
    return a == SAMPLES_UNKNOWN ? b : b == SAMPLES_UNKNOWN ? a : MAX(a, b);
}

static void merge_sample(struct sample *into, const struct sample *sample) {
    into->at_ms = sample->at_ms;
    into->commit_index = sample->commit_index;
    into->waiting = MAX(into->waiting, sample->waiting);
    into->storage_bytes = MAX(into->storage_bytes, sample->storage_bytes);
    into->snapshot_bytes = MAX(into->snapshot_bytes, sample->snapshot_bytes);
    into->reads = sample->reads;
    into->served = sample->served;
    into->failed = sample->failed;
    into->state_bytes = max_known(into->state_bytes, sample->state_bytes);
    into->keys = max_known(into->keys, sample->keys);
    for (size_t i = 0; i < 2; i++) {
        into->read_ms[i] = MAX(into->read_ms[i], sample->read_ms[i]);
        into->latency_ms[i] = MAX(into->latency_ms[i], sample->latency_ms[i]);
        into->disk_ms[i] = MAX(into->disk_ms[i], sample->disk_ms[i]);
    }
}

void samples_add(struct samples *samples, const struct sample *sample) {
    for (unsigned i = 0; i < SAMPLES_SPANS; i++) {
        struct samples_span *span = &samples->spans[i];
        if (sample->at_ms < span->due_ms) {
            merge_sample(&span->kept[(span->count - 1) % SAMPLES_KEPT], sample);
            continue;
        }
        span->kept[span->count++ % SAMPLES_KEPT] = *sample;
        /* Keeps a fixed rhythm, unless a whole step was missed. */
        span->due_ms += step_ms[i];
        if (span->due_ms <= sample->at_ms) {
            span->due_ms = sample->at_ms + step_ms[i];
        }
    }
}

enum column_kind { AGE, INTEGER, REAL };

static const struct column {
    const char *name;
    enum column_kind kind;
    size_t offset;
} columns[] = {
    {"age_ms", AGE, offsetof(struct sample, at_ms)},
    {"commit_index", INTEGER, offsetof(struct sample, commit_index)},
    {"waiting", INTEGER, offsetof(struct sample, waiting)},
    {"storage_bytes", INTEGER, offsetof(struct sample, storage_bytes)},
    {"snapshot_bytes", INTEGER, offsetof(struct sample, snapshot_bytes)},
    {"served", INTEGER, offsetof(struct sample, served)},
    {"failed", INTEGER, offsetof(struct sample, failed)},
    {"reads", INTEGER, offsetof(struct sample, reads)},
    {"state_bytes", INTEGER, offsetof(struct sample, state_bytes)},
    {"keys", INTEGER, offsetof(struct sample, keys)},
    {"latency_p50_ms", REAL, offsetof(struct sample, latency_ms[0])},
    {"latency_p99_ms", REAL, offsetof(struct sample, latency_ms[1])},
    {"read_latency_p50_ms", REAL, offsetof(struct sample, read_ms[0])},
    {"read_latency_p99_ms", REAL, offsetof(struct sample, read_ms[1])},
    {"disk_write_p50_ms", REAL, offsetof(struct sample, disk_ms[0])},
    {"disk_write_p99_ms", REAL, offsetof(struct sample, disk_ms[1])},
};
enum { COLUMNS = sizeof columns / sizeof columns[0] };

static void write_value(const struct sample *sample, const struct column *column, uint64_t now_ms,
                        struct json_writer *writer) {
    const void *member = (const char *)sample + column->offset;
    const uint64_t *integer = member;
    const double *real = member;
    if (column->kind == REAL ? *real < 0 : *integer == SAMPLES_UNKNOWN) {
        json_write_null(writer);
    } else if (column->kind == REAL) {
        json_write_double(writer, *real, 3);
    } else {
        json_write_uint64(writer, column->kind == AGE ? now_ms - *integer : *integer);
    }
}

void samples_write(const struct samples *samples, unsigned span, uint64_t now_ms, struct json_writer *writer) {
    const struct samples_span *ring = &samples->spans[span];
    uint64_t kept = MIN(ring->count, SAMPLES_KEPT);
    json_write_object_begin(writer);
    for (const struct column *column = columns; column < columns + COLUMNS; column++) {
        json_write_member_array_begin(writer, column->name);
        for (uint64_t i = ring->count - kept; i < ring->count; i++) {
            write_value(&ring->kept[i % SAMPLES_KEPT], column, now_ms, writer);
        }
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
}

void samples_write_newest(const struct samples *samples, uint64_t now_ms, struct json_writer *writer) {
    const struct samples_span *ring = &samples->spans[0];
    if (ring->count == 0) {
        json_write_null(writer);
        return;
    }
    json_write_object_begin(writer);
    for (const struct column *column = columns; column < columns + COLUMNS; column++) {
        json_write_name(writer, column->name);
        write_value(&ring->kept[(ring->count - 1) % SAMPLES_KEPT], column, now_ms, writer);
    }
    json_write_object_end(writer);
}
