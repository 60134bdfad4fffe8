/* The part of tls.h that serves handshakes: presents the certificate, and verifies that of the other side. */
#include "server/access/tls_state.h"

#include <string.h>

enum { SERIAL_BYTES_MAX = 128 };

void tls_set_policy(struct tls *tls, struct tls_policy *policy) {
    tls->policy = policy;
}

struct tls_policy *tls_policy(const struct tls *tls) {
    return tls->policy;
}

bool tls_has_rsa_key(const struct tls *tls) {
    return gnutls_privkey_get_pk_algorithm(tls->identity->key, NULL) == GNUTLS_PK_RSA;
}

/* libmicrohttpd takes the session's user pointer. That of the session cache is free, because there is no cache. */
void tls_attach(struct tls *tls, gnutls_session_t session) {
    gnutls_db_set_ptr(session, tls);
}

struct tls *tls_of_session(gnutls_session_t session) {
    return gnutls_db_get_ptr(session);
}

int tls_retrieve(gnutls_session_t session, const struct gnutls_cert_retr_st *info, gnutls_pcert_st **out_certificates,
                 unsigned *out_count, gnutls_ocsp_data_st **out_ocsp, unsigned *out_ocsp_count, gnutls_privkey_t *out_key,
                 unsigned *out_flags) {
    (void)info;
    const struct tls *tls = tls_of_session(session);
    if (tls == NULL) {
        return -1;
    }
    if (tls->identity->trusted != NULL) {
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    }
    *out_certificates = tls->identity->chain;
    *out_count = tls->identity->chain_count;
    *out_ocsp = NULL;
    *out_ocsp_count = 0;
    *out_key = tls->identity->key;
    *out_flags = 0; /* All of it stays ours. */
    return 0;
}

static bool lists_serial(gnutls_x509_crl_t crl, gnutls_x509_crt_t certificate) {
    unsigned char serial[SERIAL_BYTES_MAX];
    size_t serial_size = sizeof serial;
    bool listed = false;
    gnutls_x509_crl_iter_t iterator = NULL;
    int error = gnutls_x509_crt_get_serial(certificate, serial, &serial_size);
    while (error >= 0 && !listed) {
        unsigned char entry[SERIAL_BYTES_MAX];
        size_t size = sizeof entry;
        error = gnutls_x509_crl_iter_crt_serial(crl, &iterator, entry, &size, NULL);
        listed = error >= 0 && size == serial_size && memcmp(entry, serial, size) == 0;
    }
    gnutls_x509_crl_iter_deinit(iterator);
    return listed || error != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
}

/* etcd reads one list, and ignores its issuer. Further lists apply only to the certificates of their issuers. */
bool tls_is_revoked(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count) {
    const struct identity *identity = tls->identity;
    for (unsigned i = 0; i < count && identity->crl_count > 0; i++) {
        if (lists_serial(identity->crls[0], chain[i]) ||
            gnutls_x509_crt_check_revocation(chain[i], identity->crls + 1, identity->crl_count - 1) != 0) {
            return true;
        }
    }
    return false;
}

bool tls_allows_purpose(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count, const char *purpose) {
    for (unsigned i = 0; i < count; i++) {
        if (gnutls_x509_crt_check_key_purpose(chain[i], purpose, 0) == 0) {
            return false;
        }
    }
    gnutls_x509_crt_t authority;
    return tls->identity->trusted == NULL ||
           gnutls_x509_trust_list_get_issuer(tls->identity->trusted, chain[count - 1], &authority, 0) < 0 ||
           gnutls_x509_crt_check_key_purpose(authority, purpose, 0) != 0;
}

/* Returns NULL if the chain is valid for a client, and otherwise the reason. */
static const char *verify_client_chain(const struct tls *tls, gnutls_x509_crt_t *list, unsigned count) {
    static const struct {
        unsigned status;
        const char *why;
    } reasons[] = {
        {GNUTLS_CERT_SIGNER_NOT_FOUND, "the certificate is not signed by an authority in --tls-ca"},
        {GNUTLS_CERT_EXPIRED, "the certificate, or its authority's, has expired"},
        {GNUTLS_CERT_NOT_ACTIVATED, "the certificate, or its authority's, is not valid yet"},
        {GNUTLS_CERT_PURPOSE_MISMATCH, "the certificate is not for clients: extendedKeyUsage lacks clientAuth"},
        {GNUTLS_CERT_INSECURE_ALGORITHM, "the certificate is signed with an insecure algorithm, such as SHA-1"},
        {GNUTLS_CERT_SIGNER_NOT_CA | GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE, "the certificate's issuer may not issue it"},
        {GNUTLS_CERT_UNKNOWN_CRIT_EXTENSIONS, "the certificate has an unknown critical extension"},
    };
    unsigned status = 0;
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID, .data = (unsigned char *)GNUTLS_KP_TLS_WWW_CLIENT};
    int error = gnutls_x509_trust_list_verify_crt2(tls->identity->trusted, list, count, &purpose, 1, 0, &status, NULL);
    if ((status & GNUTLS_CERT_SIGNER_NOT_FOUND) != 0 && tls->files.by_host) {
        return "the certificate is not signed by an authority in this port's trusted-ca-file";
    }
    if (tls_is_revoked(tls, list, count)) {
        return "the certificate is revoked";
    }
    if (tls->files.by_host && !tls_allows_purpose(tls, list, count, GNUTLS_KP_TLS_WWW_CLIENT)) {
        status |= GNUTLS_CERT_PURPOSE_MISMATCH; /* GnuTLS does not check that of the authority. */
    }
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if ((status & reasons[i].status) != 0) {
            return reasons[i].why;
        }
    }
    return error >= 0 && status == 0 ? NULL : reasons[0].why;
}

gnutls_x509_crt_t tls_client(const struct tls *tls, gnutls_session_t session, const char **out_why) {
    unsigned count = 0;
    const gnutls_datum_t *bytes = gnutls_certificate_get_peers(session, &count);
    if (tls->identity->trusted == NULL) {
        *out_why = tls->files.by_host ? "this node requests no certificate, because it has no --trusted-ca-file"
                                      : "this node requests no certificate, because it has no --tls-ca";
        return NULL;
    }
    if (bytes == NULL || count == 0) {
        *out_why = "no certificate was presented";
        return NULL;
    }
    gnutls_x509_crt_t list[TLS_CHAIN_MAX] = {NULL};
    unsigned read = 0;
    for (; read < count && read < TLS_CHAIN_MAX && gnutls_x509_crt_init(&list[read]) >= 0; read++) {
        if (gnutls_x509_crt_import(list[read], &bytes[read], GNUTLS_X509_FMT_DER) < 0) {
            gnutls_x509_crt_deinit(list[read]);
            break;
        }
    }
    *out_why = read == count           ? verify_client_chain(tls, list, count)
               : read == TLS_CHAIN_MAX ? "the certificate's chain is too long"
                                       : "the certificate cannot be read";
    for (unsigned i = 1; i < read; i++) {
        gnutls_x509_crt_deinit(list[i]);
    }
    return read > 0 ? list[0] : NULL;
}
