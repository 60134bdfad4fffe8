/* The routes that create, list and revoke tokens. tests/cluster/issued_tokens_test.py uses the tokens on real nodes. */
#include "api/routes/token_change.h"

#include "api/http/internal.h"
#include "server/access/token_lines.h"
#include "server/machine/registry.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <unistd.h>

#define ADMIN   "admin-0123456789abcdef"
#define PEER    "peer-0123456789abcdef"
#define SHOP    "shop-0123456789abcdef"
#define GUEST   "guest-0123456789abcdef"
#define AS(who) "Authorization: Bearer " who "\r\n"

static struct tokens *tokens;
static struct harness *harness;
static struct reply reply;

static void set_up() {
    static const char file[] =
        "peer " PEER " nodes\nadmin " ADMIN " ops\nwrite:a/,read:b%20/ " SHOP " shop\ncertificate read reports\n";
    tokens = tokens_create("tokens");
    ck_assert(tokens_load(tokens, file, strlen(file), &(struct tokens_message){}));
    harness = harness_create();
    harness->options.tokens = tokens;
    harness->options.machine = machine_hashmap();
    harness->node->status.members.count = 1;
    harness_start(harness);
    reply = (struct reply){};
}

static void tear_down() {
    reply_free(&reply);
    harness_end(harness);
    tokens_close(tokens);
}

static void call(const char *method, const char *path, const char *body, unsigned status) {
    reply_free(&reply);
    reply = ask(harness, method, path, AS(ADMIN), body);
    ck_assert_msg(reply.status == status, "%s %s: %u %s", method, path, reply.status, reply.body);
}

static void check_has(const char *part) {
    ck_assert_msg(strstr(reply.body, part) != nullptr, "%s lacks %s", reply.body, part);
}

/* Returns a text that lasts until the next call. */
static const char *find_path(const char *secret) {
    static char path[64];
    credentials_format_id(&tokens_find_secret(tokens, secret, strlen(secret))->hash, stpcpy(path, "/v1/tokens/"));
    return path;
}

/* The token's ID begins with `first_byte`, and continues with zeros. */
static void add_token(unsigned char first_byte, const char *name, uint64_t expires_ms) {
    struct token_entry entry = {
        .kind = TOKEN_ENTRY_ISSUE, .hash = {{first_byte}}, .role = "read", .expires_ms = expires_ms, .ttl_ms = expires_ms};
    strcpy(entry.name, name);
    ck_assert(token_table_apply(harness->node->tokens, &entry, 1, 0));
}

static size_t count_proposals() {
    size_t count = 0;
    for (size_t i = 0; i < harness->node->call_count; i++) {
        count += harness->node->calls[i].kind == FAKE_PROPOSE;
    }
    return count;
}

static struct token_entry read_proposal() {
    struct token_entry entry = {};
    ck_assert_uint_eq(count_proposals(), 1);
    for (size_t i = 0; i < harness->node->call_count; i++) {
        const struct fake_call *proposal = &harness->node->calls[i];
        ck_assert(proposal->kind != FAKE_PROPOSE || token_entry_read(json_span_of(proposal->texts[0]), &entry));
    }
    return entry;
}

/* -- Creating -- */

START_TEST(client_gets_the_secret_and_the_log_only_its_hash) {
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"write:web/\",\"ttl\":null}", 201);
    const struct token_entry entry = read_proposal();
    char secret[CREDENTIALS_TOKEN_LENGTH + 1], id[CREDENTIALS_ID_LENGTH + 1], expected[256];
    json_member_text((struct json_span){reply.body, reply.size - 1}, "token", secret, sizeof secret);
    const struct token_hash hash = token_hash_compute(secret, strlen(secret));
    ck_assert(entry.kind == TOKEN_ENTRY_ISSUE && token_hash_equals(&entry.hash, &hash) && entry.expires_ms == 0);
    credentials_format_id(&hash, id);
    snprintf(expected, sizeof expected,
             "{\"id\":\"%s\",\"name\":\"ci\",\"role\":\"write:web/\",\"token\":\"%s\",\"expires\":null}\n", id, secret);
    ck_assert_str_eq(reply.body, expected);
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"write:web/\"}", 201);
    ck_assert_ptr_null(strstr(reply.body, secret));
}
END_TEST

START_TEST(token_expires_after_its_ttl) {
    harness_turn(harness);
    const uint64_t before_ms = harness->api->credentials.utc_ms;
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"read\",\"ttl\":\"1h\"}", 201);
    const uint64_t issued_ms = read_proposal().expires_ms - 3'600'000;
    ck_assert(before_ms <= issued_ms && issued_ms <= harness->api->credentials.utc_ms);
    check_has("Z\"}");
}
END_TEST

