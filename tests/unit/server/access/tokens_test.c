/* The token file: what is read from it, what is refused, and that it is read again when it changes. */
#include "server/access/token_lines.h"
#include "server/access/tokens.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char path[64];

static void make_path(void) {
    snprintf(path, sizeof path, "/tmp/raftd-tokens-XXXXXX");
    int descriptor = mkstemp(path);
    ck_assert_int_ge(descriptor, 0);
    close(descriptor);
}

static void remove_path(void) {
    unlink(path);
}

static void put_bytes(const char *bytes, size_t size) {
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_eq(fwrite(bytes, 1, size, file), size);
    ck_assert_int_eq(fclose(file), 0);
}

static struct tokens *open_with(const char *text) {
    struct tokens_message message = {""};
    put_bytes(text, strlen(text));
    struct tokens *tokens = tokens_open(path, &message);
    ck_assert_msg(tokens != NULL, "%s", message.text);
    return tokens;
}

static enum tokens_role role_of(const struct tokens *tokens, const char *token) {
    return tokens_role(tokens, token, strlen(token), NULL);
}

START_TEST(lines_give_tokens_roles_and_names) {
    struct tokens *tokens = open_with("# people\n\n  read\tr-1   Grafana at home \r\nwrite w-1\n admin a-1 ops\n"
                                      "#read r-2\npeer p-1\npeer p-2");
    ck_assert_int_eq(role_of(tokens, "r-1"), TOKENS_READ);
    ck_assert_int_eq(role_of(tokens, "w-1"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "a-1"), TOKENS_ADMIN);
    ck_assert_int_eq(role_of(tokens, "p-1"), TOKENS_PEER);
    ck_assert_int_eq(role_of(tokens, "p-2"), TOKENS_PEER);
    ck_assert_str_eq(tokens_peer(tokens), "p-1");
    char name[TOKENS_NAME_MAX + 1];
    tokens_role(tokens, "r-1", 3, name);
    ck_assert_str_eq(name, "Grafana at home");
    tokens_role(tokens, "w-1", 3, name);
    ck_assert_str_eq(name, "");
    tokens_close(tokens);
}
END_TEST

START_TEST(what_is_not_a_whole_token_is_nobodys) {
    struct tokens *tokens = open_with("read r-1\n");
    static const char *const others[] = {"", "r", "r-", "r-1 ", "r-11", "R-1", "r-2", "read", "#"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        ck_assert_msg(role_of(tokens, others[i]) == TOKENS_NO_ROLE, "'%s'", others[i]);
    }
    ck_assert_int_eq(tokens_role(tokens, "r-1\0", 4, NULL), TOKENS_NO_ROLE);
    ck_assert_int_eq(tokens_role(tokens, "r-1\0\0\0\0", 7, NULL), TOKENS_NO_ROLE);
    ck_assert_ptr_null(tokens_peer(tokens));
    tokens_close(tokens);
}
END_TEST

START_TEST(a_role_may_do_what_those_before_it_may_and_peer_stands_alone) {
    static const char *const roles = "nrwap";
    /* By who holds it, then what is needed. */
    static const char *const allowed[] = {"n", "nr", "nrw", "nrwa", "np"};
    for (int held = TOKENS_NO_ROLE; held <= TOKENS_PEER; held++) {
        for (int needed = TOKENS_NO_ROLE; needed <= TOKENS_PEER; needed++) {
            bool expected = strchr(allowed[held], roles[needed]) != NULL;
            ck_assert_msg(tokens_allow((enum tokens_role)held, (enum tokens_role)needed) == expected, "%d %d", held,
                          needed);
        }
    }
}
END_TEST

/* `text` is refused with these words, and without its secret. */
static void check_refused(const char *text, size_t size, const char *words) {
    struct tokens_message message = {""};
    put_bytes(text, size);
    ck_assert_ptr_null(tokens_open(path, &message));
    ck_assert_msg(strstr(message.text, words) != NULL && strstr(message.text, path) != NULL, "'%s' does not say '%s'",
                  message.text, words);
    ck_assert_msg(strstr(message.text, "s3cret") == NULL, "%s", message.text);
}

