/* Reads etcd's configuration file: a YAML map with the names of flags as keys, and two maps for TLS. */
#ifndef RAFTD_OPTIONS_ETCD_CONFIG_FILE_H
#define RAFTD_OPTIONS_ETCD_CONFIG_FILE_H

#include "server/options/etcd/settings.h"

/* Stores the file's values in `settings`, and notes unknown keys. Returns false with `settings->error`. */
bool etcd_config_file_read(const char *path, struct etcd_settings *settings);

#endif
