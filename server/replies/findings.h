/* Prints the response of GET /v1/doctor for `raftd doctor` and `raftctl doctor`. */
#ifndef RAFTD_FINDINGS_H
#define RAFTD_FINDINGS_H

#include "server/replies/response_json.h"

enum findings_form {
    FINDINGS_SHORT,    /* For a terminal: the causes, and each cure as a list of steps. */
    FINDINGS_EVIDENCE, /* For a terminal, with the evidence. */
    FINDINGS_FULL      /* For scripts too, so its layout never changes: each cure is one line. */
};

/* Returns the path to request. With --json, the response is printed unchanged, so it has no steps. */
const char *findings_choose_path(bool wants_json);
/* Returns the full form unless `out` is a terminal. */
enum findings_form findings_choose_form(FILE *out, bool wants_evidence);
/* Prints the findings, unless `out` is NULL. Returns false, and prints nothing, if `response` is not a response of
 * /v1/doctor. */
bool findings_show(const cJSON *response, enum findings_form form, FILE *out, bool *out_healthy);

#endif
