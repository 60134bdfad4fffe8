#include "server/base/list.h"

#include "tests/support/check_main.h"

struct element {
    struct element *next;
    struct element *previous;
    char name;
};

/* Checks the names in order, and that each element points back to its predecessor. Returns the last element. */
static const struct element *expect_names(const struct element *first, const char *names) {
    const struct element *previous = NULL;
    for (const struct element *element = first; element != NULL; previous = element, element = element->next) {
        ck_assert_int_eq(element->name, *names++);
        ck_assert_ptr_eq(element->previous, previous);
    }
    ck_assert_str_eq(names, "");
    return previous;
}

static const char *const without[] = {"bc", "ac", "ab"};

START_TEST(list_unlinks_any_element) {
    struct element elements[] = {{.name = 'a'}, {.name = 'b'}, {.name = 'c'}};
    struct element *first = NULL;
    for (int i = 2; i >= 0; i--) {
        LIST_PUSH(first, &elements[i]);
    }
    expect_names(first, "abc");
    LIST_UNLINK(first, &elements[_i]);
    expect_names(first, without[_i]);
    ck_assert(elements[_i].next == NULL && elements[_i].previous == NULL);
}
END_TEST

START_TEST(queue_tracks_its_last_element) {
    struct element elements[] = {{.name = 'a'}, {.name = 'b'}, {.name = 'c'}};
    struct element *first = NULL, *last = NULL;
    for (int i = 0; i < 3; i++) {
        QUEUE_APPEND(first, last, &elements[i]);
    }
    ck_assert_ptr_eq(expect_names(first, "abc"), last);
    QUEUE_UNLINK(first, last, &elements[_i]);
    ck_assert_ptr_eq(expect_names(first, without[_i]), last);
    for (int i = 1; i < 3; i++) {
        QUEUE_UNLINK(first, last, &elements[(_i + i) % 3]);
    }
    ck_assert(first == NULL && last == NULL);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, list_unlinks_any_element, 0, 3);
    tcase_add_loop_test(tcase, queue_tracks_its_last_element, 0, 3);
}

CHECK_MAIN(add_tests)
