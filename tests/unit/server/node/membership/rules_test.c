/* Table tests of the rules for founding, joining and leaving a cluster. This node is node 1 with disk "a". A member is
 * written as its ID and disk, followed by `+` if it does not vote yet, or by `?` if it is unstarted. */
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
        } else if (text[0] == '?') {
            *member = (struct members_member){.id = member->id, .unstarted = true};
            snprintf(member->url, sizeof member->url, "http://node%d", (int)member->id);
        } else if (text[0] >= '1' && text[0] <= '9') {
            member = &members.list[members.count++];
            *member = (struct members_member){.id = (raft_node_id)(text[0] - '0'), .voter = true, .incarnation = {text[1]}};
            snprintf(member->url, sizeof member->url, "http://node%c", text[0]);
            text += text[1] >= 'a' && text[1] <= 'z' ? 1 : 0;
        }
    }
    return members;
}

/* The peer's probe response. */
struct reported {
    raft_node_id id;
    const char *disk;
    enum message_formation_state state;
    const char *members;
    const char *list; /* NULL for the same list as this node's. */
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

static struct peer make_peer(const struct reported *reported) {
    struct peer peer = {.id = reported->id != 0 ? reported->id : 2, .ended_number = 1, .response_number = 1};
    snprintf(peer.incarnation, sizeof peer.incarnation, "%s", reported->disk != NULL ? reported->disk : "b");
    peer.response = (struct message_probe_answer){
        .state = reported->state,
        .members = read_members(reported->members),
        .list = reported->list == NULL ? *own_list() : read_members(reported->list),
        .machine = reported->machine != NULL ? reported->machine : "hashmap",
        .leader = reported->leader,
        .restored = reported->restored,
        .founding_level = reported->level,
    };
    if (reported->state != MESSAGE_BLANK) {
        snprintf(peer.response.cluster_id, sizeof peer.response.cluster_id, "%s",
                 reported->cluster != NULL ? reported->cluster : "c1");
    }
    return peer;
}

static struct rules_own blank_own(void) {
    return (struct rules_own){
        .id = 1, .incarnation = "a", .machine = "hashmap", .list = own_list(), .level = LEVEL_NEWEST, .cluster_id = ""};
}

/* -- Classifying node 2 of the list -- */

enum { UNKNOWN_LEVEL = LEVEL_NEWEST + 1 };
enum started { PLAIN, REPLACE, DISCOVER, NAMED, TAKEN_IN, RESERVED };

#define BLANK(...)                                                                                                         \
    { .state = MESSAGE_BLANK, __VA_ARGS__ }
#define HOLDS(...)                                                                                                         \
    { .state = MESSAGE_HOLDING, .members = __VA_ARGS__ }
#define FORMED(...)                                                                                                        \
    { .state = MESSAGE_FORMED, .members = __VA_ARGS__ }
#define FIRST "1a 2b 3c"

static const struct founder_case {
    const char *when;
    const char *holds; /* The first configuration on this disk; NULL if the disk is blank. */
    enum started started;
    struct reported reported;
    enum rules_founder means;
    const char *why; /* A substring of the expected reason; NULL if it must be empty. */
    const char *own_why;
} founder_cases[] = {
    {"both are blank", NULL, PLAIN, BLANK(), .means = RULES_FITS},
    {"it has another list", NULL, PLAIN, BLANK(.list = "1 2"), .means = RULES_BLOCKS, "a different --cluster list"},
    {"it has found others", NULL, DISCOVER, BLANK(.list = "1 2"), .means = RULES_BLOCKS, "the same nodes"},
    {"it has other names", NULL, NAMED, BLANK(.list = "1 2"), .means = RULES_BLOCKS, "a different initial cluster"},
    {"it runs another machine", NULL, PLAIN, BLANK(.machine = "register"), .means = RULES_BLOCKS, "--machine register"},
    {"another node is there", NULL, PLAIN, BLANK(.id = 3), .means = RULES_BLOCKS, "node 3 answers at http://node2"},

    /* The peer holds the first configuration. */
    {"with this disk", NULL, PLAIN, HOLDS(FIRST), .means = RULES_HOLDS},
    {"with one that does not vote", NULL, PLAIN, HOLDS("1a 2b 3c+"), .means = RULES_BLOCKS,
     "invalid initial configuration"},
    {"at an unknown level", NULL, PLAIN, HOLDS(FIRST, .level = UNKNOWN_LEVEL), .means = RULES_BLOCKS,
     "invalid initial configuration"},
    {"with this node's last disk", NULL, REPLACE, HOLDS("1x 2b"), .means = RULES_LOST, "belongs to", "or, if none"},

    /* The peer's cluster is formed. */
    {"with this disk", NULL, PLAIN, FORMED("1a 2b"), .means = RULES_BLOCKS, "waiting for its leader"},
    {"without this node", NULL, PLAIN, FORMED("2b 3c"), .means = RULES_LEFT_OUT, "belongs", "instead of --cluster"},
    {"with its old disk", NULL, PLAIN, FORMED("1x 2b", .leader = 2), .means = RULES_REPLACED, "belongs", "--replace, or"},
    {"the same, but not led", NULL, REPLACE, FORMED("1x 2b"), .means = RULES_LEFT_OUT, "belongs to", "asking to be added"},
    {"from a backup", NULL, PLAIN, FORMED("2b", .restored = true), .means = RULES_ADMITS, "asked it to add"},
    {"the same, but no configuration", NULL, TAKEN_IN, FORMED("", .restored = true), .means = RULES_BLOCKS, "not have"},
    {"another one takes us in", NULL, TAKEN_IN, FORMED("2b 3c"), .means = RULES_BLOCKS, "does not have node 1"},

    /* This disk holds the first configuration. */
    {"the other one not yet", FIRST, PLAIN, BLANK(), .means = RULES_BLOCKS, "does not hold the first"},
    {"the other one, too", FIRST, PLAIN, HOLDS(FIRST), .means = RULES_FITS},
    {"the other one knows that all do", FIRST, PLAIN, FORMED(FIRST), .means = RULES_FORMED},
    {"the other one lost its disk", FIRST, PLAIN, BLANK(.disk = "x"), .means = RULES_BLOCKS, "another data dir"},
    {"the other one another", FIRST, PLAIN, HOLDS("2b 3c", .cluster = "c2"), .means = RULES_BLOCKS, "another cluster, c2"},
};

/* Returns true if `text` contains `part`. If `part` is NULL, `text` must be empty. */
static bool has_reason(const char *text, const char *part) {
    return part == NULL ? text[0] == '\0' : strstr(text, part) != NULL;
}

START_TEST(listed_peer_is_classified_by_its_probe_response) {
    const struct founder_case *now = &founder_cases[_i];
    struct rules_own own = blank_own();
    const struct members founding = read_members(now->holds);
    const struct members_member listed = {.id = 2, .url = "http://node2"};
    const struct peer peer = make_peer(&now->reported);
    char why[PROBLEM_DETAIL_SIZE];
    char own_why[PROBLEM_DETAIL_SIZE];
    own.founding = now->holds == NULL ? NULL : &founding;
    own.cluster_id = now->holds == NULL ? "" : "c1";
    own.replaces = now->started == REPLACE;
    own.discovers = now->started == DISCOVER;
    own.is_named = now->started == NAMED;
    own.has_admitter = now->started == TAKEN_IN;
    enum rules_founder means = rules_founder(&own, &listed, &peer, why, own_why);
    ck_assert_msg(means == now->means, "%s: %d", now->when, (int)means);
    ck_assert_msg(has_reason(why, now->why), "%s: %s", now->when, why);
    ck_assert_msg(has_reason(own_why, now->own_why), "%s: %s", now->when, own_why);
    ck_assert(means != RULES_HOLDS || rules_may_hold(&own, &peer.response));
}
END_TEST

/* -- The next step, given all peers -- */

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

START_TEST(lowest_id_founds_and_cluster_forms_once_all_hold_the_configuration) {
    struct rules_own own = blank_own();
    const struct members founding = read_members(next_cases[_i].holds);
    own.id = next_cases[_i].id;
    own.founding = next_cases[_i].holds == NULL ? NULL : &founding;
    ck_assert_msg(rules_founding(&own, next_cases[_i].others, 2) == next_cases[_i].next, "%s", next_cases[_i].when);
}
END_TEST

/* -- What a blank node requests in order to join -- */

static const struct {
    const char *when;
    enum started started;
    struct reported reported;
    enum rules_join join;
    const char *why;
} join_cases[] = {
    {"a cluster without this id", PLAIN, FORMED("2b 3c"), RULES_JOIN_ADD, ""},
    {"a cluster with this disk", PLAIN, FORMED("1a 2b"), RULES_JOIN_WAIT, "for its leader"},
    {"one with the disk that was here", PLAIN, FORMED("1x 2b"), RULES_JOIN_WAIT, "--replace"},
    {"the same, with --replace", REPLACE, FORMED("1x 2b"), RULES_JOIN_REPLACE, ""},
    {"one that has reserved this ID", RESERVED, FORMED("1? 2b"), RULES_JOIN_CLAIM, ""},
    {"the same, with --replace", REPLACE, FORMED("1? 2b"), RULES_JOIN_CLAIM, ""},
    {"one that has removed the reservation", RESERVED, FORMED("2b"), RULES_JOIN_WAIT, "add it again"},
    {"one where another disk has claimed it", RESERVED, FORMED("1x 2b"), RULES_JOIN_WAIT, "must not vote"},
    {"a blank node", PLAIN, BLANK(), RULES_JOIN_NO_CLUSTER, "is not in a cluster yet"},
    {"a node that waits for others", PLAIN, HOLDS("2b 3c"), RULES_JOIN_NO_CLUSTER, "not in a cluster"},
    {"another machine", PLAIN, FORMED("2b", .machine = "register"), RULES_JOIN_NO_CLUSTER, "runs"},
    {"this node itself", PLAIN, {.id = 1, .disk = "a"}, RULES_JOIN_NO_CLUSTER, "is this node itself"},
    {"another node with this id", PLAIN, {.id = 1, .disk = "x"}, RULES_JOIN_NO_CLUSTER, "another node with this id"},
};

START_TEST(joining_node_chooses_its_request_by_the_probe_response) {
    struct rules_own own = blank_own();
    char why[PROBLEM_DETAIL_SIZE];
    own.replaces = join_cases[_i].started == REPLACE;
    own.is_reserved = join_cases[_i].started == RESERVED;
    const struct peer peer = make_peer(&join_cases[_i].reported);
    ck_assert_msg(rules_joining(&own, &peer, why) == join_cases[_i].join, "%s", join_cases[_i].when);
    ck_assert_msg(strstr(why, join_cases[_i].why) != NULL, "%s: %s", join_cases[_i].when, why);
}
END_TEST

START_TEST(unreachable_peer_gets_no_join_request) {
    const struct rules_own own = blank_own();
    char why[PROBLEM_DETAIL_SIZE];
    const struct peer peer = {.ended_number = 1, .why = "connection refused"};
    ck_assert_int_eq(rules_joining(&own, &peer, why), RULES_JOIN_NO_CLUSTER);
    ck_assert_str_eq(why, "connection refused");
}
END_TEST

/* -- A member without a leader, whose newest configuration is at index 10 -- */

static const struct {
    const char *when;
    const char *members; /* The peer's configuration. */
    raft_index index;    /* The index of the peer's configuration. */
    bool committed;      /* The peer's configuration is committed. */
    bool own_committed;  /* This node's configuration is committed. */
    bool was_member;
    const char *url; /* This node's URL. */
    enum rules_stay stay;
} stay_cases[] = {
    {"a member as before", "1a 2b", 10, true, true, true, "http://node1", RULES_STAYS},
    {"removed", "2b 3c", 20, true, true, true, "http://node1", RULES_REMOVED},
    {"another disk has its place", "1x 2b", 20, true, true, true, "http://node1", RULES_REMOVED},
    {"removed by an entry that may be lost", "2b 3c", 20, false, true, true, "http://node1", RULES_STAYS},
    {"the other one is behind", "2b 3c", 5, true, true, true, "http://node1", RULES_STAYS},
    {"given up on its way in", "2b 3c", 20, true, true, false, "http://node1", RULES_REJOINS},
    {"the entry that took it in is lost", "2b 3c", 5, true, false, true, "http://node1", RULES_REJOINS},
    {"its claim is lost", "1? 2b", 20, true, true, true, "http://node1", RULES_RECLAIMS},
    {"unstarted for a peer that is behind", "1? 2b", 5, true, true, true, "http://node1", RULES_STAYS},
    {"known at another URL", "1a 2b", 10, true, true, true, "http://elsewhere", RULES_MOVED},
    {"known there by who is behind", "1a 2b", 5, true, true, true, "http://elsewhere", RULES_STAYS},
    {"the same, but its own news is lost", "1a 2b", 5, true, false, true, "http://elsewhere", RULES_MOVED},
};

START_TEST(leaderless_member_detects_its_removal_or_move) {
    const struct message_probe_answer reported = {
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
    ck_assert_msg(rules_staying(&member, &reported) == stay_cases[_i].stay, "%s", stay_cases[_i].when);
}
END_TEST

/* -- Reservations -- */

static const struct {
    const char *members;
    enum rules_place place;
} place_cases[] = {
    {"1b 2?", RULES_PLACE_OWN}, {"1b 2a+", RULES_PLACE_OWN}, {"1b 2x+", RULES_PLACE_TAKEN}, {"1b 3?", RULES_PLACE_NONE}};

START_TEST(blank_node_finds_its_place_by_any_of_its_urls) {
    const struct members members = read_members(place_cases[_i].members);
    struct members_member self = {.id = 2, .incarnation = "a"};
    const struct members_member *found;
    ck_assert(members_set_peer_urls(&self, "http://first,http://node2"));
    ck_assert_int_eq(rules_find_place(&self, &members, &found), place_cases[_i].place);
    ck_assert_ptr_eq(found, members_find(&members, 2));
}
END_TEST

/* This node's list implies the ID 7 for the URL of member 1. With `_i` 1, the peer's ID also differs from the list. */
START_TEST(named_node_gets_the_remedy_for_the_member_at_its_url) {
    static const char *const cases[][2] = {{"1? 2b", "was added, so start it"}, {"1x 2b", "remove this member, add it"}};
    struct members list = read_members("1");
    struct rules_own own = blank_own();
    own.id = list.list[0].id = 7;
    own.list = &list;
    own.is_named = true;
    const struct members_member listed = {.id = _i == 0 ? 2 : 8, .url = "http://node2"};
    for (size_t i = 0; i < 2; i++) {
        const struct peer peer = make_peer(&(struct reported)FORMED(cases[i][0]));
        char why[2][PROBLEM_DETAIL_SIZE];
        ck_assert_int_eq(rules_founder(&own, &listed, &peer, why[1], why[0]), _i == 0 ? RULES_LEFT_OUT : RULES_BLOCKS);
        ck_assert_msg(has_reason(why[_i], cases[i][1]), "%s", why[_i]);
    }
}
END_TEST

START_TEST(request_for_another_disk_reveals_a_cluster_whatever_its_id) {
    const struct rules_own own = blank_own();
    ck_assert(rules_is_for_lost_disk(&own, &(struct message_address){.to = 1, .to_incarnation = "x", .cluster_id = "c1"}));
    ck_assert(rules_is_for_lost_disk(&own, &(struct message_address){.to = 7, .to_incarnation = "x", .cluster_id = "c1"}));
    ck_assert(!rules_is_for_lost_disk(&own, &(struct message_address){.to = 1, .to_incarnation = "a", .cluster_id = "c1"}));
    ck_assert(!rules_is_for_lost_disk(&own, &(struct message_address){.to = 7, .to_incarnation = "x"}));
}
END_TEST

START_TEST(learner_is_promoted_only_if_it_has_started_responds_and_has_the_configuration) {
    const struct members_member learner = {.id = 2, .wants_vote = true};
    const struct rules_progress ready = {.is_responding = true, .match_index = 7, .members_index = 7};
    ck_assert(rules_must_promote(&learner, &ready));
    ck_assert(!rules_must_promote(&(struct members_member){.id = 2}, &ready));
    ck_assert(!rules_must_promote(&(struct members_member){.id = 2, .wants_vote = true, .unstarted = true}, &ready));
    ck_assert(!rules_must_promote(&learner, &(struct rules_progress){.match_index = 7, .members_index = 7}));
    ck_assert(!rules_must_promote(&learner,
                                  &(struct rules_progress){.is_responding = true, .match_index = 6, .members_index = 7}));
}
END_TEST

START_TEST(new_member_gets_no_id_of_a_removed_one) {
    struct members members = read_members("1a");
    const char incarnation[STORAGE_INCARNATION_SIZE + 1] = "b";
    members_add_removed(&members, 2, incarnation);
    ck_assert(!rules_is_new_id(&members, 1) && !rules_is_new_id(&members, 2) && rules_is_new_id(&members, 3));
}
END_TEST

START_TEST(node_reports_its_url_until_the_configuration_has_its_name) {
    const struct members_profile named = {.name = "a"};
    struct members_member listed = read_members("1a").list[0];
    ck_assert(rules_must_move(&listed, "http://new", true) && !rules_must_describe(&listed, "http://new", &named));
    ck_assert(rules_must_describe(&listed, listed.url, &named));
    listed.profile = named;
    ck_assert(!rules_must_move(&listed, "http://new", true) && !rules_must_describe(&listed, "http://new", &named));
    ck_assert(rules_must_move(&listed, "http://new", false));
}
END_TEST

#define ROWS(cases) (int)(sizeof(cases) / sizeof *(cases))

/* Node 1 is a member, 2 is unstarted, 3 is awaited by a restored cluster, and 4 is unknown. Node N is at http://N:1. */
static const struct {
    raft_node_id from;
    const char *disk;
    enum change_kind kind;
    bool own;
    raft_node_id subject;
    const char *url;
    bool is_allowed;
} change_cases[] = {
    {1, "old", CHANGE_RESERVE, false, 4, "http://4:1", true}, {1, "old", CHANGE_ADD, true, 3, "http://3:1", true},
    {1, "old", CHANGE_MOVE, true, 1, "http://9:1", true},     {1, "old", CHANGE_REPLACE, true, 4, "http://4:1", false},
    {1, "new", CHANGE_REPLACE, true, 1, "http://1:1", true},  {1, "new", CHANGE_REPLACE, true, 1, "http://9:1", false},
    {1, "new", CHANGE_MOVE, true, 1, "http://9:1", false},    {1, "new", CHANGE_RESERVE, false, 4, "http://4:1", false},
    {2, "new", CHANGE_CLAIM, true, 2, "http://2:1", true},    {3, "new", CHANGE_ADD, true, 3, "http://3:1", true},
    {3, "new", CHANGE_ADD, true, 3, "http://9:1", false},     {4, "new", CHANGE_ADD, true, 4, "http://4:1", false},
    {4, "new", CHANGE_ADD, true, 4, "http://1:1", false},     {4, "new", CHANGE_ADD, false, 4, "http://4:1", false},
    {4, "new", CHANGE_REPLACE, true, 4, "http://4:1", false}, {4, "new", CHANGE_REPLACE, true, 1, "http://1:1", false},
    {4, "new", CHANGE_RESERVE, true, 4, "http://4:1", false}, {4, "new", CHANGE_CLAIM, true, 4, "http://4:1", false},
    {4, "new", CHANGE_CLAIM, true, 2, "http://2:1", false},   {4, "new", CHANGE_REMOVE, false, 1, "", false},
};

START_TEST(outsider_only_takes_a_place_that_exists) {
    static const struct members members = {
        .count = 2,
        .list = {{.id = 1, .url = "http://1:1", .incarnation = "old"}, {.id = 2, .url = "http://2:1", .unstarted = true}}};
    static const struct members awaited = {.count = 1, .list = {{.id = 3, .url = "http://3:1"}}};
    struct message_address sender = {.from = change_cases[_i].from};
    struct change change = {.kind = change_cases[_i].kind,
                            .own = change_cases[_i].own,
                            .members = {.count = 1, .list = {{.id = change_cases[_i].subject}}}};
    strcpy(sender.from_incarnation, change_cases[_i].disk);
    strcpy(change.members.list[0].url, change_cases[_i].url);
    ck_assert(rules_may_change(&members, &awaited, &sender, &change) == change_cases[_i].is_allowed);
    ck_assert(rules_may_change(&members, NULL, &sender, &change) == (change_cases[_i].is_allowed && sender.from != 3));
}
END_TEST

START_TEST(member_does_not_follow_another_that_has_restored_the_same_backup_again) {
    const struct machine machine = {.name = "hashmap"};
    const struct node_options own = {.id = 1, .cluster = *own_list(), .machine = &machine, .provisional = {7, "c2"}};
    struct peer peer = make_peer(&(struct reported){.state = MESSAGE_FORMED, .members = "2b", .restored = true});
    peer.response.backup_version = 7;
    ck_assert(rules_must_give_up(&own, &peer.response, false));
    ck_assert(!rules_must_give_up(&own, &peer.response, true));
    peer.response.backup_version = 8;
    ck_assert(rules_must_give_up(&own, &peer.response, true));
}
END_TEST

START_TEST(restore_is_given_up_for_a_complete_cluster_that_has_added_this_node_again) {
    const struct machine machine = {.name = "hashmap"};
    const struct node_options own = {.id = 1, .cluster = *own_list(), .machine = &machine, .provisional = {7, "c2"}};
    struct peer peer = make_peer(&(struct reported){.state = MESSAGE_FORMED, .members = "2b 4?", .leader = 2});
    ck_assert(!rules_must_give_up(&own, &peer.response, false));
    strcpy(peer.response.members.list[1].url, "http://node1");
    ck_assert(rules_must_give_up(&own, &peer.response, false));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, restore_is_given_up_for_a_complete_cluster_that_has_added_this_node_again);
    tcase_add_test(tcase, member_does_not_follow_another_that_has_restored_the_same_backup_again);
    tcase_add_loop_test(tcase, outsider_only_takes_a_place_that_exists, 0, sizeof change_cases / sizeof *change_cases);
    tcase_add_loop_test(tcase, listed_peer_is_classified_by_its_probe_response, 0, ROWS(founder_cases));
    tcase_add_loop_test(tcase, lowest_id_founds_and_cluster_forms_once_all_hold_the_configuration, 0, ROWS(next_cases));
    tcase_add_loop_test(tcase, joining_node_chooses_its_request_by_the_probe_response, 0, ROWS(join_cases));
    tcase_add_test(tcase, unreachable_peer_gets_no_join_request);
    tcase_add_loop_test(tcase, leaderless_member_detects_its_removal_or_move, 0, ROWS(stay_cases));
    tcase_add_loop_test(tcase, blank_node_finds_its_place_by_any_of_its_urls, 0, ROWS(place_cases));
    tcase_add_loop_test(tcase, named_node_gets_the_remedy_for_the_member_at_its_url, 0, 2);
    tcase_add_test(tcase, request_for_another_disk_reveals_a_cluster_whatever_its_id);
    tcase_add_test(tcase, learner_is_promoted_only_if_it_has_started_responds_and_has_the_configuration);
    tcase_add_test(tcase, new_member_gets_no_id_of_a_removed_one);
    tcase_add_test(tcase, node_reports_its_url_until_the_configuration_has_its_name);
}

CHECK_MAIN(add_tests)
