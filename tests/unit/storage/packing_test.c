#include "storage/packing.h"

#include "server/base/memory.h"
#include "tests/support/check_main.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t draw_below(uint64_t *seed, size_t limit) {
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (size_t)(*seed >> 33) % limit;
}

static void fill_letters(char *text, size_t size, uint64_t *seed) {
    for (size_t i = 0; i < size; i++) {
        text[i] = alphabet[draw_below(seed, 64)];
    }
}

/* Returns the packed size. The buffers have exact sizes, for the address sanitizer. */
static size_t check_round_trip(const char *text, size_t size) {
    char *input = memory_copy(text, size);
    char *packed = memory_alloc(size);
    size_t packed_size = packing_pack(input, size, packed);
    if (packed_size > 0) {
        size_t found_size = 0;
        char *found = packing_unpack(packed, packed_size, &found_size);
        ck_assert(packed_size < size && found != NULL && found_size == size && memcmp(found, text, size) == 0);
        free(found);
    }
    free(packed);
    free(input);
    return packed_size;
}

START_TEST(segments_have_the_documented_format) {
    char text[300] = "[\"";
    char packed[300];
    for (size_t i = 0; i < 64; i++) {
        memcpy(text + 2 + 4 * i, "YWJj", 5);
    }
    memcpy(text + 258, "YQ==\"]", 7);
    ck_assert_uint_eq(packing_pack(text, 264, packed), 10 + 8 + 192 + 6);
    ck_assert_mem_eq(packed, "\0\0\0\0\0\0\0\2[\"\0\0\0\x40\0\0\0\6abcabc", 24);
    ck_assert_mem_eq(packed + 207, "abcYQ==\"]", 9);
}
END_TEST

START_TEST(only_long_runs_at_the_start_of_a_string_are_packed) {
    char text[1 + PACKING_RUN_MIN] = "\"";
    uint64_t seed = 1;
    fill_letters(text + 1, PACKING_RUN_MIN, &seed);
    ck_assert_uint_gt(check_round_trip(text, sizeof text), 0);
    ck_assert_uint_eq(check_round_trip(text, sizeof text - 1), 0);
    ck_assert_uint_eq(check_round_trip(text + 1, PACKING_RUN_MIN), 0);
    for (int byte = 0; byte < 256; byte++) {
        text[100] = (char)byte;
        ck_assert_int_eq(check_round_trip(text, sizeof text) > 0, byte != 0 && strchr(alphabet, byte) != NULL);
    }
}
END_TEST

START_TEST(any_bytes_round_trip) {
    char text[3000];
    uint64_t seed = 2;
    size_t packed = 0;
    for (size_t round = 0; round < 2000; round++) {
        size_t size = 1 + draw_below(&seed, sizeof text);
        fill_letters(text, size, &seed);
        for (size_t i = draw_below(&seed, 12); i > 0; i--) {
            text[draw_below(&seed, size)] = (char)(i % 3 == 0 ? draw_below(&seed, 256) : '"');
        }
        packed += check_round_trip(text, size) > 0;
    }
    ck_assert_uint_gt(packed, 1000);
}
END_TEST

START_TEST(truncated_segments_are_rejected) {
    static const char segment[] = "\0\0\0\1\0\0\0\2abc!!";
    size_t size = 0;
    for (size_t cut = 1; cut < sizeof segment - 1; cut++) {
        ck_assert_ptr_null(packing_unpack(segment, cut, &size));
    }
    ck_assert_ptr_null(packing_unpack("\xff\xff\xff\xff\xff\xff\xff\xff", 8, &size));
    ck_assert_ptr_null(packing_unpack("\x55\x55\x55\x56\0\0\0\0..", 10, &size)); /* 2 bytes in 32-bit arithmetic. */
    char *text = packing_unpack(segment, sizeof segment - 1, &size);
    ck_assert_uint_eq(size, 6);
    ck_assert_mem_eq(text, "YWJj!!", 6);
    free(text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, segments_have_the_documented_format);
    tcase_add_test(tcase, only_long_runs_at_the_start_of_a_string_are_packed);
    tcase_add_test(tcase, any_bytes_round_trip);
    tcase_add_test(tcase, truncated_segments_are_rejected);
}

CHECK_MAIN(add_tests)
