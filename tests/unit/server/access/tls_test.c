/* Tests the TLS files: which are accepted, which are rejected, and how they are reloaded. */
#include "server/access/tls.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/access/certificates.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void assert_rejected(const char *words) {
    struct tls_message message = {""};
    ck_assert_ptr_null(tls_open(&files, &owner, &message));
    ck_assert_msg(strstr(message.text, words) != NULL, "'%s' does not say '%s'", message.text, words);
}

/* The container's user owns the directory, but curl must still read the CA file (server/package/docker-compose.tls.yml). */
START_TEST(generated_certificates_are_public_and_keys_private) {
    run("[ -z \"$(find . -name '*.%s' -perm /077)\" ]", "key");
    run("[ -z \"$(find . -name '*.%s' ! -perm -444)\" ]", "pem");
}
END_TEST

START_TEST(matching_files_are_accepted) {
    struct tls *tls = open_files();
    ck_assert_int_gt(tls_expires_s(tls), 0);
    tls_close(tls);
    files.authority = NULL;
    tls_close(open_files());
}
END_TEST

START_TEST(files_in_utf16_are_rejected_with_the_cause) {
    static char other[128]; /* `files` still points to it afterwards. */
    const char **const roles[] = {&files.certificate, &files.key, &files.authority, &files.crl};
    snprintf(other, sizeof other, "%s/wide.pem", folder);
    run("cat node1.pem node1.key | iconv -t UTF-16 >%s", "wide.pem");
    for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++) {
        const char *valid = *roles[i];
        *roles[i] = other;
        assert_rejected("UTF-8");
        *roles[i] = valid;
    }
}
END_TEST

START_TEST(error_names_the_invalid_file) {
    static char other[128]; /* `files` still points to it afterwards. */
    files.key = "/nowhere/key";
    assert_rejected("/nowhere/key cannot be read: No such file");
    files.key = paths[0];
    assert_rejected("node1.pem holds no key that can be used");
    snprintf(other, sizeof other, "%s/node2.key", folder);
    files.key = other;
    assert_rejected("does not belong to the first certificate");
    files.key = paths[1];
    files.certificate = paths[1];
    assert_rejected("node1.key holds no certificate that can be used");
    files.certificate = paths[0];
    files.authority = paths[1];
    assert_rejected("node1.key holds no CA certificate");
    files.authority = folder;
    assert_rejected("Is a directory");
    files.authority = paths[2];
    run("head -c 1048577 /dev/zero >large%s", "");
    snprintf(other, sizeof other, "%s/large", folder);
    files.authority = other;
    assert_rejected("large is larger than 1048576 bytes");
    files.authority = paths[2];
    run("for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17; do cat ca.pem; done >%s", "long.pem");
    snprintf(other, sizeof other, "%s/long.pem", folder);
    files.certificate = other;
    assert_rejected("long.pem");
}
END_TEST

START_TEST(chain_is_limited_to_sixteen_certificates) {
    struct tls_message message;
    char chain[128];
    snprintf(chain, sizeof chain, "%s/chain.pem", folder);
    files.certificate = chain;
    run("cp node1.pem chain.pem; for i in 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16; do cat ca.pem; done >>%s", "chain.pem");
    struct tls *tls = tls_open(&files, &owner, &message);
    ck_assert_msg(tls != NULL, "%s", message.text);
    tls_close(tls);
    run("cat ca.pem >>%s", "chain.pem");
    assert_rejected("chain.pem");
}
END_TEST

static enum refreshed refresh(struct tls *tls, uint64_t now_ms, int64_t wall_s, char out_log[2048]) {
    int pipes[2];
    ck_assert_int_eq(pipe(pipes), 0);
    struct diagnostics diagnostics = {.descriptor = pipes[1]};
    enum refreshed refreshed = tls_refresh(tls, now_ms, wall_s, &diagnostics);
    close(pipes[1]);
    ssize_t size = read(pipes[0], out_log, 2047);
    ck_assert_int_ge((int)size, 0);
    out_log[size] = '\0';
    close(pipes[0]);
    return refreshed;
}

