/* The token that one of etcd's users gets for a login. */
#include "api/http/user_token.h"

#include "server/json/base64.h"
#include "server/json/span.h"
#include "tests/support/check_main.h"

enum { HEAD_SIZE = USER_TOKEN_MAC_SIZE + 8, KIND_OFFSET = USER_TOKEN_MAC_SIZE + 1 };

static const char KEY[] = "0123456789abcdef0123456789abcdef";
static const struct user_token TOKENS[] = {{.revision = 7, .kind = USER_TOKEN_CONFIRMED},
                                           {.revision = 7, .kind = USER_TOKEN_EXPIRING, .issued_s = 1'800'000'000}};

static struct user_token token;
static char name[TOKENS_TOKEN_MAX + 1];

/* Returns true if the text is well formed, and otherwise checks that it has changed nothing. */
static bool read_text(struct json_span text) {
    token = (struct user_token){};
    memset(name, '?', sizeof name);
    user_token_read(text, &token, name);
    ck_assert((token.revision == 0) == (name[0] == '?'));
    return token.revision != 0;
}

/* Reads a token with the revision 1, whose other bytes are letters. The kind decides how many of `size` are the name. */
static bool read_forgery(enum user_token_kind kind, size_t size, char last) {
    char bytes[2 * TOKENS_TOKEN_MAX];
    memset(bytes, 'x', sizeof bytes);
    bytes[HEAD_SIZE + size - 1] = last;
    memset(bytes, 0, HEAD_SIZE);
    bytes[KIND_OFFSET] = (char)kind;
    bytes[HEAD_SIZE - 1] = 1;
    struct json_writer quoted = {};
    base64_write(&quoted, (struct json_span){bytes, HEAD_SIZE + size});
    const bool is_read = read_text(json_string_inside((struct json_span){quoted.data, quoted.size}));
    json_writer_discard(&quoted);
    return is_read;
}

/* During an upgrade, each node gets the tokens of the other release. */
START_TEST(format_never_changes) {
    static const char *const texts[] = {"hCx2EDcM5697GAOA01UMwMhB2ssmyzJCAAAAAAAAAAdyb290",
                                        "eJEu32YSMrxgw7klwuPmwdXcrxt3O7N6AAMAAAAAAAcAAAAAa0nSAHJvb3Q="};
    char *text = user_token_issue(KEY, json_span_of("root"), &TOKENS[_i]);
    ck_assert_str_eq(text, texts[_i]);
    free(text);
    ck_assert(read_text(json_span_of(texts[_i])));
    ck_assert_str_eq(name, "root");
    ck_assert(token.revision == 7 && token.kind == TOKENS[_i].kind && token.issued_s == TOKENS[_i].issued_s);
    ck_assert(user_token_verify(KEY, &token, name));
    ck_assert(!user_token_verify(KEY, &token, "roof"));
    ck_assert(!user_token_verify("another key, which has 32 bytes.", &token, name));
}
END_TEST

START_TEST(name_has_up_to_256_bytes_and_no_zero_byte) {
    char longest[TOKENS_TOKEN_MAX + 1];
    memset(longest, 'n', sizeof longest);
    char *text = user_token_issue(KEY, (struct json_span){longest, TOKENS_TOKEN_MAX}, &TOKENS[_i]);
    ck_assert(text != nullptr && read_text(json_span_of(text)) && user_token_verify(KEY, &token, name));
    ck_assert_uint_eq(strlen(name), TOKENS_TOKEN_MAX);
    free(text);
    ck_assert_ptr_null(user_token_issue(KEY, (struct json_span){longest, sizeof longest}, &TOKENS[_i]));
    ck_assert_ptr_null(user_token_issue(KEY, (struct json_span){"a\0b", 3}, &TOKENS[_i]));
}
END_TEST

START_TEST(malformed_token_is_ignored) {
    ck_assert(read_forgery(USER_TOKEN_CONFIRMED, 1, 'x') && read_forgery(USER_TOKEN_EXPIRING, 9, 'x'));
    ck_assert(!read_forgery(USER_TOKEN_CONFIRMED, 0, 'x'));
    ck_assert(!read_forgery(USER_TOKEN_EXPIRING, 7, 'x') && !read_forgery(USER_TOKEN_EXPIRING, 8, 'x'));
    ck_assert(!read_forgery(USER_TOKEN_CONFIRMED, 2, '\0'));
    ck_assert(!read_forgery(USER_TOKEN_CONFIRMED, TOKENS_TOKEN_MAX + 1, 'x'));
    ck_assert(!read_forgery(USER_TOKEN_CONFIRMED, TOKENS_TOKEN_MAX + 200, 'x'));
    ck_assert(!read_forgery(USER_TOKEN_KINDS, 20, 'x'));
    ck_assert(!read_text(json_span_of("hCx2EDcM5697GAOA01UMwMhB2ssmyzJCAAAAAAAAAAdyb290eHh!")));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, format_never_changes, 0, 2);
    tcase_add_loop_test(tcase, name_has_up_to_256_bytes_and_no_zero_byte, 0, 2);
    tcase_add_test(tcase, malformed_token_is_ignored);
}

CHECK_MAIN(add_tests)
