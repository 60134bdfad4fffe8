/* Indented JSON, for the parameter `pretty`. */
#ifndef RAFTD_API_INDENT_H
#define RAFTD_API_INDENT_H

#include "server/json/json.h"

/* Rewrites the writer's JSON value with one member or element on each line. Numbers and strings keep their bytes. */
void indent_json(struct json_writer *writer);

#endif
