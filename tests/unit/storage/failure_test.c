#include "storage/failure.h"

#include "tests/support/check_main.h"

#include "server/base/plain_locale.h"

#include <errno.h>
#include <string.h>

/* In the place of the system's: the program speaks German, and its translations need not be installed. */
char *strerror(int error) {
    static char texts[2][2][24] = {{"No space left", "Disk quota exceeded"}, {"Kein Platz", "Kontingent erreicht"}};
    return texts[uselocale((locale_t)0) == LC_GLOBAL_LOCALE][error == EDQUOT];
}

START_TEST(the_sentence_is_told_and_the_code_answered) {
    struct storage_message message;
    ck_assert_int_eq(failure_tell(&message, STORAGE_LOCKED, "%s is %d", "x", 5), STORAGE_LOCKED);
    ck_assert_str_eq(message.text, "x is 5");
}
END_TEST

START_TEST(nobody_need_listen) {
    ck_assert_int_eq(failure_tell(NULL, STORAGE_FAILED, "x"), STORAGE_FAILED);
}
END_TEST

START_TEST(a_long_sentence_is_cut_and_stays_a_text) {
    struct storage_message message;
    char text[2 * sizeof message.text];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    failure_tell(&message, STORAGE_FAILED, "%s", text);
    ck_assert_uint_eq(strlen(message.text), sizeof message.text - 1);
}
END_TEST

START_TEST(control_characters_become_spaces) {
    struct storage_message message;
    failure_tell(&message, STORAGE_FAILED, "%s", "a\nb\x1b[31m\x7f");
    ck_assert_str_eq(message.text, "a b [31m ");
}
END_TEST

START_TEST(a_lack_of_room_is_seen_in_the_words_of_either_thread) {
    static const char *const lacking[] = {"x: No space left", "x: Disk quota exceeded", "x: Kein Platz",
                                          "x: Kontingent erreicht"};
    struct storage_message message = {"x: Input/output error"};
    locale_t plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    plain_locale();
    ck_assert(!failure_lacks_room(&message));
    for (size_t i = 0; i < sizeof lacking / sizeof *lacking; i++) {
        failure_tell(&message, STORAGE_FAILED, "%s", lacking[i]);
        ck_assert(failure_lacks_room(&message));
    }
    ck_assert(uselocale((locale_t)0) == plain); /* As it was. */
}
END_TEST

START_TEST(a_message_names_its_directory_once) {
    struct storage_message message = {.text = "reading the log: corrupted"};
    failure_name(&message, "/data");
    ck_assert_str_eq(message.text, "/data: reading the log: corrupted");
    failure_name(&message, "/data");
    failure_name(&message, NULL);
    failure_name(NULL, "/data");
    ck_assert_str_eq(message.text, "/data: reading the log: corrupted");
    memset(message.text, 'x', sizeof message.text - 1);
    failure_name(&message, "/data");
    ck_assert_uint_eq(strlen(message.text), sizeof message.text - 1);
}
END_TEST

START_TEST(a_file_system_that_cannot_sync_folders_is_the_cause) {
    ck_assert_ptr_nonnull(strstr(failure_of_sync(EINVAL), "its file system cannot sync folders"));
    ck_assert_str_eq(failure_of_sync(EIO), strerror(EIO));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_message_names_its_directory_once);
    tcase_add_test(tcase, a_file_system_that_cannot_sync_folders_is_the_cause);
    tcase_add_test(tcase, the_sentence_is_told_and_the_code_answered);
    tcase_add_test(tcase, nobody_need_listen);
    tcase_add_test(tcase, a_long_sentence_is_cut_and_stays_a_text);
    tcase_add_test(tcase, control_characters_become_spaces);
    tcase_add_test(tcase, a_lack_of_room_is_seen_in_the_words_of_either_thread);
}

CHECK_MAIN(add_tests)
