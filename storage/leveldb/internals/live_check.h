/* Finds missing and truncated files of an open LevelDB, which itself notices neither. */
#ifndef RAFTD_LIVE_CHECK_H
#define RAFTD_LIVE_CHECK_H

#include "storage/leveldb/internals/database.h"
#include "storage/leveldb/internals/database_files.h"

/* Returns STORAGE_DAMAGED and the name of a file if LevelDB would not open again with all its records. Returns
 * STORAGE_FAILED if that cannot be decided now. Changes no file, and blocks writes. */
enum storage_error live_check_run(struct database *database, const struct database_files *files,
                                  char out_name[DATABASE_FILES_NAME_MAX]);

/* Returns true and its name if a table is shorter than LevelDB wrote it. Reading such a table may raise SIGBUS. */
bool live_check_find_short_table(const struct database *database, int directory, char out_name[DATABASE_FILES_NAME_MAX]);

#endif
