#include "server/access/tls_policy.h"

#include "server/access/certificate_identity.h"
#include "server/base/fail.h"
#include "server/base/now.h"
#include "server/base/text.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>

enum { SUITE_NAME_SIZE = 96, PRIORITIES_SIZE = 128 + 64 * TLS_POLICY_SUITES_MAX };

/* -- Cipher suites -- */

/* Converts IANA's name of a suite to that of GnuTLS. */
static void convert_name(const char *name, char out_name[SUITE_NAME_SIZE]) {
    const char *with = strstr(name, "_WITH_");
    if (with == NULL) {
        snprintf(out_name, SUITE_NAME_SIZE, "%s", name);
        return;
    }
    const char *rest = with + strlen("_WITH_");
    size_t size = strlen(rest);
    bool is_sha1 = size > 4 && strcmp(rest + size - 4, "_SHA") == 0;
    rest = strcmp(rest, "CHACHA20_POLY1305_SHA256") == 0 ? "CHACHA20_POLY1305"
           : strcmp(rest, "RC4_128_SHA") == 0            ? "ARCFOUR_128_SHA"
                                                         : rest;
    snprintf(out_name, SUITE_NAME_SIZE, "%.*s_%s%s", (int)(with - name), name, rest, is_sha1 ? "1" : "");
}

static bool find_suite(const char *name, struct tls_suite *out_suite, gnutls_protocol_t *out_version) {
    char wanted[SUITE_NAME_SIZE];
    convert_name(name, wanted);
    for (size_t i = 0;; i++) {
        const char *known =
            gnutls_cipher_suite_info(i, NULL, &out_suite->key_exchange, &out_suite->cipher, &out_suite->mac, out_version);
        if (known == NULL || strcmp(known, wanted) == 0) {
            return known != NULL && out_suite->cipher != GNUTLS_CIPHER_NULL;
        }
    }
}

/* Returns 0 for the strongest suites: those with forward secrecy and an AEAD. */
static int rank_suite(const struct tls_suite *suite) {
    return 2 * (suite->key_exchange == GNUTLS_KX_RSA) + (suite->mac != GNUTLS_MAC_AEAD);
}

/* Keeps the stronger suites first. As in etcd, the order of the list does not make a weak suite preferred. */
static void insert_suite(struct tls_policy *policy, const struct tls_suite *suite) {
    size_t at = policy->suite_count++;
    for (; at > 0 && rank_suite(&policy->suites[at - 1]) > rank_suite(suite); at--) {
        policy->suites[at] = policy->suites[at - 1];
    }
    policy->suites[at] = *suite;
}

bool tls_policy_set_suites(struct tls_policy *policy, const char *const *names, struct tls_message *out_message) {
    if (names == NULL || names[0] == NULL) {
        return true;
    }
    for (; *names != NULL; names++) {
        struct tls_suite suite;
        gnutls_protocol_t version;
        if (!find_suite(*names, &suite, &version)) {
            return fail(out_message, "'%.200s' is not a cipher suite like TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", *names);
        }
        if (policy->suite_count == TLS_POLICY_SUITES_MAX) {
            return fail(out_message, "the list has more than %d cipher suites", TLS_POLICY_SUITES_MAX);
        }
        if (version != GNUTLS_TLS1_3) {
            insert_suite(policy, &suite);
        }
    }
    if (policy->suite_count == 0) {
        policy->version_min = 13;
    }
    return policy->suite_count > 0 || policy->version_max != 12 || fail(out_message, "the list has no suite of TLS 1.2");
}

/* GnuTLS takes the parts of suites, and combines them freely. Suites for another kind of key are left out, so that their
 * parts do not widen the choice. TLS 1.3 shares the ciphers, so it is offered only if one of them is an AEAD. */
