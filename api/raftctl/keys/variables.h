/* Turns the keys of a prefix into the environment of a program. */
#ifndef RAFTCTL_KEYS_VARIABLES_H
#define RAFTCTL_KEYS_VARIABLES_H

#include "server/machine/btree/cow_tree.h"

/* Returns this process's variables, overridden by the keys without their first `prefix_size` bytes. Returns NULL, and logs
 * the key, if one cannot be a variable of a program with these `arguments`. */
char **variables_create(const struct cow_tree *keys, size_t prefix_size, const char *const *arguments);
/* Frees the result of variables_create, which may be NULL. */
void variables_destroy(char **variables);

#endif