START_TEST(changed_files_are_reloaded_once_they_match) {
    char log[2048];
    struct tls *tls = open_files();
    gnutls_pcert_st *first;
    gnutls_pcert_st *now;
    gnutls_privkey_t key;
    gnutls_ocsp_data_st *ocsp;
    unsigned count[3];
    gnutls_session_t session;
    ck_assert_int_eq(gnutls_init(&session, GNUTLS_SERVER), 0);
    struct tls_handshake handshake = {.tls = tls};
    tls_attach(&handshake, session);
    ck_assert_int_eq(tls_retrieve(session, NULL, &first, &count[0], &ocsp, &count[1], &key, &count[2]), 0);
    ck_assert_int_eq(refresh(tls, 1000, 0, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    /* Only the certificate is new: the error is logged once, and the old one stays in use. */
    issue("fresh", "subjectAltName=URI:raftd://node/1", "-days 2");
    run("cp fresh.pem new && mv new node1.pem%s", "");
    ck_assert_int_eq(refresh(tls, 2000, 0, log), REFRESHED_IN_VAIN);
    ck_assert_ptr_nonnull(strstr(log, "does not belong to the first certificate"));
    ck_assert_int_eq(refresh(tls, 3000, 0, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    ck_assert_int_eq(tls_retrieve(session, NULL, &now, &count[0], &ocsp, &count[1], &key, &count[2]), 0);
    ck_assert_ptr_eq(now, first);
    /* With its key it takes effect. The old one is kept for handshakes in progress. */
    run("cp fresh.key new && mv new node1.key%s", "");
    ck_assert_int_eq(refresh(tls, 4000, 0, log), REFRESHED);
    ck_assert_ptr_nonnull(strstr(log, "certificates read again"));
    ck_assert_int_eq(tls_retrieve(session, NULL, &now, &count[0], &ocsp, &count[1], &key, &count[2]), 0);
    ck_assert_ptr_ne(now, first);
    ck_assert_uint_gt(first->cert.size, 0);
    ck_assert_int_eq(refresh(tls, 4000 + TLS_RETIRED_MS, 0, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    /* A missing file leaves the old certificates in use. */
    run("rm ca.pem%s", "");
    ck_assert_int_eq(refresh(tls, 5000 + TLS_RETIRED_MS, 0, log), REFRESHED_IN_VAIN);
    ck_assert_ptr_nonnull(strstr(log, "ca.pem cannot be read"));
    gnutls_deinit(session);
    tls_close(tls);
}
END_TEST

START_TEST(certificate_of_another_node_is_rejected) {
    char log[2048];
    owner.id = 3;
    assert_rejected("node1.pem names node 1, not node 3");
    owner.alone = true;
    assert_rejected("node1.pem names node 1, not node 3");
    files.authority = NULL; /* Without an authority, the node ID is not checked. */
    tls_close(open_files());
    files.authority = paths[2];
    owner = (struct tls_owner){.id = 1};
    struct tls *tls = open_files();
    run("cp node2.key node1.key; cp node2.pem node1.pem%s", "");
    ck_assert_int_eq(refresh(tls, 1000, 0, log), REFRESHED_IN_VAIN);
    ck_assert_ptr_nonnull(strstr(log, "node1.pem names node 2, not node 1; this node keeps its old certificates"));
    tls_close(tls);
}
END_TEST

START_TEST(only_single_node_may_omit_node_id_from_certificate) {
    issue("plain", "subjectAltName=DNS:raftd", "-days 2");
    run("mv plain.key node1.key; mv plain.pem node1.pem%s", "");
    assert_rejected("node1.pem names no node, so other nodes refuse it: it needs the SAN URI:raftd://node/1");
    owner.alone = true;
    tls_close(open_files());
}
END_TEST

START_TEST(explicit_curve_is_an_error_only_in_the_nodes_own_key) {
    char log[2048];
    run("openssl ec -in node1.key -param_enc explicit -out explicit.key && "
        "openssl req -x509 -key explicit.key -subj /CN=explicit -out explicit.pem%s",
        "");
    run("cat explicit.pem ca.pem >both.pem && mv both.pem ca.pem && cat explicit.pem >>%s", "node1.key");
    struct tls *tls = open_files();
    refresh(tls, 0, 0, log);
    ck_assert_ptr_nonnull(strstr(log, "ca.pem cannot be used: " TLS_EXPLICIT_CURVE));
    refresh(tls, 0, 0, log);
    ck_assert_str_eq(log, "");
    tls_close(tls);
    run("mv explicit.key %s", "node1.key");
    assert_rejected("node1.key: " TLS_EXPLICIT_CURVE);
}
END_TEST

START_TEST(approaching_expiry_is_logged_once_a_day) {
    char log[2048];
    const int64_t day = 24 * 60 * 60;
    struct tls *tls = open_files();
    int64_t end = tls_expires_s(tls);
    refresh(tls, 0, end - (TLS_WARN_DAYS * day), log);
    ck_assert_str_eq(log, "");
    refresh(tls, 0, end - 3 * day, log);
    ck_assert_ptr_nonnull(strstr(log, "expires in 3 days"));
    refresh(tls, 0, end - 3 * day + 1000, log);
    ck_assert_str_eq(log, "");
    refresh(tls, 0, end - 2 * day, log);
    ck_assert_ptr_nonnull(strstr(log, "expires in 2 days"));
    /* The expiry itself is logged at once. */
    refresh(tls, 0, end - 10, log);
    ck_assert_ptr_nonnull(strstr(log, "expires in 0 days"));
    refresh(tls, 0, end, log);
    ck_assert_str_eq(log, "");
    refresh(tls, 0, end + 1, log);
    ck_assert_ptr_nonnull(strstr(log, "has expired"));
    refresh(tls, 0, end + day, log);
    ck_assert_str_eq(log, "");
    refresh(tls, 0, end + day + 1, log);
    ck_assert_ptr_nonnull(strstr(log, "has expired"));
    tls_close(tls);
}
END_TEST

START_TEST(expiry_is_the_earliest_in_the_chain) {
    struct tls *tls = open_files();
    int64_t end = tls_expires_s(tls);
    tls_close(tls);
    run("cp ca.pem %s; openssl x509 -in ca.pem -signkey ca.key -days 1 -out short.pem; cp short.pem ca.pem", "long.pem");
    tls = open_files();
    ck_assert_int_lt(tls_expires_s(tls), end);
    tls_close(tls);
    run("cat long.pem >>%s", "ca.pem"); /* It was renewed. */
    tls = open_files();
    ck_assert_int_eq(tls_expires_s(tls), end);
    tls_close(tls);
    run("cp long.pem ca.pem; cat short.pem >>%s", "node1.pem"); /* An intermediate certificate. */
    tls = open_files();
    ck_assert_int_lt(tls_expires_s(tls), end);
    tls_close(tls);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, make_files, remove_files);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, generated_certificates_are_public_and_keys_private);
    tcase_add_test(tcase, matching_files_are_accepted);
    tcase_add_test(tcase, files_in_utf16_are_rejected_with_the_cause);
    tcase_add_test(tcase, error_names_the_invalid_file);
    tcase_add_test(tcase, chain_is_limited_to_sixteen_certificates);
    tcase_add_test(tcase, changed_files_are_reloaded_once_they_match);
    tcase_add_test(tcase, certificate_of_another_node_is_rejected);
    tcase_add_test(tcase, only_single_node_may_omit_node_id_from_certificate);
    tcase_add_test(tcase, explicit_curve_is_an_error_only_in_the_nodes_own_key);
    tcase_add_test(tcase, approaching_expiry_is_logged_once_a_day);
    tcase_add_test(tcase, expiry_is_the_earliest_in_the_chain);
}

CHECK_MAIN(add_tests)
