#include "server/access/token_digest.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct hash {
    unsigned char bytes[32];
};

static struct hash hash_bytes(const void *bytes, size_t size) {
    struct hash hash;
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, bytes, size, hash.bytes) != 0) {
        fatal_message_print("raftd: GnuTLS cannot compute SHA-256\n");
        abort();
    }
    return hash;
}

static struct hash hash_role(const struct token *token) {
    if (token->prefixes == NULL) {
        const char *name = tokens_role_name(token->role);
        return hash_bytes(name, strlen(name));
    }
    struct prefixes *sorted = prefixes_copy_sorted(token->prefixes);
    struct json_writer writer = {0};
    token_prefixes_write(sorted, &writer);
    const struct hash hash = hash_bytes(writer.data, writer.size);
    json_writer_discard(&writer);
    prefixes_destroy(sorted);
    return hash;
}

static struct hash hash_line(const char *kind, const struct token *token) {
    struct hash parts[] = {hash_bytes(kind, strlen(kind)), hash_role(token), hash_bytes(token->text, token->size)};
    const struct hash hash = hash_bytes(parts, sizeof parts);
    explicit_bzero(parts, sizeof parts);
    return hash;
}

static int compare_hashes(const void *left, const void *right) {
    return memcmp(left, right, sizeof(struct hash));
}

struct tokens_digest token_digest_compute(const struct token_lines *lines) {
    struct tokens_digest digest = {.count = lines->secrets.count + lines->certificates.count};
    struct hash *hashes = memory_alloc((digest.count + 1) * sizeof *hashes);
    struct hash *next = hashes;
    for (size_t i = 0; i < lines->secrets.count; i++) {
        *next++ = hash_line("token", &lines->secrets.tokens[i]);
    }
    for (size_t i = 0; i < lines->certificates.count; i++) {
        *next++ = hash_line("certificate", &lines->certificates.tokens[i]);
    }
    qsort(hashes, digest.count, sizeof *hashes, compare_hashes);
    const struct hash hash = hash_bytes(hashes, digest.count * sizeof *hashes);
    explicit_bzero(hashes, digest.count * sizeof *hashes);
    free(hashes);
    for (size_t i = 0; i < sizeof hash.bytes; i++) {
        snprintf(&digest.hex[2 * i], sizeof "ff", "%02x", hash.bytes[i]);
    }
    return digest;
}
