/* Who founds a cluster, gets into one and is out of it: each row is a case. This is node 1 with the disk "a". Members are
 * written as id and disk, `+` behind one that does not vote yet. */
#include "server/node/membership/rules.h"
#include "server/sessions/cluster_entry.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <string.h>

static struct members read_members(const char *text) {
    struct members members = {0};
    for (; text != NULL && text[0] != '\0'; text++) {
        struct members_member *member = &members.list[members.count > 0 ? members.count - 1 : 0];
        if (text[0] == '+') {
            member->voter = false;
        } else if (text[0] >= '1' && text[0] <= '9') {
            member = &members.list[members.count++];
            *member = (struct members_member){.id = (raft_node_id)(text[0] - '0'), .voter = true, .incarnation = {text[1]}};
            snprintf(member->url, sizeof member->url, "http://node%c", text[0]);
            text += text[1] >= 'a' && text[1] <= 'z' ? 1 : 0;
        }
    }
    return members;
}

/* What the other node says. */
struct said {
    raft_node_id id;
    const char *disk;
    enum message_formation_state state;
    const char *members;
    const char *list; /* NULL: the same as this node's. */
    const char *cluster;
    const char *machine;
    raft_node_id leader;
    bool restored;
    uint64_t level;
};

static const struct members *own_list(void) {
    static struct members list;
    list = read_members("1 2 3");
    return &list;
}

static struct peer make_peer(const struct said *said) {
    struct peer peer = {.id = said->id != 0 ? said->id : 2, .ended_number = 1, .response_number = 1};
    snprintf(peer.incarnation, sizeof peer.incarnation, "%s", said->disk != NULL ? said->disk : "b");
    peer.response = (struct message_probe_answer){
        .state = said->state,
        .members = read_members(said->members),
        .list = said->list == NULL ? *own_list() : read_members(said->list),
        .machine = said->machine != NULL ? said->machine : "hashmap",
        .leader = said->leader,
        .restored = said->restored,
        .founding_level = said->level,
    };
    if (said->state != MESSAGE_BLANK) {
        snprintf(peer.response.cluster_id, sizeof peer.response.cluster_id, "%s", said->cluster != NULL ? said->cluster : "c1");
    }
    return peer;
}

static struct rules_own blank_own(void) {
    return (struct rules_own){.id = 1,
                              .incarnation = "a",
                              .machine = "hashmap",
                              .list = own_list(),
                              .level = CLUSTER_LEVEL_NEWEST,
                              .cluster_id = ""};
}

/* -- What node 2 of the list means -- */

enum { UNKNOWN_LEVEL = CLUSTER_LEVEL_NEWEST + 1 };
enum started { PLAIN, REPLACE, DISCOVER, TAKEN_IN };

#define BLANK(...)                                                                                                         \
    { .state = MESSAGE_BLANK, __VA_ARGS__ }
#define HOLDS(...)                                                                                                         \
    { .state = MESSAGE_HOLDING, .members = __VA_ARGS__ }
#define FORMED(...)                                                                                                        \
    { .state = MESSAGE_FORMED, .members = __VA_ARGS__ }
#define FIRST "1a 2b 3c"

static const struct founder_case {
    const char *when;
    const char *holds; /* The first configuration that this disk has; NULL: it is blank. */
    enum started started;
    struct said said;
    enum rules_founder means;
    const char *why; /* Part of it; NULL: nothing is missing. */
    const char *own_why;
} founder_cases[] = {
    {"both are blank", NULL, PLAIN, BLANK(), .means = RULES_FITS},
    {"it has another list", NULL, PLAIN, BLANK(.list = "1 2"), .means = RULES_BLOCKS, "a different --cluster list"},
    {"it has found others", NULL, DISCOVER, BLANK(.list = "1 2"), .means = RULES_BLOCKS, "the same nodes"},
    {"it runs another machine", NULL, PLAIN, BLANK(.machine = "register"), .means = RULES_BLOCKS, "--machine register"},
    {"another node is there", NULL, PLAIN, BLANK(.id = 3), .means = RULES_BLOCKS, "node 3 answers at http://node2"},

    /* It holds the first configuration, */
    {"with this disk", NULL, PLAIN, HOLDS(FIRST), .means = RULES_HOLDS},
    {"with one that does not vote", NULL, PLAIN, HOLDS("1a 2b 3c+"), .means = RULES_BLOCKS,
     "invalid initial configuration"},
    {"at an unknown level", NULL, PLAIN, HOLDS(FIRST, .level = UNKNOWN_LEVEL), .means = RULES_BLOCKS,
     "invalid initial configuration"},
    {"with this node's last disk", NULL, REPLACE, HOLDS("1x 2b"), .means = RULES_LOST, "belongs to", "or, if none"},

    /* Its cluster is formed, */
    {"with this disk", NULL, PLAIN, FORMED("1a 2b"), .means = RULES_BLOCKS, "waiting for its leader"},
    {"without this node", NULL, PLAIN, FORMED("2b 3c"), .means = RULES_LEFT_OUT, "belongs", "--replace to add it"},
    {"with its old disk", NULL, PLAIN, FORMED("1x 2b", .leader = 2), .means = RULES_REPLACED, "belongs", "--replace, or"},
    {"the same, but not led", NULL, REPLACE, FORMED("1x 2b"), .means = RULES_LEFT_OUT, "belongs to", "asking to be added"},
    {"from a backup", NULL, PLAIN, FORMED("2b", .restored = true), .means = RULES_ADMITS, "asked it to add"},
    {"another one takes us in", NULL, TAKEN_IN, FORMED("2b 3c"), .means = RULES_BLOCKS, "does not have node 1"},

    /* This disk holds the first configuration, */
    {"the other one not yet", FIRST, PLAIN, BLANK(), .means = RULES_BLOCKS, "does not hold the first"},
    {"the other one, too", FIRST, PLAIN, HOLDS(FIRST), .means = RULES_FITS},
    {"the other one knows that all do", FIRST, PLAIN, FORMED(FIRST), .means = RULES_FORMED},
    {"the other one lost its disk", FIRST, PLAIN, BLANK(.disk = "x"), .means = RULES_BLOCKS, "another data dir"},
    {"the other one another", FIRST, PLAIN, HOLDS("2b 3c", .cluster = "c2"), .means = RULES_BLOCKS,
     "another cluster, c2"},
};

