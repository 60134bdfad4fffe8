/* The whole groups of base64 in the standard alphabet: three bytes as four letters, without padding or line breaks. */
#ifndef RAFTD_JSON_BASE64_GROUPS_H
#define RAFTD_JSON_BASE64_GROUPS_H

#include "server/json/json.h"

enum { BASE64_NO_LETTER = 127 };

extern const char base64_alphabet[];
/* The value of each letter, plus one; 0 for a byte that is not in the alphabet. */
extern const unsigned char base64_values[256];

/* Returns the six bits that a letter stands for, or BASE64_NO_LETTER. */
static inline unsigned base64_decode_letter(char letter) {
    return (base64_values[(unsigned char)letter] - 1U) & BASE64_NO_LETTER;
}

/* Encodes all whole groups of three bytes. Returns their number. */
size_t base64_encode_groups(struct json_span bytes, char *out);

/* Decodes the leading groups of four letters, up to the first group with any other byte. Returns their number. Writes
 * exactly three bytes for each. `out` may be `text.data`, or NULL to only validate. */
size_t base64_decode_groups(struct json_span text, char *out);

#endif
