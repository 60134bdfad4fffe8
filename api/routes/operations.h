/* The counts of a service's operations (server/machine/service/operation_stats.h), in the forms of the API. */
#ifndef RAFTD_API_OPERATIONS_H
#define RAFTD_API_OPERATIONS_H

#include "api/http/internal.h"
#include "api/metrics/exposition.h"

/* These write nothing unless the node runs a service. */
void operations_write_status(const struct api *api, struct json_writer *writer);
void operations_write_metrics(const struct api *api, const struct node_status *status, struct exposition *text);

/* Writes the member "tracebacks". They quote code and users' data, so only `admin` may get them. */
void operations_write_tracebacks(const struct api *api, struct json_writer *writer);

#endif
