#include "api/http/user_token.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/json/base64.h"

#include <endian.h>
#include <gnutls/crypto.h>
#include <stdlib.h>
#include <string.h>

/* A token is these bytes in base64, up to the end of the name. */
struct encoding {
    unsigned char mac[USER_TOKEN_MAC_SIZE];
    uint64_t revision; /* Big-endian. */
    char name[TOKENS_TOKEN_MAX];
};

enum { HEAD_SIZE = offsetof(struct encoding, name) };

static struct encoding sign_name(const char key[USER_TOKEN_KEY_SIZE], struct json_span name, uint64_t revision) {
    struct encoding token = {.revision = htobe64(revision)};
    unsigned char digest[32];
    memory_put(token.name, name.data, name.size);
    if (gnutls_hmac_fast(GNUTLS_MAC_SHA256, key, USER_TOKEN_KEY_SIZE, (const char *)&token + sizeof token.mac,
                         sizeof token.revision + name.size, digest) != 0) {
        fatal_message_print("raftd: GnuTLS cannot compute HMAC-SHA256\n");
        abort();
    }
    memcpy(token.mac, digest, sizeof token.mac);
    return token;
}

char *user_token_issue(const char key[USER_TOKEN_KEY_SIZE], struct json_span name, uint64_t password_revision) {
    if (name.size > TOKENS_TOKEN_MAX || memchr(name.data, '\0', name.size) != NULL) {
        return NULL;
    }
    const struct encoding token = sign_name(key, name, password_revision);
    struct json_writer quoted = {0};
    base64_write(&quoted, (struct json_span){(const char *)&token, HEAD_SIZE + name.size});
    char *text = memory_text(quoted.data + 1, quoted.size - 2);
    json_writer_discard(&quoted);
    return text;
}

void user_token_read(struct json_span text, struct user_token *out_token, char out_name[TOKENS_TOKEN_MAX + 1]) {
    struct encoding token;
    size_t size;
    /* The bound on the revision rules out random tokens that are meant for a proxy. */
    if (text.size <= sizeof token / 3 * 4 && base64_decode(text, (char *)&token, &size, &(size_t){0}) && size > HEAD_SIZE &&
        be64toh(token.revision) >> 48 == 0 && memchr(token.name, '\0', size - HEAD_SIZE) == NULL) {
        out_token->revision = be64toh(token.revision);
        memcpy(out_token->mac, token.mac, sizeof token.mac);
        memcpy(out_name, token.name, size - HEAD_SIZE);
        out_name[size - HEAD_SIZE] = '\0';
    }
}

bool user_token_verify(const char key[USER_TOKEN_KEY_SIZE], const struct user_token *token, const char *name) {
    const struct encoding expected = sign_name(key, json_span_of(name), token->revision);
    return gnutls_memcmp(expected.mac, token->mac, sizeof token->mac) == 0;
}
