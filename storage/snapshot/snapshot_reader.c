/* Reading a snapshot file that was checked. */
#include "storage/snapshot/snapshot_directory.h"

#include "storage/bytes.h"
#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/start_progress.h"
#include "storage/snapshot/snapshot_envelope.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The read position in a section. */
struct cursor {
    uint64_t frame; /* Where the bytes of the current frame begin. */
    uint32_t size;  /* The size of the current frame; 0 before the first. */
    uint32_t at;    /* The bytes of it that were read. */
    uint64_t next;  /* Where the next frame begins. */
    bool has_ended;
};

struct snapshot_file {
    struct snapshot_blob *blob;
    struct snapshot_layout layout;
    struct cursor cursors[SNAPSHOT_SECTION_COUNT];
    uint64_t buffered; /* Which frame is in the buffer; 0: none. */
    char buffer[SNAPSHOT_FORMAT_FRAME_MAX];
};

/* Checks the blob, and takes ownership of it. `blob` is NULL if it could not be opened, and errno then has the reason. */
static enum storage_error open_blob(struct snapshot_blob *blob, const char *name, const struct storage_snapshot *expected,
                                    enum snapshot_versions versions, struct snapshot_file **out_file,
                                    struct storage_message *out_message) {
    if (blob == NULL) {
        return errno == ENOENT ? failure_tell(out_message, STORAGE_DAMAGED, "the snapshot %.200s " FAILURE_MISSING, name)
                               : failure_tell(out_message, STORAGE_FAILED, "cannot open the snapshot %.200s: %s", name,
                                              strerror(errno));
    }
    struct snapshot_layout layout;
    enum storage_error error = snapshot_check(blob, name, expected, versions, &layout, out_message);
    if (error != STORAGE_OK) {
        blob->operations->close_blob(blob);
        return error;
    }
    struct snapshot_file *file = memory_zalloc(sizeof *file);
    file->blob = blob;
    file->layout = layout;
    for (int i = 0; i < SNAPSHOT_SECTION_COUNT; i++) {
        file->cursors[i].next = layout.sections[i];
    }
    start_progress_begin("loading the snapshot", blob->size, 0, blob->size);
    *out_file = file;
    return STORAGE_OK;
}

enum storage_error snapshot_file_open(struct snapshot_directory *directory, const struct storage_snapshot *snapshot,
                                      struct snapshot_file **out_file, struct storage_message *out_message) {
    char name[SNAPSHOT_NAME_SIZE];
    snapshot_name_whole(snapshot, name);
    struct snapshot_blob *blob = directory->medium->operations->open(directory->medium, name, false);
    return open_blob(blob, name, snapshot, SNAPSHOT_KNOWN_VERSION, out_file, out_message);
}

enum storage_error snapshot_file_open_copy(const char *original, const char *copy, const struct storage_snapshot *snapshot,
                                           struct snapshot_file **out_file, struct storage_message *out_message) {
    char name[SNAPSHOT_NAME_SIZE];
    char path[PATH_MAX];
    struct stat status;
    snapshot_name_whole(snapshot, name);
    snprintf(path, sizeof path, "%s/" DIRECTORY_SNAPSHOTS "/%s", original, name);
    struct snapshot_blob *blob = NULL;
    if (lstat(path, &status) == 0 && S_ISLNK(status.st_mode)) {
        errno = ELOOP; /* snapshot_file_open follows no link. */
    } else {
        snprintf(path, sizeof path, "%s/" DIRECTORY_SNAPSHOTS "/%s", copy, name);
        blob = snapshot_files_open_path(path);
    }
    return open_blob(blob, name, snapshot, SNAPSHOT_KNOWN_VERSION, out_file, out_message);
}

/* Of one that etcdctl has saved, only the file in it counts. */
static struct snapshot_blob *unwrap(struct snapshot_blob *blob) {
    char end[SNAPSHOT_ENVELOPE_END];
    uint64_t at = blob != NULL ? snapshot_envelope_find(blob->size) : 0;
    if (at > 0 && blob->operations->read(blob, at, end, sizeof end)) {
        blob->size = snapshot_envelope_read(end, blob->size);
    }
    return blob;
}

static enum storage_error open_backup(const char *path, enum snapshot_versions versions, struct snapshot_file **out_file,
                                      struct storage_message *out_message) {
    return open_blob(unwrap(snapshot_files_open_path(path)), path, nullptr, versions, out_file, out_message);
}

