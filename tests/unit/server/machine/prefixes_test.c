/* Which keys and ranges a list of prefixes covers. */
#include "server/machine/prefixes.h"
#include "tests/support/check_main.h"

#include <string.h>

static const struct {
    enum machine_extent extent;
    const char *key;
    const char *end;
    bool readable;
    bool writable;
} cases[] = {
    {MACHINE_KEY, "a/", "", true, true},          {MACHINE_KEY, "a/x", "", true, true},
    {MACHINE_KEY, "a", "", false, false},         {MACHINE_KEY, "a0", "", false, false},
    {MACHINE_KEY, "", "", false, false},          {MACHINE_KEY, "s/x", "", true, false},
    {MACHINE_KEY, "s/own/x", "", true, true},     {MACHINE_PREFIX, "a/", "", true, true},
    {MACHINE_PREFIX, "a", "", false, false},      {MACHINE_PREFIX, "", "", false, false},
    {MACHINE_RANGE, "a/", "a0", true, true},      {MACHINE_RANGE, "a/", "a0\x01", false, false},
    {MACHINE_RANGE, "a/", "", false, false},      {MACHINE_RANGE, "a.", "a/x", false, false},
    {MACHINE_RANGE, "a/x", "s/x", false, false}, /* Both ends are allowed, but not the keys between them. */
    {MACHINE_RANGE, "m", "o", true, false},      /* Prefixes that adjoin. */
    {MACHINE_RANGE, "m", "n", true, true},        {MACHINE_RANGE, "m", "p", false, false},
    {MACHINE_RANGE, "s/own/", "s0", true, false}, {MACHINE_RANGE, "x\xff", "y", true, true},
    {MACHINE_RANGE, "x\xff", "", false, false},   {MACHINE_RANGE, "\xff", "", true, true},
    {MACHINE_RANGE, "z", "a/", false, false},     {MACHINE_GROUP, "a/", "", false, false},
};

START_TEST(prefixes_cover_exactly_their_keys) {
    static const char *const writable[] = {"a/", "s/own/", "m", "x\xff", "\xff"};
    struct prefixes *prefixes = prefixes_create();
    prefixes_add(prefixes, json_span_of("s/"), false);
    prefixes_add(prefixes, json_span_of("n"), false);
    for (size_t i = 0; i < sizeof writable / sizeof writable[0]; i++) {
        prefixes_add(prefixes, json_span_of(writable[i]), true);
    }
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct machine_keys keys = {cases[i].extent,      false,        cases[i].key,
                                    strlen(cases[i].key), cases[i].end, strlen(cases[i].end)};
        ck_assert_msg(prefixes_cover(prefixes, &keys) == cases[i].readable, "reading case %zu", i);
        keys.written = true;
        ck_assert_msg(prefixes_cover(prefixes, &keys) == cases[i].writable, "writing case %zu", i);
    }
    prefixes_destroy(prefixes);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, prefixes_cover_exactly_their_keys);
}

CHECK_MAIN(add_tests)
