/* Who is at the other end of a TLS connection, by the certificate that was shown there: another node, or a client that a
 * line of the token file names (docs/tokens.md). It counts when an authority in --tls-ca has issued it, and it is valid
 * today. Threads: one. */
#ifndef RAFTD_CERTIFIED_H
#define RAFTD_CERTIFIED_H

#include "server/access/tls.h"
#include "server/access/tokens.h"

/* One for each connection; all zeros: nobody has looked yet. */
struct certified {
    bool presented;  /* The client has sent a readable certificate. */
    bool verified;   /* An authority in --tls-ca has issued it for clients, and it is valid. */
    const char *why; /* The reason if it is not verified, a literal. */
    uint64_t node;   /* The node that a verified certificate names; 0: none. */
    char *names;     /* Owned; the common name and the SANs, each followed by a NUL. */
    size_t names_size;
    char *escaped_name; /* Owned; the common name as RFC 4514 escapes it. NULL: it needs no escapes. */
    uint64_t checked_ms;
};

/* To be called before the others, for each request: it looks only when that was not done for TLS_CHECKED_MS. Without `tls`
 * there is no certificate. */
void certified_look(struct certified *certified, const struct tls *tls, gnutls_session_t session, uint64_t now_ms);
/* The connection ends. */
void certified_clear(struct certified *certified);

/* 0: it names no node, `out_why` says why, a literal. */
uint64_t certified_node(const struct certified *certified, const char **out_why);
/* The role of the first of its names, the common name and then its SANs, that is in the token file, and that name. Never
 * TOKENS_PEER. */
enum tokens_role certified_role(const struct certified *certified, const struct tokens *tokens,
                                char out_name[TOKENS_TOKEN_MAX + 1]);
/* Formats the names for an error or the log: in quotes, as printable ASCII, and cut with "..." to fit. */
void certified_format_names(const struct certified *certified, char *out_text, size_t capacity);

#endif
