/* etcd's users and roles: the Auth calls, and the check of each request's caller. In the texts, ' stands for ". */
#include "server/machine/etcd/reply.h"
#include "server/machine/etcd/scope.h"
#include "server/machine/etcd/store.h"
#include "server/machine/traits.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define ROOT(call)            "{'as':{'user':'cm9vdA=='}," call "}"
#define BOB(call)             "{'as':{'user':'Ym9i'}," call "}"
#define TOKEN(revision, call) "{'as':{'user':'Ym9i','revision':" #revision "}," call "}"
#define NODE(call)            "{'as':{'node':true}," call "}"
#define GRANT(perm)           "'rolegrantpermission':{'name':'r','perm':{" perm "}}"
#define NESTED(operation)     "'txn':{'failure':[{'request_txn':{'success':[{" operation "}]}}]}"
#define TOKEN_KEY(start)      "'tokenkey':{'key':'" start "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA='}"
#define PUT_C                 "'put':{'key':'Yw=='}"
#define FAILS(code, text)     "{'error':'etcdserver: " text "','code':" #code "}"
#define OK                    "{'header':"
#define FIRST(members)        "{'header':{'revision':'1'}" members "}"
#define DENIED                "etcdserver: permission denied"
#define NO_USER               "etcdserver: user name is empty"
#define BAD_TOKEN             "etcdserver: invalid auth token"
#define UNKNOWN               "this must be an object like"

static struct driver etcd;

/* Returns one of two static buffers. */
static const char *quote(const char *text) {
    static char buffers[2][8192];
    static size_t next;
    char *copy = memcpy(buffers[next++ % 2], text, strlen(text) + 1);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return copy;
}

static void expect_result(const char *request, const char *start) {
    ck_assert_msg(strncmp(etcd.result.data, quote(start), strlen(start)) == 0, "%.200s: %s", request, etcd.result.data);
}

static enum machine_verdict apply_text(const char *command) {
    etcd.result.size = 0;
    return etcd.machine->apply(etcd.state, ++etcd.index, quote(command), strlen(command), bytes_output(&etcd.result));
}

static uint64_t growth_of(const char *command) {
    return etcd.machine->growth(etcd.state, quote(command), strlen(command));
}

