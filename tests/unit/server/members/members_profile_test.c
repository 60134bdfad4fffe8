/* Profiles and unstarted members in a configuration's JSON, and lists of URLs. */
#include "server/members/members.h"
#include "tests/support/check_main.h"

#include <string.h>

#define MEMBER(id, fields)    "{\"id\":" #id ",\"url\":\"http://n" #id "\"" fields "}"
#define LISTS(voter, learner) "{\"voters\":[" MEMBER(1, voter) "],\"learners\":[" MEMBER(2, learner) "],\"outgoing\":[]}"

static const struct {
    const char *text;
    bool is_valid;
} cases[] = {
    {LISTS("", ""), true},
    {LISTS(",\"name\":\"<\\\"\xC3\xA4\",\"client_urls\":[\"http://a:1\",\"unix://b\"],\"other_urls\":[\"http://c:1\"]",
           ",\"unstarted\":true,\"wants_vote\":true"),
     true},
    {LISTS(",\"unstarted\":true", ""), false},
    {LISTS(",\"wants_vote\":true", ""), false},
    {LISTS("", ",\"incarnation\":\"0123456789abcdef0123456789abcdef\",\"unstarted\":true"), false},
    {LISTS(",\"name\":\"a\\n\"", ""), false},
    {LISTS(",\"client_urls\":[\"http://a,b\"]", ""), false},
    {LISTS(",\"client_urls\":[1]", ""), false},
};

START_TEST(valid_configuration_is_written_as_it_was_read) {
    static struct members members;
    struct json_span value;
    size_t offset;
    ck_assert(json_scan(cases[_i].text, strlen(cases[_i].text), &value, &offset));
    ck_assert(members_read(value, &members) == cases[_i].is_valid);
    if (cases[_i].is_valid) {
        struct json_writer writer = {0};
        members_write(&members, &writer);
        ck_assert_uint_eq(writer.size, value.size);
        ck_assert_mem_eq(writer.data, value.data, value.size);
        json_writer_discard(&writer);
    }
}
END_TEST

START_TEST(list_of_urls_is_sorted_and_bounded) {
    char urls[MEMBERS_URLS_SIZE] = "";
    static const char *const added[] = {"b", "d", "a", "bc", "b"};
    for (size_t i = 0; i < sizeof added / sizeof *added; i++) {
        ck_assert(members_urls_add(urls, json_span_of(added[i])));
    }
    ck_assert_str_eq(urls, "a,b,bc,d");
    char filler[MEMBERS_URLS_SIZE];
    memset(filler, 'c', sizeof filler);
    const size_t free_bytes = MEMBERS_URLS_SIZE - sizeof "a,b,bc,d,";
    ck_assert(!members_urls_add(urls, (struct json_span){filler, free_bytes + 1}));
    ck_assert(members_urls_add(urls, (struct json_span){filler, free_bytes}));
    ck_assert_str_eq(urls + MEMBERS_URLS_SIZE - sizeof "c,d", "c,d");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, valid_configuration_is_written_as_it_was_read, 0, sizeof cases / sizeof *cases);
    tcase_add_test(tcase, list_of_urls_is_sorted_and_bounded);
}

CHECK_MAIN(add_tests)
