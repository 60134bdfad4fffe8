/* GET /v1/whoami: the name, role and prefixes of the request's token or certificate. */
#ifndef RAFTD_API_WHOAMI_H
#define RAFTD_API_WHOAMI_H

#include "api/http/request.h"

void whoami_handle(struct request *request);

#endif
