/* The role of a token that is limited to prefixes, as the token file has it:
 *
 *     write:billing/,read:shared/,read:with%20space
 *
 * Any byte of a prefix may be percent-encoded. Spaces, commas, control characters and the percent sign must be. */
#ifndef RAFTD_TOKEN_PREFIXES_H
#define RAFTD_TOKEN_PREFIXES_H

#include "server/machine/prefixes.h"

/* Parses a list. Returns NULL if it is invalid, with the reason, a string literal, in `out_why`. */
struct prefixes *token_prefixes_parse(const char *text, size_t size, const char **out_why);
/* Returns true if a word that follows a list resembles a part of that list. */
bool token_prefixes_may_continue(const char *text, size_t size);
/* Returns true if a valid list seems to use patterns, quotes, variables or another separator than the comma, all of which
 * are taken literally. Percent-encoded bytes do not count. */
bool token_prefixes_look_mistyped(const char *text, size_t size);

/* Appends bytes to `writer` in the encoding of the token file, as printable ASCII that needs no escapes in JSON. */
void token_prefixes_encode(struct json_span bytes, struct json_writer *writer);
/* Appends the list to `writer` in the form that token_prefixes_parse reads. */
void token_prefixes_write(const struct prefixes *prefixes, struct json_writer *writer);

#endif
