/* Why a peer cannot be asked over TLS, in words that say what to mend. */
#include "tests/support/check_main.h"
#include "tests/support/fake_tls.h"
#include "tests/unit/server/peers_side.h"

static struct fake_tls server;
static char paths[3][128];
static struct tls_files files;

static void begin(const char *certificate) {
    static const char *const names[] = {"node1.pem", "node1.key", "ca.pem"};
    fake_tls_start(&server, certificate);
    for (int i = 0; i < 3; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%s", server.folder, names[i]);
    }
    files = (struct tls_files){.certificate = paths[0], .key = paths[1], .authority = paths[2]};
}

/* Nothing of a message left, for this reason. */
static void assert_why(const struct tls_files *tls, const char *scheme, const char *host, const char *why) {
    char url[64];
    struct side *side = side_start_tls(tls);
    snprintf(url, sizeof url, "%s://%s:%u", scheme, host, server.port);
    assert_end(ask(side, url, MESSAGE_PROPOSE, 3, LONG_MS), TRANSPORT_NOT_SENT, why);
    side_stop(side);
}

START_TEST(a_certificate_that_has_expired_is_called_so) {
    begin("late");
    assert_why(&files, "https", "127.0.0.1", "its certificate, or its authority's, has expired");
    fake_tls_stop(&server);
}
END_TEST

START_TEST(another_authority_and_another_name_are_told_apart) {
    begin("node1");
    assert_why(&files, "https", "127.0.0.2", "its certificate does not name the host in its URL");
    char other[160];
    snprintf(other, sizeof other, "server/certs.sh %s/other 0 >/dev/null 2>&1", server.folder);
    ck_assert_int_eq(system(other), 0);
    snprintf(other, sizeof other, "%s/other/ca.pem", server.folder);
    files.authority = other;
    assert_why(&files, "https", "127.0.0.1", "its certificate is not signed by an authority in --tls-ca");
    fake_tls_stop(&server);
}
END_TEST

START_TEST(certificate_must_name_the_host_and_not_only_its_address) {
    begin("node1");
    set_moving_name("127.0.0.1", 0);
    assert_why(&files, "https", "moving.test", "its certificate does not name the host in its URL");
    fake_tls_stop(&server);
}
END_TEST

static void note_status(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)body;
    (void)size;
    ck_assert_msg(status != 0, "%s", why.text);
    *(unsigned *)context = status;
}

/* Its connection would carry the message, and a certificate is only looked at when a connection begins. */
START_TEST(who_was_asked_without_being_known_is_looked_at_again_before_a_message) {
    char url[64];
    unsigned status = 0;
    begin("node1");
    server.answers = true;
    struct side *side = side_start_tls(&files);
    snprintf(url, sizeof url, "https://127.0.0.1:%u", server.port);
    peers_get(side->peers, url, LONG_MS, note_status, &status);
    while (status == 0) {
        peers_wait(side->peers, NULL, 0, 100);
        peers_run(side->peers);
    }
    ck_assert_uint_eq(status, 200);
    assert_end(ask(side, url, MESSAGE_PROPOSE, 3, LONG_MS), TRANSPORT_NOT_SENT,
               "its certificate does not name that node (URI:raftd://node/ID)");
    side_stop(side);
    fake_tls_stop(&server);
}
END_TEST

START_TEST(one_with_tls_and_one_without_are_told_who_has_it) {
    begin("node1");
    assert_why(&files, "http", "127.0.0.1", "not asked: its URL is http, this node has --tls-cert");
    assert_why(NULL, "https", "127.0.0.1", "not asked: its URL is https, this node has no --tls-cert");
    struct fake_peer *plain = fake_peer_start(FAKE_PEER_CLOSES_UNREAD, ""); /* As one that speaks http does. */
    server.port = fake_peer_port(plain->url);
    assert_why(&files, "https", "127.0.0.1", "no TLS connection: do both nodes have --tls-cert?");
    fake_peer_stop(plain);
    fake_tls_stop(&server);
    begin("node1");
    struct side *side = side_start();
    char url[64];
    snprintf(url, sizeof url, "http://127.0.0.1:%u", server.port);
    struct end *end = ask(side, url, MESSAGE_PROPOSE, 3, LONG_MS);
    ck_assert_str_eq(end->why, "closed without a response: it has stopped, or expects TLS");
    side_stop(side);
    fake_tls_stop(&server);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, a_certificate_that_has_expired_is_called_so);
    tcase_add_test(tcase, another_authority_and_another_name_are_told_apart);
    tcase_add_test(tcase, certificate_must_name_the_host_and_not_only_its_address);
    tcase_add_test(tcase, who_was_asked_without_being_known_is_looked_at_again_before_a_message);
    tcase_add_test(tcase, one_with_tls_and_one_without_are_told_who_has_it);
}

CHECK_MAIN(add_tests)
