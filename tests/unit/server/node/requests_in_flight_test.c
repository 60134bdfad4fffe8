#include "server/node/requests_in_flight.h"

#include "tests/support/check_main.h"

START_TEST(request_is_found_by_kind_and_context_until_it_is_taken) {
    struct call list[] = {{.token = 1, .kind = MESSAGE_PROPOSE, .context = 7},
                          {.token = 2, .kind = MESSAGE_READ_INDEX, .context = 8}};
    struct requests_in_flight calls = {.list = list, .count = 2, .capacity = 2};
    struct call taken;
    ck_assert(requests_in_flight_has(&calls, MESSAGE_PROPOSE, 7));
    ck_assert(!requests_in_flight_has(&calls, MESSAGE_PROPOSE, 8));
    ck_assert(requests_in_flight_take(&calls, 1, &taken));
    ck_assert(!requests_in_flight_has(&calls, MESSAGE_PROPOSE, 7));
    ck_assert(requests_in_flight_has(&calls, MESSAGE_READ_INDEX, 8));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, request_is_found_by_kind_and_context_until_it_is_taken);
}

CHECK_MAIN(add_tests)
