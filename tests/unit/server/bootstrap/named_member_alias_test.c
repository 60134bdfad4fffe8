/* Tests which peer URLs count as another spelling of one in the initial cluster. All names have the same address. */
#include "server/bootstrap/named_member.h"

#include "tests/support/check_main.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

static unsigned lookups;

/* Replaces libc's resolver. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out_list) {
    static struct sockaddr_in address = {.sin_family = AF_INET};
    static struct addrinfo found = {
        .ai_family = AF_INET, .ai_addr = (struct sockaddr *)&address, .ai_addrlen = sizeof address};
    (void)name;
    (void)service;
    (void)hints;
    lookups++;
    *out_list = &found;
    return 0;
}

void freeaddrinfo(struct addrinfo *list) {
    (void)list;
}

static const struct {
    const char *list;
    const char *adopted;
    bool is_resolved;
} cases[] = {
    {"a=http://listed:1", "http://listed:1", true}, {"a=http://listed:1,a=http://own:1", "http://own:1", false},
    {"a=https://listed:1", "http://own:1", false},  {"a=http://listed:2", "http://own:1", false},
    {"a=http://listed", "http://own:1", false},
};

START_TEST(names_are_resolved_only_if_scheme_and_port_agree) {
    struct options_member given = {
        .name = "a", .peer_urls = strdup("http://own:1"), .initial_cluster = (char *)cases[_i].list};
    lookups = 0;
    named_member_adopt_listed_urls(&given);
    ck_assert_str_eq(given.peer_urls, cases[_i].adopted);
    ck_assert_int_eq(lookups > 0, cases[_i].is_resolved);
    free(given.peer_urls);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, names_are_resolved_only_if_scheme_and_port_agree, 0, sizeof cases / sizeof *cases);
}

CHECK_MAIN(add_tests)