enum storage_error snapshot_file_open_path(const char *path, struct snapshot_file **out_file,
                                           struct storage_snapshot *out_snapshot, struct storage_message *out_message) {
    enum storage_error error = open_backup(path, SNAPSHOT_KNOWN_VERSION, out_file, out_message);
    if (error == STORAGE_OK) {
        *out_snapshot = (*out_file)->layout.snapshot;
    }
    return error;
}

enum storage_error snapshot_file_open_any_version(const char *path, struct snapshot_file **out_file,
                                                  struct storage_message *out_message) {
    return open_backup(path, SNAPSHOT_ANY_VERSION, out_file, out_message);
}

void snapshot_file_close(struct snapshot_file *file) {
    if (file != NULL) {
        file->blob->operations->close_blob(file->blob);
        free(file);
    }
}

const struct snapshot_head *snapshot_file_head(const struct snapshot_file *file) {
    return &file->layout.head;
}

static void read_or_end(struct snapshot_file *file, uint64_t offset, void *bytes, size_t size) {
    if (!file->blob->operations->read(file->blob, offset, bytes, size)) {
        fatal_message_print("raftd: reading a snapshot failed after it was checked: %s\n", strerror(errno));
        abort();
    }
}

/* Goes to the next frame; false at the end of the section. */
static bool next_frame(struct snapshot_file *file, enum snapshot_section section) {
    struct cursor *cursor = &file->cursors[section];
    if (cursor->has_ended) {
        return false;
    }
    char head[SNAPSHOT_FORMAT_FRAME_HEAD];
    start_progress_advance(cursor->next);
    read_or_end(file, cursor->next, head, sizeof head);
    uint32_t size = bytes_get_u32(head);
    uint32_t skipped = cursor->size == 0 ? snapshot_format_level_size(&file->layout.head, section) : 0;
    if (size > SNAPSHOT_FORMAT_FRAME_MAX || size < skipped) {
        fatal_message_print("raftd: a snapshot changed after it was checked\n");
        abort();
    }
    *cursor = (struct cursor){
        .frame = cursor->next + SNAPSHOT_FORMAT_FRAME_HEAD, .size = size, .at = skipped, .has_ended = size == 0};
    cursor->next = cursor->frame + size;
    return size > 0;
}

static void buffer_frame(struct snapshot_file *file, const struct cursor *cursor) {
    if (file->buffered != cursor->frame) {
        read_or_end(file, cursor->frame, file->buffer, cursor->size);
        file->buffered = cursor->frame;
    }
}

size_t snapshot_file_read(struct snapshot_file *file, enum snapshot_section section, void *bytes, size_t capacity) {
    assert(section < SNAPSHOT_SECTION_COUNT);
    struct cursor *cursor = &file->cursors[section];
    char *to = bytes;
    size_t filled = 0;
    while (filled < capacity && (cursor->at < cursor->size || next_frame(file, section))) {
        size_t here = cursor->size - cursor->at;
        here = capacity - filled < here ? capacity - filled : here;
        if (here == cursor->size) { /* A whole frame needs no buffer. */
            read_or_end(file, cursor->frame, to + filled, here);
        } else {
            buffer_frame(file, cursor);
            memcpy(to + filled, file->buffer + cursor->at, here);
        }
        cursor->at += (uint32_t)here;
        filled += here;
    }
    return filled;
}

uint64_t snapshot_file_section_size(const struct snapshot_file *file, enum snapshot_section section) {
    return file->layout.sizes[section] - snapshot_format_level_size(&file->layout.head, section);
}

bool snapshot_file_read_at(struct snapshot_file *file, enum snapshot_section section, uint64_t offset, void *bytes,
                           size_t size) {
    offset += snapshot_format_level_size(&file->layout.head, section);
    assert(offset <= file->layout.sizes[section] && size <= file->layout.sizes[section] - offset);
    bool ok = !file->layout.has_short_frames;
    for (char *to = bytes; ok && size > 0;) {
        uint64_t headers = (offset / SNAPSHOT_FORMAT_FRAME_MAX + 1) * SNAPSHOT_FORMAT_FRAME_HEAD;
        size_t step = SNAPSHOT_FORMAT_FRAME_MAX - (size_t)(offset % SNAPSHOT_FORMAT_FRAME_MAX);
        step = size < step ? size : step;
        ok = file->blob->operations->read(file->blob, file->layout.sections[section] + headers + offset, to, step);
        to += step;
        offset += step;
        size -= step;
    }
    return ok;
}

bool snapshot_file_raw(struct snapshot_file *file, uint64_t offset, void *bytes, size_t size) {
    assert(offset <= file->blob->size && size <= file->blob->size - offset);
    return file->blob->operations->read(file->blob, offset, bytes, size);
}
