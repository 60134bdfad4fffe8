/* The ports of URLs that name none. No transfer is run, so nothing connects to them. */
#include "server/peers/peers_exchange.h"
#include "tests/support/check_main.h"

#include <string.h>

static CURL *added_handle;

/* Replaces libcurl's function: records the transfer instead of starting it. */
CURLMcode curl_multi_add_handle(CURLM *multi, CURL *handle) {
    (void)multi;
    added_handle = handle;
    return CURLM_OK;
}

static void on_connect(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)context, (void)status, (void)body, (void)size, (void)why;
    ck_abort_msg("a transfer has run");
}

static const struct {
    const char *url;
    const char *checked_url;
    const char *port;
} urls[] = {
    {"http://127.0.0.1", "http://127.0.0.1", ":80"},
    {"https://127.0.0.1", "http://127.0.0.1:443", ":443"},
    {"https://127.0.0.1:7", "http://127.0.0.1:7", ":7"},
};

START_TEST(port_check_drops_tls_and_keeps_the_port) {
    struct peers *peers = peers_create(&(struct peers_options){.connect_timeout_ms = 1000});
    peers_connect(peers, urls[_i].url, 1000, on_connect, NULL);
    char *url = NULL;
    ck_assert_int_eq(curl_easy_getinfo(added_handle, CURLINFO_EFFECTIVE_URL, &url), CURLE_OK);
    ck_assert_str_eq(url, urls[_i].checked_url);
    peers_destroy(peers);
}
END_TEST

START_TEST(resolved_addresses_get_the_port_of_the_url_or_its_scheme) {
    struct peers_exchange *exchange = peers_exchange_create(&(struct peers_options){.connect_timeout_ms = 1000});
    peers_exchange_get(exchange, urls[_i].url, 1000);
    peers_exchange_set_addresses(exchange, &(struct resolver_addresses){.list = "127.0.0.1", .hash = 1}, 0);
    ck_assert_str_eq(strrchr(exchange->connect_to->data, ':'), urls[_i].port);
    peers_exchange_destroy(exchange);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, port_check_drops_tls_and_keeps_the_port, 0, sizeof urls / sizeof urls[0]);
    tcase_add_loop_test(tcase, resolved_addresses_get_the_port_of_the_url_or_its_scheme, 0, sizeof urls / sizeof urls[0]);
}

CHECK_MAIN(add_tests)
