/* TLS: this node's certificate, its key, and its trusted authority (docs/access.md; --tls-cert, --tls-key, --tls-ca).
 *
 * Clients verify this node's certificate. Another node presents its own, which --tls-ca has issued and which names it with
 * the URI raftd://node/<id>. Without --tls-ca, no client certificate is requested, and nodes verify each other as clients
 * do, with the system's authorities. Only TLS 1.2 and later are accepted.
 *
 * All three files are reloaded when one of them changes, and later handshakes use the new contents. The old contents stay
 * in use if the files do not match (such as a new key with the old certificate), or belong to another node. A connection
 * that was valid when it began stays valid for TLS_CHECKED_MS. So an authority can be replaced without a failed request:
 * put both authorities into the file, replace the certificates, and then remove the old authority.
 *
 * Threads: one. */
#ifndef RAFTD_TLS_H
#define RAFTD_TLS_H

#include "server/common/diagnostics.h"
#include "server/common/file_watch.h"
#include "server/common/refreshed.h"

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

enum {
    TLS_CHECKED_MS = 120000,   /* A peer's certificate is checked again after this. */
    TLS_CONNECTION_MS = 60000, /* Nodes use a connection no longer than this. */
    TLS_RETIRED_MS = 60000,    /* Replaced certificates are kept this long, for handshakes in progress. */
    TLS_WARN_DAYS = 30,        /* A daily warning begins so many days before the certificate expires. */
    TLS_CHAIN_MAX = 16,        /* Certificates in --tls-cert. */
    TLS_MESSAGE_SIZE = 512,
    TLS_REMIND_MS = 60000
};

/* For gnutls_priority_init. */
#define TLS_PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

struct tls;
struct tls_policy;

/* The certificates of a node. With one port it has only the first. */
enum tls_use {
    TLS_MAIN,        /* For the shared port, or for the ports of clients and metrics. */
    TLS_PEER,        /* For the ports of peers, and for requests to them. */
    TLS_PEER_CLIENT, /* For requests to peers, if they have a certificate of their own. */
    TLS_USES
};

struct tls_message {
    char text[TLS_MESSAGE_SIZE];
};

/* The paths of the files. They must outlive the `struct tls` that is opened with them. */
struct tls_files {
    const char *certificate;  /* The node's own first, then those up to the authority. PEM. */
    const char *key;          /* PEM, not encrypted. */
    const char *authority;    /* PEM, one or more; NULL: none. */
    const char *crl;          /* Revoked certificates, PEM or DER; NULL: none. */
    bool by_host;             /* Certificates name hosts and no nodes, as those of etcd do. */
    const struct tls *source; /* Set by tls_files: has the policy and the revoked certificates for requests. */
};

/* The node that the certificate must name if there is an authority. */
struct tls_owner {
    uint64_t id;
    bool alone; /* No other node is known, so the certificate need not name one. */
};

#define TLS_EXPLICIT_CURVE                                                                                                 \
    "an EC key has explicit curve parameters, as LibreSSL writes them by default, but TLS needs a named curve: make a "    \
    "new key with `-pkeyopt ec_param_enc:named_curve`, and issue its certificate again"
#define TLS_EMPTY_SAN                                                                                                      \
    "a SAN is empty, which GnuTLS cannot read: issue the certificate without it (in cfssl, \"hosts\":[] for [\"\"])"

/* The server's side of one handshake. It outlives the session, which libmicrohttpd frees without reporting an error. */
struct tls_handshake {
    struct tls *tls;     /* Borrowed. */
    const char *failure; /* The cause to log if the connection ends now, a literal; NULL: nothing is to be logged. */
    char host[INET6_ADDRSTRLEN]; /* The client's address, if `tls` has a policy. */
};

/* Returns NULL on an error, and sets `out_message` to a sentence that names the file. */
struct tls *tls_open(const struct tls_files *files, const struct tls_owner *owner, struct tls_message *out_message);
/* NULL is a no-op. */
void tls_close(struct tls *tls);

/* Returns in-memory copies of the files in use, for callers that must not wait for a disk. */
const struct tls_files *tls_files(const struct tls *tls);

/* Returns the watch of the files, which another thread may poll. It is borrowed. */
struct file_watch *tls_watch(struct tls *tls);

/* Reloads the files if one has changed, and warns if the certificate expires soon. `now_ms` is monotonic. `wall_s` is the
 * time of day in seconds since 1970, by which certificates expire. */
enum refreshed tls_refresh(struct tls *tls, uint64_t now_ms, int64_t wall_s, const struct diagnostics *diagnostics);

/* --tls-optional, while a running cluster changes to TLS: connections without it are served, too. */
void tls_make_optional(struct tls *tls);
/* Returns false for NULL. */
bool tls_is_optional(const struct tls *tls);
/* Records that a connection without TLS was accepted from `address`. */
void tls_count_plain(struct tls *tls, const struct sockaddr_storage *address, socklen_t size);
/* Returns the number of connections without TLS. */
uint64_t tls_plain(const struct tls *tls);
/* Logs the connections without TLS, at most once in TLS_REMIND_MS. `now_ms` is monotonic. */
void tls_remind(struct tls *tls, uint64_t now_ms, const struct diagnostics *diagnostics);

/* Sets the rules for handshakes (tls_policy.h). `policy` is borrowed. */
void tls_set_policy(struct tls *tls, struct tls_policy *policy);
/* Returns NULL if no policy was set. */
struct tls_policy *tls_policy(const struct tls *tls);
bool tls_has_rsa_key(const struct tls *tls);
/* Returns an estimate of the time that a fast CPU needs for one signature with the key. */
uint64_t tls_signature_us(const struct tls *tls);

/* Returns the earliest expiry of the certificate and its issuers, in seconds since 1970. */
int64_t tls_expires_s(const struct tls *tls);

/* Returns the client's certificate, which the caller frees, or NULL if there is no readable one. Sets `out_why` to NULL if
 * the certificate is verified, and otherwise to the reason, a literal. */
gnutls_x509_crt_t tls_client(const struct tls *tls, gnutls_session_t session, const char **out_why);

/* Returns true if a certificate of the chain is in the file of revoked certificates. */
bool tls_is_revoked(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count);
/* Verifies a chain by etcd's rules, for `purpose`, an OID. Returns the flags of gnutls_certificate_status_t; 0: it is
 * valid. If `tls` has no authority, it checks only the purpose. */
unsigned tls_verify_by_host(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count, const char *purpose);
/* Returns the reason for such flags, a literal, or NULL if there is none besides an unknown issuer or a wrong purpose. */
const char *tls_explain_status(unsigned status);

/* Returns the ID of the node that a certificate names, or 0. */
uint64_t tls_node(gnutls_x509_crt_t certificate);

/* Makes tls_retrieve present the certificate of `handshake->tls` in a server's session. `handshake` is borrowed. */
void tls_attach(struct tls_handshake *handshake, gnutls_session_t session);
struct tls_handshake *tls_handshake_of_session(gnutls_session_t session);
struct tls *tls_of_session(gnutls_session_t session);

/* For MHD_OPTION_HTTPS_CERT_CALLBACK2: returns the certificate that is attached to the session. If there is an authority,
 * it requests a certificate of any issuer from the client, which may continue without one unless a policy forbids it. */
int tls_retrieve(gnutls_session_t session, const struct gnutls_cert_retr_st *info, gnutls_pcert_st **out_certificates,
                 unsigned *out_count, gnutls_ocsp_data_st **out_ocsp, unsigned *out_ocsp_count, gnutls_privkey_t *out_key,
                 unsigned *out_flags);

#endif
