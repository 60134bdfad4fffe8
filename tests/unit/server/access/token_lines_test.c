/* Which lines of a token file count beside invalid ones, and the hashes by which they are revoked. */
#include "server/access/token_lines.h"

#include "tests/support/check_main.h"
#include "tests/support/guarded.h"

#define PEER  "peer p-1-0123456789ab\n"
#define TOKEN "t-0123456789abcd"

static struct token_lines lines;
static struct tokens_message message;

static void clear_lines() {
    token_lines_clear(&lines);
}

static bool read_bytes(const char *bytes, size_t size) {
    clear_lines();
    return token_lines_read(&lines, guarded_copy(bytes, size), size, "tokens", &message);
}

static bool read_text(const char *text) {
    return read_bytes(text, strlen(text));
}

static void check_error(const char *text, const char *words) {
    ck_assert_msg(!read_text(text), "%s", text);
    ck_assert_msg(strstr(message.text, words) != nullptr, "%s: %s", text, message.text);
}

/* A running node goes on with the other lines. */
START_TEST(invalid_line_is_left_out) {
    static const char *const cases[][2] = {
        {PEER "admin short", "a token of 16 to"},
        {PEER "admin p-1-0123456789ab", "in the file already"},
        {PEER "certificate admin ops\xC2\xA0", "character 22 is a no-break space"},
        {PEER "certificate admin \xC0\x80\xC2\xA0", "character 20 is a no-break space"},
        {PEER "certificate peer ops", "cannot have the role peer"},
        {PEER "read:a/ " TOKEN " p-1-0123456789ab", "holds a token of this file"},
        {PEER "write " TOKEN " readonly", "looks like a limit"},
        {PEER "write " TOKEN " read_only", "looks like a limit"},
        {PEER "write " TOKEN " shop RO", "looks like a limit"},
        {PEER "write " TOKEN " shop read", "looks like a limit"},
        {PEER "write " TOKEN " key: a", "looks like a limit"},
        {PEER "admin " TOKEN " peer", "is another role"},
        {PEER "read:a\x7f " TOKEN, "a control character"},
        {PEER "read:%g4 " TOKEN, "two hexadecimal digits"},
        {PEER "read:a/|write: " TOKEN, "commas between them"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        check_error(cases[i][0], cases[i][1]);
        ck_assert_msg(token_lines_count(&lines) == 1 && lines.invalid_count == 1, "%s", cases[i][0]);
    }
}
END_TEST

START_TEST(large_file_has_each_token_up_to_the_limit) {
    static char text[32 * (TOKENS_MAX + 1)];
    size_t size = 0;
    for (int i = 0; i <= TOKENS_MAX; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, "read token-for-app-%04d\n", i);
    }
    check_error(text, "at most 1000");
    ck_assert_uint_eq(token_lines_count(&lines), TOKENS_MAX);
    ck_assert_str_eq(token_lines_get(&lines, 0)->text, "token-for-app-0000");
}
END_TEST

START_TEST(name_of_a_certificate_has_up_to_256_bytes_and_no_zero_byte) {
    char text[512];
    for (int size = TOKENS_TOKEN_MAX; size <= TOKENS_TOKEN_MAX + 1; size++) {
        snprintf(text, sizeof text, "certificate read %0*d", size, 0);
        ck_assert(read_text(text) == (size == TOKENS_TOKEN_MAX));
    }
    static const char with_zero[] = "certificate read ops\0.example.org";
    ck_assert(!read_bytes(with_zero, sizeof with_zero - 1) && token_lines_count(&lines) == 0);
}
END_TEST

START_TEST(unusual_bytes_are_valid_where_they_mislead_nobody) {
    ck_assert(read_text("write:a/ ~token:with,punctuation ~name"));
    static const char comment[] = PEER "# \0";
    ck_assert(read_bytes(comment, sizeof comment - 1));
    check_error("write\r", "must be followed by a token");
}
END_TEST

/* The cluster stores these hashes in its revocations. */
START_TEST(hashes_never_change) {
    ck_assert(read_text("read:~ " TOKEN "\ncertificate read " TOKEN));
    static const char *const expected[][2] = {
        {"281f6660c61a77dbd90b3495ec2dd2c6046116901e50e70644f1fc08a9e7199a",
         "722342fdc61b3684c39362c74d8b04b7040ed8c89d05e8b0a7d86964f83fd939"},
        {"e57e07b6a407f8c261db31fe713d230bdc4a3e0a502cf15855d770d7010a1d78",
         "2a094877ce11e8ffdaa157d3253f12babd4465325ea45a2118d38813c14ec562"},
    };
    for (size_t i = 0; i < 2; i++) {
        char digits[TOKEN_HASH_DIGITS + 1];
        memset(digits, 'x', sizeof digits);
        token_hash_format(&token_lines_get(&lines, i)->hash, digits);
        ck_assert_mem_eq(digits, expected[i][0], sizeof digits);
        token_hash_format(&token_lines_get(&lines, i)->line_hash, digits);
        ck_assert_str_eq(digits, expected[i][1]);
    }
}
END_TEST

/* A poll may find a file that is only partly written. */
START_TEST(parser_stays_within_a_file_that_is_cut_anywhere) {
    static const char text[] =
        "## A comment\n  \nwrite:a%20/,read:b " TOKEN " shop keyring\ncertificate read J\xC3\xBCrgen";
    for (size_t size = 0; size < sizeof text; size++) {
        ck_assert(read_bytes(text, size) == (lines.invalid_count == 0 && token_lines_count(&lines) > 0));
    }
    ck_assert_uint_eq(token_lines_count(&lines), 2);
}
END_TEST

static bool is_role(const char *text, size_t size) {
    enum tokens_role role;
    struct prefixes *prefixes = (struct prefixes *)&role; /* It must be overwritten. */
    const char *why = token_role_parse(guarded_copy(text, size), size, &role, &prefixes);
    prefixes_destroy(prefixes);
    return why == nullptr;
}

/* A request gives the role alone, so no space has cut it. */
START_TEST(role_is_valid_only_where_an_item_can_end) {
    static const char text[] = "read:a%20,write:b/read x";
    static const char valid[] = "....+.+..+.......++++++..";
    for (size_t size = 0; size < sizeof text; size++) {
        ck_assert_msg(is_role(text, size) == (valid[size] == '+'), "%.*s", (int)size, text);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, nullptr, clear_lines);
    tcase_add_test(tcase, invalid_line_is_left_out);
    tcase_add_test(tcase, large_file_has_each_token_up_to_the_limit);
    tcase_add_test(tcase, name_of_a_certificate_has_up_to_256_bytes_and_no_zero_byte);
    tcase_add_test(tcase, unusual_bytes_are_valid_where_they_mislead_nobody);
    tcase_add_test(tcase, hashes_never_change);
    tcase_add_test(tcase, parser_stays_within_a_file_that_is_cut_anywhere);
    tcase_add_test(tcase, role_is_valid_only_where_an_item_can_end);
}

CHECK_MAIN(add_tests)
