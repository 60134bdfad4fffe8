/* A daemon of libmicrohttpd, and the callbacks through which it passes connections and requests on. */
#ifndef RAFTD_API_HTTP_DAEMON_H
#define RAFTD_API_HTTP_DAEMON_H

#include "api/http/connections.h"

#include <microhttpd.h>

/* Starts a daemon for at most `limit` connections, with TLS if `secured` is set. Returns NULL on an error. */
struct MHD_Daemon *daemon_start(struct connections *connections, bool secured, unsigned limit);

#endif
