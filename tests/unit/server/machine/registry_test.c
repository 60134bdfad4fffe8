#include "server/machine/registry.h"

#include "tests/support/check_main.h"

START_TEST(the_machines_that_ship_are_found_by_name) {
    ck_assert_ptr_eq(machine_by_name("hashmap"), machine_hashmap());
    ck_assert_ptr_eq(machine_by_name("register"), machine_register());
}
END_TEST

/* Programs from before levels have the first two. */
START_TEST(only_a_machine_that_no_older_program_has_begins_with_a_level) {
    ck_assert_uint_eq(machine_traits_of(machine_hashmap())->founding_level, 0);
    ck_assert_uint_eq(machine_traits_of(machine_register())->founding_level, 0);
    ck_assert_uint_eq(machine_traits_of(machine_etcd())->founding_level, 1);
}
END_TEST

START_TEST(no_other_name_is_a_machine) {
    static const char *const others[] = {"", "Hashmap", "hash", "hashmap ", "hashmaps", "registers"};
    ck_assert_ptr_null(machine_by_name(others[_i]));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_machines_that_ship_are_found_by_name);
    tcase_add_test(tcase, only_a_machine_that_no_older_program_has_begins_with_a_level);
    tcase_add_loop_test(tcase, no_other_name_is_a_machine, 0, 6);
}

CHECK_MAIN(add_tests)
