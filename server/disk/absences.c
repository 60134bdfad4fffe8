#include "server/disk/absences.h"

#include "server/base/min_max.h"
#include "storage/bytes.h"
#include "storage/directory.h"
#include "storage/file.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* The header has the version (1), the time of the last turn since 1970 (8) and on the reactor's clock (8), `since_ms` (8),
 * `count` (1) and `is_ongoing` (1). Each record has `from_ms` (8), `to_ms` (8), the voters (8 each) and the kind (1).
 * Numbers are big-endian. Only the header has a time since 1970, so a step of that clock during a run distorts nothing.
 *
 * Version 2 has only downtimes: after the version, 32 records without a kind, with times since 1970. */
enum { FORMAT_VERSION = 3, WALL_OFFSET = 1, NOW_OFFSET = 9, SINCE_OFFSET = 17, COUNT_OFFSET = 25, ONGOING_OFFSET = 26 };
enum { VOTERS_OFFSET = 16, KIND_OFFSET = ABSENCES_RECORD_SIZE - 1 };
enum { OLD_VERSION = 2, OLD_COUNT = 32 };

static int64_t find_last_end_ms(const struct absences *absences) {
    return absences->count == 0 ? INT64_MIN : absences->list[absences->count - 1].to_ms;
}

static void append_absence(struct absences *absences, const struct absence *absence) {
    if (absences->count == ABSENCES_MAX) {
        absences->since_ms = MAX(absences->since_ms, absences->list[0].to_ms);
        absences->count--;
        memmove(absences->list, absences->list + 1, absences->count * sizeof *absences->list);
    }
    absences->list[absences->count++] = *absence;
    absences->is_ongoing = false;
    absences->is_changed = true;
}

/* Appends an absence that lasts until the last turn. */
static void append_until_now(struct absences *absences, enum absence_kind kind, int64_t from_ms) {
    append_absence(absences, &(struct absence){kind, from_ms, absences->now_ms, absences->voters});
}

/* Reads a stored time. `shift` moves it to this run's clock, modulo 2^64. */
static int64_t read_time_ms(const uint8_t *bytes, uint64_t shift) {
    return (int64_t)(bytes_get_u64(bytes) + shift);
}

static struct absence read_record(const uint8_t *record, enum absence_kind kind, uint64_t shift) {
    struct absence absence = {
        .kind = kind, .from_ms = read_time_ms(record, shift), .to_ms = read_time_ms(record + 8, shift)};
    for (size_t i = 0; i < ABSENCES_VOTERS_MAX; i++) {
        absence.voters.ids[i] = bytes_get_u64(record + VOTERS_OFFSET + (8 * i));
    }
    return absence;
}

/* Returns true if a stored absence lies after the list, between `earliest_ms` and `latest_ms`. */
static bool is_in_order(const struct absences *absences, const struct absence *absence, int64_t earliest_ms,
                        int64_t latest_ms) {
    return absence->from_ms >= MAX(earliest_ms, find_last_end_ms(absences)) && absence->from_ms <= absence->to_ms &&
           absence->to_ms <= latest_ms;
}

/* `epoch_ms` is the start of 1970 on the reactor's clock. */
static void read_old_image(struct absences *absences, int64_t epoch_ms) {
    for (size_t i = 0; i < OLD_COUNT; i++) {
        const struct absence absence =
            read_record(absences->image + 1 + (i * KIND_OFFSET), ABSENCE_DOWN, (uint64_t)epoch_ms);
        if (is_in_order(absences, &absence, epoch_ms + 1, absences->now_ms)) {
            append_absence(absences, &absence);
        }
    }
}

/* Returns false if the file is damaged, or the clock was set back to before its last write. */
static bool read_image(struct absences *absences, int64_t epoch_ms) {
    const uint8_t *image = absences->image;
    const int64_t stop_ms = read_time_ms(image + WALL_OFFSET, (uint64_t)epoch_ms);
    const uint64_t shift = (uint64_t)stop_ms - bytes_get_u64(image + NOW_OFFSET);
    const int64_t since_ms = read_time_ms(image + SINCE_OFFSET, shift);
    const size_t count = image[COUNT_OFFSET];
    if (since_ms < epoch_ms || since_ms > stop_ms || stop_ms > absences->now_ms || count > ABSENCES_MAX) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const uint8_t *record = image + ABSENCES_HEADER_SIZE + (i * ABSENCES_RECORD_SIZE);
        struct absence absence = read_record(record, record[KIND_OFFSET], shift);
        if (i == count - 1 && image[ONGOING_OFFSET] != 0) {
            absence.to_ms = stop_ms;
        }
        if (absence.kind < ABSENCE_DOWN || absence.kind > ABSENCE_NO_MAJORITY ||
            !is_in_order(absences, &absence, epoch_ms, stop_ms)) {
            return false;
        }
        append_absence(absences, &absence);
    }
    absences->since_ms = since_ms;
    append_until_now(absences, ABSENCE_DOWN, stop_ms);
    return true;
}

