#include "server/bootstrap/discover_self.h"

#include "tests/support/check_main.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* Replaces the C library's function with a name server that never responds. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out_list) {
    (void)name;
    (void)service;
    (void)hints;
    (void)out_list;
    for (;;) {
        pause();
    }
}

/* Returns one interface with an IPv6 and an IPv4 address, in this order. */
int getifaddrs(struct ifaddrs **out_list) {
    static struct sockaddr_in ipv4 = {.sin_family = AF_INET};
    static struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6};
    static char name[] = "own0";
    static struct ifaddrs list[2];
    inet_pton(AF_INET, "10.9.0.1", &ipv4.sin_addr);
    inet_pton(AF_INET6, "fd09::1", &ipv6.sin6_addr);
    list[0] = (struct ifaddrs){&list[1], name, IFF_UP, (struct sockaddr *)&ipv6, NULL, {NULL}, NULL};
    list[1] = (struct ifaddrs){NULL, name, IFF_UP, (struct sockaddr *)&ipv4, NULL, {NULL}, NULL};
    *out_list = list;
    return 0;
}

void freeifaddrs(struct ifaddrs *list) {
    (void)list;
}

/* Returns how long discover_self takes. Accepts both success and failure. */
static double time_discover_self(void) {
    struct options options = {.id = 1, .discover = "name.invalid:1", .listen = {.port = 1}};
    struct storage_message message;
    struct timespec begun;
    struct timespec ended;
    clock_gettime(CLOCK_MONOTONIC, &begun);
    bool found = discover_self(&options, &message);
    clock_gettime(CLOCK_MONOTONIC, &ended);
    ck_assert(found == (options.advertise_url[0] != '\0'));
    return (double)(ended.tv_sec - begun.tv_sec) + (double)(ended.tv_nsec - begun.tv_nsec) / 1e9;
}

START_TEST(unresponsive_name_server_blocks_neither_startup_nor_shutdown) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    ck_assert_int_eq(pthread_sigmask(SIG_BLOCK, &signals, NULL), 0);
    ck_assert(time_discover_self() > DISCOVER_SELF_WAIT_MS / 1000.0 - 0.1); /* The name server never responds. */
    kill(getpid(), SIGTERM);
    ck_assert(time_discover_self() < DISCOVER_SELF_WAIT_MS / 1000.0 - 0.1);
    const struct timespec at_once = {0};
    ck_assert_int_eq(sigtimedwait(&signals, NULL, &at_once), SIGTERM);
}
END_TEST

START_TEST(advertised_url_matches_listen_address) {
    static const struct {
        const char *listen;
        const char *url; /* "": discover_self fails. */
    } cases[] = {{"0.0.0.0", "http://10.9.0.1:7"},
                 {"10.9.0.1", "http://10.9.0.1:7"},
                 {"10.9.0.2", ""},
                 {"fd09::1", "http://[fd09::1]:7"},
                 {"fd09::2", ""},
                 {"::", "http://[fd09::1]:7"}};
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    ck_assert_int_eq(pthread_sigmask(SIG_BLOCK, &signals, NULL), 0);
    kill(getpid(), SIGTERM); /* So that it does not wait for the name server. */
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct options options = {.id = 1, .discover = "name.invalid:7", .listen = {.port = 7}};
        struct storage_message message;
        snprintf(options.listen.host, sizeof options.listen.host, "%s", cases[i].listen);
        ck_assert(discover_self(&options, &message) == (cases[i].url[0] != '\0'));
        ck_assert_str_eq(options.advertise_url, cases[i].url);
    }
    const struct timespec at_once = {0};
    ck_assert_int_eq(sigtimedwait(&signals, NULL, &at_once), SIGTERM);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, advertised_url_matches_listen_address);
    tcase_add_test(tcase, unresponsive_name_server_blocks_neither_startup_nor_shutdown);
}

CHECK_MAIN(add_tests)
