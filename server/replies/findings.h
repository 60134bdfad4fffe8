/* Prints the response of GET /v1/doctor for `raftd doctor` and `raftctl doctor`. */
#ifndef RAFTD_FINDINGS_H
#define RAFTD_FINDINGS_H

#include "server/replies/response_json.h"

/* Prints each finding with its evidence and remedy, unless `out` is NULL. Returns false, and prints nothing, if `response`
 * is not a response of /v1/doctor. */
bool findings_show(const cJSON *response, FILE *out, bool *out_healthy);

#endif
