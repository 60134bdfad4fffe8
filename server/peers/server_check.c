#include "server/peers/server_check.h"

#include "server/access/certificate_identity.h"
#include "server/access/tls_policy.h"
#include "server/members/members.h"

#include <string.h>

/* libcurl may be built with OpenSSL instead of GnuTLS. Only then are these functions loaded. */
extern const void *SSL_get_current_cipher(const void *connection) __attribute__((weak));
extern const char *SSL_CIPHER_standard_name(const void *cipher) __attribute__((weak));

/* The server's side of a handshake. */
struct server {
    gnutls_x509_crt_t chain[TLS_CHAIN_MAX]; /* Owned. */
    unsigned count;                         /* The certificates that were read. */
    unsigned total;                         /* The certificates that were presented. */
    const char *suite;                      /* IANA's name of the cipher suite; NULL: unknown. */
};

static bool add_certificate(struct server *server, const gnutls_datum_t *bytes, gnutls_x509_crt_fmt_t format) {
    if (server->count == TLS_CHAIN_MAX || gnutls_x509_crt_init(&server->chain[server->count]) < 0) {
        return false;
    }
    if (gnutls_x509_crt_import(server->chain[server->count], bytes, format) < 0) {
        gnutls_x509_crt_deinit(server->chain[server->count]);
        return false;
    }
    server->count++;
    return true;
}

static void read_gnutls(struct server *server, gnutls_session_t session) {
    const gnutls_datum_t *presented = gnutls_certificate_get_peers(session, &server->total);
    while (server->count < server->total && add_certificate(server, &presented[server->count], GNUTLS_X509_FMT_DER)) {
    }
    server->suite = gnutls_ciphersuite_get(session);
}

static void read_openssl(struct server *server, CURL *handle, const void *connection) {
    struct curl_certinfo *presented = NULL;
    server->total =
        curl_easy_getinfo(handle, CURLINFO_CERTINFO, &presented) == CURLE_OK ? (unsigned)presented->num_of_certs : 0;
    for (unsigned i = 0; i < server->total && i == server->count; i++) {
        for (const struct curl_slist *field = presented->certinfo[i]; field != NULL; field = field->next) {
            if (strncmp(field->data, "Cert:", strlen("Cert:")) == 0) {
                char *pem = field->data + strlen("Cert:");
                add_certificate(server, &(gnutls_datum_t){(unsigned char *)pem, (unsigned)strlen(pem)},
                                GNUTLS_X509_FMT_PEM);
            }
        }
    }
    server->suite = SSL_CIPHER_standard_name != NULL ? SSL_CIPHER_standard_name(SSL_get_current_cipher(connection)) : NULL;
}

static struct curl_tlssessioninfo get_session(CURL *handle) {
    struct curl_tlssessioninfo *session = NULL;
    return curl_easy_getinfo(handle, CURLINFO_TLS_SSL_PTR, &session) == CURLE_OK ? *session
                                                                                 : (struct curl_tlssessioninfo){0};
}

/* With GnuTLS, CURLOPT_CERTINFO fails the connection if a certificate has an empty subject. */
CURLcode server_check_prepare(CURL *handle) {
    return curl_easy_setopt(handle, CURLOPT_CERTINFO, get_session(handle).backend == CURLSSLBACKEND_OPENSSL ? 1L : 0L);
}

const char *server_check(CURL *handle, const struct tls_files *files, const char *url, uint64_t id) {
    const struct curl_tlssessioninfo session = get_session(handle);
    struct server server = {0};
    if (session.internals != NULL && session.backend == CURLSSLBACKEND_GNUTLS) {
        read_gnutls(&server, session.internals);
    } else if (session.internals != NULL && session.backend == CURLSSLBACKEND_OPENSSL) {
        read_openssl(&server, handle, session.internals);
    }
    const char *why = "its certificate cannot be read";
    if (!files->by_host) {
        const uint64_t named = server.count > 0 ? tls_node(server.chain[0]) : 0;
        why =
            named != 0 && (id == 0 || named == id) ? NULL : "its certificate does not name that node (URI:raftd://node/ID)";
    } else if (server.count > 0 && server.count == server.total) {
        char host[MEMBERS_URL_SIZE];
        certificate_read_host(url, host, sizeof host);
        why = tls_policy_check_server(files->source, server.chain, server.count, host, server.suite);
    }
    for (unsigned i = 0; i < server.count; i++) {
        gnutls_x509_crt_deinit(server.chain[i]);
    }
    return why;
}
