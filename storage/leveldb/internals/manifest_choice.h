/* Chooses the valid MANIFEST after a power failure.
 *
 * When LevelDB opens, it writes and syncs a new MANIFEST, and renames CURRENT to point to it. It then removes the old
 * MANIFEST, and the logs and tables that only that one needs. The file system decides in which order these names reach the
 * disk, and the store gets no write until all have (new_names in file.h). So if a MANIFEST is newer than that of CURRENT
 * and has all its files, it is equivalent to the old one, or is all that is left. It is chosen, and CURRENT is corrected.
 * If it lacks a file, it was still being written. It is removed, because LevelDB would leave it there and reuse the numbers
 * of its files.
 *
 * Each record of a MANIFEST is on disk before the next is begun, and before the files that it makes obsolete are removed.
 * So only the last record can be torn, or refer to a table whose name is not on disk. It is then cut off. */
#ifndef RAFTD_MANIFEST_CHOICE_H
#define RAFTD_MANIFEST_CHOICE_H

#include "storage/leveldb/internals/database_files.h"
#include "storage/leveldb/internals/manifest.h"

/* Returns its contents and its name. The caller frees the contents, unless there is an error. */
enum storage_error manifest_choose(const struct database_files *files, struct manifest *out_manifest,
                                   char out_name[DATABASE_FILES_NAME_MAX]);

/* Returns true if CURRENT, its MANIFEST and all files that this names exist. Changes nothing, so LevelDB may be open. */
bool manifest_is_complete(const struct database_files *files);

/* Returns STORAGE_DAMAGED and a name if a start would certainly miss one of these files, or STORAGE_FAILED if that cannot
 * be decided now. LevelDB may be open. */
enum storage_error manifest_find_missing(const struct database_files *files, char out_name[DATABASE_FILES_NAME_MAX]);

#endif