static void format_priorities(const struct tls_policy *policy, bool has_rsa_key, char out_text[PRIORITIES_SIZE]) {
    bool is_limited = policy->suite_count > 0 && policy->version_min != 13;
    bool has_aead = !is_limited;
    snprintf(out_text, PRIORITIES_SIZE, "NORMAL:-VERS-ALL%s",
             is_limited ? ":%SERVER_PRECEDENCE:-KX-ALL:-CIPHER-ALL:-MAC-ALL" : "");
    for (size_t i = 0; is_limited && i < policy->suite_count; i++) {
        const struct tls_suite *suite = &policy->suites[i];
        if (has_rsa_key != (suite->key_exchange == GNUTLS_KX_ECDHE_ECDSA)) {
            text_append(out_text, PRIORITIES_SIZE, ":+%s", gnutls_kx_get_name(suite->key_exchange));
            text_append(out_text, PRIORITIES_SIZE, ":+%s", gnutls_cipher_get_name(suite->cipher));
            text_append(out_text, PRIORITIES_SIZE, ":+%s", gnutls_mac_get_name(suite->mac));
            has_aead = has_aead || suite->mac == GNUTLS_MAC_AEAD;
        }
    }
    if (policy->version_max != 12 && has_aead) {
        text_append(out_text, PRIORITIES_SIZE, ":+VERS-TLS1.3");
    }
    if (policy->version_min != 13) {
        text_append(out_text, PRIORITIES_SIZE, ":+VERS-TLS1.2");
    }
}

static bool allows_suite(const struct tls_policy *policy, struct tls_suite used, gnutls_protocol_t version) {
    bool listed = policy->suite_count == 0 || version == GNUTLS_TLS1_3;
    for (size_t i = 0; i < policy->suite_count && !listed; i++) {
        const struct tls_suite *suite = &policy->suites[i];
        listed = suite->key_exchange == used.key_exchange && suite->cipher == used.cipher && suite->mac == used.mac;
    }
    return listed;
}

/* -- Certificates -- */

/* Returns true if `allowed` is NULL, or the certificate has one of its names. */
static bool has_allowed(gnutls_x509_crt_t certificate, const char *const *allowed,
                        bool (*has_name)(gnutls_x509_crt_t, const char *)) {
    while (allowed != NULL && *allowed != NULL && !has_name(certificate, *allowed)) {
        allowed++;
    }
    return allowed == NULL || *allowed != NULL;
}

/* Returns NULL if the policy admits the certificate's names, and otherwise the reason. */
static const char *check_names(const struct tls_policy *policy, gnutls_x509_crt_t certificate) {
    if (!has_allowed(certificate, policy->allowed_names, certificate_has_common_name)) {
        return "the certificate's common name is not an allowed one";
    }
    return has_allowed(certificate, policy->allowed_hosts, certificate_has_host)
               ? NULL
               : "the certificate is not valid for an allowed host name";
}

const char tls_policy_wrong_suite[] = "it chose a suite that is not in --cipher-suites";

const char *tls_policy_check_server(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count, const char *host,
                                    const char *suite) {
    if (tls_is_revoked(tls, chain, count)) {
        return "its certificate is revoked";
    }
    unsigned status = tls_verify_by_host(tls, chain, count, GNUTLS_KP_TLS_WWW_SERVER);
    if ((status & GNUTLS_CERT_PURPOSE_MISMATCH) != 0) {
        return "its certificate is not for servers: extendedKeyUsage lacks serverAuth";
    }
    if (status != 0) {
        const char *why = tls_explain_status(status);
        return why != NULL ? why : "its certificate is not signed by an authority in --peer-trusted-ca-file";
    }
    if (!certificate_has_host(chain[0], host)) {
        return "its certificate has no SAN for the host in its URL";
    }
    const struct tls_policy *policy = tls_policy(tls);
    struct tls_suite used;
    gnutls_protocol_t version;
    if (policy->suite_count > 0 &&
        (suite == NULL || !find_suite(suite, &used, &version) || !allows_suite(policy, used, version))) {
        return tls_policy_wrong_suite;
    }
    return check_names(policy, chain[0]);
}

/* -- Incoming handshakes -- */

/* `names` are those of the client's certificate; NULL: there is none. */
static void log_rejection(struct tls_handshake *handshake, const char *why, const char *names) {
    struct tls_policy *policy = tls_policy(handshake->tls);
    char line[900];
    snprintf(line, sizeof line, "rejected a connection from %s: %s%s%s", handshake->host, why,
             names != NULL ? "; its names: " : "", names != NULL ? names : "");
    if (log_limit_allow(&policy->rejection_log, line, now_us(CLOCK_BOOTTIME) / 1000)) {
        diagnostics_write(policy->diagnostics, DIAGNOSTICS_WARNING, "tls", "%s", line);
    }
    handshake->failure = NULL;
}

void tls_policy_log_failure(struct tls_handshake *handshake) {
    if (handshake->failure != NULL) {
        log_rejection(handshake, handshake->failure, NULL);
    }
}

