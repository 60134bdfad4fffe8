/* What our own nodes answered, read with cJSON: for `raftd doctor`, GET /v1/doctor and raftctl.
 *
 * Not for what clients send: cJSON lets through what is not JSON. Not for commands either, which stay byte for byte as they
 * came, nor for writing numbers: cJSON rounds them. server/json is for all of these.
 *
 * Every function takes what is missing or of another type (`object` NULL, too) for nothing said. */
#ifndef RAFTD_REPLIED_H
#define RAFTD_REPLIED_H

#include <cjson/cJSON.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* The object that an answer is; free it with cJSON_Delete. NULL: it is something else, or more than that. */
cJSON *replied_read(const char *body, size_t size);

/* A whole number up to 2^53-1, as ids and indexes are. False: there is none, and *out_number stays as it is. */
bool replied_number(const cJSON *object, const char *name, uint64_t *out_number);
bool replied_true(const cJSON *object, const char *name);
/* "" when there is none. Borrowed from `object`. */
const char *replied_text(const cJSON *object, const char *name);
/* NULL when there is none. Borrowed from `object`. */
const cJSON *replied_object(const cJSON *object, const char *name);
const cJSON *replied_array(const cJSON *object, const char *name);

/* Another's words on a terminal, which would obey control characters: they become blanks. */
void replied_print(const char *text, FILE *out);

#endif
