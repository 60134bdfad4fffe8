/* A variant of raftd_run for the raftd program, which has no other use for signals. */
#ifndef RAFTD_RAFTD_RUN_H
#define RAFTD_RAFTD_RUN_H

#include "server/raftd.h"

#include <signal.h>

/* Runs a node and consumes `signals`: SIGTERM and SIGINT stop it, and SIGHUP reloads its certificates and tokens. */
enum raftd_end raftd_run_with(const struct raftd_options *options, sigset_t signals, char *message, size_t message_size);

#endif
