#include "api/client/tls_failure.h"

#include "server/base/expired.h"

#include <stdio.h>
#include <string.h>

/* libcurl's text does not mention that a certificate has expired. */
static bool has_expired(CURL *easy, CURLcode code) {
    long verified = 0;
    curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verified);
    return code == CURLE_PEER_FAILED_VERIFICATION && expired_is_why(verified);
}

/* Classifies libcurl's own text. */
static enum exchange_distrust classify(CURLcode code, const char *text) {
    if (code == CURLE_SSL_CERTPROBLEM || strstr(text, "key or certificate") != nullptr) {
        return EXCHANGE_OWN_FILES;
    }
    if (strstr(text, "certificate") == nullptr) {
        return EXCHANGE_NO_DISTRUST;
    }
    if (strstr(text, "does not match") != nullptr) {
        return EXCHANGE_WRONG_HOST;
    }
    return strstr(text, "Key usage") != nullptr ? EXCHANGE_KEY_USAGE : EXCHANGE_NO_AUTHORITY;
}

void tls_failure_explain(const struct exchange_setting *setting, CURLcode code, const char *error,
                         struct exchange_answer *answer) {
    const char *text = error[0] != '\0' ? error : curl_easy_strerror(code);
    const char *origin = setting->tls_ca != nullptr ? setting->tls_ca : "the system's store";
    answer->distrust = classify(code, text);
    if (code == CURLE_SSL_CACERT_BADFILE) {
        (void)snprintf(answer->why, sizeof answer->why, "cannot load the certificate authorities from %.250s", origin);
        answer->distrust = EXCHANGE_OWN_AUTHORITIES;
    } else if (has_expired(setting->easy, code)) {
        (void)snprintf(answer->why, sizeof answer->why,
                       "the server's certificate, or its authority's, has expired; the certificate authorities come from "
                       "%.200s",
                       origin);
        answer->distrust = EXCHANGE_EXPIRED;
    } else if (code == CURLE_RECV_ERROR && strstr(error, "alert") != nullptr) {
        (void)snprintf(answer->why, sizeof answer->why, "the server has rejected the TLS handshake: %s",
                       setting->tls_cert == nullptr ? "it may require a client certificate" : "its log has the reason");
        answer->distrust = setting->tls_cert == nullptr ? EXCHANGE_NO_CERTIFICATE : EXCHANGE_NO_DISTRUST;
    } else if (answer->distrust == EXCHANGE_OWN_FILES && setting->tls_cert != nullptr) {
        (void)snprintf(answer->why, sizeof answer->why, "cannot load the client's certificate %.130s with the key %.130s",
                       setting->tls_cert, setting->tls_key);
    } else if (code == CURLE_PEER_FAILED_VERIFICATION) {
        (void)snprintf(answer->why, sizeof answer->why, "%.120s; the certificate authorities come from %.150s", text,
                       origin);
    } else {
        (void)snprintf(answer->why, sizeof answer->why, "%s", text);
    }
}
