/* The start of the process in etcd's mode, up to the point where the node runs. */
#ifndef RAFTD_OPTIONS_ETCD_STARTUP_H
#define RAFTD_OPTIONS_ETCD_STARTUP_H

#include "server/options/options.h"

/* Returns the arguments for etcd if the program is named `etcd` or its first argument is `etcd`, or else NULL. `argv` is
 * that of main. */
const char *const *etcd_startup_find_arguments(const char *const *argv);

/* Reads the options, redirects standard error as they specify, and logs what it ignores. Returns true if the node should
 * run; the caller then clears `out_options`. Otherwise it has printed the help, the version or an error, and sets etcd's
 * exit code. `etcd_version` is the version that clients see. */
bool etcd_startup_prepare(const char *const *arguments, const char *const *environment, const char *etcd_version,
                          struct options *out_options, int *out_exit_code);

#endif
