/* Tests calls over JSON whose URLs or responses do not fit. */
#include "api/http/internal.h"
#include "tests/unit/api/etcd/gateway.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ACCOUNT_BYTES = 256 << 10 };

static struct harness *harness;

static void set_up(void) {
    harness = gateway_create();
    harness->options.limits.command_bytes_max = ACCOUNT_SMALL_BYTES;
    harness_start(harness);
    harness->api->account.size = ACCOUNT_BYTES;
}

static void tear_down(void) {
    gateway_end(harness);
}

static void check_error(struct reply *reply, unsigned status, const char *text) {
    ck_assert_msg(reply->status == status && strstr(reply->body, text) != NULL, "%u %.300s", reply->status, reply->body);
    reply_free(reply);
}

static void check_invalid_urls(const char *urls) {
    char body[1024];
    snprintf(body, sizeof body, "{\"peerURLs\":[%s]}", urls);
    struct reply reply = post(harness, "/v3/cluster/member/add", body);
    check_error(&reply, 400, "given member URLs are invalid");
}

START_TEST(each_peer_url_must_be_valid_and_have_a_port) {
    check_invalid_urls("\"http://a:1\",\"http://b\"");
    check_invalid_urls("\"http://a:1\",\"ftp://b:1\"");
    check_invalid_urls("\"http://a:1\",\"\"");
    check_invalid_urls("\"http://a:1,http://b:1\"");
}
END_TEST

START_TEST(peer_urls_must_fit_together) {
    char urls[2 * MEMBERS_URLS_SIZE];
    snprintf(urls, sizeof urls, "\"http://a%0*d:1\",\"http://b%0*d:1\"", MEMBERS_URLS_SIZE / 2, 0, MEMBERS_URLS_SIZE / 2,
             0);
    check_invalid_urls(urls);
}
END_TEST

/* Returns true if the client gets a result with a value of `size` bytes, and false if it learns that the put is done. */
static bool put_with_result(int size) {
    char *result;
    ck_assert_int_gt(asprintf(&result, "{\"header\":{\"revision\":\"2\"},\"prev_kv\":{\"value\":\"%0*d\"}}", size, 0), 0);
    harness->node->machine = NULL;
    harness->node->result = result;
    struct reply reply = post(harness, "/v3/kv/put", "{\"key\":\"YQ==\",\"prev_kv\":true}");
    harness_until_idle(harness);
    free(result);
    if (reply.status != 200) {
        check_error(&reply, 500, "it is done");
        return false;
    }
    reply_free(&reply);
    return true;
}

/* A response is longer than its result, so the search ends at one that exceeds the space that was reserved for it. */
START_TEST(applied_write_is_never_rejected_for_the_size_of_its_response) {
    int fitting = 1;
    int excessive = ACCOUNT_BYTES;
    ck_assert(put_with_result(fitting));
    ck_assert(!put_with_result(excessive));
    while (excessive - fitting > 1) {
        const int size = (fitting + excessive) / 2;
        if (put_with_result(size)) {
            fitting = size;
        } else {
            excessive = size;
        }
    }
}
END_TEST

START_TEST(renewals_are_not_proposed_if_their_response_cannot_fit) {
    enum { RENEWALS = 1000 };
    char body[(2 * RENEWALS) + 1];
    for (size_t i = 0; i < RENEWALS; i++) {
        memcpy(body + (2 * i), "{}", 3);
    }
    struct reply reply = post(harness, "/v3/lease/keepalive", body);
    check_error(&reply, 503, "too many requests");
    ck_assert_uint_eq(harness->node->call_count, 0);
    check_limit_hits(harness, LIMIT_RESPONSE_MEMORY, 1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, each_peer_url_must_be_valid_and_have_a_port);
    tcase_add_test(tcase, peer_urls_must_fit_together);
    tcase_add_test(tcase, applied_write_is_never_rejected_for_the_size_of_its_response);
    tcase_add_test(tcase, renewals_are_not_proposed_if_their_response_cannot_fit);
}

CHECK_MAIN(add_tests)
