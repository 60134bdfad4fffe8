/* Replaces the files of a LevelDB that is open, but would not open again. It can still read what it has in memory, and
 * deleted tables that it has mapped. */
#ifndef RAFTD_SALVAGE_H
#define RAFTD_SALVAGE_H

#include "storage/leveldb/internals/database.h"
#include "storage/leveldb/internals/database_files.h"

/* Copies all records to a new LevelDB in a subdirectory, and verifies it against `state`. After an error, which has its
 * message in `files`, nothing has changed. After a success, a start would use the copy, so the caller must close
 * `database` before the next write. Runs on the thread that writes. */
enum storage_error salvage_copy(const struct database *database, const struct database_files *files,
                                const struct storage_state *state);

/* Returns true if the data directory with this descriptor may have a copy that salvage_install would use. */
bool salvage_is_pending(int directory);

/* Replaces the files of the closed LevelDB with that copy. Resumes after a crash or an error. Does nothing
 * unless salvage_copy has succeeded. */
enum storage_error salvage_install(const struct directory *directory, struct storage_message *out_message);

/* Removes what is left of a copy. Call it only once LevelDB has opened without it. */
void salvage_remove_copy(const struct directory *directory);

#endif
