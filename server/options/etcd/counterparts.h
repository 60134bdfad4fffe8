/* What the user writes in etcd's mode instead of each flag of raftd. */
#ifndef RAFTD_OPTIONS_ETCD_COUNTERPARTS_H
#define RAFTD_OPTIONS_ETCD_COUNTERPARTS_H

#include "server/base/command_line.h"

/* Formats the flag of etcd, or else the variable, that stands for the flag of raftd whose name is the `size` bytes at
 * `name`. Returns false if raftd has no such flag, or it has no meaning here. */
bool etcd_counterpart_find(const char *name, size_t size, char out[COMMAND_LINE_VARIABLE_SIZE]);

/* Replaces the flags of raftd in a message with their counterparts, as far as `capacity` allows. */
void etcd_counterparts_substitute(char *message, size_t capacity);

/* Returns true if the line NAME=value sets a variable of raftd that places a node in its cluster. That is up to etcd's
 * options and their defaults. */
bool etcd_counterpart_overrides(const char *line);

#endif