static void refused(const char *text, const char *words) {
    check_refused(text, strlen(text), words);
}

START_TEST(what_is_wrong_is_told_with_its_line_and_without_secrets) {
    refused("", "has no token");
    refused("# read s3cret\n", "has no token");
    refused("read s3cret\ns3cret read\n", "line 2: it must begin with a role");
    refused("Read s3cret\n", "line 1: it must begin with a role");
    refused("reads3cret\n", "line 1: it must begin with a role");
    refused("write\n", "line 1: the role must be followed by a token");
    refused("write \xc3\xa9s3cret\n", "line 1: the role must be followed by a token");
    refused("write s3cret\x7f\n", "line 1: the role must be followed by a token");
    refused("read x \xc3\xa9\n", "line 1: the token's name");
    refused("read s3cret\n\nwrite s3cret\n", "line 3: this token is in the file already");
    check_refused("read s3\0cret\n", 13, "has a zero byte; save it as UTF-8");
    check_refused("\xFF\xFEr\0e\0", 6, "has a zero byte; save it as UTF-8");
    refused("#\xc2\xa0\nread\xc2\xa0s3cret\n", "line 2: character 5 is a no-break space");
    refused("read s3cret J\xc3\xbcrgen\xc2\xa0M\n", "line 1: character 19 is a no-break space");
    refused("read\xa0s3cret\n", "line 1: character 5 is a no-break space in Latin-1");
    refused("read \xe2\x80\x8bs3cret\n", "line 1: character 6 is a zero-width space");
}
END_TEST

/* A version that knows no certificates refuses these lines: their first word is no role. */
START_TEST(lines_may_name_certificates) {
    refused("certificate\n", "line 1: \"certificate\" must be followed by a role: read, write or admin");
    refused("certificate kube\n", "must be followed by a role");
    refused("certificate peer kube\n", "must be followed by a role");
    refused("certificate read\n", "must be followed by a name from the certificate");
    refused("certificate read a b\ncertificate write a b\n", "line 2: this certificate is in the file already");
    struct tokens *tokens = open_with("certificate read kube\nread r-1\n");
    ck_assert(tokens_has_certificates(tokens));
    ck_assert_int_eq(tokens_certificate_role(tokens, "kube", 4), TOKENS_READ);
    ck_assert_int_eq(tokens_certificate_role(tokens, "r-1", 3), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "kube"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "read"), TOKENS_NO_ROLE);
    tokens_close(tokens);
}
END_TEST

START_TEST(limits_hold_at_their_edges) {
    static char text[FILE_WATCH_BYTES_MAX + 2];
    char token[TOKENS_TOKEN_MAX + 1];
    memset(token, 'x', TOKENS_TOKEN_MAX);
    token[TOKENS_TOKEN_MAX] = '\0';
    /* The longest token and name, and one byte more */
    snprintf(text, sizeof text, "read %s %.*s\n", token, TOKENS_NAME_MAX, token);
    struct tokens *tokens = open_with(text);
    ck_assert_int_eq(role_of(tokens, token), TOKENS_READ);
    token[TOKENS_TOKEN_MAX - 1] = 'y';
    ck_assert_int_eq(role_of(tokens, token), TOKENS_NO_ROLE);
    tokens_close(tokens);
    snprintf(text, sizeof text, "read x%s\n", token);
    refused(text, "1 to 256 visible");
    snprintf(text, sizeof text, "read x %.*s\n", TOKENS_NAME_MAX + 1, token);
    refused(text, "up to 64");
    /* As many tokens as may be, and one more */
    size_t size = 0;
    for (int i = 0; i < TOKENS_MAX; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, "write token-%d\n", i);
    }
    tokens = open_with(text);
    ck_assert_int_eq(role_of(tokens, "token-999"), TOKENS_WRITE);
    tokens_close(tokens);
    snprintf(text + size, sizeof text - size, "write token-more\n");
    refused(text, "line 1001: there may be at most 1000");
    /* The largest file, and one byte more */
    memset(text, '\n', sizeof text);
    memcpy(text, "read a", 6);
    put_bytes(text, FILE_WATCH_BYTES_MAX);
    struct tokens_message message;
    tokens = tokens_open(path, &message);
    ck_assert_ptr_nonnull(tokens);
    tokens_close(tokens);
    check_refused(text, FILE_WATCH_BYTES_MAX + 1, "larger than 1048576 bytes");
}
END_TEST