/* Also checks that a failure changes nothing, and that a denial is no result, which a session would replay. */
static void apply(const char *command, const char *start) {
    struct bytes before = driver_snapshot(&etcd);
    uint64_t size_max = etcd.machine->size(etcd.state) + growth_of(command) + 2; /* A type other than READ takes 2 bytes. */
    enum machine_verdict verdict = apply_text(command);
    expect_result(command, start);
    ck_assert_int_eq(verdict, start[0] == '{' ? MACHINE_DONE : MACHINE_REFUSED);
    ck_assert_uint_le(etcd.machine->size(etcd.state), size_max);
    struct bytes after = driver_snapshot(&etcd);
    ck_assert(strcmp(start, OK) == 0 || bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
}

static void query(const char *text, const char *start) {
    driver_ask(&etcd, quote(text));
    expect_result(text, start);
}

static void apply_written(struct json_writer *writer, const char *start) {
    char *command = json_writer_take(writer, &(size_t){0});
    apply(command, start);
    free(command);
}

static void restart(void) {
    struct bytes snapshot = driver_snapshot(&etcd);
    uint64_t size = etcd.machine->size(etcd.state);
    driver_destroy(&etcd);
    etcd = etcd_driver();
    ck_assert(driver_restore(&etcd, snapshot.data, snapshot.size, 7));
    ck_assert_uint_eq(etcd.machine->size(etcd.state), size);
    bytes_free(&snapshot);
}

static const struct user *find(const char *name) {
    return users_find(users_of(etcd.state), json_span_of(name));
}

/* bob has the password's revision 4. He reads [a,b), writes b, and does both in [c,d). The auth revision is 9. */
static void set_up(void) {
    etcd = etcd_driver_at(MACHINE_LEVEL_USERS);
    query("{'authstatus':{}}", FIRST(",'authRevision':'1'"));
    apply("{'authenable':{}}", FAILS(9, "root user does not exist"));
    apply("{'useradd':{'name':'root','hashedPassword':'aGFzaA==','options':{'no_password':true}}}", OK);
    apply("{'authenable':{}}", FAILS(9, "root user does not have root role"));
    apply("{'usergrantrole':{'user':'root','role':'root'}}", OK);
    apply("{'useradd':{'name':'bob','hashedPassword':'aGFzaA=='}}", OK);
    apply("{'roleadd':{'name':'r'}}", OK);
    apply("{'usergrantrole':{'user':'bob','role':'r'}}", OK);
    apply("{" GRANT("'permType':2,'key':'Yw==','range_end':'ZA=='") "}", OK);
    apply("{" GRANT("'key':'YQ==','range_end':'Yg=='") "}", OK);
    apply("{" GRANT("'permType':'WRITE','key':'Yg=='") "}", OK);
    apply("{'authenable':{}}", OK);
}

static void tear_down(void) {
    driver_destroy(&etcd);
}

START_TEST(errors_come_in_the_order_of_etcd) {
    apply(ROOT("'useradd':{}"), FAILS(3, "user name is empty"));
    apply(ROOT("'useradd':{'name':'bob'}"), FAILS(9, "user name already exists"));
    apply(ROOT("'useradd':{'name':'x','hashedPassword':'?'}"), "{'error':'auth: authentication failed");
    apply(ROOT("'userdelete':{'name':'root'}"), FAILS(3, "invalid auth management"));
    apply(ROOT("'userdelete':{}"), FAILS(9, "user name not found"));
    apply(ROOT("'userchangepassword':{'name':'x'}"), FAILS(9, "user name not found"));
    apply(ROOT("'usergrantrole':{'user':'x','role':'x'}"), FAILS(9, "user name not found"));
    apply(ROOT("'usergrantrole':{'user':'bob','role':'x'}"), FAILS(9, "role name not found"));
    apply(ROOT("'userrevokerole':{'name':'root','role':'root'}"), FAILS(3, "invalid auth management"));
    apply(ROOT("'userrevokerole':{'name':'x','role':'x'}"), FAILS(9, "user name not found"));
    apply(ROOT("'userrevokerole':{'name':'bob','role':'x'}"), FAILS(9, "role is not granted to the user"));
    apply(ROOT("'roleadd':{}"), FAILS(3, "role name is empty"));
    apply(ROOT("'roleadd':{'name':'r'}"), FAILS(9, "role name already exists"));
    apply(ROOT("'roledelete':{'role':'root'}"), FAILS(3, "invalid auth management"));
    apply(ROOT("'roledelete':{'role':'x'}"), FAILS(9, "role name not found"));
    apply(ROOT("'rolegrantpermission':{}"), FAILS(3, "permission not given"));
    apply(ROOT("'rolegrantpermission':{'perm':{}}"), FAILS(3, "invalid auth management"));
    apply(ROOT(GRANT("'key':'YQ==','range_end':'YQ=='")), FAILS(3, "invalid auth management"));
    apply(ROOT("'rolegrantpermission':{'perm':{'key':'YQ=='}}"), FAILS(9, "role name not found"));
    apply(ROOT("'rolerevokepermission':{'role':'x'}"), FAILS(9, "role name not found"));
    apply(ROOT("'rolerevokepermission':{'role':'r','key':'YQ=='}"), FAILS(9, "permission is not granted to the role"));
    query(ROOT("'userget':{'name':'x'}"), FAILS(9, "user name not found"));
    query(ROOT("'roleget':{'role':'root'}"), FAILS(9, "role name not found"));
    apply(ROOT("'usergrantrole':{'user':'bob','role':'r'}"), FIRST(""));
    apply(ROOT("'authenable':{}"), FIRST(""));
    query("{'authstatus':{}}", FIRST(",'enabled':true,'authRevision':'9'"));
}
END_TEST

START_TEST(results_are_sorted_and_have_no_hash) {
    apply(ROOT("'roleadd':{'name':'a'}"), OK);
    apply(ROOT("'usergrantrole':{'user':'bob','role':'a'}"), OK);
    restart();
    query(ROOT("'userlist':{}"), FIRST(",'users':['bob','root']"));
    query(ROOT("'rolelist':{}"), FIRST(",'roles':['a','r']"));
    query(BOB("'userget':{'name':'bob'}"), FIRST(",'roles':['a','r']"));
    query(BOB("'roleget':{'role':'r'}"),
          FIRST(",'perm':[{'key':'YQ==','range_end':'Yg=='},{'permType':'WRITE','key':'Yg=='},"
                "{'permType':'READWRITE','key':'Yw==','range_end':'ZA=='}]"));
    ck_assert_int_eq(key_compare(find("bob")->hash, json_span_of("hash")), 0);
    ck_assert_uint_eq(find("root")->hash.size, 0);
}
END_TEST

START_TEST(every_call_is_denied_by_default) {
    for (enum etcd_call call = 0; call < ETCD_CALLS; call++) {
        const char *body = "{'key':'eg==','cluster':'eg==','ttl_ms':1,'create_request':{},'compare':[{'key':'eg=='}]}";
        bool is_lease_call = (call >= ETCD_CALL_GRANT && call <= ETCD_CALL_TIMETOLIVE) || call == ETCD_CALL_LEASES;
        const char *const callers[] = {"", "'within':{'user':'cm9vdA==','node':true},", "'as':{},",
                                       "'as':{'user':'Ym9i'},"};
        for (size_t i = 0; call != ETCD_CALL_AUTH_STATUS && i < (is_lease_call ? 3 : 4); i++) {
            char text[256];
            snprintf(text, sizeof text, "{%s'%s':%s}", callers[i], etcd_call_name(call), body);
            apply(text, i < 3 ? NO_USER : DENIED);
            query(text, i < 3 ? NO_USER : DENIED);
            ck_assert_uint_eq(etcd_find_denial(etcd.result.data)->code, i < 3 ? 3 : 7);
        }
    }
}
END_TEST

START_TEST(writing_does_not_include_reading) {
    apply(BOB("'put':{'key':'YQ=='}"), DENIED);
    apply(BOB("'put':{'key':'Yg=='}"), OK);
    apply(BOB("'put':{'key':'YgA='}"), DENIED);
    query(BOB("'range':{'key':'Yg=='}"), DENIED);
    apply(BOB("'put':{'key':'Yg==','prev_kv':true}"), DENIED);
    apply(BOB("'deleterange':{'key':'Yg==','prev_kv':true}"), DENIED);
    apply(BOB(NESTED("'request_put':{'key':'Yg==','prev_kv':true}")), DENIED);
    apply(BOB(NESTED("'request_delete_range':{'key':'Yg==','prev_kv':true}")), DENIED);
    apply(BOB(NESTED("'request_put':{'key':'Yw==','prev_kv':true}")), OK);
    apply(BOB("'deleteprefix':{'prefix':'Yg=='}"), DENIED);
    apply(BOB("'deleteprefix':{'prefix':'Yw=='}"), OK);
    query(BOB("'watch':{'create_request':{'key':'YQ==','range_end':'AA=='}}"), DENIED);
    apply(ROOT(GRANT("'key':'AA==','range_end':'AA=='")), OK);
    query(BOB("'browse':{}"), OK);
}
END_TEST

START_TEST(lease_needs_all_its_keys) {
    apply(BOB("'grant':{'ID':7,'TTL':60}"), OK);
    apply(BOB("'put':{'key':'Yw==','lease':7}"), OK);
    apply(ROOT("'put':{'key':'YQ==','lease':7}"), OK);
    apply(BOB("'keepalive':{'ID':7}"), DENIED);
    apply(BOB("'revoke':{'ID':7}"), DENIED);
    apply(BOB(NESTED("'request_put':{'key':'Yw==','lease':7}")), DENIED);
    query(BOB("'leases':{}"), OK);
    apply(BOB("'timetolive':{'ID':7,'keys':true}"), OK);
    apply(ROOT("'put':{'key':'ZA==','lease':7}"), OK);
    query(BOB("'leases':{}"), DENIED);
    apply(BOB("'timetolive':{'ID':7,'keys':true}"), DENIED);
    apply(BOB("'timetolive':{'ID':7}"), OK);
    driver_advance(&etcd, 60000);
    driver_expire(&etcd);
    query(BOB("'leases':{}"), OK);
}
END_TEST

static const char *const revocations[][2] = {
    {ROOT("'rolerevokepermission':{'role':'r','key':'Yw==','range_end':'ZA=='}"), DENIED},
    {ROOT(GRANT("'key':'Yw==','range_end':'ZA=='")), DENIED},
    {ROOT("'userrevokerole':{'name':'bob','role':'r'}"), DENIED},
    {ROOT("'roledelete':{'role':'r'}"), DENIED},
    {ROOT("'userchangepassword':{'name':'bob','hashedPassword':'bmV3IQ=='}"), BAD_TOKEN},
    {ROOT("'userdelete':{'name':'bob'}"), BAD_TOKEN},
    {ROOT("'authdisable':{}"), BAD_TOKEN},
};

START_TEST(revocation_holds_at_once_and_needs_no_space) {
    apply(TOKEN(4, PUT_C), OK);
    ck_assert_uint_eq(growth_of(revocations[_i][0]), 0);
    apply(revocations[_i][0], OK);
    ck_assert(etcd.machine->may_have_changed(etcd.state, RANGE(ALL), strlen(RANGE(ALL)), etcd.index - 1));
    apply(ROOT("'authenable':{}"), OK);
    apply(TOKEN(4, PUT_C), revocations[_i][1]);
    restart();
    apply(TOKEN(4, PUT_C), revocations[_i][1]);
}
END_TEST

START_TEST(recreated_user_inherits_nothing) {
    apply(ROOT("'userchangepassword':{'name':'bob'}"), OK);
    restart();
    ck_assert_uint_eq(find("bob")->created_revision, 4);
    apply(TOKEN(10, PUT_C), OK);
    apply(ROOT("'userdelete':{'name':'bob'}"), OK);
    apply(BOB(PUT_C), DENIED);
    apply(ROOT("'useradd':{'name':'bob'}"), OK);
    apply(TOKEN(10, PUT_C), BAD_TOKEN);
    apply(TOKEN(12, PUT_C), DENIED);
    ck_assert_uint_eq(find("bob")->created_revision, 12);
}
END_TEST

START_TEST(client_cannot_choose_the_caller) {
    const char *const texts[] = {ROOT(PUT_C),
                                 NODE(PUT_C),
                                 "{ 'as':{'node':true}," PUT_C "}",
                                 "{'as' :{'node':true}," PUT_C "}",
                                 "{'\\u0061s':{'node':true}," PUT_C "}",
                                 "{'within':{},'as':{'node':true}," PUT_C "}",
                                 "{ }",
                                 "[1]",
                                 "7"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_int_eq(etcd.machine->check(quote(texts[i]), strlen(texts[i]), bytes_output(&etcd.why)), MACHINE_REFUSED);
        apply(texts[i], etcd_has_caller(json_span_of(quote(texts[i]))) ? OK : UNKNOWN);
        struct json_writer writer = {0};
        etcd_write_with_caller(json_span_of(quote(texts[i])), &(struct etcd_caller){.user = json_span_of("bob")}, &writer);
        apply_written(&writer, UNKNOWN);
    }
    apply(BOB("'put':{'key':'eg=='},'as':{'node':true}"), DENIED);
    ck_assert_int_eq(key_compare(etcd_skip_scope(json_span_of(quote(TOKEN(4, PUT_C)))),
                                 etcd_skip_scope(json_span_of(quote(TOKEN(10, PUT_C))))),
                     0);
}
END_TEST

START_TEST(invalid_requests_do_not_enter_the_log) {
    char text[5000];
    snprintf(text, sizeof text, "{'roleadd':{'name':'%04097d'}}", 0);
    driver_refusal(&etcd, quote(text));
    driver_refusal(&etcd, quote("{'roleadd':{'name':'\\ud800'}}"));
    ck_assert_ptr_null(strstr(driver_refusal(&etcd, quote("{'useradd':{'name':'x','password':'hunter'}}")), "hunter"));
    const char *key = quote("{" TOKEN_KEY("YWFh") "}");
    ck_assert_int_eq(etcd.machine->check(key, strlen(key), bytes_output(&etcd.why)), MACHINE_REFUSED);
}
END_TEST

START_TEST(node_goes_on_under_auth) {
    struct json_writer writer = {0};
    etcd_traits.write_adoption(etcd.state, "a", &writer);
    apply_written(&writer, OK);
    apply("{'adopt':{'cluster':'YQ=='}}", FIRST(""));
    apply(BOB(PUT_C), OK);
    apply(BOB(PUT_C), OK);
    ck_assert(etcd_traits.write_compaction(etcd.state, 0, &writer));
    apply_written(&writer, OK);
    ck_assert(etcd_traits.needs_secret(json_span_of(quote(BOB("'grant':{}")))));
    apply_text("{'leasesecret':'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'}");
    restart();
    ck_assert(!etcd_traits.lacks_secret(etcd.state));
}
END_TEST

START_TEST(first_token_key_counts_until_auth_or_the_cluster_ends) {
    apply(ROOT(TOKEN_KEY("YmJi")), DENIED);
    ck_assert_uint_eq(growth_of(NODE(TOKEN_KEY("YWFh"))), 0);
    apply(NODE(TOKEN_KEY("YWFh")), OK);
    restart();
    apply(NODE(TOKEN_KEY("YmJi")), OK);
    ck_assert_str_eq(users_of(etcd.state)->token_key, "aaa");
    etcd_traits.adopt(etcd.state, "restored");
    ck_assert(!users_of(etcd.state)->has_token_key);
    apply(NODE(TOKEN_KEY("YmJi")), OK);
    apply(ROOT("'authdisable':{}"), OK);
    apply(NODE(TOKEN_KEY("YmJi")), OK);
    ck_assert(!users_of(etcd.state)->has_token_key);
}
END_TEST

START_TEST(old_entries_and_levels_are_unchanged) {
    driver_destroy(&etcd);
    etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    const char *const texts[] = {"{'roleadd':{'name':'r'}}", NODE(PUT_C)};
    for (size_t i = 0; i < 2; i++) {
        ck_assert_uint_eq(etcd.machine->level(quote(texts[i]), strlen(texts[i])), MACHINE_LEVEL_USERS);
        apply(texts[i], UNKNOWN);
    }
    apply("{'within':{'user':7}," PUT_C ",'useradd':1,'as':1}", OK);
    struct bytes before = driver_snapshot(&etcd);
    etcd.machine->raise(etcd.state, MACHINE_LEVEL_USERS, ++etcd.index);
    apply("{'authdisable':{}}", OK);
    struct bytes after = driver_snapshot(&etcd);
    before.data[11]++; /* The version. */
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
}
END_TEST

START_TEST(truncated_snapshot_is_rejected) {
    struct bytes snapshot = driver_snapshot(&etcd);
    for (size_t size = 0; size < snapshot.size; size++) {
        struct driver copy = etcd_driver();
        ck_assert(!driver_restore(&copy, snapshot.data, size, 64));
        driver_destroy(&copy);
    }
    bytes_free(&snapshot);
}
END_TEST

/* The model has a bit for each letter. The last one stands for all keys from it on, and as an end it is empty. */
START_TEST(merged_ranges_equal_their_union) {
    static const char letters[] = "abcdefgh";
    for (uint64_t seed = 1, round = 0; round < 300; round++) {
        struct prefix ranges[6];
        unsigned allowed[2] = {0};
        for (size_t i = 0; i < round % 7; i++) {
            unsigned begin = draw(&seed) % 8;
            unsigned end = (unsigned)(draw(&seed) % 9);
            ranges[i] = (struct prefix){{letters + begin, 1}, {letters + end, end < 8}, draw(&seed) % 3 == 0};
            allowed[ranges[i].writable] |= end > begin ? (1U << end) - (1U << begin) : 0;
        }
        struct prefixes *merged = prefixes_merge_ranges(ranges, round % 7);
        bool agrees = true;
        for (unsigned i = 0; i < 2 * 8 * 9; i++) {
            unsigned begin = i / 2 % 8;
            unsigned end = i / 16;
            unsigned needed = end > begin ? (1U << end) - (1U << begin) : 1U << begin;
            const struct machine_keys keys = {.extent = end == 0 ? MACHINE_PREFIX : MACHINE_RANGE,
                                              .written = i % 2,
                                              .key = letters + begin,
                                              .key_size = 1,
                                              .end = letters + end,
                                              .end_size = end < 8};
            agrees = agrees && prefixes_cover(merged, &keys) == ((needed & ~allowed[i % 2]) == 0);
        }
        ck_assert(agrees);
        prefixes_destroy(merged);
    }
}
END_TEST

START_TEST(ranges_are_merged_again_only_after_their_own_change) {
    find("bob")->ranges->capacity = 99; /* Marks this list. */
    apply(ROOT("'roleadd':{'name':'other'}"), OK);
    ck_assert_uint_eq(find("bob")->ranges->capacity, 99);
    apply(ROOT(GRANT("'key':'Yg==','range_end':'Yw=='")), OK);
    ck_assert_uint_eq(find("bob")->ranges->count, 3);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, errors_come_in_the_order_of_etcd);
    tcase_add_test(tcase, results_are_sorted_and_have_no_hash);
    tcase_add_test(tcase, every_call_is_denied_by_default);
    tcase_add_test(tcase, writing_does_not_include_reading);
    tcase_add_test(tcase, lease_needs_all_its_keys);
    tcase_add_loop_test(tcase, revocation_holds_at_once_and_needs_no_space, 0, sizeof revocations / sizeof *revocations);
    tcase_add_test(tcase, recreated_user_inherits_nothing);
    tcase_add_test(tcase, client_cannot_choose_the_caller);
    tcase_add_test(tcase, invalid_requests_do_not_enter_the_log);
    tcase_add_test(tcase, node_goes_on_under_auth);
    tcase_add_test(tcase, first_token_key_counts_until_auth_or_the_cluster_ends);
    tcase_add_test(tcase, old_entries_and_levels_are_unchanged);
    tcase_add_test(tcase, truncated_snapshot_is_rejected);
    tcase_add_test(tcase, merged_ranges_equal_their_union);
    tcase_add_test(tcase, ranges_are_merged_again_only_after_their_own_change);
}

CHECK_MAIN(add_tests)
