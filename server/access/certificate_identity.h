/* The identity of the other end of a TLS connection, taken from its certificate: another node, or a client that the token
 * file lists (docs/access.md). A certificate counts only if an authority in --tls-ca issued it and it is currently valid.
 * Not thread-safe. */
#ifndef RAFTD_CERTIFICATE_IDENTITY_H
#define RAFTD_CERTIFICATE_IDENTITY_H

#include "server/access/tls.h"
#include "server/access/tokens.h"

/* Returns true if `name` is the certificate's common name. Of several, the last counts, as in etcd. */
bool certificate_has_common_name(gnutls_x509_crt_t certificate, const char *name);
/* Returns true if one of the certificate's SANs matches `host`: a name, or an address without brackets. */
bool certificate_has_host(gnutls_x509_crt_t certificate, const char *host);
/* Copies the host of a URL in the form that certificate_has_host takes; "" if it has none. */
void certificate_read_host(const char *url, char *out_host, size_t capacity);

/* One for each connection. Zero-initialise to begin. */
struct certificate_identity {
    bool presented;  /* The client has sent a readable certificate. */
    bool verified;   /* An authority in --tls-ca has issued it for clients, and it is valid. */
    const char *why; /* Why the certificate is not verified; a string literal. */
    uint64_t node;   /* The node that a verified certificate names; 0: none. */
    char *names;     /* Owned; the common name and the SANs, each followed by a NUL. */
    size_t names_size;
    char *user;                    /* Owned; the last common name of a verified certificate. May be NULL. */
    char *escaped_name;            /* Owned; the common name as RFC 4514 escapes it. NULL: it needs no escapes. */
    gnutls_x509_crt_t certificate; /* Owned; kept only if it is verified and certificates name hosts. */
    char *valid_host;              /* Owned; the last host for which the certificate was found valid. May be NULL. */
    uint64_t checked_ms;
    uint64_t expires_ms; /* When a verified certificate expires, on the clock of `checked_ms`. */
};

/* Verifies the session's certificate, unless it was verified within the last TLS_CHECKED_MS and has not expired since. Call
 * it for each request, before the functions below. If `tls` is NULL, there is no certificate. */
void certificate_identity_verify(struct certificate_identity *identity, const struct tls *tls, gnutls_session_t session,
                                 uint64_t now_ms);
/* Frees the names and resets `identity`. Call it when the connection closes. */
void certificate_identity_clear(struct certificate_identity *identity);

/* Returns the ID of the node that the certificate names, or 0 with the reason, a string literal, in `out_why`. */
uint64_t certificate_identity_node(const struct certificate_identity *identity, const char **out_why);
/* Returns true if the certificate is verified, and certificate_has_host accepts it. */
bool certificate_identity_has_host(struct certificate_identity *identity, const char *host);
/* Returns true if the certificate is verified, and has a host name or an address among its SANs. */
bool certificate_identity_has_any_host(const struct certificate_identity *identity);
/* Finds the first name that the token file lists, trying the common name and then the SANs. Copies it to `out_name` and
 * returns its role, which is never TOKENS_PEER. Returns TOKENS_NO_ROLE if there is none. */
enum tokens_role certificate_identity_role(const struct certificate_identity *identity, const struct tokens *tokens,
                                           char out_name[TOKENS_TOKEN_MAX + 1]);
/* Formats the names for an error or the log: in quotes, as printable ASCII, and cut with "..." to fit. */
void certificate_identity_format_names(const struct certificate_identity *identity, char *out_text, size_t capacity);

#endif
