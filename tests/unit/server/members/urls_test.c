#include "server/members/urls.h"

#include "tests/support/check_main.h"

#define LONG_TAIL ".a-name-that-is-longer-than-any-address.example"

START_TEST(only_the_loss_of_tls_is_a_downgrade) {
    ck_assert(url_is_downgrade("https://a:1", "http://b:1"));
    ck_assert(!url_is_downgrade("https://a:1", "https://b:1"));
    ck_assert(!url_is_downgrade("http://a:1", "http://b:1"));
    ck_assert(!url_is_downgrade("http://a:1", "https://b:1"));
}
END_TEST

START_TEST(loopback_url_has_a_web_scheme_and_nothing_but_a_loopback_host) {
    ck_assert(url_is_loopback("http://localhost:1"));
    ck_assert(!url_is_loopback("unix://localhost:1"));
    ck_assert(!url_is_loopback("localhost:1"));
    ck_assert(!url_is_loopback("http://localhost" LONG_TAIL ":1"));
}
END_TEST

START_TEST(address_is_the_whole_host) {
    ck_assert(host_is_address(url_split_string("10.0.0.1").host));
    ck_assert(!host_is_address(url_split_string("10.0.0.1" LONG_TAIL).host));
    ck_assert(!host_is_address((struct url_part){"10.0.0.1\0x", 10}));
    ck_assert(!host_is_address((struct url_part){0}));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, only_the_loss_of_tls_is_a_downgrade);
    tcase_add_test(tcase, loopback_url_has_a_web_scheme_and_nothing_but_a_loopback_host);
    tcase_add_test(tcase, address_is_the_whole_host);
}

CHECK_MAIN(add_tests)
