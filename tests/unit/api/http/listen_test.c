#include "api/http/listen.h"

#include "tests/support/check_main.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stddef.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

START_TEST(port_0_lets_the_kernel_choose_and_tells_what) {
    struct storage_message message = {""};
    uint16_t port = 0;
    int listening = listen_open("127.0.0.1", 0, &port, &message);
    ck_assert_int_ge(listening, 0);
    ck_assert_uint_ne(port, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(connect(client, (struct sockaddr *)&address, sizeof address), 0);
    close(client);
    close(listening);
}
END_TEST

START_TEST(a_port_that_is_taken_is_said_to_be) {
    struct storage_message message = {""};
    uint16_t port = 0;
    uint16_t other = 7;
    int listening = listen_open("127.0.0.1", 0, &port, &message);
    ck_assert_int_eq(listen_open("127.0.0.1", port, &other, &message), -1);
    ck_assert_ptr_nonnull(strstr(message.text, "another program listens there"));
    ck_assert_uint_eq(other, 7);
    close(listening);
}
END_TEST

START_TEST(an_address_of_another_host_is_said_to_be) {
    struct storage_message message = {""};
    uint16_t port = 0;
    ck_assert_int_eq(listen_open("192.0.2.1", 0, &port, &message), -1);
    ck_assert_ptr_nonnull(strstr(message.text, "this host does not have that address"));
}
END_TEST

START_TEST(what_is_no_address_is_refused) {
    struct storage_message message = {""};
    uint16_t port = 0;
    ck_assert_int_eq(listen_open("", 0, &port, &message), -1);
    ck_assert_int_eq(listen_open("*", 0, &port, &message), -1);
    char name[400];
    memset(name, 'a', sizeof name);
    name[399] = '\0';
    ck_assert_int_eq(listen_open(name, 0, &port, &message), -1);
    ck_assert_ptr_nonnull(strstr(message.text, "not an address or a name"));
}
END_TEST

START_TEST(localhost_is_reached_by_ipv4) {
    struct storage_message message = {""};
    uint16_t port = 0;
    int listening = listen_open("localhost", 0, &port, &message);
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    ck_assert_int_eq(getsockname(listening, (struct sockaddr *)&address, &size), 0);
    ck_assert_int_eq(address.ss_family, AF_INET);
    close(listening);
}
END_TEST

START_TEST(an_ipv6_literal_may_stand_in_brackets) {
    struct storage_message message = {""};
    uint16_t port = 0;
    int listening = listen_open("[::1]", 0, &port, &message);
    /* A host without IPv6 says so in words. */
    ck_assert(listening >= 0 || strstr(message.text, "address") != NULL);
    if (listening >= 0) {
        close(listening);
    }
}
END_TEST

/* From here on this process has a kernel without IPv6. */
static void take_ipv6_away(void) {
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET6, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAFNOSUPPORT),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
    ck_assert_int_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
    ck_assert_int_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
}

START_TEST(all_addresses_are_those_of_ipv4_where_there_is_no_other) {
    if (skipped_emulated("QEMU has no PR_SET_SECCOMP, with which this test takes IPv6 away")) {
        return;
    }
    struct storage_message message = {""};
    uint16_t port = 0;
    take_ipv6_away();
    int listening = listen_open("[::]", 0, &port, &message);
    ck_assert_msg(listening >= 0, "%s", message.text);
    close(listening);
    ck_assert_int_eq(listen_open("[::1]", 0, &port, &message), -1);
}
END_TEST

/* Emulators and sandboxes may lack this protocol. */
static bool has_sock_diag(void) {
    int descriptor = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    return descriptor >= 0 && close(descriptor) == 0;
}

START_TEST(half_open_connection_is_reported_until_it_is_complete) {
    uint16_t port;
    struct storage_message message;
    int listening = listen_open("127.0.0.1", 0, &port, &message);
    const int seconds = 60; /* The kernel then ignores the client's ACK until data arrives. */
    ck_assert_int_eq(setsockopt(listening, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds, sizeof seconds), 0);
    ck_assert(!listen_has_half_open(port));
    int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    ck_assert_int_eq(connect(client, (const struct sockaddr *)&address, sizeof address), 0);
    ck_assert(listen_has_half_open(port) || !has_sock_diag());
    ck_assert_int_eq(write(client, "x", 1), 1);
    ck_assert_int_eq(poll(&(struct pollfd){.fd = listening, .events = POLLIN}, 1, -1), 1);
    ck_assert(!listen_has_half_open(port));
    close(client);
    close(listening);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, half_open_connection_is_reported_until_it_is_complete);
    tcase_add_test(tcase, port_0_lets_the_kernel_choose_and_tells_what);
    tcase_add_test(tcase, a_port_that_is_taken_is_said_to_be);
    tcase_add_test(tcase, an_address_of_another_host_is_said_to_be);
    tcase_add_test(tcase, what_is_no_address_is_refused);
    tcase_add_test(tcase, localhost_is_reached_by_ipv4);
    tcase_add_test(tcase, an_ipv6_literal_may_stand_in_brackets);
    tcase_add_test(tcase, all_addresses_are_those_of_ipv4_where_there_is_no_other);
}

CHECK_MAIN(add_tests)
