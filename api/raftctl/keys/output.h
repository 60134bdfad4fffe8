/* Prints keys and values on standard output. */
#ifndef RAFTCTL_OUTPUT_H
#define RAFTCTL_OUTPUT_H

#include "api/raftctl/formats/entry.h"

enum { OUTPUT_NAME_SIZE = 256 };

/* Formats a key for a message: escaped as by output_print_key, and shortened if it is long. Returns `out_name`. */
const char *output_format_name(struct json_span key, char out_name[OUTPUT_NAME_SIZE]);

/* Prints a key as one line. Control characters and bytes that are not UTF-8 become \xNN. */
void output_print_key(struct json_span key);
/* Prints the bytes of the value, and a line end. */
void output_print_value(const struct entry *entry);
/* Prints the entry as a line of JSON. `event` may be NULL. */
void output_print_json(const char *event, const struct entry *entry);

#endif
