/* Keys and values as JSON carries them: base64 of the standard alphabet, padded. What is taken and where it stops being
 * base64 is as in Go's encoding/base64, which etcd reads with: line breaks between the letters are passed over. */
#ifndef RAFTD_MACHINE_ETCD_BASE64_H
#define RAFTD_MACHINE_ETCD_BASE64_H

#include "server/json/json.h"

/* Decodes `text` into `out`, which has room for as many bytes as the text. False: `*out_fault` is the offset of the byte
 * that cannot stand there. */
bool base64_decode(struct json_span text, char *out, size_t *out_size, size_t *out_fault);

/* Writes the bytes as a string value. */
void base64_write(struct json_writer *writer, struct json_span bytes);

#endif
