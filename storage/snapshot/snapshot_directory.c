#include "storage/snapshot/snapshot_directory.h"

#include "storage/directory.h"
#include "storage/failure.h"

#include "server/base/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* -- Names -- */

static void put_name(const struct storage_snapshot *snapshot, const char *ending, char out_name[SNAPSHOT_NAME_SIZE]) {
    snprintf(out_name, SNAPSHOT_NAME_SIZE, "%" PRIu64 "-%" PRIu64 "-%" PRIu64 "-%08" PRIx32 ".%s", snapshot->id.index,
             snapshot->id.term, snapshot->length, snapshot->crc, ending);
}

void snapshot_name_whole(const struct storage_snapshot *snapshot, char out_name[SNAPSHOT_NAME_SIZE]) {
    put_name(snapshot, "snapshot", out_name);
}

void snapshot_name_incoming(const struct storage_snapshot *snapshot, char out_name[SNAPSHOT_NAME_SIZE]) {
    put_name(snapshot, "incoming", out_name);
}

void snapshot_name_writing(unsigned number, char out_name[SNAPSHOT_NAME_SIZE]) {
    snprintf(out_name, SNAPSHOT_NAME_SIZE, "%u.writing", number);
}

/* The checksum of the current snapshot ties the record to it, so the write that names another one also ends the undo. */
static void put_undo_name(const struct storage_snapshot *start, uint32_t current_crc, char out_name[SNAPSHOT_NAME_SIZE]) {
    char ending[sizeof "ffffffff.undo"];
    snprintf(ending, sizeof ending, "%08" PRIx32 ".undo", current_crc);
    put_name(start, ending, out_name);
}

static bool is_undo_name(const char *name, const struct storage_snapshot *start, uint32_t current_crc) {
    char expected[SNAPSHOT_NAME_SIZE];
    put_undo_name(start, current_crc, expected);
    return strcmp(name, expected) == 0;
}

enum snapshot_name snapshot_name_parse(const char *name, struct storage_snapshot *out_snapshot) {
    unsigned number = 0;
    struct storage_snapshot found = {.length = 0};
    char again[SNAPSHOT_NAME_SIZE];
    if (sscanf(name, "%10u.", &number) == 1) {
        snapshot_name_writing(number, again);
        if (strcmp(name, again) == 0) {
            return SNAPSHOT_WRITING;
        }
    }
    if (sscanf(name, "%20" SCNu64 "-%20" SCNu64 "-%20" SCNu64 "-%8" SCNx32, &found.id.index, &found.id.term, &found.length,
               &found.crc) != 4) {
        return SNAPSHOT_FOREIGN;
    }
    *out_snapshot = found;
    snapshot_name_whole(&found, again);
    if (strcmp(name, again) == 0) {
        return SNAPSHOT_WHOLE;
    }
    const char *dot = strchr(name, '.');
    if (dot != NULL && is_undo_name(name, &found, (uint32_t)strtoul(dot + 1, NULL, 16))) {
        return SNAPSHOT_UNDO;
    }
    snapshot_name_incoming(&found, again);
    return strcmp(name, again) == 0 ? SNAPSHOT_INCOMING : SNAPSHOT_FOREIGN;
}

bool snapshot_same(const struct storage_snapshot *a, const struct storage_snapshot *b) {
    return a->id.index == b->id.index && a->id.term == b->id.term && a->length == b->length && a->crc == b->crc;
}

/* -- The record of an undo -- */

bool snapshot_directory_record_undo(struct snapshot_directory *directory, const struct storage_snapshot *current,
                                    const struct storage_snapshot *start) {
    struct snapshot_medium *medium = directory->medium;
    char name[SNAPSHOT_NAME_SIZE];
    put_undo_name(start, current->crc, name);
    struct snapshot_blob *blob = medium->operations->create(medium, name);
    if (blob == NULL) {
        return false;
    }
    blob->operations->close_blob(blob);
    return medium->operations->sync_names(medium);
}

struct undo_search {
    const struct storage_snapshot *current;
    struct storage_snapshot start; /* The oldest one so far; at first `current`. */
};

static void on_undo_candidate(void *context, const char *name, uint64_t size) {
    struct undo_search *search = context;
    struct storage_snapshot start;
    (void)size;
    if (snapshot_name_parse(name, &start) == SNAPSHOT_UNDO && is_undo_name(name, &start, search->current->crc) &&
        start.id.index < search->start.id.index) {
        search->start = start;
    }
}

bool snapshot_directory_find_undo(struct snapshot_directory *directory, const struct storage_snapshot *current,
                                  struct storage_snapshot *out_start) {
    struct undo_search search = {.current = current, .start = *current};
    directory->medium->operations->for_each(directory->medium, on_undo_candidate, &search);
    *out_start = search.start;
    return search.start.id.index < current->id.index;
}

/* -- The directory -- */

struct removing {
    bool (*is_unwanted)(void *context, enum snapshot_name kind, const struct storage_snapshot *snapshot);
    void *context;
    char (*names)[SNAPSHOT_NAME_SIZE];
    size_t count;
    size_t capacity;
};

