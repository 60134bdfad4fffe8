/* Translates etcd's flags, ETCD_* variables and configuration file into raftd's options (docs/etcd-options.md). Only the
 * program links this module, so libraftd does not need libyaml. */
#ifndef RAFTD_OPTIONS_ETCD_OPTIONS_H
#define RAFTD_OPTIONS_ETCD_OPTIONS_H

#include "server/options/etcd/settings.h"
#include "server/options/options.h"

/* -- Translation -- */

struct etcd_options {
    struct options options;        /* Valid after ETCD_RUN. */
    char *log_output;              /* Owned. "stdout" or the path of a file; NULL: standard error. */
    struct etcd_settings settings; /* Has the notes for the log, and the error. */
};

/* `arguments` and `environment` end with NULL, and are borrowed for the call. Whatever the result is, the caller clears
 * `out_options`. */
enum etcd_result etcd_options_read(const char *const *arguments, const char *const *environment,
                                   struct etcd_options *out_options);
void etcd_options_clear(struct etcd_options *options);

/* -- The start -- */

/* The start of the process in etcd's mode, up to the point where the node runs. */

/* Returns the arguments for etcd if the program is named `etcd` or its first argument is `etcd`, or else NULL. `argv` is
 * that of main. */
const char *const *etcd_startup_find_arguments(const char *const *argv);

/* Reads the options, redirects standard error as they specify, and logs what it ignores. Returns true if the node should
 * run; the caller then clears `out_options`. Otherwise it has printed the help, the version or an error, and sets etcd's
 * exit code. `etcd_version` is the version that clients see. */
bool etcd_startup_prepare(const char *const *arguments, const char *const *environment, const char *etcd_version,
                          struct options *out_options, int *out_exit_code);

#endif
