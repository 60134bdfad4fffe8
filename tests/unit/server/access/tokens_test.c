/* The token file: what is read from it, what is refused, and that it is read again when it changes. */
#include "server/access/token_lines.h"
#include "server/access/tokens.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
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

static const struct token *find(const struct tokens *tokens, const char *text) {
    return tokens_find_secret(tokens, text, strlen(text));
}

static enum tokens_role role_of(const struct tokens *tokens, const char *text) {
    return find(tokens, text) != nullptr ? find(tokens, text)->role : TOKENS_NO_ROLE;
}

START_TEST(lines_give_tokens_roles_and_names) {
    struct tokens *tokens = open_with(
        "# people\n\n  read\tr-1-0123456789ab   Grafana at home \r\nwrite w-1-0123456789ab\n admin a-1-0123456789ab ops\n"
        "#read r-2-0123456789ab\npeer p-1-0123456789ab\npeer p-2-0123456789ab");
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_READ);
    ck_assert_int_eq(role_of(tokens, "w-1-0123456789ab"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "a-1-0123456789ab"), TOKENS_ADMIN);
    ck_assert_int_eq(role_of(tokens, "p-1-0123456789ab"), TOKENS_PEER);
    ck_assert_int_eq(role_of(tokens, "p-2-0123456789ab"), TOKENS_PEER);
    ck_assert_str_eq(tokens_peer(tokens), "p-1-0123456789ab");
    ck_assert_str_eq(find(tokens, "r-1-0123456789ab")->name, "Grafana at home");
    ck_assert_str_eq(find(tokens, "w-1-0123456789ab")->name, "");
    tokens_close(tokens);
}
END_TEST

START_TEST(what_is_not_a_whole_token_is_nobodys) {
    struct tokens *tokens = open_with("read r-1-0123456789ab\n");
    static const char *const others[] = {
        "", "r", "r-", "r-1-0123456789ab ", "r-1-0123456789abc", "R-1-0123456789ab", "r-2-0123456789ab", "read", "#"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        ck_assert_msg(role_of(tokens, others[i]) == TOKENS_NO_ROLE, "'%s'", others[i]);
    }
    ck_assert_ptr_null(tokens_find_secret(tokens, "r-1-0123456789ab\0", 17));
    ck_assert_ptr_null(tokens_find_secret(tokens, "r-1-0123456789ab\0\0\0\0", 20));
    ck_assert_ptr_null(tokens_peer(tokens));
    tokens_close(tokens);
}
END_TEST

START_TEST(a_role_may_do_what_those_before_it_may_and_peer_stands_alone) {
    static const char *const roles = "nmrwap";
    /* By who holds it, then what is needed. */
    static const char *const allowed[] = {"n", "nm", "nmr", "nmrw", "nmrwa", "np"};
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
    refused("# read s3cret-012345678\n", "has no token");
    refused("read s3cret-012345678\ns3cret-012345678 read\n", "line 2: the role must be metrics, read");
    refused("Read s3cret-012345678\n", "line 1: the role must be metrics, read");
    refused("reads3cret-012345678\n", "line 1: the role must be metrics, read");
    refused("write\n", "line 1: the role must be followed by a token");
    refused("write \xc3\xa9s3cret-012345678\n", "line 1: the role must be followed by a token");
    refused("write s3cret-012345678\x7f\n", "line 1: the role must be followed by a token");
    refused("read t-0123456789abcd \xc3\xa9\n", "line 1: the token's name");
    refused("read s3cret-012345678\n\nwrite s3cret-012345678\n", "line 3: this token is in the file already");
    check_refused("read s3\0cret\n", 13, "has a zero byte; save it as UTF-8");
    check_refused("\xFF\xFEr\0e\0", 6, "has a zero byte; save it as UTF-8");
    refused("#\xc2\xa0\nread\xc2\xa0s3cret-012345678\n", "line 2: character 5 is a no-break space");
    refused("read s3cret-012345678 J\xc3\xbcrgen\xc2\xa0M\n", "line 1: character 29 is a no-break space");
    refused("read\xa0s3cret-012345678\n", "line 1: character 5 is a no-break space in Latin-1");
    refused("read \xe2\x80\x8bs3cret-012345678\n", "line 1: character 6 is a zero-width space");
}
END_TEST

