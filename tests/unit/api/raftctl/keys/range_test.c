#include "api/raftctl/keys/range.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/client/client_case.h"

static const struct raftclient_answer *fetch_page(const char *cursor, struct history_page *out_page) {
    char body[256];
    snprintf(body, sizeof body,
             "{\"index\":9,\"term\":2,\"result\":{\"entries\":[],\"since\":2,\"more\":true,\"after\":\"%s\"}}", cursor);
    fake_answer(&fakes[0], 200, LEADS, body);
    const struct ctl ctl = {.options = &(struct options){}, .client = client};
    return range_fetch_history(&ctl, (struct range){.text = "a"}, "", 1, out_page);
}

/* With such a cursor, the next page would repeat or skip changes. */
START_TEST(empty_or_truncated_cursor_is_rejected) {
    struct history_page page;
    char cursor[sizeof page.after + 1] = "";
    begin_alone((struct raftclient_options){.connect_ms = 5000});
    is_problem(fetch_page(cursor, &page), RAFTCLIENT_UNAVAILABLE, "bad_answer");
    memset(cursor, '1', sizeof page.after - 1);
    ck_assert_int_eq(fetch_page(cursor, &page)->outcome, RAFTCLIENT_DONE);
    ck_assert_str_eq(page.after, cursor);
    memset(cursor, '1', sizeof page.after);
    is_problem(fetch_page(cursor, &page), RAFTCLIENT_UNAVAILABLE, "bad_answer");
    end();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, empty_or_truncated_cursor_is_rejected);
}

CHECK_MAIN(add_tests)
