/* Recognizes a token that stands in the wrong place of a token file. Any text is a valid token, so these are guesses. */
#ifndef RAFTD_TOKEN_SLIPS_H
#define RAFTD_TOKEN_SLIPS_H

#include <stdbool.h>
#include <stddef.h>

/* Returns true if the word resembles a generated secret, such as hexadecimal digits, base64 or a UUID. */
bool token_slips_is_random(const char *word, size_t size);

/* Returns true if the word seems to join two lines, as appending to a file without a final line end does: "shopwrite".
 * `next_size` is the size of the following word, which would be the token. */
bool token_slips_joins_lines(const char *word, size_t size, size_t next_size);

#endif
