#include "api/http/acceptor.h"
#include "tests/support/check_main.h"

#include <string.h>

/* A minimal TLS 1.2 ClientHello with one extension, as make_hello builds it. */
struct hello {
    char bytes[256];
    size_t size;
};

static void put(struct hello *hello, const void *bytes, size_t size) {
    memcpy(hello->bytes + hello->size, bytes, size);
    hello->size += size;
}

static void put_number(struct hello *hello, size_t number, size_t bytes) {
    while (bytes-- > 0) {
        hello->bytes[hello->size++] = (char)(number >> (8 * bytes));
    }
}

/* Builds a ClientHello. `names` is the ALPN list, each name after its length; NULL selects another extension. */
static struct hello make_hello(const char *names) {
    static const char zeros[32];
    size_t size = names != NULL ? strlen(names) : 0;
    size_t extensions = 2 + 2 + 2 + size;
    size_t message = 2 + 32 + 1 + 2 + 2 + 1 + 1 + 2 + extensions;
    struct hello hello = {.size = 0};
    put(&hello, "\x16\x03\x01", 3);
    put_number(&hello, 4 + message, 2);
    put(&hello, "\x01", 1);
    put_number(&hello, message, 3);
    put(&hello, "\x03\x03", 2);
    put(&hello, zeros, 32);
    put(&hello, "\x00\x00\x02\x13\x01\x01\x00", 7);
    put_number(&hello, extensions, 2);
    put_number(&hello, names != NULL ? 16 : 23, 2);
    put_number(&hello, 2 + size, 2);
    put_number(&hello, size, 2);
    put(&hello, names != NULL ? names : "", size);
    return hello;
}

/* Checks that every proper prefix of `bytes` is undecided, and that the whole is detected as `protocol`. */
static void check_prefixes(const char *bytes, size_t size, enum protocol protocol) {
    for (size_t i = 0; i < size; i++) {
        ck_assert_int_eq(protocol_detect(bytes, i), PROTOCOL_UNDECIDED);
    }
    ck_assert_int_eq(protocol_detect(bytes, size), protocol);
}

START_TEST(http_1_is_detected_at_first_byte_that_differs_from_the_preface) {
    static const char *const begins[] = {"G", "PO", "PU", "PR0", "PRI * HTTP/1"};
    for (size_t i = 0; i < sizeof begins / sizeof begins[0]; i++) {
        check_prefixes(begins[i], strlen(begins[i]), PROTOCOL_HTTP);
    }
}
END_TEST

START_TEST(http_2_is_detected_by_its_whole_preface) {
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    check_prefixes(preface, sizeof preface - 1, PROTOCOL_HTTP2);
}
END_TEST

static const struct {
    const char *names;
    enum protocol protocol;
} offers[] = {
    {"\002h2", PROTOCOL_TLS_HTTP2},
    {"\002h2\010http/1.1", PROTOCOL_TLS_HTTP2_FIRST},
    {"\010http/1.1\002h2", PROTOCOL_TLS_HTTP1_FIRST},
    {"\010http/1.1\002h3\002h2\010http/1.1", PROTOCOL_TLS_HTTP1_FIRST},
    {"\010http/1.1", PROTOCOL_TLS},
    {"\002h3\002h2", PROTOCOL_TLS_HTTP2},
    {"\003h2c", PROTOCOL_TLS},
    {"\010http/1.0", PROTOCOL_TLS},
    {"", PROTOCOL_TLS},
    {NULL, PROTOCOL_TLS},
    {"\377h2", PROTOCOL_TLS},
};

START_TEST(alpn_selects_the_protocol_over_tls) {
    struct hello hello = make_hello(offers[_i].names);
    check_prefixes(hello.bytes, hello.size, offers[_i].protocol);
}
END_TEST

START_TEST(client_hello_may_span_several_records) {
    struct hello hello = make_hello("\002h2");
    char bytes[512];
    size_t size = 0;
    for (size_t at = 5; at < hello.size; at++) { /* One byte in each record. */
        memcpy(bytes + size, "\x16\x03\x01\x00\x01", 5);
        bytes[size + 5] = hello.bytes[at];
        size += 6;
    }
    check_prefixes(bytes, size, PROTOCOL_TLS_HTTP2);
}
END_TEST

START_TEST(malformed_handshake_is_left_to_tls) {
    ck_assert_int_eq(protocol_detect("\x16\x03\x01\x00\x00", 5), PROTOCOL_TLS);          /* An empty record. */
    ck_assert_int_eq(protocol_detect("\x16\x03\x01\x00\x05\x02", 6), PROTOCOL_TLS);      /* A ServerHello. */
    ck_assert_int_eq(protocol_detect("\x15\x03\x01\x00\x02\x01\x00", 7), PROTOCOL_HTTP); /* An alert. */
    static char endless[PROTOCOL_DETECT_BYTES_MAX] = "\x16\x03\x01\xff\xff\x01\xff\xff\xff";
    ck_assert_int_eq(protocol_detect(endless, sizeof endless - 1), PROTOCOL_UNDECIDED);
    ck_assert_int_eq(protocol_detect(endless, sizeof endless), PROTOCOL_TLS);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, http_1_is_detected_at_first_byte_that_differs_from_the_preface);
    tcase_add_test(tcase, http_2_is_detected_by_its_whole_preface);
    tcase_add_loop_test(tcase, alpn_selects_the_protocol_over_tls, 0, sizeof offers / sizeof offers[0]);
    tcase_add_test(tcase, client_hello_may_span_several_records);
    tcase_add_test(tcase, malformed_handshake_is_left_to_tls);
}

CHECK_MAIN(add_tests)