/* A version that knows no certificates refuses these lines: their first word is no role. */
START_TEST(lines_may_name_certificates) {
    refused("certificate\n", "line 1: the role must be");
    refused("certificate kube\n", "the role must be");
    refused("certificate peer kube\n", "cannot have the role peer");
    refused("certificate read\n", "must be followed by a name from the certificate");
    refused("certificate read a b\ncertificate write a b\n", "line 2: this certificate is in the file already");
    struct tokens *tokens = open_with("certificate read kube\nread r-1-0123456789ab\n");
    ck_assert(tokens_has_certificates(tokens));
    ck_assert_int_eq(tokens_find_certificate(tokens, "kube", 4)->role, TOKENS_READ);
    ck_assert_ptr_null(tokens_find_certificate(tokens, "r-1-0123456789ab", 16));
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
    refused(text, "16 to 256 visible");
    snprintf(text, sizeof text, "read t-0123456789abcd %.*s\n", TOKENS_NAME_MAX + 1, token);
    refused(text, "up to 64");
    /* As many tokens as may be, and one more */
    size_t size = 0;
    for (int i = 0; i < TOKENS_MAX; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, "write token-0123456789-%d\n", i);
    }
    tokens = open_with(text);
    ck_assert_int_eq(role_of(tokens, "token-0123456789-999"), TOKENS_WRITE);
    tokens_close(tokens);
    snprintf(text + size, sizeof text - size, "write token-0123456789-more\n");
    refused(text, "line 1001: there may be at most 1000");
    /* The largest file, and one byte more */
    memset(text, '\n', sizeof text);
    memcpy(text, "read a-1-0123456789ab", 21);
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

START_TEST(change_counts_once_two_polls_have_read_it) {
    char log[1024];
    struct tokens *tokens = open_with("read r-1-0123456789ab\npeer p-1-0123456789ab\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
    replace_with("read r-2-0123456789ab\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    replace_with("read r-2-0123456789ab\npeer p-2-0123456789ab\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_READ);
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "r-2-0123456789ab"), TOKENS_READ);
    ck_assert_str_eq(tokens_peer(tokens), "p-2-0123456789ab");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    tokens_close(tokens);
}
END_TEST

/* Polls until a change has settled, and checks that its error is logged exactly once. */
static void expect_error(struct tokens *tokens, const char *words) {
    char log[1024];
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_IN_VAIN);
    ck_assert_msg(strstr(log, words) != nullptr, "%s", log);
    ck_assert(tokens_is_file_invalid(tokens));
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_str_eq(log, "");
}

START_TEST(invalid_line_grants_nothing_and_the_others_count) {
    struct tokens *tokens = open_with("read r-1-0123456789ab\nwrite w-1-0123456789ab\npeer p-1-0123456789ab\n");
    replace_with(
        "wirte w-1-0123456789ab\nadmin a-1-0123456789ab\nread r-2-0123456789ab a-1-0123456789ab\npeer p-1-0123456789ab\n");
    expect_error(tokens, "line 1: the role must be");
    ck_assert_ptr_null(tokens_unusable(tokens));
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "w-1-0123456789ab"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "r-2-0123456789ab"), TOKENS_NO_ROLE);
    ck_assert_int_eq(role_of(tokens, "a-1-0123456789ab"), TOKENS_ADMIN);
    tokens_close(tokens);
}
END_TEST

START_TEST(unusable_file_keeps_only_the_peer_tokens) {
    char log[1024];
    struct tokens *tokens = open_with("read r-1-0123456789ab\ncertificate read x\npeer p-1-0123456789ab\n");
    replace_with("");
    expect_error(tokens, "has no token");
    ck_assert_int_eq(unlink(path), 0);
    expect_error(tokens, "No such file");
    ck_assert_ptr_nonnull(tokens_unusable(tokens));
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_NO_ROLE);
    ck_assert(!tokens_has_certificates(tokens));
    ck_assert_int_eq(role_of(tokens, "p-1-0123456789ab"), TOKENS_PEER);
    ck_assert_str_eq(tokens_peer(tokens), "p-1-0123456789ab");
    replace_with("write w-1-0123456789ab\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    ck_assert(tokens_unusable(tokens) == nullptr && !tokens_is_file_invalid(tokens));
    ck_assert_ptr_null(tokens_peer(tokens));
    tokens_close(tokens);
}
END_TEST

