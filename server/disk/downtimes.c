#include "server/disk/downtimes.h"

#include "storage/bytes.h"
#include "storage/directory.h"
#include "storage/file.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The file has a version byte, then `from_ms`, `to_ms` and `voters` of each downtime, big-endian. */
enum {
    FORMAT_VERSION = 2,
    VOTERS_OFFSET = 16,
    RECORD_SIZE = VOTERS_OFFSET + (8 * DOWNTIMES_VOTERS_MAX),
    FILE_SIZE_MAX = 1 + (DOWNTIMES_MAX * RECORD_SIZE)
};

/* Appends a downtime. Drops it if its times are out of order, as after a torn write or a step of the clock. */
static void add_downtime(struct downtimes *downtimes, struct downtime downtime) {
    uint64_t earliest_ms = downtimes->count == 0 ? 1 : downtimes->list[downtimes->count - 1].from_ms;
    if (downtime.from_ms < earliest_ms || downtime.from_ms > downtime.to_ms || downtime.to_ms > downtimes->opened_wall_ms) {
        return;
    }
    if (downtimes->count == DOWNTIMES_MAX) {
        downtimes->count--;
        memmove(downtimes->list, downtimes->list + 1, downtimes->count * sizeof *downtimes->list);
    }
    downtimes->list[downtimes->count++] = downtime;
}

static void read_file(struct downtimes *downtimes, const uint64_t voters[DOWNTIMES_VOTERS_MAX]) {
    uint8_t bytes[FILE_SIZE_MAX];
    struct stat status;
    ssize_t size = pread(downtimes->descriptor, bytes, sizeof bytes, 0);
    if (size < 1 || bytes[0] != FORMAT_VERSION || fstat(downtimes->descriptor, &status) != 0) {
        return;
    }
    for (ssize_t at = 1; at + RECORD_SIZE <= size; at += RECORD_SIZE) {
        struct downtime downtime = {.from_ms = bytes_get_u64(bytes + at), .to_ms = bytes_get_u64(bytes + at + 8)};
        for (size_t i = 0; i < DOWNTIMES_VOTERS_MAX; i++) {
            downtime.voters[i] = bytes_get_u64(bytes + at + VOTERS_OFFSET + (8 * i));
        }
        add_downtime(downtimes, downtime);
    }
    uint64_t touched_ms = ((uint64_t)status.st_mtim.tv_sec * 1000) + ((uint64_t)status.st_mtim.tv_nsec / 1000000);
    struct downtime newest = {.from_ms = touched_ms, .to_ms = downtimes->opened_wall_ms};
    memcpy(newest.voters, voters, sizeof newest.voters);
    add_downtime(downtimes, newest);
}

/* Writes the whole file in place, so that a full disk has space for it. Unused records are zero. */
static void write_file(const struct downtimes *downtimes) {
    uint8_t bytes[FILE_SIZE_MAX] = {FORMAT_VERSION};
    for (size_t i = 0; i < downtimes->count; i++) {
        uint8_t *record = bytes + 1 + (i * RECORD_SIZE);
        bytes_put_u64(record, downtimes->list[i].from_ms);
        bytes_put_u64(record + 8, downtimes->list[i].to_ms);
        for (size_t j = 0; j < DOWNTIMES_VOTERS_MAX; j++) {
            bytes_put_u64(record + VOTERS_OFFSET + (8 * j), downtimes->list[i].voters[j]);
        }
    }
    (void)file_write_at(downtimes->descriptor, bytes, sizeof bytes, 0);
}

void downtimes_open(struct downtimes *downtimes, const char *directory, const uint64_t voters[DOWNTIMES_VOTERS_MAX],
                    uint64_t wall_ms, uint64_t now_ms) {
    *downtimes = (struct downtimes){.opened_wall_ms = wall_ms, .opened_ms = now_ms, .next_ms = now_ms + DOWNTIMES_TOUCH_MS};
    int parent = directory == NULL ? -1 : open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    downtimes->descriptor = parent < 0 ? -1 : openat(parent, DIRECTORY_DOWNTIMES, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    file_close(parent);
    downtimes->is_open = downtimes->descriptor >= 0;
    if (downtimes->is_open) {
        read_file(downtimes, voters);
        write_file(downtimes);
    }
}

static void touch_file(void *context) {
    const struct downtimes *downtimes = context;
    (void)futimens(downtimes->descriptor, NULL);
}

static void on_touched(void *context, bool ran) {
    struct downtimes *downtimes = context;
    (void)ran;
    downtimes->is_touching = false;
}

uint64_t downtimes_deadline_ms(const struct downtimes *downtimes) {
    return downtimes->is_open && !downtimes->is_touching ? downtimes->next_ms : UINT64_MAX;
}

void downtimes_turn(struct downtimes *downtimes, struct disk disk, uint64_t now_ms) {
    if (now_ms < downtimes_deadline_ms(downtimes)) {
        return;
    }
    downtimes->is_touching = true;
    downtimes->next_ms = now_ms + DOWNTIMES_TOUCH_MS;
    const struct disk_job job = {.context = downtimes, .work = touch_file, .done = on_touched};
    disk.run(disk.context, DISK_LANE_SHORT, &job);
}

void downtimes_close(struct downtimes *downtimes) {
    if (downtimes->is_open) {
        touch_file(downtimes);
        file_close(downtimes->descriptor);
        downtimes->is_open = false;
    }
}