START_TEST(a_file_that_cannot_be_read_is_told) {
    struct tokens_message message = {""};
    ck_assert_ptr_null(tokens_open("/nowhere/tokens", &message));
    ck_assert_ptr_nonnull(strstr(message.text, "/nowhere/tokens cannot be read: No such file"));
    ck_assert_ptr_null(tokens_open("/tmp", &message));
    ck_assert_ptr_nonnull(strstr(message.text, "Is a directory"));
}
END_TEST

/* The log of one refresh, in a pipe. */
static enum refreshed refresh(struct tokens *tokens, char out_log[1024]) {
    int pipes[2];
    ck_assert_int_eq(pipe(pipes), 0);
    struct diagnostics diagnostics = {.descriptor = pipes[1]};
    enum refreshed changed = tokens_refresh(tokens, &diagnostics);
    close(pipes[1]);
    ssize_t size = read(pipes[0], out_log, 1023);
    ck_assert_int_ge((int)size, 0);
    out_log[size] = '\0';
    close(pipes[0]);
    return changed;
}

/* As careful people and programs do it, so that no moment is too short to be another one. */
static void replace_with(const char *text) {
    char original[sizeof path];
    memcpy(original, path, sizeof path);
    make_path();
    put_bytes(text, strlen(text));
    ck_assert_int_eq(rename(path, original), 0);
    memcpy(path, original, sizeof path);
}

