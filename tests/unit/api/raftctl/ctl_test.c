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
    assert_says("node1", "127.0.0.1", false, "certificate", "; name its certificate authority with --tls-ca");
    assert_says("node1", "127.0.0.2", true, "does not match", "; use the host name of its certificate in --endpoints");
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
    tcase_add_test(tcase, refusal_is_printed_after_the_error);
}

CHECK_MAIN(add_tests)
