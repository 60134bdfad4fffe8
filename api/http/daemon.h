/* A daemon of libmicrohttpd, and the callbacks through which it passes connections and requests on. */
#ifndef RAFTD_API_HTTP_DAEMON_H
#define RAFTD_API_HTTP_DAEMON_H

#include "api/http/connections.h"

#include <microhttpd.h>

/* Either all connections of a daemon have TLS, or none. */
enum daemon_kind { DAEMON_PLAIN, DAEMON_SECURED, DAEMON_KINDS };

/* Starts a daemon for at most `limit` connections. Returns NULL on an error. */
struct MHD_Daemon *daemon_start(struct connections *connections, enum daemon_kind kind, unsigned limit);

#endif
