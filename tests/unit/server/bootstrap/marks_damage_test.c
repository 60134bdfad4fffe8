/* Each marker is written, read back, and damaged at every length. */
#include "server/bootstrap/marks.h"

#include "storage/file.h"
#include "tests/support/check_main.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ID "0123456789abcdef0123456789abcdef"

enum outcome { STARTS, WARNS, STOPS };

static const enum outcome on_damage[] = {
    [MARK_RENUMBER] = STARTS, [MARK_RECOVERED] = STARTS,   [MARK_RESTORING] = STARTS, [MARK_PROVISIONAL] = STOPS,
    [MARK_AWAITED] = STOPS,   [MARK_MACHINE] = STOPS,      [MARK_LINEAGE] = WARNS,    [MARK_CHECKPOINT] = STOPS,
    [MARK_APPLIED] = STARTS,  [MARK_CONTRADICTED] = STOPS, [MARK_TAKEOVER] = STARTS,  [MARK_SERVICE] = STOPS};

static char directory[64];
static char path[128]; /* The marker under test. */
static struct storage *storage;
static struct storage_message message;

/* Creates a store with an incomplete restore, and with `mark` among its markers. */
static void create_store(enum mark mark) {
    static const struct members members = {.count = 1, .list = {{.id = 7, .voter = true, .url = "http://a:1"}}};
    const struct node_lineage lineage = {
        .id = 11, .last_id = 12, .reached = UINT64_MAX, .unconfirmed_at = 14, .version = "v1.2"};
    const struct node_checkpoint checkpoint = {.file = {.id = {21, 22}, .length = 23, .crc = UINT32_MAX},
                                               .replay_floor = 25};
    struct storage_state state;
    snprintf(directory, sizeof directory, "/tmp/raftd-mark-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/%s", directory, marks_get_name(mark));
    ck_assert_int_eq(storage_open(directory, 1, NULL, NULL, &storage, &message), STORAGE_OK);
    storage_state(storage, &state);
    ck_assert(marks_set(directory, mark, &message));
    ck_assert(marks_set_provisional(directory, &(struct node_provisional){31, ID}, &members, &message));
    ck_assert(marks_set_members(directory, MARK_AWAITED, &members, &message));
    ck_assert(marks_set_text(directory, MARK_TAKEOVER, json_span_of("1700000000\n"), &message));
    ck_assert(marks_check_machine(directory, false, "service:shop", NULL, &message));
    ck_assert(marks_check_machine(directory, false, "bank", NULL, &message));
    marks_store_lineage(storage, &lineage);
    marks_store_checkpoint(storage, state.identity.incarnation, &checkpoint);
    marks_store_contradiction(storage, state.identity.incarnation, (struct fitness_contradiction){51, 52});
    marks_store_applied(storage, state.identity.incarnation, (struct state_hash_report){41, UINT64_MAX});
}

static void remove_store(void) {
    char command[128];
    storage_close(storage);
    snprintf(command, sizeof command, "rm -r %s", directory);
    ck_assert_int_eq(system(command), 0);
}

static void write_marker(const char *bytes, size_t size) {
    const int file = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    ck_assert(file_write_at(file, bytes, size, 0));
    close(file);
}

static void on_warning(void *context, const char *line) {
    ck_assert_ptr_nonnull(strstr(line, path));
    *(enum outcome *)context = WARNS;
}

static enum outcome verify_markers(void) {
    enum outcome outcome = STARTS;
    if (marks_verify(directory, on_warning, &outcome, &message)) {
        return outcome;
    }
    ck_assert_ptr_nonnull(strstr(message.text, path));
    return STOPS;
}

static void expect_damage(enum mark mark) {
    struct node_checkpoint checkpoint;
    struct members members;
    ck_assert_int_eq(verify_markers(), on_damage[mark]);
    ck_assert(marks_has(directory, mark));
    ck_assert(marks_read_checkpoint(storage, &checkpoint, &message) == (mark != MARK_CHECKPOINT));
    ck_assert(marks_read_members(directory, MARK_RESTORING, &members) == (mark != MARK_RESTORING));
    ck_assert(marks_has_text(directory, MARK_TAKEOVER, "1700000000\n") == (mark != MARK_TAKEOVER));
    ck_assert_uint_eq(marks_read_applied(storage).index, mark == MARK_APPLIED ? 0 : 41);
    const struct node_lineage lineage = marks_read_lineage(directory);
    ck_assert_str_eq(lineage.version, mark == MARK_LINEAGE ? "(unknown)" : "v1.2");
}

