#include "server/node/service/pending_origins.h"

#include "tests/support/check_main.h"

static bool add_session(struct pending_origins *pending, uint64_t session, raft_index index) {
    return pending_origins_add(pending, &(struct origin){.type = RAFT_COMMAND, .session = session, .sequence = 1}, index);
}

START_TEST(origin_is_pending_until_its_entry_is_applied_or_truncated) {
    struct pending_origins pending = {0};
    ck_assert(add_session(&pending, 1, 11));
    ck_assert(add_session(&pending, 2, 12));
    ck_assert(add_session(&pending, 3, 13));
    ck_assert(!add_session(&pending, 1, 14));
    pending_origins_trim(&pending, 11, 12);
    ck_assert_uint_eq(pending_origins_get_last_index(&pending), 12);
    ck_assert(add_session(&pending, 1, 13));
    ck_assert(!add_session(&pending, 2, 14));
    ck_assert(add_session(&pending, 3, 14));
    pending_origins_trim(&pending, 14, 14);
    ck_assert_uint_eq(pending_origins_get_last_index(&pending), 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, origin_is_pending_until_its_entry_is_applied_or_truncated);
}

CHECK_MAIN(add_tests)
