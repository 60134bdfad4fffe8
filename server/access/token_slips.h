/* Recognizes a token that stands in the wrong place of a token file. Any text is a valid token, so these are guesses. */
#ifndef RAFTD_TOKEN_SLIPS_H
#define RAFTD_TOKEN_SLIPS_H

#include <stdbool.h>
#include <stddef.h>

/* Returns true if the word contains what `openssl rand -hex 16` prints. */
bool token_slips_is_generated(const char *word, size_t size);

/* Returns true if the word resembles any random secret, such as hexadecimal digits, base64 or a UUID. */
bool token_slips_is_random(const char *word, size_t size);

/* Returns true for a role, and for a word that runs into one: "write", "shopwrite", "shopread:a/". */
bool token_slips_ends_in_role(const char *word, size_t size);

/* Returns true if a line seems to begin within the word and to continue with the next, as after appending to a file without
 * a final line end: "shopwrite TOKEN", "shopcertificate read". */
bool token_slips_joins_lines(const char *word, size_t size, const char *next, size_t next_size);

#endif
