#include "api/metrics/troubles.h"

#include "api/metrics/process.h"
#include "server/base/min_max.h"
#include "server/common/findings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    MINUTE_MS = 60000,
    LAG_ENTRIES = 10000,
    FILLING_MINUTES = 6 * 60,
    RECENT_MINUTES = 15,
    DESCRIPTORS_PERCENT = 80,
    FIRST_PAUSE_BUCKET = 21 /* Writes of more than 2^20 microseconds. */
};

static const struct rule {
    const struct finding_kind *finding;
    uint64_t for_minutes;  /* The condition must hold for this long. */
    uint64_t kept_minutes; /* The trouble stays listed for this long afterwards. */
} rules[TROUBLE_KINDS] = {
    [TROUBLE_BACKUP_FAILED] = {&finding_backup_failed, .kept_minutes = 15},
    [TROUBLE_SNAPSHOT_FAILED] = {&finding_snapshot_failed, .kept_minutes = 60},
    [TROUBLE_AUDIT_FAILED] = {&finding_audit_failed, .kept_minutes = 10},
    [TROUBLE_FILES_REPAIRED] = {&finding_files_repaired, .kept_minutes = 24 * 60},
    [TROUBLE_DISK_FILLING] = {&finding_disk_filling, .for_minutes = 15},
    [TROUBLE_FEW_DESCRIPTORS] = {&finding_few_descriptors, .for_minutes = 5},
    [TROUBLE_DISK_PAUSED] = {&finding_disk_paused, .kept_minutes = 2},
    [TROUBLE_MEMBER_BEHIND] = {&finding_member_behind, .for_minutes = 5},
    [TROUBLE_NOT_READY] = {&finding_not_ready, .for_minutes = 2},
    [TROUBLE_TOKEN_FILE_INVALID] = {&finding_token_file_invalid, .for_minutes = 0},
};

const struct finding_kind *troubles_get_finding(enum trouble_kind kind) {
    return rules[kind].finding;
}

/* Records whether a condition holds now, and its detail if it does. */
__attribute__((format(printf, 5, 6))) static void record_condition(struct troubles *troubles, enum trouble_kind kind,
                                                                   uint64_t now_ms, bool holds, const char *format, ...) {
    struct trouble_state *trouble = &troubles->list[kind];
    if (!trouble->holds) {
        trouble->since_ms = now_ms;
    }
    trouble->holds = holds;
    if (!holds) {
        trouble->until_ms = MIN(trouble->until_ms, now_ms + (rules[kind].kept_minutes * MINUTE_MS));
    } else if (now_ms - trouble->since_ms >= rules[kind].for_minutes * MINUTE_MS) {
        trouble->until_ms = UINT64_MAX;
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(trouble->detail, sizeof trouble->detail, format, arguments);
        va_end(arguments);
    }
}

/* Stores the new value of a counter. Returns true if it has grown. */
static bool update_counter(uint64_t *counter, uint64_t value) {
    const bool has_grown = value > *counter;
    *counter = value;
    return has_grown;
}

static void record_failures(struct troubles *troubles, enum trouble_kind kind, uint64_t now_ms, uint64_t count,
                            const char *last) {
    record_condition(troubles, kind, now_ms, update_counter(&troubles->list[kind].count, count),
                     "%" PRIu64 " since the node started%s%s", count, last[0] != '\0' ? "; the last: " : "", last);
}

static void check_failures(struct troubles *troubles, const struct troubles_sample *sample) {
    const struct node_status *status = sample->status;
    const struct node_files_status *files = &status->disk.files;
    record_failures(troubles, TROUBLE_BACKUP_FAILED, sample->now_ms, sample->backups_failed, sample->backup_error);
    troubles->list[TROUBLE_BACKUP_FAILED].is_over = sample->backup_error[0] == '\0';
    record_failures(troubles, TROUBLE_SNAPSHOT_FAILED, sample->now_ms, status->snapshots_failed, "");
    troubles->list[TROUBLE_SNAPSHOT_FAILED].is_over = !status->are_snapshots_failing;
    record_failures(troubles, TROUBLE_AUDIT_FAILED, sample->now_ms, sample->audit_failures, "");
    record_failures(troubles, TROUBLE_FILES_REPAIRED, sample->now_ms, files->repairs, files->repaired);
}

static void check_pauses(struct troubles *troubles, const struct troubles_sample *sample) {
    uint64_t pauses = 0;
    for (size_t i = FIRST_PAUSE_BUCKET; i <= HISTOGRAM_BUCKETS; i++) {
        pauses += sample->disk_writes.counts[i];
    }
    const bool holds = update_counter(&troubles->list[TROUBLE_DISK_PAUSED].count, pauses) || sample->status->disk.stalled;
    record_condition(troubles, TROUBLE_DISK_PAUSED, sample->now_ms, holds,
                     "a write took longer than a second or an election timeout");
}

