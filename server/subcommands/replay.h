/* `raftd replay`: applies a node's committed entries to an earlier state, and prints the commands or writes a backup.
 *
 * It reads a copy of the store (storage/leveldb/store_copy.h). The node's applier and snapshot writer do the work, on a
 * `struct node` that has neither a consensus core nor any of its parts. */
#ifndef RAFTD_REPLAY_H
#define RAFTD_REPLAY_H

#include "server/options/options.h"

#define REPLAY_ALL UINT64_MAX

/* The strings are borrowed from the arguments or the environment. */
struct replay_request {
    const char *data_dir;
    const char *machine; /* NULL: the one that the data directory names. */
    const char *from;    /* NULL: the replay starts from the data directory alone. */
    const char *output;  /* NULL: the commands are printed. */
    raft_index until;    /* The last entry to apply, or REPLAY_ALL. */
};

/* Parses the arguments after `replay`. */
enum options_end replay_read(const char *const *arguments, const char *const *environment,
                             struct replay_request *out_request, struct options_message *out_message);

/* Returns false after printing the cause on standard error. SIGPIPE must be ignored, and no other thread may run. */
bool replay_run(const struct replay_request *request);

#endif