/* Updates `image`, and sets how much of it must be written. */
static void update_image(struct absences *absences, uint64_t wall_ms) {
    uint8_t *image = absences->image;
    image[0] = FORMAT_VERSION;
    bytes_put_u64(image + WALL_OFFSET, wall_ms);
    bytes_put_u64(image + NOW_OFFSET, (uint64_t)absences->now_ms);
    bytes_put_u64(image + SINCE_OFFSET, (uint64_t)absences->since_ms);
    image[COUNT_OFFSET] = (uint8_t)absences->count;
    image[ONGOING_OFFSET] = absences->is_ongoing;
    for (size_t i = 0; absences->is_changed && i < absences->count; i++) {
        const struct absence *absence = &absences->list[i];
        uint8_t *record = image + ABSENCES_HEADER_SIZE + (i * ABSENCES_RECORD_SIZE);
        bytes_put_u64(record, (uint64_t)absence->from_ms);
        bytes_put_u64(record + 8, (uint64_t)absence->to_ms);
        for (size_t j = 0; j < ABSENCES_VOTERS_MAX; j++) {
            bytes_put_u64(record + VOTERS_OFFSET + (8 * j), absence->voters.ids[j]);
        }
        record[KIND_OFFSET] = (uint8_t)absence->kind;
    }
    if (absences->is_changed) {
        absences->write_size = ABSENCES_FILE_SIZE;
    }
    absences->is_changed = false;
}

/* After a failure the next write covers the same bytes, so that no header claims an old list to be complete. */
static void write_image(void *context) {
    struct absences *absences = context;
    if (file_write_at(absences->descriptor, absences->image, absences->write_size, 0)) {
        absences->write_size = ABSENCES_HEADER_SIZE;
    }
}

static void on_written(void *context, [[maybe_unused]] bool ran) {
    struct absences *absences = context;
    absences->is_writing = false;
}

void absences_open(struct absences *absences, const char *directory, const struct absence_voters *voters, uint64_t wall_ms,
                   uint64_t now_ms) {
    *absences = (struct absences){.since_ms = (int64_t)now_ms,
                                  .now_ms = (int64_t)now_ms,
                                  .voters = *voters,
                                  .is_changed = true,
                                  .write_ms = now_ms + ABSENCES_WRITE_MS};
    int parent = directory == nullptr ? -1 : open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    absences->descriptor = parent < 0 ? -1 : openat(parent, DIRECTORY_DOWNTIMES, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    file_close(parent);
    absences->has_file = absences->descriptor >= 0;
    if (!absences->has_file) {
        return;
    }
    const int64_t epoch_ms = (int64_t)now_ms - (int64_t)wall_ms;
    const bool is_read = pread(absences->descriptor, absences->image, ABSENCES_FILE_SIZE, 0) > 0;
    if (is_read && absences->image[0] == OLD_VERSION) {
        read_old_image(absences, epoch_ms);
    } else if (is_read && absences->image[0] == FORMAT_VERSION && !read_image(absences, epoch_ms)) {
        absences->count = 0;
    }
    update_image(absences, wall_ms);
    write_image(absences);
}

void absences_tick(struct absences *absences, uint64_t now_ms) {
    const int64_t before_ms = absences->now_ms;
    absences->now_ms = MAX(before_ms, (int64_t)now_ms);
    if (absences->now_ms - before_ms >= ABSENCES_PAUSE_MS) {
        append_until_now(absences, ABSENCE_FROZEN, before_ms);
    } else if (absences->is_ongoing) {
        absences->list[absences->count - 1].to_ms = absences->now_ms;
    }
}

void absences_record(struct absences *absences, const struct absence_sample *sample, uint64_t now_ms) {
    absences_tick(absences, now_ms);
    absences->voters = sample->voters;
    if (absences->is_ongoing) {
        absences->is_ongoing = !sample->has_leader;
        absences->is_changed |= sample->has_leader;
        return;
    }
    /* A node that returns from an absence has no majority until it finds a leader, however soon that is. */
    const int64_t contact_ms = MAX((int64_t)sample->contact_ms, absences->since_ms);
    const int64_t return_ms = find_last_end_ms(absences);
    const bool has_returned = contact_ms <= return_ms && absences->list[absences->count - 1].kind != ABSENCE_NO_MAJORITY;
    if (sample->is_leaderless && (sample->is_lost || has_returned)) {
        append_until_now(absences, ABSENCE_NO_MAJORITY, MAX(contact_ms, return_ms));
        absences->is_ongoing = true;
    }
}

uint64_t absences_deadline_ms(const struct absences *absences) {
    return absences->is_changed && !absences->is_writing ? (uint64_t)absences->now_ms : absences->write_ms;
}

void absences_write(struct absences *absences, struct disk disk, uint64_t wall_ms) {
    absences->write_ms = (uint64_t)absences->now_ms + ABSENCES_WRITE_MS;
    if (absences->is_writing) {
        return;
    }
    update_image(absences, wall_ms);
    absences->is_writing = absences->has_file;
    if (absences->has_file) {
        const struct disk_job job = {.context = absences, .work = write_image, .done = on_written};
        disk.run(disk.context, DISK_LANE_SHORT, &job);
    }
}

void absences_close(struct absences *absences, uint64_t wall_ms, uint64_t now_ms) {
    if (absences->has_file) {
        absences->now_ms = MAX(absences->now_ms, (int64_t)now_ms);
        update_image(absences, wall_ms);
        write_image(absences);
        file_close(absences->descriptor);
        absences->has_file = false;
    }
}
