/* Finds the command or option that a user probably meant: its name in etcdctl or Consul, or a near spelling. */
#ifndef RAFTCTL_SUGGESTION_H
#define RAFTCTL_SUGGESTION_H

#include <stddef.h>

/* Returns the command to type instead of `word`, or NULL. */
const char *suggestion_for_command(const char *word, const char *const *names, size_t count);
/* Returns the one of `names` to type instead of `word`, or NULL. `word` has its dashes, and perhaps a value. */
const char *suggestion_for_option(const char *word, const char *const *names, size_t count);

#endif
