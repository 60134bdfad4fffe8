/* Reads a key or a prefix, and then follows it through any outage, for `exec` and `get --to`.
 *
 * A state is a tree that maps each key to its value as bytes. It is always that of one log index, and no state is older
 * than the one before, unless the cluster was restored. Under a prefix, line breaks between JSON tokens become spaces. */
#ifndef RAFTCTL_KEYS_FOLLOW_H
#define RAFTCTL_KEYS_FOLLOW_H

#include "api/raftctl/ctl.h"
#include "server/machine/btree/cow_tree.h"

#include <signal.h>

/* The signal that the process gets for each new state. The caller of follow_start blocks it, and waits for it. */
constexpr int FOLLOW_SIGNAL = SIGALRM;

struct follow_scope {
    const char *key; /* Borrowed for the life of the process. */
    bool is_prefix;
};

/* Reads the first state. With --consistency stale, any node's state serves if no majority responds, which sets
 * `*out_is_stale`. Returns an exit code, and prints the cause of a failure. A state without keys is a failure. Destroys the
 * client of `ctl`, so that no program inherits its connection. */
int follow_read(struct ctl *ctl, struct follow_scope scope, struct cow_tree *out_state, bool *out_is_stale);

/* Starts a thread that follows the keys until the process ends, and logs the start and the end of each outage. Returns NULL
 * after printing the cause. The thread has connections of its own, and begins with the nodes that follow_read knew. */
struct follow *follow_start(const struct ctl *ctl, struct follow_scope scope);

/* Replaces `state` with a copy of the newest one, if that differs. Logs the keys that are gone. Returns true if it has
 * replaced the state. */
bool follow_update(struct follow *follow, struct cow_tree *state);

/* Returns a pair of `state` that `other` lacks, or has with another value. Returns NULL if there is none. */
const struct pair *follow_find_difference(const struct cow_tree *state, const struct cow_tree *other);

#endif
