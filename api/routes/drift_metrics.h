/* The leader's metrics of configuration drift (drift.h).
 *
 * Prometheus cannot compare the members itself, because the digest of their tokens is a secret. So each scrape of the
 * leader starts a survey of the members, and the next scrape gets the result. A scrape thus never waits for another node,
 * and a cluster that is not scraped sends nothing. */
#ifndef RAFTD_API_DRIFT_METRICS_H
#define RAFTD_API_DRIFT_METRICS_H

#include "api/http/internal.h"
#include "api/metrics/exposition.h"

/* Writes the result of the last survey, and starts the next. Does nothing unless the node leads and has a token file. */
void drift_metrics_write(struct api *api, const struct node_status *status, struct exposition *text);

/* Cancels a survey in progress, and frees the state. Accepts NULL. */
void drift_metrics_destroy(struct drift_metrics *metrics);

#endif