static void check_lag(struct troubles *troubles, const struct troubles_sample *sample) {
    const struct raft_status *raft = &sample->status->raft;
    raft_index lowest = raft->last.index;
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (raft->peers[i].match_index < lowest) {
            lowest = raft->peers[i].match_index;
            troubles->list[TROUBLE_MEMBER_BEHIND].peer = raft->peers[i].id;
        }
    }
    const uint64_t lag = raft->last.index - lowest;
    record_condition(troubles, TROUBLE_MEMBER_BEHIND, sample->now_ms, lag > LAG_ENTRIES,
                     "it lacks %" PRIu64 " entries of the leader's log", lag);
}

/* Returns the bytes by which the samples of a ring shrink in a minute, by linear regression over the last `minutes`. */
static double estimate_filling_rate(const struct troubles *troubles, const uint64_t *ring, uint64_t minutes) {
    const uint64_t count = MIN(troubles->minutes, minutes);
    double covariance = 0;
    double variance = 0;
    for (uint64_t age = 0; age < count; age++) {
        const double deviation = (double)age - ((double)(count - 1) / 2);
        covariance += deviation * (double)ring[(troubles->minutes - 1 - age) % TROUBLES_MINUTES];
        variance += deviation * deviation;
    }
    return count > 1 ? covariance / variance : 0;
}

static void check_free_space(struct troubles *troubles, const struct troubles_sample *sample) {
    const double mib = 1024 * 1024;
    const uint64_t free_bytes = sample->status->disk.free_bytes;
    if (free_bytes != UINT64_MAX) {
        const size_t at = troubles->minutes++ % TROUBLES_MINUTES;
        troubles->free_bytes[at] = free_bytes;
        troubles->space_bytes[at] = free_bytes + sample->log_bytes;
    }
    const double rate = estimate_filling_rate(troubles, troubles->free_bytes, TROUBLES_MINUTES);
    record_condition(troubles, TROUBLE_DISK_FILLING, sample->now_ms, rate * FILLING_MINUTES > (double)free_bytes,
                     "%.0f MiB are free, and %.0f MiB fewer each hour", (double)free_bytes / mib, 60 * rate / mib);
    /* One large file raises the rate for most of an hour. The log may grow for hours until a snapshot cuts it. */
    troubles->list[TROUBLE_DISK_FILLING].is_over =
        estimate_filling_rate(troubles, troubles->space_bytes, RECENT_MINUTES) * FILLING_MINUTES <= (double)free_bytes;
}

static void check_descriptors(struct troubles *troubles, uint64_t now_ms) {
    struct process_figures process;
    process_read(&process);
    if (process.open_descriptors != PROCESS_UNKNOWN && process.max_descriptors != PROCESS_UNKNOWN) {
        record_condition(troubles, TROUBLE_FEW_DESCRIPTORS, now_ms,
                         100 * process.open_descriptors > DESCRIPTORS_PERCENT * process.max_descriptors,
                         "%" PRIu64 " of %" PRIu64 " are in use", process.open_descriptors, process.max_descriptors);
    }
}

void troubles_add_sample(struct troubles *troubles, const struct troubles_sample *sample) {
    check_failures(troubles, sample);
    check_pauses(troubles, sample);
    check_lag(troubles, sample);
    record_condition(troubles, TROUBLE_NOT_READY, sample->now_ms, sample->why_not_ready[0] != '\0', "%s",
                     sample->why_not_ready);
    /* Every client may see the status, so only the log has the reason. */
    record_condition(troubles, TROUBLE_TOKEN_FILE_INVALID, sample->now_ms, sample->is_token_file_invalid,
                     "the file is invalid or unreadable");
    if (sample->now_ms >= troubles->next_minute_ms) {
        troubles->next_minute_ms = sample->now_ms + MINUTE_MS;
        check_free_space(troubles, sample);
        check_descriptors(troubles, sample->now_ms);
    }
}

void troubles_write_status(const struct troubles *troubles, uint64_t now_ms, struct json_writer *writer) {
    size_t count = 0;
    for (enum trouble_kind kind = 0; kind < TROUBLE_KINDS; kind++) {
        const struct trouble_state *trouble = &troubles->list[kind];
        if (now_ms >= trouble->until_ms) {
            continue;
        }
        if (count++ == 0) {
            json_write_member_object_begin(writer, "troubles");
        }
        json_write_member_object_begin(writer, rules[kind].finding->code);
        json_write_member_text(writer, "detail", trouble->detail);
        json_write_optional_uint64(writer, "peer", trouble->peer);
        json_write_optional_bool(writer, "over", trouble->is_over);
        json_write_object_end(writer);
    }
    if (count > 0) {
        json_write_object_end(writer);
    }
}
