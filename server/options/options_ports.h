/* Validates and frees the settings of separate ports (struct options_ports). */
#ifndef RAFTD_OPTIONS_PORTS_H
#define RAFTD_OPTIONS_PORTS_H

#include "server/options/options.h"

/* Returns false if the settings contradict each other. The message uses the names of etcd's flags. */
bool options_ports_check(const struct options *options, struct options_message *out_message);

void options_ports_clear(struct options_ports *ports);

#endif