/* NULL: it has to be empty. */
static bool says(const char *text, const char *part) {
    return part == NULL ? text[0] == '\0' : strstr(text, part) != NULL;
}

START_TEST(what_a_node_of_the_list_means) {
    const struct founder_case *now = &founder_cases[_i];
    struct rules_own own = blank_own();
    const struct members founding = read_members(now->holds);
    const struct members_member listed = {.id = 2, .url = "http://node2"};
    const struct peer peer = make_peer(&now->said);
    char why[PROBLEM_DETAIL_SIZE];
    char own_why[PROBLEM_DETAIL_SIZE];
    own.founding = now->holds == NULL ? NULL : &founding;
    own.cluster_id = now->holds == NULL ? "" : "c1";
    own.replaces = now->started == REPLACE;
    own.discovers = now->started == DISCOVER;
    own.has_admitter = now->started == TAKEN_IN;
    enum rules_founder means = rules_founder(&own, &listed, &peer, why, own_why);
    ck_assert_msg(means == now->means, "%s: %d", now->when, (int)means);
    ck_assert_msg(says(why, now->why), "%s: %s", now->when, why);
    ck_assert_msg(says(own_why, now->own_why), "%s: %s", now->when, own_why);
    ck_assert(means != RULES_HOLDS || rules_may_hold(&own, &peer.response));
}
END_TEST

/* -- What follows from all of them -- */

static const struct {
    const char *when;
    raft_node_id id;
    const char *holds;
    enum rules_founder others[2];
    enum rules_next next;
} next_cases[] = {
    {"all are there and blank", 1, NULL, {RULES_FITS, RULES_FITS}, RULES_FOUND},
    {"the same, and this is not the lowest id", 2, NULL, {RULES_FITS, RULES_FITS}, RULES_WAIT},
    {"one has not answered lately", 1, NULL, {RULES_FITS, RULES_UNKNOWN}, RULES_WAIT},
    {"one belongs to a cluster", 1, NULL, {RULES_FITS, RULES_LEFT_OUT}, RULES_WAIT},
    {"all hold the first configuration", 2, "1a 2b 3c", {RULES_FITS, RULES_FITS}, RULES_FORM},
    {"one does not hold it yet", 2, "1a 2b 3c", {RULES_BLOCKS, RULES_FITS}, RULES_WAIT},
};

START_TEST(who_founds_and_when_a_cluster_is_formed) {
    struct rules_own own = blank_own();
    const struct members founding = read_members(next_cases[_i].holds);
    own.id = next_cases[_i].id;
    own.founding = next_cases[_i].holds == NULL ? NULL : &founding;
    ck_assert_msg(rules_founding(&own, next_cases[_i].others, 2) == next_cases[_i].next, "%s", next_cases[_i].when);
}
END_TEST

START_TEST(a_cluster_begins_at_the_newest_level_that_all_know) {
    const struct rules_own own = blank_own();
    const uint64_t newest[] = {CLUSTER_LEVEL_NEWEST, CLUSTER_LEVEL_NEWEST + 1};
    const uint64_t older[] = {CLUSTER_LEVEL_NEWEST, CLUSTER_LEVEL_FOUNDING};
    const uint64_t oldest[] = {CLUSTER_LEVEL_NEWEST, CLUSTER_LEVEL_FOUNDING - 1};
    ck_assert_uint_eq(rules_first_level(&own, newest, 2), CLUSTER_LEVEL_NEWEST);
    ck_assert_uint_eq(rules_first_level(&own, older, 2), CLUSTER_LEVEL_FOUNDING);
    ck_assert_uint_eq(rules_first_level(&own, oldest, 2), 0);
}
END_TEST

/* -- What a blank node asks for that wants to join -- */