START_TEST(a_changed_file_is_read_again_and_a_wrong_one_changes_nothing) {
    char log[1024];
    struct tokens *tokens = open_with("read r-1\npeer p-1\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    replace_with("read r-2\npeer p-2\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    ck_assert_int_eq(role_of(tokens, "r-1"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "r-2"), TOKENS_READ);
    ck_assert_str_eq(tokens_peer(tokens), "p-2");
    /* When it is wrong, or gone, it is said once, and the tokens stay */
    replace_with("wirte w-3\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_IN_VAIN);
    ck_assert_ptr_nonnull(strstr(log, "line 1: it must begin with a role"));
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_IN_VAIN);
    ck_assert_ptr_nonnull(strstr(log, "No such file"));
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    ck_assert_int_eq(role_of(tokens, "r-2"), TOKENS_READ);
    /* And the next good one counts */
    put_bytes("write w-4\n", 10);
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    ck_assert_int_eq(role_of(tokens, "w-4"), TOKENS_WRITE);
    ck_assert_ptr_null(tokens_peer(tokens));
    tokens_close(tokens);
}
END_TEST

START_TEST(keyword_is_rejected_as_token) {
    refused("read r-1\nwrite certificate s3cret\n",
            "line 2: \"certificate\" cannot be a token; it comes first: certificate ROLE NAME");
    refused("write Certificate s3cret\n", "line 1: \"certificate\" cannot be a token");
    refused("read write s3cret\n", "line 1: a role cannot be a token, and a line has one role: ROLE TOKEN [NAME]");
    refused("write read s3cret\n", "a role cannot be a token");
    refused("admin ADMIN\n", "a role cannot be a token");
    refused("admin peer s3cret\n", "a role cannot be a token");
    refused("write # s3cret\n", "line 1: a comment needs a line of its own");
    tokens_close(open_with("write certificates admin\nread #x read\nadmin reader\ncertificate read certificate\n"));
}
END_TEST

static void check_warning(const char *text, enum token_warning_kind kind, const char *expected) {
    struct tokens *tokens = open_with(text);
    char lines[TOKEN_WARNING_TEXT_SIZE] = "";
    if (tokens_warning(tokens, kind)->count > 0) {
        token_warning_format_lines(tokens_warning(tokens, kind), lines);
    }
    ck_assert_msg(strcmp(lines, expected) == 0, "%s: '%s'", text, lines);
    tokens_close(tokens);
}

START_TEST(short_token_gets_warning) {
    check_warning("read 0123456789abcdef\n\npeer 0123456789abcde\ncertificate read x\n", TOKEN_WARNING_SHORT, "line 3");
    check_warning("read a\nread b\nread c\nread d\nread e\nread f\nread g\nread h\nread i\nread j\nread k\nread l\n",
                  TOKEN_WARNING_SHORT, "lines 1, 2, 3, 4, 5, 6, 7, 8, 9, 10 and 2 more");
}
END_TEST

START_TEST(name_like_restriction_gets_warning) {
    static const char *const restrictions[] = {"write t prefix=x/",
                                               "write t shop prefix=x",
                                               "write t shop/",
                                               "read t /app",
                                               "write t app*",
                                               "write t read:x",
                                               "write t shop read-only",
                                               "write t read",
                                               "certificate write shop prefix=x/"};
    static const char *const names[] = {"write t",
                                        "write t team/shop",
                                        "read t read-only",
                                        "write t system:kube robot",
                                        "certificate read spiffe://example.org/",
                                        "certificate read *.example.org"};
    for (size_t i = 0; i < sizeof restrictions / sizeof restrictions[0]; i++) {
        check_warning(restrictions[i], TOKEN_WARNING_RESTRICTION, "line 1");
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        check_warning(names[i], TOKEN_WARNING_RESTRICTION, "");
    }
}
END_TEST

#define SECRET "9c1e5a7b3d2f4068b9a8c7d6e5f40321"
#define OTHER  "0d4b8f2a6c1e4937a5b6c7d8e9f01234"

START_TEST(error_names_line_ends_of_cr_alone) {
    refused("write s3cret shop\rpeer p-1\r", "save the file with LF or CRLF");
    refused("# tokens\rpeer s3cret", "save the file with LF or CRLF");
}
END_TEST

START_TEST(cr_is_not_blamed_in_a_valid_file_or_beside_lf) {
    tokens_close(open_with("peer s3cret\r\r"));
    refused("peer s3cret\r\nwrite\r\n", "line 2: the role must be followed by a token");
}
END_TEST

START_TEST(token_in_the_wrong_place_gets_warning) {
    static const char *const slips[] = {
        "command:mark_sent send_reminder_mail " SECRET " mailer",
        "write mail-worker-production u7Zc9EwK1rPpB4sD",
        "write mail-worker-production XqTmKpRwZnBvHsLd",
        "write shop 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "write " OTHER " shop # old=12345678901234567890123456789012",
        "write " OTHER " shopwrite u7Zc9EwK1rPpB4sD search",
        "write " OTHER " shop write 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "write " OTHER "command:a u7Zc9EwK1rPpB4sD",
        "write t shopcertificate read reports",
        "admin q8Zr3kLm9XwPq8Zr3kLm9X==certificate admin ops",
        "write t shop s3cret\nadmin s3cret",
        "certificate read reportswrite " SECRET,
        "certificate read reportscertificate admin ops",
        "certificate read reports " SECRET,
        "# applicationswrite " SECRET " search\npeer t",
        "# Add new tokens below.write " SECRET " search\npeer t",
        "# applications:write " SECRET " search\npeer t",
        "# -----write:a/,read:b/ " SECRET "\npeer t",
        "#-----certificate read reports\npeer t",
    };
    static const char *const plain[] = {
        "write t kube-apiserver-etcd-client",
        "write t k8s-prod-eu1-worker2",
        "write t GitHubActionsRunner",
        "write t ci-deploy-2026-01-15",
        "write token-of-admin kubernetes-operator",
        "write t sysadmin alice@example.com",
        "write t dbadmin backup-cron-nightly",
        "write t readwrite orders-service-prod",
        "write t s3backup2024prod db01prod02replica",
        "write t iOSAppProductionV2 s3BackupJobEuWest1",
        ("write " OTHER " i-0a1b2c3d4e5f67890"),
        ("write " OTHER " 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4"),
        "# ask the sysadmin alice@example.com for a client-certificate first\npeer t",
        ("#write " SECRET " x\n# write " SECRET " x\n##write " SECRET "\n#certificate read x\npeer t"),
        "certificate read 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "#write:a/,read:b/ u7Zc9EwK1rPpB4sD former\npeer t",
    };
    for (size_t i = 0; i < sizeof slips / sizeof slips[0]; i++) {
        check_warning(slips[i], TOKEN_WARNING_MISPLACED, "line 1");
    }
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        check_warning(plain[i], TOKEN_WARNING_MISPLACED, "");
    }
}
END_TEST

