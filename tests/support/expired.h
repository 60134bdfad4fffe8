/* Creates expired certificates. No option of the openssl command does that in all its versions. */
#ifndef RAFTD_TESTS_EXPIRED_H
#define RAFTD_TESTS_EXPIRED_H

#include <check.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <time.h>

enum { EXPIRED_DAY_S = 24 * 60 * 60 };

/* Rewrites FOLDER/NAME.pem so that it expired yesterday, and signs it with the CA in FOLDER. NAME may be "ca" itself. */
static inline void expire_certificate(const char *folder, const char *name) {
    char path[128];
    gnutls_datum_t text;
    gnutls_x509_crt_t certificate, authority;
    gnutls_x509_privkey_t key;
    gnutls_x509_crt_init(&certificate);
    gnutls_x509_crt_init(&authority);
    gnutls_x509_privkey_init(&key);
    snprintf(path, sizeof path, "%s/ca.key", folder);
    ck_assert_int_eq(gnutls_load_file(path, &text), 0);
    ck_assert_int_eq(gnutls_x509_privkey_import2(key, &text, GNUTLS_X509_FMT_PEM, NULL, 0), 0);
    gnutls_free(text.data);
    snprintf(path, sizeof path, "%s/ca.pem", folder);
    ck_assert_int_eq(gnutls_load_file(path, &text), 0);
    ck_assert_int_eq(gnutls_x509_crt_import(authority, &text, GNUTLS_X509_FMT_PEM), 0);
    gnutls_free(text.data);
    snprintf(path, sizeof path, "%s/%s.pem", folder, name);
    ck_assert_int_eq(gnutls_load_file(path, &text), 0);
    ck_assert_int_eq(gnutls_x509_crt_import(certificate, &text, GNUTLS_X509_FMT_PEM), 0);
    gnutls_free(text.data);
    time_t now = time(NULL);
    gnutls_x509_crt_set_activation_time(certificate, now - 2 * EXPIRED_DAY_S);
    gnutls_x509_crt_set_expiration_time(certificate, now - EXPIRED_DAY_S);
    ck_assert_int_eq(gnutls_x509_crt_sign2(certificate, authority, key, GNUTLS_DIG_SHA256, 0), 0);
    ck_assert_int_eq(gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, &text), 0);
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_eq(fwrite(text.data, 1, text.size, file), text.size);
    ck_assert_int_eq(fclose(file), 0);
    gnutls_free(text.data);
    gnutls_x509_privkey_deinit(key);
    gnutls_x509_crt_deinit(authority);
    gnutls_x509_crt_deinit(certificate);
}

#endif
