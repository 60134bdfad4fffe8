/* What GET /v1/doctor answers, told to people: by `raftd doctor` and `raftctl doctor`. */
#ifndef RAFTD_FINDINGS_H
#define RAFTD_FINDINGS_H

#include "server/replies/response_json.h"

/* Tells each finding with its evidence and what to do (`out` NULL: nobody). False: that is not what /v1/doctor answers, and
 * nothing was told. */
bool findings_show(const cJSON *answer, FILE *out, bool *out_healthy);

#endif
