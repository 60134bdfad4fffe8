/* Collects the values of etcd's flags, with etcd's precedence: a configuration file replaces everything else, and a flag
 * together with its variable is an error. */
#ifndef RAFTD_OPTIONS_ETCD_SOURCES_H
#define RAFTD_OPTIONS_ETCD_SOURCES_H

#include "server/options/etcd/settings.h"

enum etcd_result {
    ETCD_RUN,
    ETCD_HELP,
    ETCD_VERSION,
    ETCD_WRONG_FLAG,   /* An unknown flag, or a flag's value that is malformed. etcd exits with 2. */
    ETCD_WRONG_SETTING /* Any other error. etcd exits with 1. */
};

/* Fills the zeroed `settings`. Both lists end with NULL. Errors are described in `settings->error`. */
enum etcd_result etcd_sources_read(const char *const *arguments, const char *const *environment,
                                   struct etcd_settings *settings);

#endif
