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

enum column {
    AGE,
    COMMIT,
    WAITING,
    STORAGE,
    SNAPSHOT,
    SERVED,
    FAILED,
    READS,
    STATE,
    KEYS,
    LATENCY_P50,
    LATENCY_P99,
    READ_P50,
    READ_P99,
    DISK_P50,
    DISK_P99,
    COLUMNS
};
static const char *const column_names[COLUMNS] = {
    [AGE] = "age_ms",
    [COMMIT] = "commit_index",
    [WAITING] = "waiting",
    [STORAGE] = "storage_bytes",
    [SNAPSHOT] = "snapshot_bytes",
    [SERVED] = "served",
    [FAILED] = "failed",
    [READS] = "reads",
    [STATE] = "state_bytes",
    [KEYS] = "keys",
    [LATENCY_P50] = "latency_p50_ms",
    [LATENCY_P99] = "latency_p99_ms",
    [READ_P50] = "read_latency_p50_ms",
    [READ_P99] = "read_latency_p99_ms",
    [DISK_P50] = "disk_write_p50_ms",
    [DISK_P99] = "disk_write_p99_ms",
};

static void write_value(const struct sample *sample, enum column column, uint64_t now_ms, struct json_writer *writer) {
    const uint64_t integers[] = {now_ms - sample->at_ms, sample->commit_index, sample->waiting, sample->storage_bytes,
                                 sample->snapshot_bytes, sample->served,       sample->failed,  sample->reads,
                                 sample->state_bytes,    sample->keys};
    const double reals[] = {sample->latency_ms[0], sample->latency_ms[1], sample->read_ms[0],
                            sample->read_ms[1],    sample->disk_ms[0],    sample->disk_ms[1]};
    if (column < LATENCY_P50 ? integers[column] == SAMPLES_UNKNOWN : reals[column - LATENCY_P50] < 0) {
        json_write_null(writer);
    } else if (column < LATENCY_P50) {
        json_write_uint64(writer, integers[column]);
    } else {
        json_write_double(writer, reals[column - LATENCY_P50], 3);
    }
}

void samples_write(const struct samples *samples, unsigned span, uint64_t now_ms, struct json_writer *writer) {
    const struct samples_span *ring = &samples->spans[span];
    uint64_t kept = MIN(ring->count, SAMPLES_KEPT);
    json_write_object_begin(writer);
    for (enum column column = 0; column < COLUMNS; column++) {
        json_write_member_array_begin(writer, column_names[column]);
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
    for (enum column column = 0; column < COLUMNS; column++) {
        json_write_name(writer, column_names[column]);
        write_value(&ring->kept[(ring->count - 1) % SAMPLES_KEPT], column, now_ms, writer);
    }
    json_write_object_end(writer);
}
