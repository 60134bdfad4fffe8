/* `raftd probe` on data directories that a real node does not leave on demand. See also tests/cluster/probe_test.py. */
#include "server/subcommands/probe.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

static struct fixture fixture;
static struct storage *storage;

static void set_up(void) {
    fixture = fixture_create();
    storage = fixture_open(&fixture);
}

static void tear_down(void) {
    storage_close(storage);
    fixture_destroy(&fixture);
}

static void expect_line(const char *line) {
    char output[1024] = "";
    FILE *out = fmemopen(output, sizeof output, "w");
    ck_assert_ptr_nonnull(out);
    probe_run(&(struct probe_request){.data_dir = fixture.data}, out);
    fclose(out);
    ck_assert_msg(strstr(output, line) != NULL, "'%s' is not in '%s'", line, output);
}

START_TEST(directory_with_a_snapshot_is_used_even_without_commands) {
    expect_line("unused true\n");
    fixture_append(storage, 1, 3, 10);
    fixture_compact(storage, 3, (struct raft_entry_id){.index = 3, .term = 1});
    expect_line("unused false\n");
}
END_TEST

START_TEST(outgoing_voter_is_a_voter) {
    static const char members[] =
        "{\"voters\":[{\"id\":7,\"url\":\"http://a:1\"}],\"learners\":[{\"id\":8,\"url\":\"http://b:1\"}],"
        "\"outgoing\":[{\"id\":9,\"url\":\"http://c:1\"}]}";
    const struct raft_entry entry = {
        .id = {.index = 2, .term = 1}, .type = RAFT_CONFIGURATION, .data = members, .size = sizeof members - 1};
    struct storage_message message;
    fixture_append(storage, 1, 1, 10);
    ck_assert_int_eq(storage_write(storage, &(struct storage_write){.entries = &entry, .entry_count = 1}, &message),
                     STORAGE_OK);
    storage_close(storage);
    storage = NULL;
    expect_line("voter 7 http://a:1\nlearner 8 http://b:1\nvoter 9 http://c:1\n");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, directory_with_a_snapshot_is_used_even_without_commands);
    tcase_add_test(tcase, outgoing_voter_is_a_voter);
}

CHECK_MAIN(add_tests)
