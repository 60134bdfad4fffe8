#include "api/limits/lingering.h"

#include "tests/support/check_main.h"

#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PIECE = 1 << 16 };

/* The server's end is given away and closed, as the HTTP library does. Answers the client's. */
static int begin(struct lingering *lingering, uint64_t now_ms) {
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    lingering_add(lingering, ends[0], now_ms);
    close(ends[0]);
    return ends[1];
}

/* Sends so much while it is heard. False: nobody listens any more. */
static bool say(struct lingering *lingering, int client, size_t size, uint64_t now_ms) {
    static const char bytes[PIECE];
    while (size > 0) {
        ssize_t sent = send(client, bytes, size < PIECE ? size : PIECE, MSG_NOSIGNAL);
        size -= sent > 0 ? (size_t)sent : 0;
        size_t before = lingering->count;
        lingering_hear(lingering, now_ms);
        if (lingering->count < before) {
            return false;
        }
    }
    return true;
}

START_TEST(a_client_reads_the_end_and_may_go_on_sending) {
    struct lingering lingering;
    ck_assert(lingering_open(&lingering));
    int client = begin(&lingering, 0);
    char byte;
    ck_assert_int_eq(recv(client, &byte, 1, 0), 0);
    ck_assert(say(&lingering, client, 10 * PIECE, 0));
    close(client);
    lingering_hear(&lingering, 0);
    ck_assert_uint_eq(lingering.count, 0);
    lingering_close(&lingering);
}
END_TEST

START_TEST(so_many_bytes_are_heard_and_not_one_more) {
    struct lingering lingering;
    ck_assert(lingering_open(&lingering));
    int client = begin(&lingering, 0);
    ck_assert(say(&lingering, client, LINGERING_BYTES_MAX, 0));
    lingering_hear(&lingering, 0);
    ck_assert_uint_eq(lingering.count, 1);
    ck_assert(!say(&lingering, client, 1, 0));
    close(client);
    lingering_close(&lingering);
}
END_TEST

START_TEST(who_is_silent_or_takes_too_long_is_closed) {
    struct lingering lingering;
    ck_assert(lingering_open(&lingering));
    ck_assert_uint_eq(lingering_sweep(&lingering, 0), UINT64_MAX);
    int silent = begin(&lingering, 1000);
    ck_assert_uint_eq(lingering_sweep(&lingering, 1000), 1000 + LINGERING_QUIET_MS);
    ck_assert_uint_eq(lingering_sweep(&lingering, 999 + LINGERING_QUIET_MS), 1000 + LINGERING_QUIET_MS);
    ck_assert_uint_eq(lingering_sweep(&lingering, 1000 + LINGERING_QUIET_MS), UINT64_MAX);
    ck_assert_uint_eq(lingering.count, 0);
    int slow = begin(&lingering, 0);
    for (uint64_t now_ms = 1000; now_ms < LINGERING_MS; now_ms += 1000) {
        ck_assert(say(&lingering, slow, 1, now_ms));
        ck_assert_uint_le(lingering_sweep(&lingering, now_ms), LINGERING_MS);
        ck_assert_uint_eq(lingering.count, 1);
    }
    lingering_sweep(&lingering, LINGERING_MS);
    ck_assert_uint_eq(lingering.count, 0);
    close(silent);
    close(slow);
    lingering_close(&lingering);
}
END_TEST

START_TEST(one_too_many_takes_the_place_of_the_oldest) {
    struct rlimit limit; /* A login shell allows 1,024 descriptors, which is too few. raftd raises the limit, too. */
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    struct lingering lingering;
    ck_assert(lingering_open(&lingering));
    int clients[LINGERING_MAX + 1];
    for (size_t i = 0; i <= LINGERING_MAX; i++) {
        clients[i] = begin(&lingering, i);
        ck_assert_uint_eq(lingering.count, i < LINGERING_MAX ? i + 1 : LINGERING_MAX);
    }
    ck_assert_int_lt(send(clients[0], "", 1, MSG_NOSIGNAL), 0);
    ck_assert_int_eq(send(clients[1], "", 1, MSG_NOSIGNAL), 1);
    ck_assert_int_eq(send(clients[LINGERING_MAX], "", 1, MSG_NOSIGNAL), 1);
    lingering_close(&lingering);
    for (size_t i = 0; i <= LINGERING_MAX; i++) {
        ck_assert_int_lt(send(clients[i], "", 1, MSG_NOSIGNAL), 0);
        close(clients[i]);
    }
}
END_TEST

START_TEST(without_a_descriptor_to_spare_it_is_closed_at_once) {
    struct lingering lingering;
    ck_assert(lingering_open(&lingering));
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit none = {.rlim_cur = 0, .rlim_max = before.rlim_max};
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    lingering_add(&lingering, ends[0], 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_uint_eq(lingering.count, 0);
    close(ends[0]);
    close(ends[1]);
    lingering_close(&lingering);
}
END_TEST

START_TEST(clients_leave_the_store_its_descriptors_however_few_there_are) {
    static const rlim_t limits[] = {64, 256, 257, 512, 767, 1024};
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit few = {.rlim_cur = limits[_i], .rlim_max = before.rlim_max};
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &few), 0);
    uint64_t all = lingering_descriptors();
    size_t most = lingering_most();
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_uint_ge(limits[_i] - all, limits[_i] > 2 * LINGERING_KEPT ? LINGERING_KEPT : limits[_i] / 2);
    ck_assert_uint_gt(all, 2 * most);
    ck_assert_uint_eq(most, all / 4 < LINGERING_MAX ? all / 4 : LINGERING_MAX);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_client_reads_the_end_and_may_go_on_sending);
    tcase_add_test(tcase, so_many_bytes_are_heard_and_not_one_more);
    tcase_add_test(tcase, who_is_silent_or_takes_too_long_is_closed);
    tcase_add_test(tcase, one_too_many_takes_the_place_of_the_oldest);
    tcase_add_loop_test(tcase, clients_leave_the_store_its_descriptors_however_few_there_are, 0, 6);
    tcase_add_test(tcase, without_a_descriptor_to_spare_it_is_closed_at_once);
}

CHECK_MAIN(add_tests)
