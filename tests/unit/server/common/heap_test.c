#include "server/common/heap.h"

#include "server/machine/btree/pair.h"
#include "tests/support/check_main.h"

#include <malloc.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    MUCH_BYTES = 256 << 20,
    LITTLE_BYTES = 16 << 20,
    USED_BYTES = 900 << 10 /* Exceeds the heap's initial free space. */
};

static size_t grown(const char *before) {
    const char *now = sbrk(0);
    return now > before ? (size_t)(now - before) : 0;
}

/* Returns false if sbrk fails, as it may in an emulator; malloc then gets its memory elsewhere. */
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

START_TEST(heap_is_unchanged_without_heap_own) {
    const char *before = sbrk(0);
    heap_expect(MUCH_BYTES);
    ck_assert_uint_eq(grown(before), 0);
    heap_settle();
}
END_TEST

/* The sanitizers' malloc does not use this heap, so the growth is 0 with them. */
START_TEST(expected_memory_is_not_resident_and_is_released) {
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

START_TEST(freed_memory_is_kept_until_the_periodic_trim) {
    heap_own();
    heap_rest(0);
    bool other_malloc = mallopt(M_ARENA_MAX, 2) != 1 || !can_grow();
    const char *before = sbrk(0);
    for (int i = 0; i < 2; i++) {
        char *response = malloc(LITTLE_BYTES);
        ck_assert_ptr_nonnull(response);
        *(volatile char *)response = 'a';
        free(response);
        heap_rest(HEAP_REST_MS - 1);
        ck_assert(other_malloc || grown(before) >= LITTLE_BYTES);
    }
    heap_rest(HEAP_REST_MS);
    ck_assert_uint_lt(grown(before), LITTLE_BYTES / 8);
}
END_TEST

START_TEST(small_limit_releases_large_blocks_at_once) {
    enum { BLOCKS = 16 };
    char *blocks[BLOCKS];
    heap_own();
    heap_fit(64 << 20);
    bool other_malloc = mallopt(M_ARENA_MAX, 2) != 1 || !can_grow();
    size_t resident = resident_bytes();
    for (int i = 0; i < BLOCKS; i++) {
        blocks[i] = malloc(USED_BYTES);
        ck_assert_ptr_nonnull(blocks[i]);
        explicit_bzero(blocks[i], USED_BYTES);
    }
    for (int i = 0; i < BLOCKS - 1; i++) { /* The last block pins the top of the heap. */
        free(blocks[i]);
    }
    ck_assert(other_malloc || resident_bytes() < resident + BLOCKS / 2 * USED_BYTES);
    free(blocks[BLOCKS - 1]);
}
END_TEST

enum { SMALL_BYTES = 64 << 10, SMALL_BLOCKS = 800 /* Together 50 MiB. */ };

static void *allocate_small_blocks(void *context) {
    char **blocks = context;
    for (int i = 0; i < SMALL_BLOCKS; i++) {
        blocks[i] = malloc(SMALL_BYTES);
        explicit_bzero(blocks[i], SMALL_BYTES);
    }
    return NULL;
}

START_TEST(free_memory_inside_the_heap_is_released_near_the_limit) {
    static char *blocks[SMALL_BLOCKS];
    bool other_malloc = mallopt(M_MXFAST, 0) != 1 || !can_grow();
    heap_own();
    heap_fit(64 << 20);
    allocate_small_blocks(blocks);
    for (int i = 0; i < SMALL_BLOCKS - 1; i++) {
        free(blocks[i]);
    }
    ck_assert(other_malloc || heap_is_short());
    heap_rest(0);
    ck_assert(other_malloc || !heap_is_short());
    free(blocks[SMALL_BLOCKS - 1]);
}
END_TEST

START_TEST(small_limit_reuses_the_memory_of_other_threads) {
    static char *blocks[SMALL_BLOCKS];
    bool other_malloc = mallopt(M_MXFAST, 0) != 1 || !can_grow();
    heap_own();
    heap_fit(128 << 20);
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, allocate_small_blocks, blocks), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    size_t resident = resident_bytes();
    char *last = blocks[SMALL_BLOCKS - 1];
    for (int i = 0; i < SMALL_BLOCKS - 1; i++) {
        free(blocks[i]);
    }
    allocate_small_blocks(blocks);
    ck_assert(other_malloc || resident_bytes() < resident + LITTLE_BYTES);
    free(last);
}
END_TEST

START_TEST(deleted_keys_leave_no_blocks_to_merge_later) {
    enum { KEYS = 10000, KEY_BYTES = sizeof(uint64_t) + offsetof(struct pair, bytes) + 2 /* With its version. */ };
    static char *volatile keys[KEYS];
    heap_own();
    for (int i = 0; i < KEYS; i++) {
        keys[i] = malloc(KEY_BYTES);
    }
    for (int i = 0; i < KEYS; i++) {
        free(keys[i]);
    }
    ck_assert_uint_lt(mallinfo2().smblks, KEYS / 2);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, heap_is_unchanged_without_heap_own);
    tcase_add_test(tcase, expected_memory_is_not_resident_and_is_released);
    tcase_add_test(tcase, freed_memory_is_kept_until_the_periodic_trim);
    tcase_add_test(tcase, small_limit_releases_large_blocks_at_once);
    tcase_add_test(tcase, free_memory_inside_the_heap_is_released_near_the_limit);
    tcase_add_test(tcase, small_limit_reuses_the_memory_of_other_threads);
    tcase_add_test(tcase, deleted_keys_leave_no_blocks_to_merge_later);
}

CHECK_MAIN_APART(add_tests)
