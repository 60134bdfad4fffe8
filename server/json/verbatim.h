/* Keeps the line breaks of a JSON value in a format that has one object a line. There, json_write_value_one_line turns
 * them into spaces, so the object also has the exact text of the value as a string, in a further member. */
#ifndef RAFTD_JSON_VERBATIM_H
#define RAFTD_JSON_VERBATIM_H

#include "server/json/json.h"

/* Writes that member into an open object, if `value` has a line break. */
void verbatim_write(struct json_writer *writer, const char *name, struct json_span value);

/* Returns true if `text` is valid JSON that becomes `value` on one line. It does not after an edit of the value. */
bool verbatim_matches(struct json_span text, struct json_span value);

#endif