START_TEST(name_that_may_hold_a_token_gets_an_alias_and_still_identifies_the_client) {
    struct tokens *tokens = open_with("read r-1 grafana\nwrite w-1 shopwrite " SECRET " search");
    char alias[TOKENS_NAME_MAX + 1];
    char name[TOKENS_NAME_MAX + 1];
    tokens_format_alias(tokens, tokens_find(tokens, "w-1", 3), alias);
    ck_assert_str_eq(alias, "shopwrite ******************************** search");
    tokens_format_alias(tokens, tokens_find(tokens, "r-1", 3), alias);
    ck_assert_str_eq(alias, "");
    ck_assert_int_eq(tokens_role(tokens, "w-1", 3, name), TOKENS_WRITE);
    ck_assert_str_eq(name, "shopwrite " SECRET " search");
    tokens_close(tokens);
}
END_TEST

#define HIDDEN "********************************"

/* Checks the printed name of the token OTHER, and that its line gets the warning. */
static void check_alias(const char *text, const char *expected) {
    struct tokens *tokens = open_with(text);
    char alias[TOKENS_NAME_MAX + 1];
    tokens_format_alias(tokens, tokens_find(tokens, OTHER, strlen(OTHER)), alias);
    ck_assert_str_eq(alias, expected);
    tokens_close(tokens);
    check_warning(text, TOKEN_WARNING_MISPLACED, "line 1");
}

START_TEST(name_that_only_looks_generated_keeps_its_text) {
    check_alias("write " OTHER " " SECRET, SECRET);
    check_alias("write " OTHER " device-" SECRET "\npeer e", "device-" SECRET);
    check_alias("write:devices/ " OTHER " sensor " SECRET " # hall", "sensor " SECRET " # hall");
}
END_TEST

START_TEST(token_of_the_file_is_hidden_in_any_name) {
    check_alias("write " OTHER " " SECRET "\nadmin " SECRET, HIDDEN);
    check_alias("write " OTHER " shop old=" SECRET "\nadmin " SECRET, "shop ****" HIDDEN);
    check_alias("write " OTHER " shop '" OTHER "'", "shop **" HIDDEN);
    check_alias("write " OTHER " shop s3cret\nadmin s3cret", "shop ******");
}
END_TEST

START_TEST(generated_word_is_hidden_after_a_role_or_in_a_note) {
    check_alias("write " OTHER " shopwrite " SECRET, "shopwrite " HIDDEN);
    check_alias("write " OTHER " shopwrite search " SECRET, "shopwrite search " HIDDEN);
    check_alias("write " OTHER " shopcommand:a b " SECRET " mailer", "shopcommand:a b " HIDDEN " mailer");
    check_alias("write " OTHER " shopread:a/" SECRET, "***********" HIDDEN);
    check_alias("write " OTHER " shop # old=" SECRET, "shop # ****" HIDDEN);
}
END_TEST

START_TEST(prefix_like_pattern_gets_warning) {
    static const char *const doubtful[] = {"write:a/* t",   "write:\"a/\" t",     "write:a/;read:b/ t",
                                           "read:$TEAM/ t", "write:a/|read:b/ t", "certificate read:a/,write:'b/' shop"};
    static const char *const plain[] = {"write:a/,read:b/ t", "write:a/%2A t", "write:app:thread:,read:{7}/ t", "write t*"};
    for (size_t i = 0; i < sizeof doubtful / sizeof doubtful[0]; i++) {
        check_warning(doubtful[i], TOKEN_WARNING_PREFIX, "line 1");
    }
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        check_warning(plain[i], TOKEN_WARNING_PREFIX, "");
    }
}
END_TEST

static void check_prefixes(const struct prefixes *prefixes, const char *expected) {
    struct json_writer text = {0};
    ck_assert_ptr_nonnull(prefixes);
    token_prefixes_write(prefixes, &text);
    json_write_bytes(&text, "", 1);
    ck_assert_str_eq(text.data, expected);
    json_writer_discard(&text);
}

