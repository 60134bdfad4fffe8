/* What the parts of snapshot_file.h share: the directory, names of files, and the check of a whole file. */
#ifndef RAFTD_SNAPSHOT_DIRECTORY_H
#define RAFTD_SNAPSHOT_DIRECTORY_H

#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/snapshot_medium.h"

#include <stdatomic.h>

struct snapshot_directory {
    struct snapshot_medium *medium;
    atomic_uint next_writer;           /* Number of the next temporary file. */
    struct snapshot_blob *incoming;    /* Of the file being received; NULL when none is open. */
    struct storage_snapshot receiving; /* What it is. */
};

/* Returns a directory that owns `medium`. */
struct snapshot_directory *snapshot_directory_create(struct snapshot_medium *medium);
/* Like snapshot_directory_open, but removes no whole file. */
enum storage_error snapshot_directory_open_uncleaned(const char *storage_directory, const struct storage_snapshot *current,
                                                     struct snapshot_directory **out_directory,
                                                     struct storage_message *out_message);

/* INDEX-TERM-LENGTH-CRC.snapshot is whole, .incoming is being received, NUMBER.writing is being written.
 * INDEX-TERM-LENGTH-CRC.CRC.undo is the record of an undo. */
enum snapshot_name { SNAPSHOT_WHOLE, SNAPSHOT_INCOMING, SNAPSHOT_UNDO, SNAPSHOT_WRITING, SNAPSHOT_FOREIGN };

void snapshot_name_whole(const struct storage_snapshot *snapshot, char out_name[SNAPSHOT_NAME_SIZE]);
void snapshot_name_incoming(const struct storage_snapshot *snapshot, char out_name[SNAPSHOT_NAME_SIZE]);
void snapshot_name_writing(unsigned number, char out_name[SNAPSHOT_NAME_SIZE]);
/* `out_snapshot` is set for the first three. */
enum snapshot_name snapshot_name_parse(const char *name, struct storage_snapshot *out_snapshot);

/* Removes every file that `is_unwanted`; failures are ignored: what stays is removed another time. */
void snapshot_directory_remove(struct snapshot_directory *directory,
                               bool (*is_unwanted)(void *context, enum snapshot_name kind,
                                                   const struct storage_snapshot *snapshot),
                               void *context);

/* Records that a replay may begin at the older `start` while the store names `current`. A start of length 0 is the empty
 * state. Returns false with errno. */
bool snapshot_directory_record_undo(struct snapshot_directory *directory, const struct storage_snapshot *current,
                                    const struct storage_snapshot *start);
/* Finds the start that is recorded for `current`; the caller checks that the log still reaches it. Returns false, and
 * `current` as the start, if there is none. */
bool snapshot_directory_find_undo(struct snapshot_directory *directory, const struct storage_snapshot *current,
                                  struct storage_snapshot *out_start);

struct needed_snapshots {
    struct storage_snapshot current;
    struct storage_snapshot oldest;     /* The start of the undo, or else `current`. */
    struct storage_snapshot checkpoint; /* Needed only if it is newer than `oldest`. */
    struct storage_snapshot backup;
};

/* Removes all other whole files, and the records of other undos. */
void snapshot_directory_clean_except(struct snapshot_directory *directory, const struct needed_snapshots *needed);

enum snapshot_versions { SNAPSHOT_KNOWN_VERSION, SNAPSHOT_ANY_VERSION };

/* Reads every byte: head, frames, checksum, and that it is `expected` (NULL: whatever it is). `name` is for messages.
 * STORAGE_DAMAGED, STORAGE_UNUSABLE (whole, but of a newer version) or STORAGE_FAILED. */
enum storage_error snapshot_check(struct snapshot_blob *blob, const char *name, const struct storage_snapshot *expected,
                                  enum snapshot_versions versions, struct snapshot_layout *out_layout,
                                  struct storage_message *out_message);

/* Returns true if the file is certainly missing or truncated. Reads none of its bytes. */
bool snapshot_directory_has_lost(struct snapshot_directory *directory, const struct storage_snapshot *snapshot);
/* Returns true if the directory's path now leads to another device. The files stay in the directory that is open. */
bool snapshot_directory_is_covered(struct snapshot_directory *directory);

/* Like snapshot_file_open, in the data directory `copy`, which has links to the files of `original`. */
enum storage_error snapshot_file_open_copy(const char *original, const char *copy, const struct storage_snapshot *snapshot,
                                           struct snapshot_file **out_file, struct storage_message *out_message);

#endif