START_TEST(invalid_request_is_explained_and_proposes_nothing) {
    static const char *const cases[][2] = {
        {"{", "JSON"},
        {"{\"name\":\"ci\",\"role\":\"read\",\"expires\":1}", "expires"},
        {"{\"name\":\"\",\"role\":\"read\"}", "name\\\" must be a string of 1 to 64 bytes"},
        {"{\"name\":\"a\\u0000\",\"role\":\"read\"}", "without a zero byte"},
        {"{\"name\":\"ci\"}", "role\\\" must be a string of 1 to 4096 bytes"},
        {"{\"name\":\"ci\",\"role\":\"raed\"}", "the role must be"},
        {"{\"name\":\"ci\",\"role\":\"peer\"}", "no peer tokens"},
        {"{\"name\":\"ci\",\"role\":\"query:a\"}", "to operations; use the role read or write, or list prefixes"},
        {"{\"name\":\"read-only\",\"role\":\"write\"}", "a name limits nothing"},
        {"{\"name\":\"" SHOP "\",\"role\":\"read\"}", "seems to hold a token"},
        {"{\"name\":\"0123456789abcdef0123456789abcdef\",\"role\":\"read\"}", "seems to hold a token"},
        {"{\"name\":\"ci\",\"role\":\"read\",\"ttl\":\"0s\"}", "a duration with a unit"},
        {"{\"name\":\"ci\",\"role\":\"read\",\"ttl\":\"36501d\"}", "at most 100 years"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        call("POST", "/v1/tokens", cases[i][0], 400);
        check_has(cases[i][1]);
    }
    ck_assert_uint_eq(count_proposals(), 0);
}
END_TEST

START_TEST(prefixes_need_a_state_machine_with_keys) {
    harness->api->options.machine = machine_register();
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"read:a/\"}", 400);
    check_has("to prefixes; use the role read or write\"");
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"read\"}", 201);
}
END_TEST

/* -- Revoking -- */

START_TEST(line_of_the_file_is_revoked_by_its_id) {
    call("DELETE", find_path(SHOP), nullptr, 200);
    const struct token_entry entry = read_proposal();
    ck_assert(entry.kind == TOKEN_ENTRY_REVOKE && tokens_find_hash(tokens, &entry.hash)->line == 3);
}
END_TEST

START_TEST(issued_token_is_revoked_by_its_id) {
    add_token(0xab, "ci", 0);
    call("DELETE", "/v1/tokens/ab0000000001", nullptr, 404);
    call("DELETE", find_path(PEER), nullptr, 409);
    call("DELETE", "/v1/tokens/ab0000000000", nullptr, 200);
    ck_assert_str_eq(reply.body, "{\"id\":\"ab0000000000\"}\n");
    ck_assert_uint_eq(read_proposal().hash.bytes[0], 0xab);
}
END_TEST

static void fail_proposal(void *, enum fake_call_kind kind) {
    if (kind == FAKE_PROPOSE) {
        problem_set(&harness->node->problem, PROBLEM_CONFLICT, false, "the table is full");
    }
}

START_TEST(change_that_fails_is_not_reported_as_done) {
    harness->node->called = fail_proposal;
    call("DELETE", find_path(SHOP), nullptr, 409);
    check_has("the table is full");
    call("POST", "/v1/tokens", "{\"name\":\"ci\",\"role\":\"read\"}", 409);
    ck_assert_ptr_null(strstr(reply.body, CREDENTIALS_PREFIX));
}
END_TEST

START_TEST(node_that_may_be_outdated_neither_lists_nor_denies_a_token) {
    problem_set(&harness->node->problem, PROBLEM_NO_LEADER, false, "there is no leader");
    call("GET", "/v1/tokens", nullptr, 503);
    call("DELETE", "/v1/tokens/ab0000000000", nullptr, 503);
}
END_TEST

START_TEST(node_without_a_token_file_names_the_setting) {
    harness_end(harness);
    harness = harness_create();
    harness->options.has_etcd_options = _i == 1;
    harness_start(harness);
    static const char *const requests[][2] = {
        {"GET", "/v1/tokens"}, {"POST", "/v1/tokens"}, {"DELETE", "/v1/tokens/ab0000000000"}};
    for (size_t i = 0; i < 3; i++) {
        call(requests[i][0], requests[i][1], i == 1 ? "{}" : nullptr, 409);
        check_has(_i == 1 ? "with RAFTD_TOKEN_FILE" : "with --token-file");
    }
}
END_TEST

/* -- Listing -- */

/* Returns the member of each listed token, each followed by a space, in a text that lasts until the next call. */
static const char *list_members(const char *name) {
    static char text[512];
    struct json_span list, token, value;
    size_t size = 0;
    ck_assert(json_scan(reply.body, reply.size, &value, nullptr) && json_member(value, "tokens", &list));
    for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &token);) {
        ck_assert(json_member(token, name, &value));
        value = json_type(value) == JSON_STRING ? (struct json_span){value.data + 1, value.size - 2} : value;
        size += (size_t)snprintf(text + size, sizeof text - size, "%.*s ", (int)value.size, value.data);
    }
    return text;
}