START_TEST(role_may_be_list_of_prefixes) {
    struct tokens *tokens = open_with("write:billing/,read:shared/  t-1  billing\r\nread:a%20%2c%25:%00\xC3\xA0 t-2\n"
                                      "certificate  write:/service/pg1/  patroni 1\nwrite t-3\n");
    const struct prefixes *first = tokens_prefixes(tokens, tokens_find(tokens, "t-1", 3));
    check_prefixes(first, "write:billing/,read:shared/");
    check_prefixes(tokens_prefixes(tokens, tokens_find(tokens, "t-2", 3)), "read:a%20%2C%25:%00%C3%A0");
    check_prefixes(tokens_certificate_prefixes(tokens, "patroni 1"), "write:/service/pg1/");
    ck_assert_ptr_null(tokens_prefixes(tokens, tokens_find(tokens, "t-3", 3)));
    ck_assert_int_eq(role_of(tokens, "t-1"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "t-2"), TOKENS_READ);
    tokens_close(tokens);
}
END_TEST

START_TEST(invalid_list_of_prefixes_is_rejected) {
    static const char *const cases[][2] = {
        {"write: s3cret", "a prefix must follow"},
        {"write: a/ s3cret", "a prefix must follow"},
        {"write:a/, s3cret", "each prefix of a role must begin"},
        {"write:a/,b/ s3cret", "each prefix of a role must begin"},
        {"admin:a/ s3cret", "each prefix of a role must begin"},
        {"certificate peer:a/ s3cret", "each prefix of a role must begin"},
        {"write:a/ read:b/ s3cret", "commas and no spaces"},
        {"certificate write:a/ ,read:b/ s3cret", "commas and no spaces"},
        {"write:100% s3cret", "two hexadecimal digits"},
        {"write:%4g s3cret", "two hexadecimal digits"},
        {"write:a\x01 s3cret", "control character"},
        {"write:a/", "followed by a token"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct tokens_message message = {""};
        put_bytes(cases[i][0], strlen(cases[i][0]));
        ck_assert_msg(tokens_open(path, &message) == NULL, "%s", cases[i][0]);
        ck_assert_msg(strstr(message.text, cases[i][1]) != NULL && strstr(message.text, "line 1") != NULL &&
                          strstr(message.text, "s3cret") == NULL,
                      "%s: %s", cases[i][0], message.text);
    }
}
END_TEST

START_TEST(role_may_be_list_of_operations) {
    struct tokens *tokens = open_with("query:next,command:mail%3Asend,command:%c3%a4,query:next t-1 mailer\r\n"
                                      "read:a t-2\nquery:a t-3\ncertificate command:a.b/c-d_1 spiffe://shop\n"
                                      "query:a 0123456789abcdef the worker of the shop\n");
    const struct prefixes *first = tokens_prefixes(tokens, tokens_find(tokens, "t-1", 3));
    check_prefixes(first, "command:mail%3Asend,query:next,command:%C3%A4");
    check_prefixes(tokens_prefixes(tokens, tokens_find(tokens, "t-3", 3)), "query:a");
    check_prefixes(tokens_certificate_prefixes(tokens, "spiffe://shop"), "command:a.b/c-d_1");
    ck_assert_int_eq(role_of(tokens, "t-1"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "t-3"), TOKENS_READ);
    ck_assert(prefixes_allow_operation(first, json_span_of("mail:send"), false));
    ck_assert(prefixes_allow_operation(first, json_span_of("next"), true));
    ck_assert(!prefixes_allow_operation(first, json_span_of("mail:send"), true));
    ck_assert(!prefixes_allow_operation(first, json_span_of("next"), false));
    ck_assert(!prefixes_allow_operation(first, json_span_of("next2"), true));
    ck_assert(!prefixes_cover(first, &(struct machine_keys){.extent = MACHINE_KEY, .key = "next", .key_size = 4}));
    tokens_close(tokens);
}
END_TEST

START_TEST(invalid_list_of_operations_is_rejected) {
    static const char *const cases[][2] = {
        {"command: a s3cret", "line 1: the name of an operation must follow"},
        {"command:a, query:b s3cret", "line 1: each operation must begin"},
        {"command:a,b s3cret", "line 1: each operation must begin"},
        {"commands:a s3cret", "list operations instead"},
        {"command:a,read:b/ s3cret", "not both"},
        {"write:a/,query:b s3cret", "not both"},
        {"command:* s3cret", "exact names"},
        {"command:a;query:b s3cret", "exact names"},
        {"command:\xE4 s3cret", "exact names"},
        {"command:a% s3cret", "must encode UTF-8"},
        {"command:%E4 s3cret", "must encode UTF-8"},
        {"command:a%00 s3cret", "must encode UTF-8"},
        {"command:a query:b s3cret", "line 1: a list of operations"},
        {"command:a Qeury:b s3cret", "no colon or comma"},
        {"command:a ,b s3cret", "no colon or comma"},
        {"command:a b s3cret0123456789", "must be the token"},
        {"command:a s3cret x query:b", "line 1: a list of operations"},
        {"command:a s3cret read:b/", "line 1: a list of operations"},
        {"certificate command:a ,query:b s3cret", "line 1: a list of operations"},
        {"query:a t-1\nwrite command:b s3cret", "line 2: a list of operations"},
        {"write:a/ query:b s3cret\ncertificate query:a shop", "line 1: a list of operations"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        refused(cases[i][0], cases[i][1]);
    }
}
END_TEST

START_TEST(operation_in_a_file_of_an_older_version_gets_warning) {
    static const char text[] = "write command:a t\nread:a/ query:b t\nwrite t my query:b\nwrite:command:a u\n"
                               "certificate read shop query:b\n";
    check_warning(text, TOKEN_WARNING_OPERATION, "lines 1, 2, 3, 5");
    /* The doctor of 0.8.0 has no finding for these words, and only a hint keeps its exit code. */
    check_warning(text, TOKEN_WARNING_RESTRICTION, "");
    ck_assert_int_eq(token_warning_finding(TOKEN_WARNING_OPERATION)->severity, CHECKUP_HINT);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, make_path, remove_path);
    tcase_add_test(tcase, lines_give_tokens_roles_and_names);
    tcase_add_test(tcase, what_is_not_a_whole_token_is_nobodys);
    tcase_add_test(tcase, a_role_may_do_what_those_before_it_may_and_peer_stands_alone);
    tcase_add_test(tcase, what_is_wrong_is_told_with_its_line_and_without_secrets);
    tcase_add_test(tcase, lines_may_name_certificates);
    tcase_add_test(tcase, role_may_be_list_of_prefixes);
    tcase_add_test(tcase, invalid_list_of_prefixes_is_rejected);
    tcase_add_test(tcase, role_may_be_list_of_operations);
    tcase_add_test(tcase, invalid_list_of_operations_is_rejected);
    tcase_add_test(tcase, operation_in_a_file_of_an_older_version_gets_warning);
    tcase_add_test(tcase, keyword_is_rejected_as_token);
    tcase_add_test(tcase, short_token_gets_warning);
    tcase_add_test(tcase, name_like_restriction_gets_warning);
    tcase_add_test(tcase, error_names_line_ends_of_cr_alone);
    tcase_add_test(tcase, cr_is_not_blamed_in_a_valid_file_or_beside_lf);
    tcase_add_test(tcase, token_in_the_wrong_place_gets_warning);
    tcase_add_test(tcase, name_that_may_hold_a_token_gets_an_alias_and_still_identifies_the_client);
    tcase_add_test(tcase, name_that_only_looks_generated_keeps_its_text);
    tcase_add_test(tcase, token_of_the_file_is_hidden_in_any_name);
    tcase_add_test(tcase, generated_word_is_hidden_after_a_role_or_in_a_note);
    tcase_add_test(tcase, prefix_like_pattern_gets_warning);
    tcase_add_test(tcase, limits_hold_at_their_edges);
    tcase_add_test(tcase, a_file_that_cannot_be_read_is_told);
    tcase_add_test(tcase, a_changed_file_is_read_again_and_a_wrong_one_changes_nothing);
}

CHECK_MAIN(add_tests)
