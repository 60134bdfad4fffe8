#include "server/access/certificate_identity.h"

#include "server/base/memory.h"
#include "server/base/text.h"
#include "server/base/url.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

enum {
    COMMON_NAME_SIZE = 2 * TOKENS_TOKEN_MAX + 1,
    SANS_MAX = 1000,
    UNVERIFIED_SANS_MAX = 16 /* Any client can send such a certificate, and its names are only reported. */
};

/* -- Reading the names -- */

/* Adds a name, unless it cannot appear in a token file. */
static void add_name(struct certificate_identity *identity, const char *name, size_t size) {
    if (size == 0 || size > TOKENS_TOKEN_MAX || memchr(name, '\0', size) != NULL) {
        return;
    }
    identity->names = memory_realloc(identity->names, identity->names_size + size + 1);
    memcpy(identity->names + identity->names_size, name, size);
    identity->names_size += size;
    identity->names[identity->names_size++] = '\0';
}

/* Reads the common name number `index`. Returns its size, or 0 if it cannot be read or has a NUL. GnuTLS returns it with a
 * backslash before a comma, a plus sign and the like, and with \00 for a NUL. */
static size_t read_common_name(gnutls_x509_crt_t certificate, unsigned index, char out_name[COMMON_NAME_SIZE],
                               char out_escaped[COMMON_NAME_SIZE]) {
    size_t escaped_size = COMMON_NAME_SIZE;
    size_t size = 0;
    if (gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, index, 0, out_escaped, &escaped_size) < 0 ||
        memchr(out_escaped, '\0', escaped_size) != NULL) {
        return 0;
    }
    for (size_t i = 0; i < escaped_size; i++) {
        if (out_escaped[i] == '\\' && (++i == escaped_size || out_escaped[i] == '0')) {
            return 0;
        }
        out_name[size++] = out_escaped[i];
    }
    return size;
}

static void add_common_name(struct certificate_identity *identity, gnutls_x509_crt_t certificate) {
    char name[COMMON_NAME_SIZE];
    char escaped[COMMON_NAME_SIZE];
    size_t size = read_common_name(certificate, 0, name, escaped);
    add_name(identity, name, size);
    if (size > 0 && size != strlen(escaped)) {
        identity->escaped_name = memory_text(escaped, strlen(escaped));
    }
}

/* Adds an address in its usual form: 10.0.0.7 or 2001:db8::7. */
static void add_address(struct certificate_identity *identity, const char *bytes, size_t size) {
    char text[INET6_ADDRSTRLEN];
    if ((size == 4 || size == 16) && inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, text, sizeof text) != NULL) {
        add_name(identity, text, strlen(text));
    }
}

static void read_sans(struct certificate_identity *identity, gnutls_x509_crt_t certificate) {
    unsigned limit = identity->verified ? SANS_MAX : UNVERIFIED_SANS_MAX;
    int type = 0;
    for (unsigned i = 0; i < limit && type != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE; i++) {
        char bytes[TOKENS_TOKEN_MAX + 1];
        size_t size = sizeof bytes;
        type = gnutls_x509_crt_get_subject_alt_name(certificate, i, bytes, &size, NULL);
        if (type == GNUTLS_SAN_DNSNAME || type == GNUTLS_SAN_URI || type == GNUTLS_SAN_RFC822NAME) {
            add_name(identity, bytes, size);
        } else if (type == GNUTLS_SAN_IPADDRESS) {
            add_address(identity, bytes, size);
        }
    }
}

/* -- Matching, by etcd's rules -- */

static size_t read_last_common_name(gnutls_x509_crt_t certificate, char out_name[COMMON_NAME_SIZE]) {
    unsigned last = 0;
    for (size_t size = 0; gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, last + 1, 1, NULL,
                                                        &size) == GNUTLS_E_SHORT_MEMORY_BUFFER;
         size = 0) {
        last++;
    }
    char escaped[COMMON_NAME_SIZE];
    return read_common_name(certificate, last, out_name, escaped);
}

bool certificate_has_common_name(gnutls_x509_crt_t certificate, const char *name) {
    char found[COMMON_NAME_SIZE];
    size_t size = read_last_common_name(certificate, found);
    return size > 0 && size == strlen(name) && memcmp(found, name, size) == 0;
}

/* A wildcard stands for the whole first label. */
static bool matches_dns_name(const char *pattern, size_t size, const char *host) {
    if (size > 2 && pattern[0] == '*' && pattern[1] == '.') {
        host += strcspn(host, ".");
        pattern++;
        size--;
    }
    return size > 0 && strnlen(pattern, size) == size && strncasecmp(pattern, host, size) == 0 &&
           (host[size] == '\0' || strcmp(host + size, ".") == 0);
}

bool certificate_has_host(gnutls_x509_crt_t certificate, const char *host) {
    struct in6_addr address;
    if (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1) {
        return gnutls_x509_crt_check_hostname2(certificate, host, 0) != 0;
    }
    /* For a name, GnuTLS would also accept *1.example.com, and the common name, which is a user's in a client's
     * certificate.
     */
    int type = 0;
    for (unsigned i = 0; i < SANS_MAX && type != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE; i++) {
        char name[256];
        size_t size = sizeof name;
        type = gnutls_x509_crt_get_subject_alt_name(certificate, i, name, &size, NULL);
        if (type == GNUTLS_SAN_DNSNAME && matches_dns_name(name, size, host)) {
            return true;
        }
    }
    return false;
}

