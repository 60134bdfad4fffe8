/* A socket without TLS, over a socket pair. append_tls_test.c has those with TLS. */
#include "server/peers/peer_socket.h"

#include "tests/support/check_main.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct peer_socket tested;
static int other_end;
static int injected_error; /* While it is not 0, the two calls below fail with it. */

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
ssize_t sendmsg(int descriptor, const struct msghdr *message, int flags) {
    if (injected_error != 0) {
        errno = injected_error;
        return -1;
    }
    return syscall(SYS_sendmsg, descriptor, message, flags);
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
ssize_t recv(int descriptor, void *bytes, size_t capacity, int flags) {
    if (injected_error != 0) {
        errno = injected_error;
        return -1;
    }
    return syscall(SYS_recvfrom, descriptor, bytes, capacity, flags, NULL, NULL);
}

static void set_up(void) {
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    tested = (struct peer_socket){.descriptor = ends[0]};
    other_end = ends[1];
    injected_error = 0;
}

static void tear_down(void) {
    peer_socket_close(&tested);
    close(other_end);
}

static const struct {
    int error;
    ssize_t result;
} calls[] = {{0, 2}, {EAGAIN, 0}, {EINTR, 0}, {ECONNRESET, -1}};

/* errno still has the value of an earlier call that had to wait. */
START_TEST(transfer_returns_its_size_or_a_wait_or_the_end) {
    char bytes[] = "{}";
    ck_assert_int_eq(write(other_end, bytes, 2), 2);
    injected_error = calls[_i].error;
    errno = EAGAIN;
    const ssize_t sent = peer_socket_send(&tested, &(struct iovec){bytes, 2}, 1);
    errno = EAGAIN;
    const ssize_t received = peer_socket_receive(&tested, bytes, sizeof bytes);
    ck_assert_int_eq(sent, calls[_i].result);
    ck_assert_int_eq(received, calls[_i].result);
}
END_TEST

START_TEST(close_ends_the_connection) {
    char byte;
    peer_socket_close(&tested);
    ck_assert_int_eq(tested.descriptor, -1);
    ck_assert_int_eq(read(other_end, &byte, 1), 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, transfer_returns_its_size_or_a_wait_or_the_end, 0, sizeof calls / sizeof *calls);
    tcase_add_test(tcase, close_ends_the_connection);
}

CHECK_MAIN(add_tests)