static const struct {
    const char *when;
    enum started started;
    struct said said;
    enum rules_join join;
    const char *why;
} join_cases[] = {
    {"a cluster without this id", PLAIN, FORMED("2b 3c"), RULES_JOIN_ADD, ""},
    {"a cluster with this disk", PLAIN, FORMED("1a 2b"), RULES_JOIN_WAIT, "for its leader"},
    {"one with the disk that was here", PLAIN, FORMED("1x 2b"), RULES_JOIN_WAIT, "--replace"},
    {"the same, with --replace", REPLACE, FORMED("1x 2b"), RULES_JOIN_REPLACE, ""},
    {"a blank node", PLAIN, BLANK(), RULES_JOIN_NO_CLUSTER, "is not in a cluster yet"},
    {"a node that waits for others", PLAIN, HOLDS("2b 3c"), RULES_JOIN_NO_CLUSTER, "not in a cluster"},
    {"another machine", PLAIN, FORMED("2b", .machine = "register"), RULES_JOIN_NO_CLUSTER, "runs"},
    {"this node itself", PLAIN, {.id = 1, .disk = "a"}, RULES_JOIN_NO_CLUSTER, "is this node itself"},
    {"another node with this id", PLAIN, {.id = 1, .disk = "x"}, RULES_JOIN_NO_CLUSTER, "another node with this id"},
};

START_TEST(what_whoever_joins_asks_for) {
    struct rules_own own = blank_own();
    char why[PROBLEM_DETAIL_SIZE];
    own.replaces = join_cases[_i].started == REPLACE;
    const struct peer peer = make_peer(&join_cases[_i].said);
    ck_assert_msg(rules_joining(&own, &peer, why) == join_cases[_i].join, "%s", join_cases[_i].when);
    ck_assert_msg(strstr(why, join_cases[_i].why) != NULL, "%s: %s", join_cases[_i].when, why);
}
END_TEST

START_TEST(whoever_is_silent_is_asked_for_nothing) {
    const struct rules_own own = blank_own();
    char why[PROBLEM_DETAIL_SIZE];
    const struct peer peer = {.ended_number = 1, .why = "connection refused"};
    ck_assert_int_eq(rules_joining(&own, &peer, why), RULES_JOIN_NO_CLUSTER);
    ck_assert_str_eq(why, "connection refused");
}
END_TEST

/* -- Who hears no leader: its log ends with the members of index 10 -- */

static const struct {
    const char *when;
    const char *members; /* That the other one knows, */
    raft_index index;    /* of this index. */
    bool committed;      /* There, */
    bool own_committed;  /* and here. */
    bool was_member;
    const char *url; /* Of this node. */
    enum rules_stay stay;
} stay_cases[] = {
    {"a member as before", "1a 2b", 10, true, true, true, "http://node1", RULES_STAYS},
    {"removed", "2b 3c", 20, true, true, true, "http://node1", RULES_REMOVED},
    {"another disk has its place", "1x 2b", 20, true, true, true, "http://node1", RULES_REMOVED},
    {"removed by an entry that may be lost", "2b 3c", 20, false, true, true, "http://node1", RULES_STAYS},
    {"the other one is behind", "2b 3c", 5, true, true, true, "http://node1", RULES_STAYS},
    {"given up on its way in", "2b 3c", 20, true, true, false, "http://node1", RULES_REJOINS},
    {"the entry that took it in is lost", "2b 3c", 5, true, false, true, "http://node1", RULES_REJOINS},
    {"known at another URL", "1a 2b", 10, true, true, true, "http://elsewhere", RULES_MOVED},
    {"known there by who is behind", "1a 2b", 5, true, true, true, "http://elsewhere", RULES_STAYS},
    {"the same, but its own news is lost", "1a 2b", 5, true, false, true, "http://elsewhere", RULES_MOVED},
};

START_TEST(what_became_of_whoever_hears_no_leader) {
    const struct message_probe_answer said = {
        .state = MESSAGE_FORMED,
        .members = read_members(stay_cases[_i].members),
        .members_index = stay_cases[_i].index,
        .members_committed = stay_cases[_i].committed,
    };
    const struct rules_member member = {
        .id = 1,
        .incarnation = "a",
        .url = stay_cases[_i].url,
        .was_member = stay_cases[_i].was_member,
        .members_index = 10,
        .members_committed = stay_cases[_i].own_committed,
    };
    ck_assert_msg(rules_staying(&member, &said) == stay_cases[_i].stay, "%s", stay_cases[_i].when);
}
END_TEST

#define ROWS(cases) (int)(sizeof(cases) / sizeof *(cases))

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, what_a_node_of_the_list_means, 0, ROWS(founder_cases));
    tcase_add_loop_test(tcase, who_founds_and_when_a_cluster_is_formed, 0, ROWS(next_cases));
    tcase_add_test(tcase, a_cluster_begins_at_the_newest_level_that_all_know);
    tcase_add_loop_test(tcase, what_whoever_joins_asks_for, 0, ROWS(join_cases));
    tcase_add_test(tcase, whoever_is_silent_is_asked_for_nothing);
    tcase_add_loop_test(tcase, what_became_of_whoever_hears_no_leader, 0, ROWS(stay_cases));
}

CHECK_MAIN(add_tests)