/* `context` is the text of the one revoked token. */
static bool is_revoked(const void *context, const struct token_hash *hash) {
    const struct token_hash revoked = token_hash_compute(context, strlen(context));
    return token_hash_equals(hash, &revoked);
}

START_TEST(revoked_peer_token_is_not_sent_and_cuts_no_node_off) {
    struct tokens *tokens = open_with("peer p-1-0123456789ab\npeer p-2-0123456789ab\n");
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "p-1-0123456789ab", true}, 1000);
    ck_assert_str_eq(tokens_peer(tokens), "p-2-0123456789ab");
    ck_assert(find(tokens, "p-1-0123456789ab")->is_shut_out && !find(tokens, "p-2-0123456789ab")->is_shut_out);
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "p-1-0123456789ab", false}, 2000);
    ck_assert_msg(!find(tokens, "p-1-0123456789ab")->is_shut_out, "the node may have missed a withdrawal");
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "", true}, 4999);
    ck_assert(!find(tokens, "p-1-0123456789ab")->is_shut_out);
    ck_assert_str_eq(tokens_peer(tokens), "p-2-0123456789ab");
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "", true}, 5000);
    ck_assert_str_eq(tokens_peer(tokens), "p-1-0123456789ab");
    tokens_close(tokens);

    tokens = open_with("read r-1-0123456789ab\npeer p-1-0123456789ab\n");
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "p-1-0123456789ab", true}, 1000);
    ck_assert(!find(tokens, "p-1-0123456789ab")->is_shut_out);
    ck_assert_str_eq(tokens_peer(tokens), "p-1-0123456789ab");
    tokens_close(tokens);
}
END_TEST

START_TEST(keyword_is_rejected_as_token) {
    refused("read r-1-0123456789ab\nwrite certificate s3cret-012345678\n",
            "line 2: \"certificate\" cannot be a token; it comes first: certificate ROLE NAME");
    refused("write Certificate s3cret-012345678\n", "line 1: \"certificate\" cannot be a token");
    refused("read write s3cret-012345678\n", "line 1: the role must be followed by a token");
    refused("write # s3cret-012345678\n", "line 1: the role must be followed by a token");
}
END_TEST

static void accepted(const char *text) {
    tokens_close(open_with(text));
}

START_TEST(short_token_or_placeholder_is_rejected) {
    accepted("read 0123456789abcdef\ncertificate read x\n");
    refused("read 0123456789abcdef\n\npeer 0123456789abcde\n", "line 3: the role must be followed by a token of 16 to");
    refused("admin  ops\n", "a token of 16 to");
    for (const char *byte = "${}<>\"'"; *byte != '\0'; byte++) {
        char text[64];
        snprintf(text, sizeof text, "admin s3cret-012345678%c ops\n", *byte);
        refused(text, "a variable, a placeholder or a quote");
    }
}
END_TEST

START_TEST(name_like_restriction_is_rejected) {
    static const char *const restrictions[] = {
        "write t-0123456789abcd prefix=x/",      "write t-0123456789abcd shop prefix=x",
        "write t-0123456789abcd shop/",          "read t-0123456789abcd /app",
        "write t-0123456789abcd app*",           "write t-0123456789abcd read:x",
        "write t-0123456789abcd shop read-only", "write t-0123456789abcd read",
        "read t-0123456789abcd Admin",           "read t-0123456789abcd metrics",
        "write t-0123456789abcd my query:b",     "certificate write shop prefix=x/"};
    static const char *const names[] = {"write t-0123456789abcd",
                                        "write t-0123456789abcd team/shop",
                                        "admin t-0123456789abcd admin",
                                        "read t-0123456789abcd read-only",
                                        "write t-0123456789abcd system:kube robot",
                                        "certificate read spiffe://example.org/",
                                        "certificate read *.example.org"};
    for (size_t i = 0; i < sizeof restrictions / sizeof restrictions[0]; i++) {
        refused(restrictions[i], "a name limits nothing");
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        accepted(names[i]);
    }
}
END_TEST

#define SECRET "9c1e5a7b3d2f4068b9a8c7d6e5f40321"
#define OTHER  "0d4b8f2a6c1e4937a5b6c7d8e9f01234"

START_TEST(error_names_line_ends_of_cr_alone) {
    refused("write s3cret-012345678 shop\rpeer p-1-0123456789ab\r", "save the file with LF or CRLF");
    refused("# tokens\rpeer s3cret-012345678", "save the file with LF or CRLF");
}
END_TEST

