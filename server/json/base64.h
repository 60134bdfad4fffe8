/* Base64 for keys and values in JSON: the standard alphabet, with padding. The decoder accepts the same input and reports
 * the same error offsets as Go's encoding/base64, which etcd uses. In particular, it skips line breaks. */
#ifndef RAFTD_JSON_BASE64_H
#define RAFTD_JSON_BASE64_H

#include "server/json/json.h"

/* Decodes `text` into `out`, which must hold 6 bits for each byte before the padding. Returns false if the text is invalid,
 * with the offset of the offending byte in `*out_error_offset`. */
bool base64_decode(struct json_span text, char *out, size_t *out_size, size_t *out_error_offset);

/* Writes the bytes as a JSON string in base64. */
void base64_write(struct json_writer *writer, struct json_span bytes);

#endif
