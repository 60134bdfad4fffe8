#include "server/common/heap.h"

#include "tests/support/check_main.h"

#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MUCH_BYTES = 256 << 20, LITTLE_BYTES = 16 << 20, USED_BYTES = 900 << 10 /* Too much for what was free before. */ };

static size_t grown(const char *before) {
    const char *now = sbrk(0);
    return now > before ? (size_t)(now - before) : 0;
}

/* An emulator may refuse it; then memory comes from elsewhere. */
static bool can_grow(void) {
    return sbrk(LITTLE_BYTES) != (void *)-1 && sbrk(-LITTLE_BYTES) != (void *)-1;
}

static size_t resident_bytes(void) {
    unsigned long pages = 0, resident = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_eq(fscanf(file, "%lu %lu", &pages, &resident), 2);
    fclose(file);
    return (size_t)resident * (size_t)sysconf(_SC_PAGESIZE);
}

START_TEST(in_somebody_elses_program_nothing_changes) {
    const char *before = sbrk(0);
    heap_expect(MUCH_BYTES);
    ck_assert_uint_eq(grown(before), 0);
    heap_settle();
}
END_TEST

/* Where the sanitizers bring their own malloc there is no such heap, and all of this is 0. */
START_TEST(what_is_expected_takes_no_memory_until_it_is_used_and_is_given_back) {
    heap_own();
    const char *before = sbrk(0);
    size_t resident = resident_bytes();
    heap_expect(MUCH_BYTES);
    size_t expected = grown(before);
    ck_assert(expected == 0 || expected >= MUCH_BYTES);
    ck_assert_uint_lt(resident_bytes(), resident + LITTLE_BYTES);
    char *used = malloc(USED_BYTES);
    ck_assert_ptr_nonnull(used);
    ck_assert(expected == 0 || (used + USED_BYTES > before && used < before + expected));
    heap_settle();
    ck_assert_uint_lt(grown(before), LITTLE_BYTES);
    free(used);
}
END_TEST

START_TEST(what_a_long_answer_took_stays_for_the_next_and_goes_back_after_a_while) {
    heap_own();
    heap_rest(0);
    bool other_malloc = mallopt(M_ARENA_MAX, 2) != 1 || !can_grow();
    const char *before = sbrk(0);
    for (int i = 0; i < 2; i++) {
        char *answer = malloc(LITTLE_BYTES);
        ck_assert_ptr_nonnull(answer);
        *(volatile char *)answer = 'a';
        free(answer);
        heap_rest(HEAP_REST_MS - 1);
        ck_assert(other_malloc || grown(before) >= LITTLE_BYTES);
    }
    heap_rest(HEAP_REST_MS);
    ck_assert_uint_lt(grown(before), LITTLE_BYTES / 8);
}
END_TEST

START_TEST(under_a_small_limit_a_large_piece_goes_back_at_once) {
    enum { PIECES = 16 };
    char *pieces[PIECES];
    heap_own();
    heap_fit(64 << 20);
    bool other_malloc = mallopt(M_ARENA_MAX, 2) != 1 || !can_grow();
    size_t resident = resident_bytes();
    for (int i = 0; i < PIECES; i++) {
        pieces[i] = malloc(USED_BYTES);
        ck_assert_ptr_nonnull(pieces[i]);
        explicit_bzero(pieces[i], USED_BYTES);
    }
    for (int i = 0; i < PIECES - 1; i++) { /* The last one would hold the heap's end. */
        free(pieces[i]);
    }
    ck_assert(other_malloc || resident_bytes() < resident + PIECES / 2 * USED_BYTES);
    free(pieces[PIECES - 1]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, in_somebody_elses_program_nothing_changes);
    tcase_add_test(tcase, what_is_expected_takes_no_memory_until_it_is_used_and_is_given_back);
    tcase_add_test(tcase, what_a_long_answer_took_stays_for_the_next_and_goes_back_after_a_while);
    tcase_add_test(tcase, under_a_small_limit_a_large_piece_goes_back_at_once);
}

CHECK_MAIN(add_tests)
