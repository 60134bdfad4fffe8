/* GET /v1/events: what happened to this node in the last day, and how it fared. */
#ifndef RAFTD_API_EVENTS_H
#define RAFTD_API_EVENTS_H

#include "api/http/internal.h"

#include "server/json/json.h"

struct request;

/* {"id","events":[{"age_ms","kind","term","subject"}],"samples":{},"hour":{},"day":{}}, oldest first. */
void events_write(const struct api *api, struct json_writer *writer);
void events_handle(struct request *request);

#endif