START_TEST(cr_is_not_blamed_in_a_valid_file_or_beside_lf) {
    tokens_close(open_with("peer s3cret-012345678\r\r"));
    refused("peer s3cret-012345678\r\nwrite\r\n", "line 2: the role must be followed by a token");
}
END_TEST

START_TEST(token_in_the_wrong_place_is_rejected) {
    static const char *const slips[] = {
        "command:mark_sent send_reminder_mail " SECRET " mailer",
        "write mail-worker-production u7Zc9EwK1rPpB4sD",
        "write mail-worker-production XqTmKpRwZnBvHsLd",
        "write shop 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "write " OTHER " shop # old=12345678901234567890123456789012",
        "write " OTHER " shopwrite u7Zc9EwK1rPpB4sD search",
        "write " OTHER " shop write 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "write " OTHER "command:a u7Zc9EwK1rPpB4sD",
        "write " OTHER " device-" SECRET,
        "write t-0123456789abcd shopcertificate read reports",
        "admin q8Zr3kLm9XwPq8Zr3kLm9X==certificate admin ops",
        "write t-0123456789abcd shop s3cret-012345678\nadmin s3cret-012345678",
        "certificate read reportswrite " SECRET,
        "certificate read reportscertificate admin ops",
        "certificate read reports " SECRET,
        "# applicationswrite " SECRET " search\npeer t-0123456789abcd",
        "# Add new tokens below.write " SECRET " search\npeer t-0123456789abcd",
        "# applications:write " SECRET " search\npeer t-0123456789abcd",
        "# -----write:a/,read:b/ " SECRET "\npeer t-0123456789abcd",
        "#-----certificate read reports\npeer t-0123456789abcd",
    };
    static const char *const plain[] = {
        "write t-0123456789abcd kube-apiserver-etcd-client",
        "write t-0123456789abcd k8s-prod-eu1-worker2",
        "write t-0123456789abcd GitHubActionsRunner",
        "write t-0123456789abcd ci-deploy-2026-01-15",
        "write the-token-of-admin kubernetes-operator",
        "write t-0123456789abcd sysadmin alice@example.com",
        "write t-0123456789abcd dbadmin backup-cron-nightly",
        "write t-0123456789abcd readwrite orders-service-prod",
        "write t-0123456789abcd s3backup2024prod db01prod02replica",
        "write t-0123456789abcd iOSAppProductionV2 s3BackupJobEuWest1",
        ("write " OTHER " i-0a1b2c3d4e5f67890"),
        ("write " OTHER " 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4"),
        "# ask the sysadmin alice@example.com for a client-certificate first\npeer t-0123456789abcd",
        ("#write " SECRET " x\n# write " SECRET " x\n##write " SECRET "\n#certificate read x\npeer t-0123456789abcd"),
        "certificate read 3f2a9c1e-5a7b-4d2f-8068-b9a8c7d6e5f4",
        "#write:a/,read:b/ u7Zc9EwK1rPpB4sD former\npeer t-0123456789abcd",
    };
    for (size_t i = 0; i < sizeof slips / sizeof slips[0]; i++) {
        refused(slips[i], "line 1: ");
    }
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        accepted(plain[i]);
    }
}
END_TEST

START_TEST(prefix_like_pattern_is_rejected) {
    static const char *const doubtful[] = {"write:a/* t-0123456789abcd",        "write:\"a/\" t-0123456789abcd",
                                           "write:a/;read:b/ t-0123456789abcd", "read:$TEAM/ t-0123456789abcd",
                                           "write:a/|read:b/ t-0123456789abcd", "certificate read:a/,write:'b/' shop"};
    static const char *const plain[] = {"write:a/,read:b/ t-0123456789abcd", "write:a/%2A t-0123456789abcd",
                                        "write:app:thread:,read:{7}/ t-0123456789abcd", "write 0123456789abcdef*"};
    for (size_t i = 0; i < sizeof doubtful / sizeof doubtful[0]; i++) {
        refused(doubtful[i], "line 1: prefixes have no wildcards");
    }
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        accepted(plain[i]);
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
    struct tokens *tokens =
        open_with("write:billing/,read:shared/  t-1-0123456789ab  billing\r\nread:a%20%2c%25:%00\xC3\xA0 t-2-0123456789ab\n"
                  "certificate  write:/service/pg1/  patroni 1\nwrite t-3-0123456789ab\n");
    const struct prefixes *first = find(tokens, "t-1-0123456789ab")->interned;
    check_prefixes(first, "write:billing/,read:shared/");
    check_prefixes(find(tokens, "t-2-0123456789ab")->interned, "read:a%20%2C%25:%00%C3%A0");
    check_prefixes(tokens_find_certificate(tokens, "patroni 1", 9)->interned, "write:/service/pg1/");
    ck_assert_ptr_null(find(tokens, "t-3-0123456789ab")->interned);
    ck_assert_int_eq(role_of(tokens, "t-1-0123456789ab"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "t-2-0123456789ab"), TOKENS_READ);
    tokens_close(tokens);
}
END_TEST

