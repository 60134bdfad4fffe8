/* Indented JSON, for the parameter `pretty`. */
#ifndef RAFTD_API_INDENT_H
#define RAFTD_API_INDENT_H

#include "server/json/json.h"

/* Rewrites the writer's JSON value with one member or element on each line. Numbers and strings keep their bytes, and so
 * does each member named "value", which holds a key's value as it was stored. Changes nothing if the text would grow by
 * more than 1 MiB: a deeply nested result could otherwise take a hundred times its size. */
void indent_json(struct json_writer *writer);

#endif
