/* The errors that raftctl prints. */
#include "api/raftctl/ctl.h"

#include "api/client/call.h"
#include "tests/support/check_main.h"
#include "tests/support/fake_tls.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Connecting includes loading the system's authorities, which takes seconds with sanitizers on a busy machine. */
enum { TIMEOUT_MS = 60000 };

/* Of `raftctl status` with that authority, at a server with that certificate. */
static void assert_says(const char *certificate, const char *host, bool authority, const char *what, const char *cure) {
    struct fake_tls server;
    char ca[128], url[64], text[1024] = "";
    fake_tls_start(&server, certificate);
    snprintf(ca, sizeof ca, "%s/ca.pem", server.folder);
    snprintf(url, sizeof url, "https://%s:%u", host, server.port);
    const struct options options = {.endpoints = url, .tls_ca = authority ? ca : NULL, .timeout_ms = TIMEOUT_MS};
    struct ctl ctl;
    const struct raftclient_answer *answer;
    ck_assert(ctl_open(&ctl, &options));
    ctl.client->options.connect_ms = ctl.client->options.attempt_ms = ctl.client->setting.connect_ms = TIMEOUT_MS;
    int said = memfd_create("said", 0), usual = dup(STDERR_FILENO);
    dup2(said, STDERR_FILENO);
    int code = ctl_get(&ctl, "/v1/status", &answer);
    dup2(usual, STDERR_FILENO);
    ck_assert_int_gt((int)pread(said, text, sizeof text - 1, 0), 0);
    ck_assert_int_eq(code, CTL_UNAVAILABLE);
    close(said);
    close(usual);
    ck_assert_msg(strstr(text, what) != NULL && strstr(text, cure) != NULL, "%s", text);
    ctl_close(&ctl);
    fake_tls_stop(&server);
}

START_TEST(a_certificate_that_is_refused_has_the_cure_that_helps) {
    assert_says("late", "127.0.0.1", true, "authority's, has expired; ", "replace the files of that node's --tls-cert");
    assert_says("node1", "127.0.0.1", false, "come from the system's store",
                "; name its certificate authority with --tls-ca");
    assert_says("node1", "127.0.0.2", true, "does not match", "; use the host name of its certificate in --endpoints");
}
END_TEST

/* Certificates and keys in the server's folder. */
static const char *const unusable_pairs[][2] = {{"node1.pem", "ca.key"}, {"node1.key", "node1.key"}, {"node1.pem", "e"}};

/* A second node is down, which must not make the call wait. */
START_TEST(unusable_tls_settings_end_a_call_and_a_watch_at_once) {
    struct fake_tls server;
    char ca[128], cert[128], key[128], urls[128];
    fake_tls_start(&server, "node1");
    snprintf(ca, sizeof ca, "%s/ca.pem", server.folder);
    snprintf(cert, sizeof cert, "%s/%s", server.folder, unusable_pairs[_i][0]);
    snprintf(key, sizeof key, "%s/%s", server.folder, unusable_pairs[_i][1]);
    struct fake_tls dead;
    fake_tls_start(&dead, "node1");
    fake_tls_stop(&dead);
    snprintf(urls, sizeof urls, "https://127.0.0.1:%u,https://127.0.0.1:%u", dead.port, server.port);
    const struct raftclient_options options = {.size = sizeof options,
                                               .timeout_ms = TIMEOUT_MS,
                                               .attempt_ms = TIMEOUT_MS,
                                               .connect_ms = TIMEOUT_MS,
                                               .tls_ca = ca,
                                               .tls_cert = cert,
                                               .tls_key = key};
    struct raftclient *client = raftclient_create(urls, &options, nullptr, 0);
    for (int i = 0; i < 2; i++) {
        const struct raftclient_answer *response =
            i == 0 ? raftclient_propose(client, "1", 1) : raftclient_watch(client, 1, nullptr, nullptr);
        ck_assert_int_eq(response->outcome, RAFTCLIENT_UNAVAILABLE);
        ck_assert_msg(strstr(response->detail, "cannot load the client's certificate /tmp/") != nullptr, "%s",
                      response->detail);
        ck_assert_uint_le(response->attempts, 2);
    }
    raftclient_destroy(client);
    fake_tls_stop(&server);
}
END_TEST

START_TEST(a_timeout_reports_a_bad_certificate_rather_than_a_dead_node) {
    struct fake_tls server, dead;
    char ca[128], urls[128];
    fake_tls_start(&server, "late");
    fake_tls_start(&dead, "node1");
    fake_tls_stop(&dead);
    snprintf(ca, sizeof ca, "%s/ca.pem", server.folder);
    snprintf(urls, sizeof urls, "https://127.0.0.1:%u,https://127.0.0.1:%u", dead.port, server.port);
    const struct raftclient_options options = {.size = sizeof options, .tls_ca = ca, .only_given = true};
    struct raftclient *client = raftclient_create(urls, &options, nullptr, 0);
    const struct raftclient_answer *response;
    uint32_t timeout_ms = 100;
    do { /* On a busy machine, a short call may end before the handshake. */
        raftclient_set_timeout(client, timeout_ms *= 2);
        response = raftclient_propose(client, "1", 1);
    } while (response->attempts < 4 || (strstr(response->detail, "expired") == nullptr && timeout_ms < 5000));
    ck_assert_msg(strstr(response->detail, "expired") != nullptr && strstr(response->detail, ca) != nullptr, "%s",
                  response->detail);
    raftclient_destroy(client);
    fake_tls_stop(&server);
}
END_TEST

START_TEST(refusal_is_printed_after_the_error) {
    static const char body[] = "{\"code\":\"invalid_command\",\"detail\":\"no\",\"refusal\":{\"code\":\"taken\"}}";
    char text[256] = "";
    struct raftclient *client = raftclient_create("http://127.0.0.1:1", NULL, NULL, 0);
    call_begin(client);
    call_read_problem(client, body, strlen(body));
    client->answer.outcome = RAFTCLIENT_REJECTED;
    int captured = memfd_create("stderr", 0), original = dup(STDERR_FILENO);
    dup2(captured, STDERR_FILENO);
    int code = ctl_judge(&client->answer);
    dup2(original, STDERR_FILENO);
    ck_assert_int_gt((int)pread(captured, text, sizeof text - 1, 0), 0);
    ck_assert_int_eq(code, CTL_FAILED);
    ck_assert_str_eq(text, "raftctl: invalid_command: no\nraftctl: refusal: {\"code\":\"taken\"}\n");
    close(captured);
    close(original);
    raftclient_destroy(client);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, a_certificate_that_is_refused_has_the_cure_that_helps);
    tcase_add_loop_test(tcase, unusable_tls_settings_end_a_call_and_a_watch_at_once, 0,
                        sizeof unusable_pairs / sizeof *unusable_pairs);
    tcase_add_test(tcase, a_timeout_reports_a_bad_certificate_rather_than_a_dead_node);
    tcase_add_test(tcase, refusal_is_printed_after_the_error);
}

CHECK_MAIN(add_tests)
