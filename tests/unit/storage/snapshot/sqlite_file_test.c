#include "storage/snapshot/sqlite_file.h"

#include "storage/file.h"
#include "tests/support/check_main.h"

#include <endian.h>
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { PAGE_BYTES = 512, PAGE_WORDS = PAGE_BYTES / 4, PAGE_COUNT = 6 };
enum { PAGE_BYTES_WORD = 4, FIRST_TRUNK_WORD = 8 };   /* Of page 1. */
enum { NEXT_WORD, LEAF_COUNT_WORD, FIRST_LEAF_WORD }; /* Of a trunk. */

struct database {
    uint32_t pages[PAGE_COUNT][PAGE_WORDS];
};

static void set_word(struct database *database, size_t page, size_t word, uint32_t value) {
    database->pages[page - 1][word] = htobe32(value);
}

/* The trunk 2 has the leaf 6, and the trunk 4 has none. */
static struct database make_database(void) {
    struct database database;
    memset(&database, 'x', sizeof database);
    set_word(&database, 1, NEXT_WORD, 0); /* Only its number shows that page 1 is no trunk. */
    set_word(&database, 1, LEAF_COUNT_WORD, 0);
    set_word(&database, 1, PAGE_BYTES_WORD, PAGE_BYTES << 16);
    set_word(&database, 1, FIRST_TRUNK_WORD, 2);
    set_word(&database, 2, NEXT_WORD, 4);
    set_word(&database, 2, LEAF_COUNT_WORD, 1);
    set_word(&database, 2, FIRST_LEAF_WORD, 6);
    set_word(&database, 4, NEXT_WORD, 0);
    set_word(&database, 4, LEAF_COUNT_WORD, 0);
    return database;
}

/* Returns an errno, or 0. */
static int clear_free_pages(struct database *database) {
    FILE *file = tmpfile();
    ck_assert(file != nullptr && file_write_at(fileno(file), database, sizeof *database, 0));
    const int error = sqlite_file_clear_free_pages(fileno(file)) ? 0 : errno;
    ck_assert(file_read_at(fileno(file), database, sizeof *database, 0));
    fclose(file);
    return error;
}

START_TEST(only_the_unused_bytes_of_free_pages_are_cleared) {
    struct database database = make_database();
    struct database expected = database;
    memset(&expected.pages[1][3], 0, PAGE_BYTES - 12);
    memset(expected.pages[3], 0, PAGE_BYTES);
    memset(expected.pages[5], 0, PAGE_BYTES);
    ck_assert_int_eq(clear_free_pages(&database), 0);
    ck_assert_mem_eq(&database, &expected, sizeof expected);
}
END_TEST

static const struct {
    size_t page;
    size_t word;
    uint32_t value;
} damages[] = {
    {1, FIRST_TRUNK_WORD, 1},
    {2, NEXT_WORD, PAGE_COUNT + 1},
    {4, NEXT_WORD, 2}, /* A cycle. */
    {2, LEAF_COUNT_WORD, UINT32_MAX},
    {2, FIRST_LEAF_WORD, 0},
    {2, FIRST_LEAF_WORD, 1},
    {2, FIRST_LEAF_WORD, PAGE_COUNT + 1},
    {1, PAGE_BYTES_WORD, 2 << 16}, /* Too small for a trunk. */
};

START_TEST(a_damaged_free_list_is_an_error) {
    struct database database = make_database();
    set_word(&database, damages[_i].page, damages[_i].word, damages[_i].value);
    ck_assert_int_eq(clear_free_pages(&database), EBADMSG);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, only_the_unused_bytes_of_free_pages_are_cleared);
    tcase_add_loop_test(tcase, a_damaged_free_list_is_an_error, 0, sizeof damages / sizeof *damages);
}

CHECK_MAIN(add_tests)
