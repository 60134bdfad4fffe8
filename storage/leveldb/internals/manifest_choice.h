/* Which MANIFEST counts, after a loss of power.
 *
 * When it opens, LevelDB writes a new MANIFEST, syncs it, renames CURRENT to name it and removes the logs, the tables and
 * the MANIFEST that only the old one needs. It leaves the order in which these names reach the disk to the file system, and
 * nobody writes to the store before they have (new_names in file.h). So whenever a MANIFEST newer than that of CURRENT is
 * there with all its files, it says the same as the old one did, or all that is left: it is taken, and CURRENT put right.
 * One that lacks some was being written: it is removed, because LevelDB would leave it there and use the numbers of its
 * files again.
 *
 * Each record of a MANIFEST is on disk before the next is begun, and what it makes needless is removed after that. So at
 * most the last record is torn, or there without the name of a table that it speaks of: then it is cut off. */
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
