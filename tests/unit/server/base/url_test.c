#include "server/base/url.h"

#include "tests/support/check_main.h"

/* `expected` is NULL for a part that is absent. */
static void check_part(const char *text, const char *name, struct url_part part, const char *expected) {
    const bool matches = expected == NULL ? part.data == NULL && part.size == 0
                                          : part.data != NULL && text_equals(part.data, part.size, expected);
    ck_assert_msg(matches, "the %s of '%s' is '%.*s'", name, text, (int)part.size, part.data != NULL ? part.data : "");
}

START_TEST(any_text_is_split) {
    static const struct {
        const char *text, *scheme, *authority, *host, *port, *rest;
    } rows[] = {
        {"https://node1:8001/v1/kv?key=a:b", "https", "node1:8001", "node1", "8001", "/v1/kv?key=a:b"},
        {"HTTP://Node1", "HTTP", "Node1", "Node1", NULL, ""},
        {"http://a:/", "http", "a:", "a", "", "/"},
        {"http://a?b:1", "http", "a", "a", NULL, "?b:1"},
        {"http://a#b:1", "http", "a", "a", NULL, "#b:1"},
        {"http://a/http://b", "http", "a", "a", NULL, "/http://b"},
        {"http://[::1]:8001", "http", "[::1]:8001", "[::1]", "8001", ""},
        {"http://[fe80::1%25eth0]", "http", "[fe80::1%25eth0]", "[fe80::1%25eth0]", NULL, ""},
        {"http://[::1]x:1", "http", "[::1]x:1", "", "1", ""},
        {"http://[::1", "http", "[::1", "[", ":1", ""},
        {"http://::1", "http", "::1", "", ":1", ""},
        {"http://user@a", "http", "user@a", "user@a", NULL, ""},
        {"http://user:secret@a:1", "http", "user:secret@a:1", "user", "secret@a:1", ""},
        {"http://", "http", "", "", NULL, ""},
        {"://a", "", "a", "a", NULL, ""},
        {"a:1/b", NULL, "a:1", "a", "1", "/b"},
        {"http:/", NULL, "http:", "http", "", "/"},
        {"", NULL, "", "", NULL, ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct url url = url_split_string(rows[i].text);
        check_part(rows[i].text, "scheme", url.scheme, rows[i].scheme);
        check_part(rows[i].text, "authority", url.authority, rows[i].authority);
        check_part(rows[i].text, "host", url.host, rows[i].host);
        check_part(rows[i].text, "port", url.port, rows[i].port);
        check_part(rows[i].text, "rest", url.rest, rows[i].rest);
    }
}
END_TEST

START_TEST(bytes_beyond_the_size_are_ignored) {
    const char *text = "http://[::1]:8001/";
    check_part(text, "scheme", url_split(text, strlen("http:/")).scheme, NULL);
    check_part(text, "host", url_split(text, strlen("http://[::1")).host, "[");
    check_part(text, "port", url_split(text, strlen("http://[::1]")).port, NULL);
    check_part(text, "port", url_split(text, strlen("http://[::1]:80")).port, "80");
}
END_TEST

START_TEST(an_authority_has_no_scheme_and_no_path) {
    const char *text = "http://localhost/";
    const struct url url = url_split_authority(text, strlen(text));
    check_part(text, "host", url.host, "http");
    check_part(text, "port", url.port, "//localhost/");
}
END_TEST

START_TEST(web_schemes_are_in_lower_case) {
    ck_assert(url_is_web(url_split_string("http://a")) && !url_is_https(url_split_string("http://a")));
    ck_assert(url_is_web(url_split_string("https://a")) && url_is_https(url_split_string("https://a")));
    const char *const others[] = {"HTTP://a", "Https://a", "httpx://a", "htt://a", "https:a", "://a", ""};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        ck_assert_msg(!url_is_web(url_split_string(others[i])), "%s", others[i]);
    }
}
END_TEST

START_TEST(a_host_is_copied_whole_or_not_at_all) {
    char host[4];
    ck_assert(url_copy_host((struct url_part){"[::1]", 5}, host, sizeof host));
    ck_assert_str_eq(host, "::1");
    ck_assert(!url_copy_host((struct url_part){"abcd", 4}, host, sizeof host));
    ck_assert_str_eq(host, "");
    ck_assert(url_copy_host((struct url_part){"[ab", 3}, host, sizeof host));
    ck_assert_str_eq(host, "[ab");
    ck_assert(!url_copy_host((struct url_part){"a\0b", 3}, host, sizeof host));
    ck_assert_str_eq(host, "");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, any_text_is_split);
    tcase_add_test(tcase, bytes_beyond_the_size_are_ignored);
    tcase_add_test(tcase, an_authority_has_no_scheme_and_no_path);
    tcase_add_test(tcase, web_schemes_are_in_lower_case);
    tcase_add_test(tcase, a_host_is_copied_whole_or_not_at_all);
}

CHECK_MAIN(add_tests)
