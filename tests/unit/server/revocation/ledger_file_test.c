/* The ledger in the data directory: when it is written, and what happens if that fails. */
#include "server/revocation/ledger_file.h"

#include "server/bootstrap/marks.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PEER "peer peer-0123456789abcdef\n"
#define SHOP "write shop-0123456789abcdef\n"

static char directory[64];
static char marker[128];
static struct diagnostics diagnostics;
static struct storage_message message;
static struct tokens *tokens;
static struct cluster *cluster;
static struct ledger_file *file;

static void load_tokens(const char *text) {
    ck_assert(tokens_load(tokens, text, strlen(text), &(struct tokens_message){}));
}

static void set_up() {
    ck_assert_ptr_nonnull(mkdtemp(strcpy(directory, "/tmp/raftd-ledger-XXXXXX")));
    snprintf(marker, sizeof marker, "%s/%s", directory, marks_get_name(MARK_TOKENS));
    diagnostics = (struct diagnostics){.descriptor = memfd_create("log", 0)};
    tokens = tokens_create("tokens");
    load_tokens(PEER);
    cluster = cluster_create(3, 1);
    cluster_start(cluster, 0); /* Without a leader, only the token file changes the ledger. */
    file = nullptr;
}

static void tear_down() {
    ledger_file_stop(file);
    cluster_destroy(cluster);
    ledger_file_close(file);
    tokens_close(tokens);
    close(diagnostics.descriptor);
    remove(marker);
    rmdir(directory);
}

static void open_file(const char *at) {
    file = ledger_file_open(at, tokens, &diagnostics, &message);
    ck_assert_msg(file != nullptr, "%s", message.text);
}

/* Runs a turn, and waits for its write. */
static void turn(uint64_t now_ms) {
    ledger_file_turn(file, cluster_node(cluster, 0), now_ms);
    ledger_file_stop(file);
}

/* Each line has two hashes. */
static size_t count_stored_lines() {
    struct ledger ledger = {};
    ck_assert_msg(ledger_file_read(directory, &ledger, &message), "%s", message.text);
    const size_t count = ledger.count / 2;
    ledger_clear(&ledger);
    return count;
}

static size_t count_warnings() {
    char log[4096] = "";
    ck_assert(pread(diagnostics.descriptor, log, sizeof log - 1, 0) >= 0);
    size_t count = 0;
    for (const char *at = log; (at = strchr(at, '\n')) != nullptr; at++) {
        count++;
    }
    ck_assert_msg(count == 0 || strstr(log, "raftd-tokens cannot be written") != nullptr, "%s", log);
    return count;
}

START_TEST(ledger_is_written_at_the_start_and_after_each_change) {
    open_file(directory);
    ck_assert_uint_eq(count_stored_lines(), 1);
    ck_assert_int_eq(remove(marker), 0);
    turn(1);
    ck_assert_msg(!marks_has(directory, MARK_TOKENS), "nothing has changed");
    load_tokens(PEER SHOP);
    turn(2);
    ck_assert_uint_eq(count_stored_lines(), 2);
    ck_assert_int_eq(remove(marker), 0);
    turn(3);
    ck_assert_msg(!marks_has(directory, MARK_TOKENS), "nothing has changed");
    load_tokens(PEER);
    turn(4);
    ck_assert_uint_eq(count_stored_lines(), 2);
    ck_assert_uint_eq(count_warnings(), 0);
}
END_TEST

START_TEST(line_that_left_while_the_node_was_down_awaits_its_revocation) {
    load_tokens(PEER SHOP);
    open_file(directory);
    ledger_file_close(file);
    load_tokens(PEER);
    open_file(directory);
    struct ledger ledger = {};
    ck_assert(ledger_file_read(directory, &ledger, &message) && ledger_find_left(&ledger) != nullptr);
    ledger_clear(&ledger);
}
END_TEST

START_TEST(failed_write_is_logged_once_and_repeated_each_second) {
    ck_assert_int_eq(rmdir(directory), 0);
    open_file(directory);
    ck_assert_uint_eq(count_warnings(), 1);
    turn(5000);
    ck_assert_int_eq(mkdir(directory, 0700), 0);
    turn(5999);
    ck_assert_uint_eq(count_stored_lines(), 0);
    turn(6000);
    ck_assert_uint_eq(count_stored_lines(), 1);
    ck_assert_uint_eq(count_warnings(), 1);
    ck_assert(remove(marker) == 0 && rmdir(directory) == 0);
    load_tokens(PEER SHOP);
    turn(6001);
    ck_assert_uint_eq(count_warnings(), 2);
}
END_TEST

START_TEST(change_during_a_write_is_written_too) {
    open_file(directory);
    load_tokens(PEER SHOP);
    ledger_file_turn(file, cluster_node(cluster, 0), 1);
    load_tokens(PEER SHOP "read mail-0123456789abcdef\n");
    turn(2);
    turn(3);
    ck_assert_uint_eq(count_stored_lines(), 3);
}
END_TEST

START_TEST(node_in_memory_stores_nothing) {
    open_file(nullptr);
    ck_assert_uint_eq(count_warnings(), 0);
}
END_TEST

START_TEST(data_with_a_ledger_needs_a_token_file) {
    ck_assert(ledger_file_check(directory, false, &message));
    open_file(directory);
    ck_assert(ledger_file_check(directory, true, &message));
    ck_assert(!ledger_file_check(directory, false, &message));
    ck_assert_msg(strstr(message.text, "--token-file") != nullptr && strstr(message.text, marker) != nullptr, "%s",
                  message.text);
}
END_TEST

START_TEST(damaged_or_unreadable_ledger_stops_the_start) {
    ck_assert(_i == 0 ? marks_set_text(directory, MARK_TOKENS, json_span_of("present"), &message)
                      : mkdir(marker, 0700) == 0);
    message.text[0] = '\0';
    ck_assert_ptr_null(ledger_file_open(directory, tokens, &diagnostics, &message));
    ck_assert_msg(strstr(message.text, marker) != nullptr, "%s", message.text);
    ck_assert(!ledger_file_check(directory, true, &message));
}
END_TEST

START_TEST(file_that_was_never_reloaded_enters_the_ledger) {
    char path[128];
    snprintf(path, sizeof path, "%s/tokens", directory);
    FILE *stream = fopen(path, "w");
    ck_assert(stream != nullptr && fputs(PEER SHOP, stream) >= 0 && fclose(stream) == 0);
    tokens_close(tokens);
    tokens = tokens_open(path, &(struct tokens_message){});
    ck_assert_int_eq(remove(path), 0);
    open_file(directory);
    ck_assert_uint_eq(count_stored_lines(), 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, ledger_is_written_at_the_start_and_after_each_change);
    tcase_add_test(tcase, line_that_left_while_the_node_was_down_awaits_its_revocation);
    tcase_add_test(tcase, failed_write_is_logged_once_and_repeated_each_second);
    tcase_add_test(tcase, change_during_a_write_is_written_too);
    tcase_add_test(tcase, node_in_memory_stores_nothing);
    tcase_add_test(tcase, data_with_a_ledger_needs_a_token_file);
    tcase_add_loop_test(tcase, damaged_or_unreadable_ledger_stops_the_start, 0, 2);
    tcase_add_test(tcase, file_that_was_never_reloaded_enters_the_ledger);
}

CHECK_MAIN(add_tests)
