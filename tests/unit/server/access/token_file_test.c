/* Which token a client takes from its --token-file. */
#include "server/access/token_file.h"

#include "tests/support/check_main.h"

#include <sys/mman.h>
#include <unistd.h>

#define READ    "read r-1-0123456789ab\n"
#define WRITE   "write w-1-0123456789ab\n"
#define ADMIN   "admin a-1-0123456789ab\n"
#define USELESS "peer p-1-0123456789ab\nmetrics m-1-0123456789ab\nread:a/ l-1-0123456789ab\ncertificate read reports\n"
#define BOM     "\xEF\xBB\xBF"

static char token[TOKENS_TOKEN_MAX + 1];
static struct tokens_message message;

static enum token_file_result read_bytes(const char *bytes, size_t size, bool may_be_of_node) {
    const int descriptor = memfd_create("token", 0);
    ck_assert(write(descriptor, bytes, size) == (ssize_t)size);
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", descriptor);
    const enum token_file_result result = token_file_read(path, may_be_of_node, token, sizeof token, &message);
    close(descriptor);
    return result;
}

static void check_token(const char *text, bool may_be_of_node, const char *expected) {
    ck_assert_msg(read_bytes(text, strlen(text), may_be_of_node) == TOKEN_FILE_READ, "%s", message.text);
    ck_assert_str_eq(token, expected);
}

static void check_error(enum token_file_result result, enum token_file_result expected, const char *words) {
    ck_assert_int_eq(result, expected);
    ck_assert_msg(strstr(message.text, words) != nullptr, "%s", message.text);
}

START_TEST(token_is_the_first_word_and_a_password_ends_with_its_line) {
    const bool may_be_of_node = _i == 1;
    check_token("secret", may_be_of_node, "secret");
    check_token(BOM " \tsecret \r\n\n", may_be_of_node, "secret");
    check_token(BOM "s\n", may_be_of_node, "s");
    check_token("secret and a remark\n", false, "secret");
    check_token("root:two words\r\na remark\n", false, "root:two words");
}
END_TEST

START_TEST(file_of_a_node_yields_its_weakest_token_that_reads_all_keys) {
    check_token(USELESS ADMIN READ "read r-2-0123456789ab\n" WRITE, true, "r-1-0123456789ab");
    check_token(BOM ADMIN "write w-1-0123456789ab", true, "w-1-0123456789ab");
    check_token(USELESS, true, "");
}
END_TEST

START_TEST(error_names_its_cause) {
    check_error(read_bytes("a b", 3, true), TOKEN_FILE_INVALID, "line 1: the role must be");
    check_error(read_bytes("", 0, true), TOKEN_FILE_UNREADABLE, "is empty");
    check_error(read_bytes("a b\0", 4, true), TOKEN_FILE_UNREADABLE, "has a zero byte");
    check_error(token_file_read("/nowhere/token", true, token, sizeof token, &message), TOKEN_FILE_UNREADABLE,
                "/nowhere/token cannot be read: No such file");
    check_error(token_file_read("/", true, token, sizeof token, &message), TOKEN_FILE_UNREADABLE, "Is a directory");
}
END_TEST

START_TEST(file_is_closed) {
    const int lowest = dup(STDERR_FILENO);
    close(lowest);
    check_error(token_file_read("/dev/null", false, token, sizeof token, &message), TOKEN_FILE_UNREADABLE, "is empty");
    ck_assert_int_eq(close(lowest), -1);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, token_is_the_first_word_and_a_password_ends_with_its_line, 0, 2);
    tcase_add_test(tcase, file_of_a_node_yields_its_weakest_token_that_reads_all_keys);
    tcase_add_test(tcase, error_names_its_cause);
    tcase_add_test(tcase, file_is_closed);
}

CHECK_MAIN(add_tests)
