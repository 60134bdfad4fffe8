#include "storage/space.h"

#include "server/base/min_max.h"
#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/file.h"

#include "server/base/now.h"
#include "storage/inodes.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    UNIT_BYTES = 512, /* Of st_blocks. */
    BRIEF_SHORTAGE_US = 60000000
};

bool ballast_is_whole(int directory, uint64_t size) {
    struct stat status;
    return fstatat(directory, BALLAST_NAME, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(status.st_mode) &&
           (uint64_t)status.st_size == size && (uint64_t)status.st_blocks * UNIT_BYTES >= size;
}

bool ballast_hold(int directory, uint64_t size) {
    int file = openat(directory, BALLAST_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0) {
        return false;
    }
    int error = posix_fallocate(file, 0, (off_t)size);
    if (error == 0 && ftruncate(file, (off_t)size) != 0) { /* It may have been larger. */
        error = errno;
    }
    close(file);
    if (error != 0) {
        ballast_release(directory);
    }
    errno = error;
    return error == 0;
}

void ballast_release(int directory) {
    (void)unlinkat(directory, BALLAST_NAME, 0);
}

struct limits {
    uint64_t ballast;
    uint64_t kept;
    uint64_t slack;
};

static struct limits limits_of(uint64_t total_bytes) {
    return (struct limits){
        .ballast = MIN(SPACE_BALLAST_BYTES, total_bytes / 8),
        .kept = MIN(SPACE_KEPT_BYTES, total_bytes / 2),
        .slack = MIN(SPACE_SLACK_BYTES, total_bytes / 16),
    };
}

static bool measure_volume(int descriptor, uint64_t *out_free_bytes, uint64_t *out_total_bytes) {
    struct statvfs status;
    int error = fstatvfs(descriptor, &status);
    while (error != 0 && errno == EINTR) {
        error = fstatvfs(descriptor, &status);
    }
    if (error != 0 || status.f_blocks == 0) { /* Some file systems have no size of their own. */
        return false;
    }
    *out_free_bytes = (uint64_t)status.f_bavail * status.f_frsize;
    *out_total_bytes = (uint64_t)status.f_blocks * status.f_frsize;
    return true;
}

/* Of the log's folder, when a volume of its own is mounted there; -1: none is. */
static int open_volume(int directory) {
    struct stat whole;
    struct stat log;
    bool is_apart =
        fstat(directory, &whole) == 0 && fstatat(directory, DIRECTORY_DATABASE, &log, 0) == 0 && log.st_dev != whole.st_dev;
    return is_apart ? openat(directory, DIRECTORY_DATABASE, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
}

bool space_measure_directory(int directory, uint64_t *out_free_bytes, uint64_t *out_total_bytes) {
    int volume = open_volume(directory);
    bool told = measure_volume(volume >= 0 ? volume : directory, out_free_bytes, out_total_bytes);
    file_close(volume);
    return told;
}

/* Returns the lower count if the log has a volume of its own. `reserved` inodes of the directory count as free. */
static uint64_t count_free_inodes(int directory, unsigned reserved) {
    const int volume = open_volume(directory);
    const uint64_t own = MIN(inodes_count_free(directory), UINT64_MAX - reserved) + reserved;
    const uint64_t count = MIN(own, volume >= 0 ? inodes_count_free(volume) : UINT64_MAX);
    file_close(volume);
    return count;
}

bool space_is_ample(const struct space *space) {
    return space->ample_until_us != 0 && now_us(CLOCK_MONOTONIC_COARSE) < space->ample_until_us;
}

void space_let_go(struct space *space) {
    ballast_release(space->directory);
    space->ample_until_us = 0;
    space->whole = false;
}

void space_open(struct space *space, int directory, space_measure measure) {
    int volume = open_volume(directory);
    *space =
        (struct space){.directory = directory, .measure = measure, .loose = volume >= 0, .fewest_log_files = UINT64_MAX};
    file_close(volume);
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (!space->measure(directory, &free_bytes, &total_bytes)) {
        return;
    }
    struct limits limits = limits_of(total_bytes);
    space->whole = ballast_is_whole(directory, limits.ballast);
    /* When it opens, LevelDB writes a new manifest, and its log anew as a table. */
    if (free_bytes < 2 * limits.slack || !space->whole) {
        space_let_go(space);
    }
}

void space_make_way(struct space *space) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (space->whole && !space_is_ample(space) && space->measure(space->directory, &free_bytes, &total_bytes) &&
        free_bytes < limits_of(total_bytes).slack) {
        space_let_go(space);
    }
}

/* Creates the reserve file only if commands fit beside it, or it would be deleted again at once. Returns the errno of
 * a failure that does not mean a full disk, or 0. */
static int hold_ballast(struct space *space, const struct limits *limits, uint64_t free_bytes) {
    if (space->whole || space->loose || free_bytes < limits->ballast + limits->kept + 2 * limits->slack) {
        return 0;
    }
    const int error = ballast_hold(space->directory, limits->ballast) ? 0 : errno;
    space->whole = error == 0 && ballast_is_whole(space->directory, limits->ballast);
    space->loose = error == 0 ? !space->whole : error == EOPNOTSUPP || error == ENOSYS || error == EINVAL;
    if (space->loose) {
        ballast_release(space->directory);
    }
    return space->loose || failure_is_full(error) ? 0 : error;
}

/* Returns true for an error that is no fault of the disk or the directory, and that the next attempt may not meet. */
static bool is_transient(int error) {
    return error == EMFILE || error == ENFILE || error == ENOMEM || error == EINTR;
}

static void add_log_file(void *context, int directory, const char *name) {
    uint64_t *count = context;
    (void)directory;
    if (fnmatch("*.ldb", name, 0) == 0 || fnmatch("*.log", name, 0) == 0) {
        (*count)++;
    }
}

/* Records in `room` whether too few inodes are free for commands. Holds the reserve if they are scarce.
 *
 * If a cut of the log would end the shortage, it counts as a lack of space, so that the node makes that cut. But the cut
 * also ends an undo. So unless the log has itself taken some of the last inodes, other programs get time to free theirs. */
static void check_inodes(struct space *space, struct storage_room *room) {
    uint64_t count = count_free_inodes(space->directory, 0);
    if (count < INODES_SCARCE) {
        count = count_free_inodes(space->directory, inodes_hold(space->directory));
    }
    if (count >= INODES_FEW) {
        space->fewest_log_files = UINT64_MAX;
        return;
    }
    uint64_t log_files = 0;
    (void)file_each_name(space->directory, DIRECTORY_DATABASE, add_log_file, &log_files);
    space->fewest_log_files = MIN(space->fewest_log_files, log_files);

    const uint64_t time_us = now_us(CLOCK_MONOTONIC_COARSE);
    if (!space->room.lacks_inodes) {
        space->spare_log_until_us = log_files > space->fewest_log_files ? 0 : time_us + BRIEF_SHORTAGE_US;
    }
    const bool spares_log = time_us < space->spare_log_until_us;
    room->lacks_inodes = count < INODES_KEPT + (space->room.lacks_inodes && spares_log ? INODES_SLACK : 0U);
    if (room->lacks_inodes) {
        room->for_entries = 0;
        if (!spares_log && count + log_files > INODES_KEPT) { /* One file always stays. */
            room->for_commands = 0;
        }
    }
}

void space_look(struct space *space, struct storage_room *out_room) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (space_is_ample(space)) {
        *out_room = space->room;
        return;
    }
    *out_room = STORAGE_ROOM_UNKNOWN;
    if (!space->measure(space->directory, &free_bytes, &total_bytes)) {
        return;
    }
    struct limits limits = limits_of(total_bytes);
    space->whole = ballast_is_whole(space->directory, limits.ballast); /* A snapshot may have taken it. */
    int error = 0; /* After an error the disk is not full, and the next call tries again. */
    if (!space->whole) {
        error = hold_ballast(space, &limits, free_bytes);
        space->measure(space->directory, &free_bytes, &total_bytes);
    }
    bool is_loose = space->loose || error != 0;
    uint64_t wanted = limits.kept + limits.slack + (is_loose ? limits.ballast : 0);
    /* Once full, a little more, so that the answer does not change with every file that LevelDB makes and removes. */
    bool room = (space->whole || is_loose) && free_bytes > wanted + (space->full ? limits.slack / 2 : 0);
    space->full = !room;
    *out_room = (struct storage_room){
        .free_bytes = free_bytes,
        .for_commands = room ? free_bytes - wanted : 0,
        .for_entries = free_bytes > limits.kept ? free_bytes - limits.kept : 0,
        .error = is_transient(error) ? 0 : error,
    };
    check_inodes(space, out_room);
    space->room = *out_room;
    space->ample_until_us =
        out_room->for_commands >= SPACE_AMPLE_BYTES ? now_us(CLOCK_MONOTONIC_COARSE) + UINT64_C(1000) * SPACE_AMPLE_MS : 0;
}

