#include "storage/start_progress.h"

#include "server/base/now.h"

#include <inttypes.h>
#include <stdio.h>

static _Thread_local struct start_progress progress;

void start_progress_observe(void (*report)(void *context, const char *line), void *context) {
    progress = (struct start_progress){.report = report, .context = context};
}

void start_progress_begin(const char *phase, uint64_t bytes, uint64_t first, uint64_t last) {
    if (progress.report != NULL) {
        uint64_t due_ms =
            progress.due_ms != 0 ? progress.due_ms : (now_us(CLOCK_MONOTONIC_COARSE) / 1000) + START_PROGRESS_INTERVAL_MS;
        progress = (struct start_progress){progress.report, progress.context, due_ms, phase, bytes, first, last};
    }
}

void start_progress_advance(uint64_t position) {
    uint64_t now_ms = position < progress.last ? now_us(CLOCK_MONOTONIC_COARSE) / 1000 : 0;
    if (now_ms > progress.due_ms) {
        char line[128];
        double done = (double)(position - progress.first) / (double)(progress.last - progress.first);
        snprintf(line, sizeof line, "%s: %.0f of %" PRIu64 " bytes", progress.phase, done * (double)progress.bytes,
                 progress.bytes);
        progress.due_ms = now_ms + START_PROGRESS_INTERVAL_MS;
        progress.report(progress.context, line);
    }
}

struct start_progress start_progress_copy(void) {
    return progress;
}

void start_progress_report_entry(struct start_progress *copy, uint64_t busy_ms) {
    uint64_t now_ms = now_us(CLOCK_MONOTONIC_COARSE) / 1000;
    if (copy->report != NULL && busy_ms >= START_PROGRESS_INTERVAL_MS && now_ms >= copy->due_ms) {
        char line[128];
        snprintf(line, sizeof line, "applying the log: one entry has taken %" PRIu64 " s so far", busy_ms / 1000);
        copy->due_ms = now_ms + START_PROGRESS_INTERVAL_MS;
        copy->report(copy->context, line);
    }
}
