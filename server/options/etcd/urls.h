/* Translates etcd's lists of URLs: those to listen on, and those to advertise. */
#ifndef RAFTD_OPTIONS_ETCD_URLS_H
#define RAFTD_OPTIONS_ETCD_URLS_H

#include "server/options/etcd/settings.h"

/* Fills the listeners in `options->ports`, and the URLs in `options->member`. Returns false with `settings->error`. */
bool etcd_urls_translate(struct etcd_settings *settings, struct options *options);

#endif