struct sum {
    uint64_t bytes;
    uint64_t most; /* Beyond it nothing is looked at. */
};

static void add_size(void *context, int directory, const char *name) {
    struct sum *sum = context;
    struct stat status;
    if (sum->bytes < sum->most && fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(status.st_mode)) {
        sum->bytes += (uint64_t)status.st_size;
    }
}

/* What LevelDB may write anew before it removes the old: its files, up to `most` (which saves looking at all of a large
 * log). */
static uint64_t bytes_of_database(int directory, uint64_t most) {
    struct sum sum = {.most = most};
    return file_each_name(directory, DIRECTORY_DATABASE, add_size, &sum) ? MIN(sum.bytes, most) : most;
}

bool space_take_for_file(int directory, space_measure measure, uint64_t bytes) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (!measure(directory, &free_bytes, &total_bytes)) {
        return true;
    }
    struct limits limits = limits_of(total_bytes);
    if (free_bytes >= bytes + limits.slack + limits.kept) {
        return true;
    }
    uint64_t needed = bytes + limits.slack + bytes_of_database(directory, limits.kept);
    if (free_bytes >= needed) {
        return true;
    }
    if (free_bytes + limits.ballast < needed || !ballast_is_whole(directory, limits.ballast)) {
        return false;
    }
    ballast_release(directory);
    return true;
}

bool space_has_slack(int directory, space_measure measure) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    return !measure(directory, &free_bytes, &total_bytes) ||
           (free_bytes >= limits_of(total_bytes).slack && count_free_inodes(directory, 0) >= INODES_SLACK);
}