START_TEST(list_has_the_lines_and_then_the_valid_issued_tokens_by_name) {
    add_token(0xff, "web", 0);
    add_token(2, "ci", 4'102'444'800'000);
    add_token(3, "ci", 0);
    add_token(4, "expired", 1);
    add_token(5, "revoked", 0);
    const struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE_LINE, .hash = {{5}}, .incarnation = "1"};
    ck_assert(token_table_apply(harness->node->tokens, &entry, 2, 0));
    call("GET", "/v1/tokens", nullptr, 200);
    ck_assert_str_eq(list_members("name"), "nodes ops reports shop ci ci web ");
    ck_assert_str_eq(list_members("role"), "peer admin read write:a/,read:b%20/ read read read ");
    ck_assert_str_eq(list_members("source"), "file file file file cluster cluster cluster ");
    ck_assert_str_eq(list_members("expires"), "null null null null 2100-01-01T00:00:00.000Z null null ");
    ck_assert_ptr_nonnull(strstr(list_members("id"), " 020000000000 030000000000 ff0000000000 "));
}
END_TEST

/* Starts node 2, whose file has a further token. Node 3 is down. */
static struct harness *start_other_node() {
    static const char file[] = "peer " PEER "\nwrite " SHOP "\nread " GUEST "\n";
    struct harness *other = harness_create();
    other->node->status.id = 2;
    other->options.tokens = tokens_create("tokens");
    ck_assert(tokens_load(other->options.tokens, file, strlen(file), &(struct tokens_message){}));
    harness_start(other);
    struct members *members = &harness->node->status.members;
    members->count = 3;
    snprintf(members->list[1].url, sizeof members->list[1].url, "http://127.0.0.1:%u", api_port(other->api));
    strcpy(members->list[2].url, "http://127.0.0.1:1");
    peers_set_token(harness->peers, PEER);
    return other;
}

static void end_other_node(struct harness *other) {
    struct tokens *file = other->options.tokens;
    harness->other = nullptr;
    harness_end(other);
    tokens_close(file);
}

static void use_token(struct harness *at, const char *header) {
    struct reply identity = ask(at, "GET", "/v1/whoami", header, nullptr);
    ck_assert_uint_eq(identity.status, 200);
    reply_free(&identity);
}

START_TEST(list_has_the_last_use_at_any_member) {
    for (unsigned char i = 0; i < 5; i++) { /* Their IDs precede those of the lines. */
        add_token(i, "ci", 0);
    }
    harness->other = start_other_node();
    use_token(harness->other, AS(SHOP));
    use_token(harness->other, AS(GUEST));
    call("GET", "/v1/tokens", nullptr, 200);
    char ops[32], reports[32], shop[32];
    ck_assert_int_eq(sscanf(list_members("last_used"), "%*s %31s %31s %31s", ops, reports, shop), 3);
    ck_assert_msg(ops[0] == '2' && strcmp(reports, "null") == 0 && shop[0] == '2', "%s", reply.body);
    end_other_node(harness->other);
}
END_TEST

START_TEST(client_without_a_token_learns_no_uses) {
    tokens_make_optional(tokens);
    use_token(harness, AS(SHOP));
    reply = get(harness, "/raft/v1/token_uses");
    check_has("\"uses\":{}}");
}
END_TEST

START_TEST(token_that_is_removed_while_the_members_respond_gets_no_list) {
    struct harness *other = start_other_node();
    const int client = client_open(harness);
    client_send_text(harness, client, "GET /v1/tokens HTTP/1.1\r\nHost: localhost\r\n" AS(ADMIN) "\r\n");
    harness_until_calls(harness, 1);
    harness_turn(harness);
    ck_assert(tokens_load(tokens, "peer " PEER, strlen("peer " PEER), &(struct tokens_message){}));
    harness->other = other;
    reply = client_read(harness, client);
    ck_assert_uint_eq(reply.status, 401);
    close(client);
    end_other_node(other);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, client_gets_the_secret_and_the_log_only_its_hash);
    tcase_add_test(tcase, token_expires_after_its_ttl);
    tcase_add_test(tcase, invalid_request_is_explained_and_proposes_nothing);
    tcase_add_test(tcase, prefixes_need_a_state_machine_with_keys);
    tcase_add_test(tcase, line_of_the_file_is_revoked_by_its_id);
    tcase_add_test(tcase, issued_token_is_revoked_by_its_id);
    tcase_add_test(tcase, change_that_fails_is_not_reported_as_done);
    tcase_add_test(tcase, node_that_may_be_outdated_neither_lists_nor_denies_a_token);
    tcase_add_loop_test(tcase, node_without_a_token_file_names_the_setting, 0, 2);
    tcase_add_test(tcase, list_has_the_lines_and_then_the_valid_issued_tokens_by_name);
    tcase_add_test(tcase, list_has_the_last_use_at_any_member);
    tcase_add_test(tcase, client_without_a_token_learns_no_uses);
    tcase_add_test(tcase, token_that_is_removed_while_the_members_respond_gets_no_list);
}

CHECK_MAIN(add_tests)
