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
    uint64_t revision; /* Big-endian, with the kind above REVISION_BITS. */
    char name[TOKENS_TOKEN_MAX];
};

enum { HEAD_SIZE = offsetof(struct encoding, name), REVISION_BITS = 48 };

static struct encoding sign_name(const char key[USER_TOKEN_KEY_SIZE], struct json_span name, uint64_t revision,
                                 enum user_token_kind kind) {
    struct encoding token = {.revision = htobe64((uint64_t)kind << REVISION_BITS | revision)};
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

char *user_token_issue(const char key[USER_TOKEN_KEY_SIZE], struct json_span name, uint64_t password_revision,
                       enum user_token_kind kind) {
    if (name.size > TOKENS_TOKEN_MAX || memchr(name.data, '\0', name.size) != NULL) {
        return NULL;
    }
    const struct encoding token = sign_name(key, name, password_revision, kind);
    struct json_writer quoted = {0};
    base64_write(&quoted, (struct json_span){(const char *)&token, HEAD_SIZE + name.size});
    char *text = memory_text(quoted.data + 1, quoted.size - 2);
    json_writer_discard(&quoted);
    return text;
}

void user_token_renew(const char key[USER_TOKEN_KEY_SIZE], struct user_token *token, const char *name,
                      uint64_t password_revision) {
    const struct encoding renewed = sign_name(key, json_span_of(name), password_revision, token->kind);
    token->revision = password_revision;
    memcpy(token->mac, renewed.mac, sizeof token->mac);
}

void user_token_read(struct json_span text, struct user_token *out_token, char out_name[TOKENS_TOKEN_MAX + 1]) {
    struct encoding token;
    size_t size;
    /* The bound on the revision rules out random tokens that are meant for a proxy. */
    if (text.size <= sizeof token / 3 * 4 && base64_decode(text, (char *)&token, &size, &(size_t){0}) && size > HEAD_SIZE &&
        be64toh(token.revision) >> REVISION_BITS < USER_TOKEN_KINDS && memchr(token.name, '\0', size - HEAD_SIZE) == NULL) {
        out_token->revision = be64toh(token.revision) % (UINT64_C(1) << REVISION_BITS);
        out_token->kind = (enum user_token_kind)(be64toh(token.revision) >> REVISION_BITS);
        memcpy(out_token->mac, token.mac, sizeof token.mac);
        memcpy(out_name, token.name, size - HEAD_SIZE);
        out_name[size - HEAD_SIZE] = '\0';
    }
}

bool user_token_verify(const char key[USER_TOKEN_KEY_SIZE], const struct user_token *token, const char *name) {
    const struct encoding expected = sign_name(key, json_span_of(name), token->revision, token->kind);
    return gnutls_memcmp(expected.mac, token->mac, sizeof token->mac) == 0;
}
