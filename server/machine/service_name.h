/* Messages about the name of a service. Its prefix (registry.h) is internal, and no value of --machine. */
#ifndef RAFTD_MACHINE_SERVICE_NAME_H
#define RAFTD_MACHINE_SERVICE_NAME_H

#include <stdbool.h>

struct service_name_text {
    char text[240];
};

/* Explains that a node runs the state machine `actual` instead of `expected`, and gives the cure. The text follows "belongs
 * to" or "runs", and calls the node `subject`. Returns false if the names are equal, or if neither is a service. */
bool service_name_explain_mismatch(const char *expected, const char *subject, const char *actual,
                                   struct service_name_text *out_text);

#endif