void certificate_read_host(const char *url, char *out_host, size_t capacity) {
    const struct url parts = url_split_string(url);
    (void)url_copy_host(parts.scheme.data != NULL ? parts.host : (struct url_part){"", 0}, out_host, capacity);
}

/* -- The connection -- */

void certificate_identity_clear(struct certificate_identity *identity) {
    free(identity->names);
    free(identity->user);
    free(identity->escaped_name);
    free(identity->valid_host);
    if (identity->certificate != NULL) {
        gnutls_x509_crt_deinit(identity->certificate);
    }
    *identity = (struct certificate_identity){0};
}

void certificate_identity_verify(struct certificate_identity *identity, const struct tls *tls, gnutls_session_t session,
                                 uint64_t now_ms) {
    if (identity->verified && now_ms < identity->checked_ms + TLS_CHECKED_MS && now_ms < identity->expires_ms) {
        return;
    }
    certificate_identity_clear(identity);
    identity->why = "no certificate was presented";
    identity->checked_ms = now_ms;
    gnutls_x509_crt_t certificate = tls != NULL ? tls_client(tls, session, &identity->why) : NULL;
    if (certificate == NULL) {
        return;
    }
    identity->presented = true;
    identity->verified = identity->why == NULL;
    identity->node = identity->verified ? tls_node(certificate) : 0;
    int64_t left_s = (int64_t)gnutls_x509_crt_get_expiration_time(certificate) - (int64_t)time(NULL);
    identity->expires_ms = now_ms + 1000 * (uint64_t)(left_s > 0 ? left_s + 1 : 1); /* Its last second is valid. */
    add_common_name(identity, certificate);
    read_sans(identity, certificate);
    if (identity->verified && tls_files(tls)->by_host) {
        char user[COMMON_NAME_SIZE];
        size_t size = read_last_common_name(certificate, user);
        identity->user = size <= TOKENS_TOKEN_MAX ? memory_text(user, size) : NULL;
        identity->certificate = certificate;
    } else {
        gnutls_x509_crt_deinit(certificate);
    }
}

static bool has_san(gnutls_x509_crt_t certificate, int wanted) {
    int type = 0;
    for (unsigned i = 0; i < SANS_MAX && type != wanted && type != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE; i++) {
        char name[256];
        size_t size = sizeof name;
        type = gnutls_x509_crt_get_subject_alt_name(certificate, i, name, &size, NULL);
    }
    return type == wanted;
}

bool certificate_identity_has_any_host(const struct certificate_identity *identity) {
    return identity->certificate != NULL &&
           (has_san(identity->certificate, GNUTLS_SAN_DNSNAME) || has_san(identity->certificate, GNUTLS_SAN_IPADDRESS));
}

bool certificate_identity_has_host(struct certificate_identity *identity, const char *host) {
    if (identity->valid_host != NULL && strcmp(identity->valid_host, host) == 0) {
        return true;
    }
    if (identity->certificate == NULL || !certificate_has_host(identity->certificate, host)) {
        return false;
    }
    free(identity->valid_host);
    identity->valid_host = memory_text(host, strlen(host));
    return true;
}

uint64_t certificate_identity_node(const struct certificate_identity *identity, const char **out_why) {
    *out_why = identity->verified ? "the certificate names no node (URI:raftd://node/ID)" : identity->why;
    return identity->node;
}

static enum tokens_role find_role(const struct tokens *tokens, const char *name, char out_name[TOKENS_TOKEN_MAX + 1]) {
    enum tokens_role role = tokens_certificate_role(tokens, name, strlen(name));
    if (role != TOKENS_NO_ROLE) {
        snprintf(out_name, TOKENS_TOKEN_MAX + 1, "%s", name);
    }
    return role;
}

enum tokens_role certificate_identity_role(const struct certificate_identity *identity, const struct tokens *tokens,
                                           char out_name[TOKENS_TOKEN_MAX + 1]) {
    enum tokens_role role = TOKENS_NO_ROLE;
    out_name[0] = '\0';
    if (!identity->verified) {
        return role;
    }
    for (size_t at = 0; role == TOKENS_NO_ROLE && at < identity->names_size; at += strlen(identity->names + at) + 1) {
        role = find_role(tokens, identity->names + at, out_name);
        /* Version 0.2.0 matched only the escaped common name, so token files may have that. */
        if (role == TOKENS_NO_ROLE && at == 0 && identity->escaped_name != NULL) {
            role = find_role(tokens, identity->escaped_name, out_name);
        }
    }
    return role;
}

void certificate_identity_format_names(const struct certificate_identity *identity, char *out_text, size_t capacity) {
    enum { STEP_MAX = sizeof "\\xFF..." };
    assert(capacity > STEP_MAX);
    snprintf(out_text, capacity, "%s", identity->names_size > 0 ? "\"" : "none");
    for (size_t i = 0; i < identity->names_size; i++) {
        unsigned char byte = (unsigned char)identity->names[i];
        if (capacity - strlen(out_text) < STEP_MAX) {
            text_append(out_text, capacity, "...");
            return;
        }
        if (byte == '\0') {
            text_append(out_text, capacity, "%s", i + 1 < identity->names_size ? "\", \"" : "\"");
        } else if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\') {
            text_append(out_text, capacity, "\\x%02X", byte);
        } else {
            text_append(out_text, capacity, "%c", byte);
        }
    }
}
