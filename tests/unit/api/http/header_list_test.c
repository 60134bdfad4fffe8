#include "api/http/header_list.h"
#include "tests/support/check_main.h"

#include <stdlib.h>

#define TEXT(literal) literal, sizeof(literal) - 1

static const struct {
    const char *name;
    size_t name_size;
    const char *value;
    size_t value_size;
} malformed[] = {
    {TEXT("a\0b"), TEXT("c")}, {TEXT("a"), TEXT("b\0host\0c")}, {TEXT("a"), TEXT("b\0")}, {TEXT("a"), TEXT("b\r")},
    {TEXT("a"), TEXT("\nb")},  {TEXT("A"), TEXT("b")},          {TEXT(""), TEXT("")},
};

START_TEST(validation_removes_a_malformed_field_and_trailing_whitespace) {
    static const char expected[] = "first\0x\0blank\0\0last\0y z";
    struct header_list list = {0};
    header_list_add(&list, TEXT("first"), TEXT("x \t"));
    header_list_validate(&list);
    ck_assert(!list.malformed);
    header_list_add(&list, TEXT("blank"), TEXT("  "));
    header_list_add(&list, malformed[_i].name, malformed[_i].name_size, malformed[_i].value, malformed[_i].value_size);
    header_list_add(&list, TEXT("last"), TEXT("y z"));
    header_list_validate(&list);
    ck_assert(list.malformed);
    ck_assert_uint_eq(list.size, sizeof expected);
    ck_assert_mem_eq(list.text, expected, sizeof expected);
    free(list.text);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, validation_removes_a_malformed_field_and_trailing_whitespace, 0,
                        (int)(sizeof malformed / sizeof malformed[0]));
}

CHECK_MAIN(add_tests)