/* Runs before each message is sent or processed, and records what a failure would mean from there on. */
static int on_message(gnutls_session_t session, unsigned type, unsigned when, unsigned incoming,
                      const gnutls_datum_t *message) {
    (void)when, (void)message;
    struct tls_handshake *handshake = tls_handshake_of_session(session);
    const struct tls_suite used = {gnutls_kx_get(session), gnutls_cipher_get(session), gnutls_mac_get(session)};
    if (type == GNUTLS_HANDSHAKE_CLIENT_HELLO) {
        handshake->failure = "the client offers no TLS version, cipher suite or signature that fits this port and its key";
    } else if (type == GNUTLS_HANDSHAKE_SERVER_HELLO) {
        handshake->failure =
            "the client has ended the handshake: does it trust this port's certificate, for the host in its URL?";
    } else if (type == GNUTLS_HANDSHAKE_CERTIFICATE_PKT && incoming) {
        /* GnuTLS keeps no certificate that it cannot read, and on_client_certificate logs the other causes. */
        handshake->failure = "the certificate or its key cannot be used, most likely because " TLS_EMPTY_SAN
                             "; or because " TLS_EXPLICIT_CURVE;
    } else if (type == GNUTLS_HANDSHAKE_CERTIFICATE_VERIFY && incoming) {
        /* etcd ignores the key usage. Before the hello, this mode would also turn off extensions that protect TLS 1.2. */
        gnutls_session_enable_compatibility_mode(session);
    } else if (type == GNUTLS_HANDSHAKE_FINISHED &&
               !allows_suite(tls_policy(handshake->tls), used, gnutls_protocol_get_version(session))) {
        handshake->failure = "the negotiated suite is not in --cipher-suites"; /* GnuTLS has combined parts of others. */
        return GNUTLS_E_UNKNOWN_CIPHER_SUITE;
    } else if (type == GNUTLS_HANDSHAKE_FINISHED && incoming) {
        handshake->failure = NULL;
    }
    return 0;
}

/* GnuTLS calls this even if the client has sent no certificate. */
static int on_client_certificate(gnutls_session_t session) {
    const struct tls *tls = tls_of_session(session);
    struct certificate_identity certificate = {0};
    certificate_identity_verify(&certificate, tls, session, 0);
    const char *why = certificate.verified ? check_names(tls_policy(tls), certificate.certificate) : certificate.why;
    if (why != NULL) {
        bool can_name_absence = gnutls_protocol_get_version(session) == GNUTLS_TLS1_3 && !certificate.presented;
        char names[512];
        certificate_identity_format_names(&certificate, names, sizeof names);
        log_rejection(tls_handshake_of_session(session), why, certificate.presented ? names : NULL);
        /* The servers close the connection without an alert, which would leave the client without a reason. */
        (void)gnutls_alert_send(session, GNUTLS_AL_FATAL,
                                can_name_absence ? GNUTLS_A_CERTIFICATE_REQUIRED : GNUTLS_A_BAD_CERTIFICATE);
    }
    certificate_identity_clear(&certificate);
    return why == NULL ? 0 : GNUTLS_E_CERTIFICATE_ERROR;
}

bool tls_policy_prepare_session(struct tls *tls, gnutls_session_t session, struct tls_handshake *out_handshake) {
    const struct tls_policy *policy = tls_policy(tls);
    *out_handshake = (struct tls_handshake){.tls = tls, .host = "an unknown address"};
    tls_attach(out_handshake, session);
    if (policy == NULL) {
        return true;
    }
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    if (getpeername(gnutls_transport_get_int(session), (struct sockaddr *)&address, &size) == 0) {
        (void)getnameinfo((const struct sockaddr *)&address, size, out_handshake->host, sizeof out_handshake->host, NULL, 0,
                          NI_NUMERICHOST);
    }
    out_handshake->failure = "the client has not begun a TLS handshake: does its URL have https://?";
    if (policy->requires_certificate) {
        gnutls_session_set_verify_function(session, on_client_certificate);
    }
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_ANY, GNUTLS_HOOK_PRE, on_message);
    char priorities[PRIORITIES_SIZE];
    format_priorities(policy, tls_has_rsa_key(tls), priorities);
    return gnutls_priority_set_direct(session, priorities, NULL) >= 0;
}

bool tls_policy_is_usable(const struct tls *tls) {
    char priorities[PRIORITIES_SIZE];
    gnutls_priority_t parsed;
    format_priorities(tls_policy(tls), tls_has_rsa_key(tls), priorities);
    if (gnutls_priority_init(&parsed, priorities, NULL) < 0) {
        return false;
    }
    gnutls_priority_deinit(parsed);
    return true;
}
