/* Checks the server of a new TLS connection to another node. libcurl has only verified that an authority issued its
 * certificate for the host in the URL, and any program on that host may have such a certificate. */
#ifndef RAFTD_SERVER_CHECK_H
#define RAFTD_SERVER_CHECK_H

#include "server/access/tls.h"

#include <curl/curl.h>

/* Sets the options of a new handle that server_check needs. */
CURLcode server_check_prepare(CURL *handle);

/* Returns NULL if the server may get requests, and otherwise the reason, a literal. `handle` has just connected to `url`.
 * Where certificates name nodes, the server's must name `id`, or any node if `id` is 0. */
const char *server_check(CURL *handle, const struct tls_files *files, const char *url, uint64_t id);

#endif
