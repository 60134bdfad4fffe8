/* Translates etcd's flags, ETCD_* variables and configuration file into raftd's options (docs/etcd-options.md). Only the
 * program links this module, so libraftd does not need libyaml. */
#ifndef RAFTD_OPTIONS_ETCD_OPTIONS_H
#define RAFTD_OPTIONS_ETCD_OPTIONS_H

#include "server/options/etcd/sources.h"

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

#endif
