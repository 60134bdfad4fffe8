#include "api/raftctl/keys/key_copy.h"

#include "tests/support/check_main.h"

#include <stdlib.h>

enum { KEYS = 12, TEXT_SIZE = 1024 };

/* Applies random events to a copy and to an array, and compares the results. */
static void check_seed(unsigned seed) {
    static const char *const keys[KEYS] = {"", "a", "a/", "a/1", "a0", "b", "bb", "c", "d", "e", "f", "\xC3\xA4"};
    char values[KEYS] = {0}, expected[TEXT_SIZE] = "", printed[TEXT_SIZE] = "";
    struct key_copy copy = {0};
    ck_assert(key_copy_reset(&copy));
    for (int step = 0, steps = rand_r(&seed) % 30; step < steps; step++) {
        int key = rand_r(&seed) % (step < KEYS ? step + 1 : KEYS), action = rand_r(&seed) % 40;
        values[key] = (char)(action < 10 ? 0 : '0' + action % 10);
        const struct entry entry = {.key = json_span_of(keys[key]), .value = {&values[key], 1}, .is_json = true};
        if (action == 0) {
            ck_assert(key_copy_reset(&copy));
            memset(values, 0, sizeof values);
        } else if (action < 10) {
            key_copy_delete(&copy, entry.key);
        } else {
            ck_assert(key_copy_put(&copy, &entry));
        }
    }
    for (size_t key = 0; key < KEYS; key++) {
        if (values[key] != 0) {
            sprintf(expected + strlen(expected), "{\"op\":\"put\",\"key\":\"%s\",\"value\":%c}\n", keys[key], values[key]);
        }
    }
    FILE *file = fmemopen(printed, sizeof printed, "w");
    ck_assert(key_copy_print(&copy, file));
    fclose(file);
    ck_assert_str_eq(printed, expected);
    key_copy_free(&copy);
}

START_TEST(copy_is_the_state_after_all_events_in_key_order) {
    for (unsigned seed = 0; seed < 300; seed++) {
        check_seed(seed);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, copy_is_the_state_after_all_events_in_key_order);
}

CHECK_MAIN(add_tests)
