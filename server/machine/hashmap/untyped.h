/* Untyped text, as from a command line or a .env file, takes the type of the value that it replaces. Otherwise `false`
 * would turn a Boolean into a string, which most languages take for true. */
#ifndef RAFTD_MACHINE_HASHMAP_UNTYPED_H
#define RAFTD_MACHINE_HASHMAP_UNTYPED_H

#include "server/machine/operation.h"

/* Returns the type of a scanned value. Both Booleans have JSON_TRUE. */
enum json_type untyped_classify(struct json_span value);

/* Scans `text` for a JSON value that a key can hold, after any byte order mark. Returns its type like untyped_classify, or
 * JSON_STRING if there is none. */
enum json_type untyped_parse(struct json_span text, struct json_span *out_value);

/* Returns the error for text that cannot replace a value of this type, which is not JSON_STRING. */
const char *untyped_describe_mismatch(enum json_type type);

#endif