START_TEST(invalid_list_of_prefixes_is_rejected) {
    static const char *const cases[][2] = {
        {"write: s3cret-012345678", "a prefix must follow"},
        {"write: a/ s3cret-012345678", "a prefix must follow"},
        {"write:a/, s3cret-012345678", "each prefix of a role must begin"},
        {"write:a/,b/ s3cret-012345678", "each prefix of a role must begin"},
        {"admin:a/ s3cret-012345678", "each prefix of a role must begin"},
        {"certificate peer:a/ s3cret-012345678", "each prefix of a role must begin"},
        {"write:a/ read:b/ s3cret-012345678", "commas and no spaces"},
        {"certificate write:a/ ,read:b/ s3cret-012345678", "commas and no spaces"},
        {"write:100% s3cret-012345678", "two hexadecimal digits"},
        {"write:%4g s3cret-012345678", "two hexadecimal digits"},
        {"write:a\x01 s3cret-012345678", "control character"},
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
    struct tokens *tokens =
        open_with("query:next,command:mail%3Asend,command:%c3%a4,query:next t-1-0123456789ab mailer\r\n"
                  "read:a t-2-0123456789ab\nquery:a t-3-0123456789ab\ncertificate command:a.b/c-d_1 spiffe://shop\n"
                  "query:a 0123456789abcdef the worker of the shop\n");
    const struct prefixes *first = find(tokens, "t-1-0123456789ab")->interned;
    check_prefixes(first, "command:mail%3Asend,query:next,command:%C3%A4");
    check_prefixes(find(tokens, "t-3-0123456789ab")->interned, "query:a");
    check_prefixes(tokens_find_certificate(tokens, "spiffe://shop", 13)->interned, "command:a.b/c-d_1");
    ck_assert_int_eq(role_of(tokens, "t-1-0123456789ab"), TOKENS_WRITE);
    ck_assert_int_eq(role_of(tokens, "t-3-0123456789ab"), TOKENS_READ);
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
        {"command: a s3cret-012345678", "line 1: the name of an operation must follow"},
        {"command:a, query:b s3cret-012345678", "line 1: each operation must begin"},
        {"command:a,b s3cret-012345678", "line 1: each operation must begin"},
        {"commands:a s3cret-012345678", "list operations instead"},
        {"command:a,read:b/ s3cret-012345678", "not both"},
        {"write:a/,query:b s3cret-012345678", "not both"},
        {"command:* s3cret-012345678", "exact names"},
        {"command:a;query:b s3cret-012345678", "exact names"},
        {"command:\xE4 s3cret-012345678", "exact names"},
        {"command:a% s3cret-012345678", "must encode UTF-8"},
        {"command:%E4 s3cret-012345678", "must encode UTF-8"},
        {"command:a%00 s3cret-012345678", "must encode UTF-8"},
        {"command:a query:b s3cret-012345678", "line 1: a list is the whole role"},
        {"command:a Qeury:next_reminder mailer", "no colon or comma"},
        {"command:a ,send_reminder_mail mailer", "no colon or comma"},
        {"command:a b s3cret0123456789", "followed by a token"},
        {"command:a s3cret-012345678 x query:b", "looks like a limit"},
        {"command:a s3cret-012345678 read:b/", "looks like a limit"},
        {"certificate command:a ,query:b s3cret-012345678", "line 1: a list is the whole role"},
        {"query:a t-1-0123456789ab\nwrite command:b s3cret-012345678", "line 2: a list is the whole role"},
        {"write:a/ query:b s3cret-012345678\ncertificate query:a shop", "line 1: a list is the whole role"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        refused(cases[i][0], cases[i][1]);
    }
}
END_TEST

static void load(struct tokens *tokens, const char *text) {
    (void)tokens_load(tokens, text, strlen(text), &(struct tokens_message){});
}

START_TEST(state_follows_each_file_that_is_loaded) {
    ck_assert(!tokens_is_file_invalid(nullptr) && tokens_unusable(nullptr) == nullptr);
    struct tokens *tokens = tokens_create("tokens");
    ck_assert_ptr_nonnull(tokens_unusable(tokens));
    load(tokens, "read:a/ r-1-0123456789ab\ncertificate write shop");
    ck_assert(tokens_get_digest(tokens)->count == 2 && tokens_certificate_role(tokens, "shop", 4) == TOKENS_WRITE);
    const struct prefixes *list = find(tokens, "r-1-0123456789ab")->interned;
    load(tokens, "read:a/ r-2-0123456789ab\npeer p-1-0123456789ab");
    ck_assert_msg(find(tokens, "r-2-0123456789ab")->interned == list, "a reload must not add a copy");
    load(tokens, "");
    ck_assert_uint_eq(tokens_get_digest(tokens)->count, 0);
    tokens_close(tokens);
}
END_TEST

START_TEST(log_tells_what_a_reload_has_left) {
    char log[1024];
    struct tokens *tokens = open_with("read r-1-0123456789ab\n");
    ck_assert_uint_eq(tokens_generation(tokens), 0);
    replace_with("read r-1-0123456789ab\nwirte\n");
    expect_error(tokens, "1 invalid line grants nothing");
    replace_with("read r-1-0123456789ab\nwirte\nraed\n");
    expect_error(tokens, "2 invalid lines grant nothing");
    replace_with("read r-1-0123456789ab\n");
    ck_assert(refresh(tokens, log) == REFRESHED_NOTHING && refresh(tokens, log) == REFRESHED);
    ck_assert_ptr_nonnull(strstr(log, "read again from"));
    ck_assert_int_eq(unlink(path), 0);
    expect_error(tokens, "this node rejects all clients");
    ck_assert_int_eq(role_of(tokens, "r-1-0123456789ab"), TOKENS_NO_ROLE);
    tokens_close(tokens);
}
END_TEST

START_TEST(file_is_loaded_once_a_lack_of_descriptors_has_passed) {
    const struct diagnostics silent = {.descriptor = -1};
    struct tokens *tokens = open_with("read r-1-0123456789ab\n");
    replace_with("read r-2-0123456789ab\n");
    struct rlimit usual;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
    unsigned errors = 0;
    (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, usual.rlim_max});
    for (unsigned i = 0; i < 5; i++) {
        errors += tokens_refresh(tokens, &silent) == REFRESHED_IN_VAIN;
    }
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &usual), 0);
    ck_assert_uint_eq(errors, 1);
    ck_assert(tokens_refresh(tokens, &silent) == REFRESHED_NOTHING && tokens_refresh(tokens, &silent) == REFRESHED);
    tokens_close(tokens);
}
END_TEST

