/* Checks that a running node could start again: every file that a start needs must exist, with all the bytes that the node
 * wrote. Each owner checks its own files and repairs them from memory: first the store, between two writes, and then the
 * markers and the snapshots, on the short disk lane. All functions run on the reactor's thread, and touch no file once the
 * node serves. */
#ifndef RAFTD_START_FILES_H
#define RAFTD_START_FILES_H

#include "server/node/node.h"

struct start_files;

/* Borrows all arguments. */
struct start_files *start_files_create(struct node *node, struct storage *storage, struct snapshot_directory *snapshots,
                                       struct disk_threads *disk, const struct diagnostics *diagnostics);
/* The disk threads must have ended. Does nothing for NULL. */
void start_files_destroy(struct start_files *files);

/* Begins a check if one is due. */
void start_files_turn(struct start_files *files, uint64_t now_ms);
/* Returns when the next check is due, or UINT64_MAX during one. */
uint64_t start_files_deadline_ms(const struct start_files *files);
/* Runs a last check before a stop. Returns true once it and its repairs have ended. Call it between turns until then. */
bool start_files_finish(struct start_files *files);

#endif
