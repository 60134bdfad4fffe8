/* The checks of a dry run. An open store stands for the running node. */
#include "server/subcommands/dry_run.h"

#include "server/machine/registry.h"
#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <time.h>

static const struct diagnostics diagnostics = {.descriptor = STDERR_FILENO, .level = DIAGNOSTICS_ERROR};
static struct fixture fixture;
static struct storage *storage;
static struct dry_run run;
static struct storage_message message;
static void (*on_pause)(void);

/* Replaces the pause in which a dry run waits for a repair. The first one uses up the time for that. */
int nanosleep(const struct timespec *time,
              struct timespec *rest) { // NOLINT(readability-inconsistent-declaration-parameter-name)
    (void)time;
    (void)rest;
    if (on_pause != NULL) {
        on_pause();
    }
    run.deadline_us = 1;
    return 0;
}

static void set_up(void) {
    fixture = fixture_create();
    storage = NULL;
    run = (struct dry_run){0};
    message = (struct storage_message){""};
    on_pause = NULL;
}

static void tear_down(void) {
    dry_run_close(&run);
    storage_close(storage);
    fixture_destroy(&fixture);
}

static void open_run(const char *data_dir) {
    ck_assert_msg(dry_run_open(data_dir, FIXTURE_NODE, &diagnostics, &run, &message) == STORAGE_OK, "%s", message.text);
}

static void write_store(struct storage_write write) {
    ck_assert_msg(storage_write(storage, &write, &message) == STORAGE_OK, "%s", message.text);
}

/* The second entry of the log is a configuration without members. */
static void open_damaged_store(void) {
    const struct raft_entry entry = {.id = {.index = 2, .term = 1}, .type = RAFT_CONFIGURATION, .data = "1", .size = 1};
    storage = fixture_open(&fixture);
    fixture_append(storage, 1, 1, 10);
    write_store((struct storage_write){.entries = &entry, .entry_count = 1});
    open_run(fixture.data);
    ck_assert(run.is_in_use);
}

static bool would_create_parent(const char *name) {
    char path[2 * FIXTURE_PATH];
    snprintf(path, sizeof path, "%s/%s", fixture.base, name);
    return dry_run_would_create_parent(&run, path);
}

START_TEST(start_creates_only_a_missing_parent_on_the_path_to_the_data_directory) {
    char data_dir[FIXTURE_PATH];
    fixture_path(data_dir, &fixture, "node1");
    open_run(data_dir);
    ck_assert(would_create_parent("data/backups"));
    ck_assert(would_create_parent("data/node1/backups"));
    ck_assert(!would_create_parent("other/backups"));
    ck_assert(!would_create_parent("backups"));
}
END_TEST

START_TEST(intact_store_passes_without_a_message) {
    storage = fixture_open(&fixture);
    fixture_append(storage, 1, 1, 10);
    open_run(fixture.data);
    ck_assert_ptr_nonnull(run.copy.storage);
    ck_assert(dry_run_verify(&run, machine_hashmap(), &message));
    ck_assert_str_eq(message.text, "");
}
END_TEST

static void forbid_pause(void) {
    ck_abort_msg("the dry run waits for a repair");
}

START_TEST(damage_of_a_stopped_node_is_reported_at_once) {
    open_damaged_store();
    dry_run_close(&run);
    storage_close(storage);
    storage = NULL;
    on_pause = forbid_pause;
    open_run(fixture.data);
    ck_assert(!dry_run_verify(&run, machine_hashmap(), &message));
}
END_TEST

START_TEST(empty_directory_passes) {
    ck_assert_int_eq(mkdir(fixture.data, 0700), 0);
    open_run(fixture.data);
    ck_assert(!run.has_log);
    ck_assert(dry_run_verify(&run, machine_hashmap(), &message));
}
END_TEST

START_TEST(missing_snapshot_is_left_to_the_verification) {
    storage = fixture_open(&fixture);
    fixture_append(storage, 1, 3, 10);
    fixture_compact(storage, 3, (struct raft_entry_id){.index = 3, .term = 1});
    open_run(fixture.data);
    ck_assert(!dry_run_verify(&run, machine_hashmap(), &message));
}
END_TEST

START_TEST(store_that_is_being_salvaged_gets_a_warning_without_a_cure) {
    char current[FIXTURE_PATH], salvage[FIXTURE_PATH], log[512] = "";
    storage_close(fixture_open(&fixture));
    fixture_path(salvage, &fixture, "log.db/salvage");
    ck_assert_int_eq(mkdir(salvage, 0700), 0);
    fixture_path(current, &fixture, "log.db/CURRENT");
    fixture_path(salvage, &fixture, "log.db/salvage/CURRENT");
    ck_assert_int_eq(rename(current, salvage), 0);
    FILE *file = tmpfile();
    ck_assert_ptr_nonnull(file);
    const struct diagnostics warnings = {.descriptor = fileno(file), .level = DIAGNOSTICS_WARNING};
    ck_assert_int_eq(dry_run_open(fixture.data, FIXTURE_NODE, &warnings, &run, &message), STORAGE_OK);
    ck_assert_int_gt(pread(fileno(file), log, sizeof log - 1, 0), 0);
    fclose(file);
    ck_assert_msg(strstr(log, "not checked: their files are changing") != NULL, "%s", log);
}
END_TEST

START_TEST(damage_is_reported_with_the_data_directory) {
    open_damaged_store();
    ck_assert(!dry_run_verify(&run, machine_hashmap(), &message));
    dry_run_name_original(&run, message.text, sizeof message.text);
    ck_assert_msg(strstr(message.text, fixture.data) == message.text, "%s", message.text);
}
END_TEST

static void repair_log(void) {
    write_store((struct storage_write){.truncate_from = 2});
}

START_TEST(store_passes_once_the_node_has_repaired_it) {
    open_damaged_store();
    on_pause = repair_log;
    ck_assert_msg(dry_run_verify(&run, machine_hashmap(), &message), "%s", message.text);
}
END_TEST

static void remove_identity(void) {
    char path[FIXTURE_PATH];
    fixture_path(path, &fixture, "identity");
    ck_assert_int_eq(unlink(path), 0);
}

START_TEST(damage_is_reported_if_the_store_cannot_be_copied_again) {
    open_damaged_store();
    on_pause = remove_identity;
    ck_assert(!dry_run_verify(&run, machine_hashmap(), &message));
    ck_assert_ptr_null(run.copy.storage);
    ck_assert_msg(strstr(message.text, "a configuration entry of the log cannot be read") != NULL, "%s", message.text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, start_creates_only_a_missing_parent_on_the_path_to_the_data_directory);
    tcase_add_test(tcase, intact_store_passes_without_a_message);
    tcase_add_test(tcase, damage_of_a_stopped_node_is_reported_at_once);
    tcase_add_test(tcase, empty_directory_passes);
    tcase_add_test(tcase, missing_snapshot_is_left_to_the_verification);
    tcase_add_test(tcase, store_that_is_being_salvaged_gets_a_warning_without_a_cure);
    tcase_add_test(tcase, damage_is_reported_with_the_data_directory);
    tcase_add_test(tcase, store_passes_once_the_node_has_repaired_it);
    tcase_add_test(tcase, damage_is_reported_if_the_store_cannot_be_copied_again);
}

CHECK_MAIN(add_tests)