/* `words` is nullptr if nothing may be logged. */
static void expect_reminder(struct tokens *tokens, uint64_t now_ms, const char *words) {
    const struct diagnostics diagnostics = {.descriptor = memfd_create("log", 0)};
    char log[1024] = "";
    tokens_remind(tokens, now_ms, &diagnostics);
    ck_assert(pread(diagnostics.descriptor, log, sizeof log - 1, 0) >= 0);
    close(diagnostics.descriptor);
    ck_assert_msg(words != nullptr ? strstr(log, words) != nullptr : log[0] == '\0', "at %d: %s", (int)now_ms, log);
}

START_TEST(optional_tokens_are_reported_each_minute_with_the_requests_without_one) {
    struct tokens *tokens = open_with("read r-1-0123456789ab\n");
    expect_reminder(tokens, 1, nullptr);
    tokens_make_optional(tokens);
    expect_reminder(tokens, 1, "requests without a token have full access");
    tokens_count_missing(tokens, "GET", "/v1/status", "first");
    tokens_count_missing(tokens, "PUT", "/v1/kv", "second");
    expect_reminder(tokens, TOKENS_REMIND_MS, nullptr);
    expect_reminder(tokens, TOKENS_REMIND_MS + 1,
                    " 2 requests in the last minute had no token; the last was PUT /v1/kv from second");
    expect_reminder(tokens, (2 * TOKENS_REMIND_MS) + 1, "every request had a token");
    tokens_close(tokens);
}
END_TEST

