#include "server/peers/response_head.h"
#include "tests/support/check_main.h"

#include <string.h>

#define OURS "HTTP/1.1 200 OK\r\nDate: Tue, 22 Dec 2026 08:00:00 GMT\r\nContent-Type: application/json\r\n"

START_TEST(response_of_a_node_is_parsed) {
    const char *text = OURS "content-length:  12\r\n\r\n{\"term\":7}\r\n";
    struct response_head head;
    ck_assert_int_eq(response_head_parse(text, strlen(text), &head), RESPONSE_HEAD_COMPLETE);
    ck_assert_uint_eq(head.status, 200);
    ck_assert_uint_eq(head.body_size, 12);
    ck_assert_uint_eq(head.size, strlen(text) - 12);
    ck_assert(!head.closes);
    /* Every prefix of the head is incomplete. */
    for (size_t size = 0; size < head.size; size++) {
        ck_assert_int_eq(response_head_parse(text, size, &head), RESPONSE_HEAD_INCOMPLETE);
    }
}
END_TEST

START_TEST(connection_header_sets_closes) {
    struct response_head head;
    const char *text = OURS "Connection: close\r\nContent-Length: 0\r\n\r\n";
    ck_assert_int_eq(response_head_parse(text, strlen(text), &head), RESPONSE_HEAD_COMPLETE);
    ck_assert(head.closes);
    text = "HTTP/1.1 503 Service Unavailable\r\nConnection: Keep-Alive\r\nContent-Length: 0\r\n\r\n";
    ck_assert_int_eq(response_head_parse(text, strlen(text), &head), RESPONSE_HEAD_COMPLETE);
    ck_assert_uint_eq(head.status, 503);
    ck_assert(!head.closes);
}
END_TEST

START_TEST(other_responses_are_left_to_libcurl) {
    static const char *const others[] = {
        OURS "\r\n",
        OURS "Transfer-Encoding: chunked\r\n\r\n",
        OURS "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
        OURS "Content-Length: 3\r\nContent-Length: 3\r\n\r\n",
        OURS "Content-Length: 3, 3\r\n\r\n",
        OURS "Content-Length: -3\r\n\r\n",
        OURS "Content-Length:\r\n\r\n",
        OURS "Content-Length: 1234567890\r\n\r\n",
        OURS "Content-Length: 3\r\nwithout a colon\r\n\r\n",
        "HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.1 2x0 OK\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.1\r\n\r\n",
        "\r\n\r\n",
        "{}\r\n\r\n",
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        struct response_head head;
        ck_assert_msg(response_head_parse(others[i], strlen(others[i]), &head) == RESPONSE_HEAD_OTHER, "%s", others[i]);
    }
    /* So is a head that never ends. */
    char endless[8192];
    memset(endless, 'x', sizeof endless);
    struct response_head head;
    ck_assert_int_eq(response_head_parse(endless, sizeof endless, &head), RESPONSE_HEAD_OTHER);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, response_of_a_node_is_parsed);
    tcase_add_test(tcase, connection_header_sets_closes);
    tcase_add_test(tcase, other_responses_are_left_to_libcurl);
}

CHECK_MAIN(add_tests)
