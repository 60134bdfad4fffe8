/* HTTP requests of etcd's users: the expiry of a login, and changes of the users while a request is open. */
#include "api/http/user_access.h"

#include "server/access/login_uses.h"
#include "tests/unit/api/etcd/gateway.h"
#include "tests/unit/api/stream_reader.h"

#include <time.h>

#define AS_ROOT(call) "{\"as\":{\"user\":\"cm9vdA==\"}," call "}"
#define PASSWORD      "\"hashedPassword\":\"aGFzaA==\""
#define SAME_PASSWORD AS_ROOT("\"userchangepassword\":{\"name\":\"ann\"," PASSWORD "}")
#define PUT_HEAD      "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n"

static struct harness *harness;

/* The fake node has no login key. */
const char *node_get_login_key(const struct node *) {
    return "0123456789abcdef0123456789abcdef";
}

bool node_state_signs_logins(const struct node *) {
    return false;
}

static bool append_result(void *writer, const void *bytes, size_t size) {
    json_write_bytes(writer, bytes, size);
    return true;
}

/* Applies a command, and lets the server see the new state. */
static void apply(const char *command) {
    struct node *node = harness->node;
    struct json_writer result = {};
    const struct machine_output output = {.append = append_result, .context = &result};
    node->machine->apply(node->machine_state, ++node->highest_index, command, strlen(command), output);
    ck_assert_msg(memmem(result.data, result.size, "header", 6) != nullptr, "%.*s", (int)result.size, result.data);
    json_writer_discard(&result);
    settle(harness);
}

/* The user ann has the role root. */
static void set_up() {
    harness = gateway_create();
    machine_etcd()->raise(harness->node->machine_state, MACHINE_LEVEL_USERS, 1);
    harness_start(harness);
    apply("{\"useradd\":{\"name\":\"root\"," PASSWORD "}}");
    apply("{\"usergrantrole\":{\"user\":\"root\",\"role\":\"root\"}}");
    apply("{\"useradd\":{\"name\":\"ann\"," PASSWORD "}}");
    apply("{\"usergrantrole\":{\"user\":\"ann\",\"role\":\"root\"}}");
    apply("{\"authenable\":{}}");
}

static void tear_down() {
    free(harness->api->options.login_uses);
    gateway_end(harness);
}

static uint64_t get_password_revision() {
    return user_access_find(harness->api, json_span_of("ann"))->password_revision;
}

/* Returns the header line with a token of ann, in a static buffer. */
static const char *log_in(uint64_t revision, uint64_t age_s) {
    static char line[256];
    const struct user_token login = {
        .revision = revision, .issued_s = (uint64_t)time(nullptr) - age_s, .kind = USER_TOKEN_EXPIRING};
    char *token = user_token_issue(node_get_login_key(harness->node), json_span_of("ann"), &login);
    snprintf(line, sizeof line, "Authorization: Bearer %s\r\n", token);
    free(token);
    return line;
}

/* Sends a write without the last byte of its body. */
static int begin_put(const char *authorization) {
    char request[512];
    snprintf(request, sizeof request, PUT_HEAD "%s\r\nv", authorization);
    const int client = client_open(harness);
    client_send_text(harness, client, request);
    settle(harness);
    return client;
}

static void finish_put(int client, unsigned status) {
    client_send_text(harness, client, "v");
    struct reply reply = client_read(harness, client);
    ck_assert_msg(reply.status == status, "%u %s", reply.status, reply.body);
    reply_free(&reply);
    close(client);
}

START_TEST(unused_token_expires) {
    harness->api->options.login_uses = login_uses_create(3600);
    finish_put(begin_put(log_in(get_password_revision(), 1800)), 200);
    struct reply reply = ask(harness, "PUT", "/v1/kv/k", log_in(get_password_revision(), 7200), "v");
    ck_assert_msg(reply.status == 401 && strstr(reply.body, "the token has expired") != nullptr, "%s", reply.body);
    reply_free(&reply);
}
END_TEST

START_TEST(same_password_ends_an_upload_but_no_watch) {
    const char *authorization = log_in(get_password_revision(), 0);
    struct stream watch;
    stream_request(&watch, harness, "1.0", "/v1/kv/k?watch", authorization, FAKE_WATCH_KEYS);
    const int client = begin_put(authorization);
    apply(SAME_PASSWORD);
    finish_put(client, 401);
    ck_assert(!watch.call->cancelled);
    stream_close(&watch);
}
END_TEST

START_TEST(watch_of_the_log_ends_without_the_role_root) {
    struct stream watch;
    stream_request(&watch, harness, "1.0", "/v1/watch", log_in(get_password_revision(), 60), FAKE_WATCH);
    until_text(&watch, " 200 OK\r\n");
    apply(AS_ROOT("\"userrevokerole\":{\"name\":\"ann\",\"role\":\"root\"}"));
    ck_assert(watch.call->cancelled);
    until_text(&watch, "\"code\":\"forbidden\"");
    stream_close(&watch);
}
END_TEST

/* The login was at another node, after two changes that this node applies only now. */
START_TEST(new_token_survives_the_changes_that_precede_its_read_index) {
    harness->node->hold = true;
    const uint64_t revision = user_access_status(harness->api).revision + 2;
    const int client = begin_put(log_in(revision, 0));
    harness_until_calls(harness, 1);
    apply(AS_ROOT("\"roleadd\":{\"name\":\"app\"}"));
    apply(SAME_PASSWORD);
    ck_assert_uint_eq(get_password_revision(), revision);
    harness->node->hold = false;
    finish_put(client, 200);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, unused_token_expires);
    tcase_add_test(tcase, same_password_ends_an_upload_but_no_watch);
    tcase_add_test(tcase, watch_of_the_log_ends_without_the_role_root);
    tcase_add_test(tcase, new_token_survives_the_changes_that_precede_its_read_index);
}

CHECK_MAIN(add_tests)
