/* Frees the space of deleted entries without LevelDB's manual compaction, which can crash (storage/leveldb/README.md). */
#ifndef RAFTD_RECLAIM_H
#define RAFTD_RECLAIM_H

#include "storage/leveldb/database.h"

/* Makes LevelDB merge the tables that hold entries up to `base`, which the caller has deleted. Runs concurrently with
 * writes. Returns false if the caller should try again later: a read or write has failed, less than the entry reserve is
 * free on the file system of `directory` (-1: not checked), or LevelDB has not finished within five seconds. */
bool reclaim_space(struct database *database, int directory, raft_index base);

#endif
