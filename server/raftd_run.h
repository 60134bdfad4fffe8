/* A variant of raftd_run for the raftd program, which has no other use for signals. */
#ifndef RAFTD_RAFTD_RUN_H
#define RAFTD_RAFTD_RUN_H

#include "server/options/options.h"
#include "server/raftd.h"

#include <signal.h>

/* Runs a node and consumes `signals`: SIGTERM and SIGINT stop it, and SIGHUP reloads its certificates and tokens. Takes
 * ownership of the contents of `options`. */
enum raftd_end raftd_run_with(struct options *options, sigset_t signals, char *message, size_t message_size);

#endif
