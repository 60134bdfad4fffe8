#include "api/http/acceptor.h"
#include "api/http/connections.h"
#include "tests/support/check_main.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum { GUESTS_MAX = 8 };

/* A door on a loopback port, and who has come through it. */
static struct {
    struct acceptor *acceptor;
    uint64_t now_ms;
    struct sockaddr_in at;
    size_t room; /* For so many guests. */
    int taken[GUESTS_MAX];
    enum protocol greetings[GUESTS_MAX];
    size_t count;
} house;

static bool has_capacity(void *context) {
    (void)context;
    return house.count + acceptor_pending_count(house.acceptor) < house.room;
}

static void on_connection(void *context, const struct accepted_connection *accepted, enum protocol protocol) {
    (void)context;
    house.taken[house.count] = accepted->descriptor;
    house.greetings[house.count++] = protocol;
}

static void begin(bool detect_protocol, size_t pending_max) {
    memset(&house, 0, sizeof house);
    house.now_ms = 1000;
    house.room = GUESTS_MAX;
    house.at = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof house.at;
    int listening = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listening, (struct sockaddr *)&house.at, size), 0);
    ck_assert_int_eq(listen(listening, 16), 0);
    ck_assert_int_eq(getsockname(listening, (struct sockaddr *)&house.at, &size), 0);
    const struct acceptor_options options = {
        .listening = listening, .detect_protocol = detect_protocol, .pending_max = pending_max, .has_capacity = has_capacity, .on_connection = on_connection};
    house.acceptor = acceptor_open(&options);
    ck_assert_ptr_nonnull(house.acceptor);
}

static void end(void) {
    acceptor_close(house.acceptor, house.now_ms);
    acceptor_destroy(house.acceptor);
    for (size_t i = 0; i < house.count; i++) {
        close(house.taken[i]);
    }
}

static int come(const char *text) {
    int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(client, (struct sockaddr *)&house.at, sizeof house.at), 0);
    ck_assert_int_eq(send(client, text, strlen(text), 0), (ssize_t)strlen(text));
    return client;
}

/* Runs while somebody knocks. */
static void run(void) {
    struct pollfd ready = {.fd = acceptor_descriptor(house.acceptor), .events = POLLIN};
    while (poll(&ready, 1, 20) > 0) {
        acceptor_run(house.acceptor, house.now_ms);
    }
    acceptor_run(house.acceptor, house.now_ms);
}

static bool is_closed(int client) {
    char byte;
    ssize_t got = recv(client, &byte, 1, MSG_DONTWAIT);
    return got == 0 || (got < 0 && errno != EAGAIN);
}

START_TEST(whoever_says_enough_goes_on_unread) {
    begin(true, 4);
    int clients[] = {come("P"), come("GET /"), come("")};
    run();
    ck_assert_uint_eq(house.count, 1);
    ck_assert_int_eq(house.greetings[0], PROTOCOL_HTTP);
    ck_assert_uint_eq(acceptor_pending_count(house.acceptor), 2);
    ck_assert_uint_eq(acceptor_timeout_ms(house.acceptor, house.now_ms), CONNECTIONS_HEAD_MS); /* Nobody is kept busy. */
    static const char rest[] = "RI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    ck_assert_int_gt(send(clients[0], rest, sizeof rest - 1, 0), 0);
    run();
    ck_assert_uint_eq(house.count, 2);
    ck_assert_int_eq(house.greetings[1], PROTOCOL_HTTP2);
    char bytes[64];
    ck_assert_int_eq(recv(house.taken[1], bytes, sizeof bytes, 0), (ssize_t)sizeof rest);
    for (size_t i = 0; i < 3; i++) {
        close(clients[i]);
    }
    end();
}
END_TEST

START_TEST(where_there_is_no_choice_nobody_looks) {
    begin(false, 4);
    int client = come("");
    run();
    ck_assert_uint_eq(house.count, 1);
    ck_assert_int_eq(house.greetings[0], PROTOCOL_UNDECIDED);
    close(client);
    end();
}
END_TEST

START_TEST(whoever_says_too_little_is_turned_away_in_time_or_for_others) {
    begin(true, 2);
    int clients[5];
    for (size_t i = 0; i < 3; i++) {
        clients[i] = come("P");
        run();
    }
    ck_assert(is_closed(clients[0]) && !is_closed(clients[1])); /* Two may wait. */
    house.room = 2;
    clients[3] = come("P");
    run();
    ck_assert(is_closed(clients[1]) && !is_closed(clients[2]) && !is_closed(clients[3]));
    house.now_ms += CONNECTIONS_HEAD_MS;
    run();
    ck_assert(is_closed(clients[2]) && is_closed(clients[3]));
    for (size_t i = 0; i < 4; i++) {
        close(clients[i]);
    }
    end();
}
END_TEST

START_TEST(without_room_new_ones_stay_with_the_system_for_a_moment) {
    begin(true, 2);
    house.room = 0;
    int client = come("GET /");
    run();
    ck_assert_uint_eq(house.count, 0);
    ck_assert(!is_closed(client));
    uint64_t pause_ms = acceptor_timeout_ms(house.acceptor, house.now_ms);
    ck_assert_uint_gt(pause_ms, 0);
    house.room = 1;
    house.now_ms += pause_ms;
    acceptor_run(house.acceptor, house.now_ms);
    run();
    ck_assert_uint_eq(house.count, 1);
    close(client);
    end();
}
END_TEST

START_TEST(hidden_it_refuses_callers_and_takes_in_who_has_come) {
    if (skipped_emulated("QEMU has no SO_BINDTOIFINDEX")) {
        return;
    }
    begin(false, 4);
    int first = come("GET /");
    acceptor_reject_new(house.acceptor);
    int second = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(second, (struct sockaddr *)&house.at, sizeof house.at), -1);
    ck_assert_int_eq(errno, ECONNREFUSED);
    run();
    ck_assert_uint_eq(house.count, 1);
    close(first);
    close(second);
    end();
}
END_TEST

START_TEST(when_it_closes_all_who_are_there_come_in) {
    begin(true, 4);
    int first = come("P");
    run();
    int second = come("GET /");
    acceptor_close(house.acceptor, house.now_ms);
    ck_assert_uint_eq(house.count, 2);
    ck_assert_int_eq(acceptor_descriptor(house.acceptor), -1);
    close(first);
    close(second);
    end();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, whoever_says_enough_goes_on_unread);
    tcase_add_test(tcase, where_there_is_no_choice_nobody_looks);
    tcase_add_test(tcase, whoever_says_too_little_is_turned_away_in_time_or_for_others);
    tcase_add_test(tcase, without_room_new_ones_stay_with_the_system_for_a_moment);
    tcase_add_test(tcase, hidden_it_refuses_callers_and_takes_in_who_has_come);
    tcase_add_test(tcase, when_it_closes_all_who_are_there_come_in);
}

CHECK_MAIN(add_tests)