START_TEST(each_field_is_read_back) {
    create_store(MARK_RENUMBER);
    ck_assert_int_eq(verify_markers(), STARTS);
    const struct node_lineage lineage = marks_read_lineage(directory);
    ck_assert(lineage.id == 11 && lineage.last_id == 12 && lineage.reached == UINT64_MAX && lineage.unconfirmed_at == 14);
    ck_assert_str_eq(lineage.version, "v1.2");
    struct node_checkpoint checkpoint;
    ck_assert(marks_read_checkpoint(storage, &checkpoint, &message));
    ck_assert(checkpoint.file.id.index == 21 && checkpoint.file.id.term == 22);
    ck_assert(checkpoint.file.length == 23 && checkpoint.file.crc == UINT32_MAX);
    ck_assert_uint_eq(checkpoint.replay_floor, 25);
    const struct node_provisional provisional = marks_read_provisional(directory);
    ck_assert(provisional.version == 31 && strcmp(provisional.cluster_id, ID) == 0);
    ck_assert(marks_read_applied(storage).index == 41 && marks_read_applied(storage).hash == UINT64_MAX);
    struct members members;
    ck_assert(marks_read_members(directory, MARK_AWAITED, &members) && members.list[0].id == 7);
    ck_assert(marks_read_contradiction(storage).index == 51 && marks_read_contradiction(storage).ambiguous_term == 52);
    marks_store_contradiction(storage, ID, (struct fitness_contradiction){0});
    ck_assert(!marks_has(directory, MARK_CONTRADICTED));
    char name[8];
    marks_read_machine(directory, name, sizeof name);
    ck_assert_str_eq(name, "bank");
    remove_store();
}
END_TEST

START_TEST(damaged_marker_is_not_missing) {
    char *bytes;
    size_t size;
    const enum mark mark = (enum mark)_i;
    create_store(mark);
    ck_assert(file_read(AT_FDCWD, path, 4096, &bytes, &size));
    for (size_t length = 0; length <= size; length++) {
        write_marker(bytes, length);
        if (length == size || (length > 0 && bytes[length - 1] == '\n')) { /* A lineage may have just one line. */
            ck_assert_int_eq(verify_markers(), STARTS);
        } else {
            expect_damage(mark);
        }
        ck_assert_int_eq(truncate(path, (off_t)size + 1), 0); /* Appends zeros. */
        expect_damage(mark);
    }
    free(bytes);

    ck_assert(unlink(path) == 0 && mkdir(path, 0700) == 0); /* Not even root can read it. */
    expect_damage(mark);
    ck_assert(rmdir(path) == 0 && symlink(path, path) == 0); /* The lookup fails. */
    ck_assert_int_eq(verify_markers(), STOPS);
    ck_assert(unlink(path) == 0 && symlink("missing", path) == 0);
    ck_assert_int_eq(verify_markers(), on_damage[_i]);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(verify_markers(), STARTS);
    remove_store();
}
END_TEST

START_TEST(invalid_field_is_damage) {
    static const struct {
        enum mark mark;
        const char *text;
    } cases[] = {{MARK_CHECKPOINT, ID " 1 2 3 4 -5\n"},
                 {MARK_CHECKPOINT, ID " 1 2 3 4 18446744073709551616\n"},
                 {MARK_CHECKPOINT, ID "0 1 2 3 4 5\n"},
                 {MARK_LINEAGE, "18446744073709551615 2 v1\n"},
                 {MARK_LINEAGE, "1 2 service:v1\n"},
                 {MARK_LINEAGE, "0 2 (unknown)\n"}}; /* A node writes this while damage suspends it. */
    create_store(cases[_i].mark);
    write_marker(cases[_i].text, strlen(cases[_i].text));
    expect_damage(cases[_i].mark);
    remove_store();
}
END_TEST

START_TEST(leftovers_of_a_restore_or_another_store_are_ignored) {
    struct node_checkpoint checkpoint = {.replay_floor = 5};
    create_store(MARK_PROVISIONAL);
    write_marker("", 0);
    marks_remove(directory, MARK_RESTORING, NULL);
    marks_store_checkpoint(storage, ID, &checkpoint);
    ck_assert_int_eq(verify_markers(), STARTS);
    ck_assert(marks_read_checkpoint(storage, &checkpoint, &message) && checkpoint.replay_floor == 0);
    remove_store();
}
END_TEST

START_TEST(foreign_record_is_ignored_if_its_file_cannot_be_a_checkpoint) {
    struct node_checkpoint checkpoint = {.file = {.id = {4, 2}, .length = 9, .crc = 1}};
    create_store(MARK_CHECKPOINT);
    marks_store_checkpoint(storage, ID, &checkpoint);
    snprintf(path, sizeof path, "%s/snapshots", directory);
    ck_assert_int_eq(mkdir(path, 0700), 0);
    snprintf(path, sizeof path, "%s/snapshots/4-2-9-00000001.snapshot", directory);
    ck_assert(file_sync(AT_FDCWD, path, O_WRONLY | O_CREAT));
    ck_assert(marks_read_checkpoint(storage, &checkpoint, &message) && checkpoint.file.length == 0);

    const struct storage_write write = {.hard_state_changed = true,
                                        .hard_state = {.term = 2},
                                        .snapshot_changed = true,
                                        .snapshot = {.id = {4, 2}, .length = 9, .crc = 1},
                                        .replaced_by = {4, 2}};
    ck_assert_int_eq(storage_write(storage, &write, &message), STORAGE_OK); /* The leader has sent the same file. */
    ck_assert(marks_read_checkpoint(storage, &checkpoint, &message) && checkpoint.file.length == 0);
    remove_store();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, each_field_is_read_back);
    tcase_add_loop_test(tcase, damaged_marker_is_not_missing, 0, sizeof on_damage / sizeof *on_damage);
    tcase_add_loop_test(tcase, invalid_field_is_damage, 0, 6);
    tcase_add_test(tcase, leftovers_of_a_restore_or_another_store_are_ignored);
    tcase_add_test(tcase, foreign_record_is_ignored_if_its_file_cannot_be_a_checkpoint);
}

CHECK_MAIN(add_tests)