static void note_unwanted(void *context, const char *name, uint64_t size) {
    struct removing *removing = context;
    struct storage_snapshot snapshot = {.length = 0};
    (void)size;
    enum snapshot_name kind = snapshot_name_parse(name, &snapshot);
    if (kind == SNAPSHOT_FOREIGN || !removing->is_unwanted(removing->context, kind, &snapshot)) {
        return;
    }
    removing->names = memory_grow(removing->names, &removing->capacity, removing->count + 1, sizeof *removing->names);
    memcpy(removing->names[removing->count++], name, strlen(name) + 1);
}

void snapshot_directory_remove(struct snapshot_directory *directory,
                               bool (*is_unwanted)(void *context, enum snapshot_name kind,
                                                   const struct storage_snapshot *snapshot),
                               void *context) {
    struct removing removing = {.is_unwanted = is_unwanted, .context = context};
    struct snapshot_medium *medium = directory->medium;
    medium->operations->for_each(medium, note_unwanted, &removing);
    for (size_t i = 0; i < removing.count; i++) {
        medium->operations->remove(medium, removing.names[i]);
    }
    free(removing.names);
}

static bool is_superseded(void *context, enum snapshot_name kind, const struct storage_snapshot *snapshot) {
    const struct needed_snapshots *needed = context;
    const bool starts_undo = snapshot_same(snapshot, &needed->oldest) && snapshot->id.index < needed->current.id.index;
    if (kind != SNAPSHOT_WHOLE) {
        return kind == SNAPSHOT_UNDO && !starts_undo;
    }
    const bool is_checkpoint = snapshot_same(snapshot, &needed->checkpoint) && snapshot->id.index > needed->oldest.id.index;
    return !starts_undo && !is_checkpoint && !snapshot_same(snapshot, &needed->current) &&
           !snapshot_same(snapshot, &needed->backup);
}

/* At startup no writer is active, and a partly received snapshot is useful only if it is newer than the current one. */
static bool is_left_over(void *context, enum snapshot_name kind, const struct storage_snapshot *snapshot) {
    const struct needed_snapshots *needed = context;
    return kind == SNAPSHOT_WRITING || (kind == SNAPSHOT_INCOMING && snapshot->id.index <= needed->current.id.index);
}

struct snapshot_directory *snapshot_directory_create(struct snapshot_medium *medium) {
    struct snapshot_directory *directory = memory_zalloc(sizeof *directory);
    directory->medium = medium;
    atomic_init(&directory->next_writer, 1);
    return directory;
}

enum storage_error snapshot_directory_open_uncleaned(const char *storage_directory, const struct storage_snapshot *current,
                                                     struct snapshot_directory **out_directory,
                                                     struct storage_message *out_message) {
    struct snapshot_medium *medium = snapshot_files_open(storage_directory, DIRECTORY_SNAPSHOTS);
    if (medium == NULL) {
        return failure_tell(out_message, STORAGE_FAILED, "cannot use %.300s/" DIRECTORY_SNAPSHOTS ": %s", storage_directory,
                            strerror(errno));
    }
    struct needed_snapshots needed = {.current = *current};
    *out_directory = snapshot_directory_create(medium);
    snapshot_directory_remove(*out_directory, is_left_over, &needed);
    return STORAGE_OK;
}

enum storage_error snapshot_directory_open(const char *storage_directory, const struct storage_snapshot *keep,
                                           const struct storage_snapshot *checkpoint,
                                           struct snapshot_directory **out_directory, struct storage_message *out_message) {
    const enum storage_error error = snapshot_directory_open_uncleaned(storage_directory, keep, out_directory, out_message);
    if (error == STORAGE_OK) {
        snapshot_directory_clean(*out_directory, keep, checkpoint);
    }
    return error;
}

void snapshot_directory_close(struct snapshot_directory *directory) {
    if (directory == NULL) {
        return;
    }
    if (directory->incoming != NULL) {
        directory->incoming->operations->close_blob(directory->incoming);
    }
    directory->medium->operations->close(directory->medium);
    free(directory);
}

void snapshot_directory_clean(struct snapshot_directory *directory, const struct storage_snapshot *keep,
                              const struct storage_snapshot *checkpoint) {
    struct needed_snapshots needed = {.current = *keep};
    if (checkpoint != NULL) {
        needed.checkpoint = *checkpoint;
    }
    (void)snapshot_directory_find_undo(directory, keep, &needed.oldest);
    snapshot_directory_clean_except(directory, &needed);
}

void snapshot_directory_clean_except(struct snapshot_directory *directory, const struct needed_snapshots *needed) {
    struct needed_snapshots context = *needed;
    snapshot_directory_remove(directory, is_superseded, &context);
}

bool snapshot_directory_has_lost(struct snapshot_directory *directory, const struct storage_snapshot *snapshot) {
    struct snapshot_medium *medium = directory->medium;
    char name[SNAPSHOT_NAME_SIZE];
    snapshot_name_whole(snapshot, name);
    return medium->operations->has_lost != NULL && medium->operations->has_lost(medium, name, snapshot->length);
}

bool snapshot_directory_is_covered(struct snapshot_directory *directory) {
    struct snapshot_medium *medium = directory->medium;
    return medium->operations->is_covered != NULL && medium->operations->is_covered(medium);
}

static void add_size(void *context, const char *name, uint64_t size) {
    (void)name;
    *(uint64_t *)context += size;
}

uint64_t snapshot_directory_size_bytes(const struct snapshot_directory *directory) {
    uint64_t size_bytes = 0;
    directory->medium->operations->for_each(directory->medium, add_size, &size_bytes);
    return size_bytes;
}
