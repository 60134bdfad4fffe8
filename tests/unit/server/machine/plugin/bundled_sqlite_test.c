/* The choice between two libraries of SQLite. The bundled one is a copy of the system's, with another major version. */
#include "server/machine/plugin/bundled_sqlite.h"

#include "server/base/memory.h"
#include "tests/support/check_main.h"

#include <dlfcn.h>
#include <limits.h>
#include <string.h>

#define LIBRARY   "libsqlite3.so.0"
#define COPY      "lib/raftd/sqlite/" LIBRARY
#define MACHINE   "lib/raftd/machines/sqlite.so"
#define INSTALLED "BUNDLED_SQLITE_TEST_INSTALLED" /* Set for the copy of this program that a test runs. */

enum { VERSION_SIZE = 32, LIBRARY_SIZE_MAX = 16 << 20 };
enum { MISSING = 0, DAMAGED = 1 }; /* In place of a major version. */

static char directory[] = "/tmp/raftd-bundled-XXXXXX";

/* Returns the path of a file in the test's installation. It is valid until the next call. */
static const char *locate(const char *name) {
    static char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return path;
}

static void run_in_directory(const char *command) {
    char line[2 * PATH_MAX];
    snprintf(line, sizeof line, "cd %s && %s", directory, command);
    ck_assert_int_eq(system(line), 0);
}

static void set_up(void) {
    ck_assert_ptr_nonnull(mkdtemp(directory));
    run_in_directory("mkdir -p bin lib/raftd/sqlite lib/raftd/machines && touch " MACHINE " lib/raftd/machines/other.so");
}

static void tear_down(void) {
    char command[64];
    snprintf(command, sizeof command, "rm -r %s", directory);
    ck_assert_int_eq(system(command), 0);
}

/* Finds the library that a state machine would get. */
static void find_library(char out_version[VERSION_SIZE], char out_path[PATH_MAX]) {
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    ck_assert_ptr_nonnull(library);
    const char *version = dlsym(library, "sqlite3_version");
    Dl_info info;
    ck_assert(dladdr(version, &info) != 0);
    snprintf(out_version, VERSION_SIZE, "%s", version);
    snprintf(out_path, PATH_MAX, "%s", info.dli_fname);
    dlclose(library);
}

static void bundle_copy(char major) {
    char version[VERSION_SIZE];
    char path[PATH_MAX];
    find_library(version, path);
    char *bytes = memory_alloc(LIBRARY_SIZE_MAX);
    FILE *file = fopen(path, "rb");
    ck_assert_ptr_nonnull(file);
    const size_t size = fread(bytes, 1, major == DAMAGED ? 10 : LIBRARY_SIZE_MAX, file);
    fclose(file);
    for (char *at = bytes; (at = memmem(at, size - (size_t)(at - bytes), version, strlen(version) + 1)) != NULL;) {
        *at++ = major;
    }
    file = fopen(locate(COPY), "wb");
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_eq(fwrite(bytes, 1, size, file), size);
    ck_assert_int_eq(fclose(file), 0);
    free(bytes);
}

static void assert_serving(bool is_bundled) {
    char version[VERSION_SIZE];
    char path[PATH_MAX];
    find_library(version, path);
    ck_assert_int_eq(strstr(path, "/raftd-bundled-") != NULL, is_bundled);
    ck_assert_pstr_eq(bundled_sqlite_get_version(), is_bundled ? version : NULL);
}

static const struct {
    const char *machine;
    char major;
    bool is_bundled;
} choices[] = {
    {MACHINE, '4', true},      {MACHINE, '3', false},     {MACHINE, '2', false},
    {MACHINE, MISSING, false}, {MACHINE, DAMAGED, false}, {"lib/raftd/machines/other.so", '4', false},
};

START_TEST(copy_serves_only_sqlite_and_only_if_it_is_newer) {
    if (choices[_i].major != MISSING) {
        bundle_copy(choices[_i].major);
    }
    bundled_sqlite_load(locate(choices[_i].machine));
    assert_serving(choices[_i].is_bundled);
}
END_TEST

START_TEST(name_without_a_directory_gets_the_library_of_the_system) {
    bundled_sqlite_load("sqlite.so");
    assert_serving(false);
}
END_TEST

START_TEST(installed_program_finds_its_copy_for_a_state_machine_elsewhere) {
    if (skipped_emulated("the test runs a copy of its own program")) {
        return;
    }
    bundle_copy('4');
    run_in_directory("cp /proc/$PPID/exe bin/raftd && " INSTALLED "=1 bin/raftd >/dev/null");
}
END_TEST

START_TEST(copy_beside_this_program_serves) {
    bundled_sqlite_load("/nowhere/sqlite.so");
    assert_serving(true);
}
END_TEST

static void add_tests(TCase *tcase) {
    if (getenv(INSTALLED) != NULL) {
        tcase_add_test(tcase, copy_beside_this_program_serves);
        return;
    }
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, copy_serves_only_sqlite_and_only_if_it_is_newer, 0, sizeof choices / sizeof *choices);
    tcase_add_test(tcase, name_without_a_directory_gets_the_library_of_the_system);
    tcase_add_test(tcase, installed_program_finds_its_copy_for_a_state_machine_elsewhere);
}

CHECK_MAIN_APART(add_tests)
