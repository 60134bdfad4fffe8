/* Keys in JSON and in errors. A key may have any bytes. */
#ifndef RAFTD_API_KEY_TEXT_H
#define RAFTD_API_KEY_TEXT_H

#include "server/json/json.h"

enum { KEY_TEXT_QUOTED_SIZE = 92 /* Two keys and a sentence fit in the detail of a problem. */ };

/* Writes the member `name` if the key or value is UTF-8, and otherwise `name`_base64. */
void key_text_write(struct json_writer *writer, const char *name, struct json_span key);
/* Formats a key for an error: in quotes, with \xNN for bytes that are not printable UTF-8, and cut to fit. */
void key_text_quote(struct json_span key, char out_text[KEY_TEXT_QUOTED_SIZE]);

#endif
