#include "server/access/token_hash.h"

#include "server/base/fatal_message.h"
#include "server/base/text.h"

#include <gnutls/crypto.h>
#include <stdlib.h>

struct token_hash token_hash_compute(const void *bytes, size_t size) {
    struct token_hash hash;
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, bytes, size, hash.bytes) != 0) {
        fatal_message_print("raftd: GnuTLS cannot compute SHA-256\n");
        abort();
    }
    return hash;
}

int token_hash_compare(const void *left, const void *right) {
    return memcmp(left, right, sizeof(struct token_hash));
}

void token_hash_format(const struct token_hash *hash, char out_text[TOKEN_HASH_DIGITS + 1]) {
    static const char digits[] = "0123456789abcdef"; /* snprintf would take most of the time of a list. */
    for (size_t i = 0; i < sizeof hash->bytes; i++) {
        *out_text++ = digits[hash->bytes[i] / 16];
        *out_text++ = digits[hash->bytes[i] % 16];
    }
    *out_text = '\0';
}

bool token_hash_parse(const char *text, struct token_hash *out_hash) {
    for (size_t i = 0; i < sizeof out_hash->bytes; i++) {
        const int high = text_hex_digit(text[2 * i]);
        const int low = text_hex_digit(text[2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        out_hash->bytes[i] = (uint8_t)(16 * high + low);
    }
    return true;
}