/* `context` is the one revoked hash. */
static bool is_hash(const void *context, const struct token_hash *hash) {
    return token_hash_equals(context, hash);
}

START_TEST(node_sends_the_first_unrevoked_peer_token_while_all_are_held_back) {
    struct tokens *tokens = open_with("peer p-1-0123456789ab\npeer p-2-0123456789ab\npeer p-3-0123456789ab\n");
    static const char *const revoked[] = {"p-3-0123456789ab", "p-2-0123456789ab", "p-1-0123456789ab"};
    for (size_t i = 0; i < 3; i++) {
        tokens_follow_revocations(tokens, &(struct tokens_revocations){is_hash, &find(tokens, revoked[i])->line_hash, true},
                                  1000);
    }
    ck_assert_str_eq(tokens_peer(tokens), "p-2-0123456789ab");
    tokens_close(tokens);
}
END_TEST

START_TEST(invalid_file_keeps_no_peer_token_that_it_has_replaced_or_demoted) {
    struct tokens *tokens = open_with("peer p-1-0123456789ab\n");
    load(tokens, "peer p-2-0123456789ab\nwirte\n");
    ck_assert_int_eq(role_of(tokens, "p-1-0123456789ab"), TOKENS_NO_ROLE);
    load(tokens, "read p-2-0123456789ab\nwirte\n");
    ck_assert_int_eq(role_of(tokens, "p-2-0123456789ab"), TOKENS_READ);
    tokens_close(tokens);
}
END_TEST

START_TEST(requested_reload_of_the_file_in_effect_needs_one_poll) {
    char log[1024];
    struct tokens *tokens = open_with("read r-1-0123456789ab\n");
    file_watch_request_reload(tokens_watch(tokens));
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    replace_with("read r-2");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED_NOTHING);
    replace_with("read r-1-0123456789ab\n");
    ck_assert_int_eq(refresh(tokens, log), REFRESHED);
    tokens_close(tokens);
}
END_TEST

/* A client's token gets the verdict of the table, which also knows a changed role. */
START_TEST(only_a_peer_token_is_shut_out) {
    struct tokens *tokens = open_with("read r-1-0123456789ab\npeer p-1-0123456789ab\n");
    tokens_follow_revocations(tokens, &(struct tokens_revocations){is_revoked, "r-1-0123456789ab", true}, 1000);
    ck_assert(!find(tokens, "r-1-0123456789ab")->is_shut_out);
    tokens_close(tokens);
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
    tcase_add_test(tcase, keyword_is_rejected_as_token);
    tcase_add_test(tcase, short_token_or_placeholder_is_rejected);
    tcase_add_test(tcase, name_like_restriction_is_rejected);
    tcase_add_test(tcase, error_names_line_ends_of_cr_alone);
    tcase_add_test(tcase, cr_is_not_blamed_in_a_valid_file_or_beside_lf);
    tcase_add_test(tcase, token_in_the_wrong_place_is_rejected);
    tcase_add_test(tcase, prefix_like_pattern_is_rejected);
    tcase_add_test(tcase, invalid_line_grants_nothing_and_the_others_count);
    tcase_add_test(tcase, unusable_file_keeps_only_the_peer_tokens);
    tcase_add_test(tcase, revoked_peer_token_is_not_sent_and_cuts_no_node_off);
    tcase_add_test(tcase, limits_hold_at_their_edges);
    tcase_add_test(tcase, a_file_that_cannot_be_read_is_told);
    tcase_add_test(tcase, change_counts_once_two_polls_have_read_it);
    tcase_add_test(tcase, state_follows_each_file_that_is_loaded);
    tcase_add_test(tcase, log_tells_what_a_reload_has_left);
    tcase_add_test(tcase, file_is_loaded_once_a_lack_of_descriptors_has_passed);
    tcase_add_test(tcase, optional_tokens_are_reported_each_minute_with_the_requests_without_one);
    tcase_add_test(tcase, node_sends_the_first_unrevoked_peer_token_while_all_are_held_back);
    tcase_add_test(tcase, invalid_file_keeps_no_peer_token_that_it_has_replaced_or_demoted);
    tcase_add_test(tcase, requested_reload_of_the_file_in_effect_needs_one_poll);
    tcase_add_test(tcase, only_a_peer_token_is_shut_out);
}

CHECK_MAIN(add_tests)
