#include "api/raftctl/lease.h"

#include "api/client/clock.h"

#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { ID_BYTES = 16, ID_SIZE = 2 * ID_BYTES + 1, HOST_SIZE = 256, ATTEMPTS = 6 };

static void random_id(char out_id[ID_SIZE]) {
    unsigned char bytes[ID_BYTES];
    clock_random(bytes, sizeof bytes);
    for (size_t i = 0; i < sizeof bytes; i++) {
        snprintf(out_id + 2 * i, 3, "%02x", bytes[i]);
    }
}

void lease_create(struct lease *lease, const char *name, uint32_t ttl_ms) {
    struct json_writer key = {0}, holder = {0};
    char host[HOST_SIZE] = "", id[ID_SIZE];
    size_t ignored;
    gethostname(host, sizeof host - 1);
    random_id(id);
    json_write_text(&key, name);
    json_write_object_begin(&holder);
    json_write_member_text(&holder, "host", host);
    json_write_member_uint64(&holder, "pid", (uint64_t)getpid());
    json_write_member_text(&holder, "id", id);
    json_write_object_end(&holder);
    *lease = (struct lease){
        .key = json_writer_take(&key, &ignored), .holder = json_writer_take(&holder, &ignored), .ttl_ms = ttl_ms};
}

void lease_discard(struct lease *lease) {
    free(lease->key);
    free(lease->holder);
    free(lease->other);
    *lease = (struct lease){0};
}

uint64_t lease_now_ms(void) {
    return now_us(CLOCK_BOOTTIME) / 1000;
}

/* -- Commands and queries -- */

/* Returns a formatted string, which the caller frees. */
__attribute__((format(printf, 1, 2))) static char *format_text(const char *format, ...) {
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    if (size < 0) {
        abort();
    }
    return text;
}

/* Proposes a txn that is safe to retry: a repetition has no effect, or affects only a lock that this process holds.
 * Returns LEASE_HELD if its condition was true, LEASE_TAKEN if it was false, and LEASE_FAILED if the request failed. */
static enum lease_result propose_txn(const struct lease *lease, struct raftclient *client, const char *command,
                                     const struct raftclient_answer **out_response) {
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = "POST",
                                               .path = "/v1/propose",
                                               .body = command,
                                               .body_size = strlen(command),
                                               .repeatable = true,
                                               .takes_timeout = true,
                                               .attempt_ms = lease->ttl_ms / ATTEMPTS};
    struct json_span object, result;
    size_t offset;
    const struct raftclient_answer *response = raftclient_call(client, &request);
    *out_response = response;
    if (response->outcome != RAFTCLIENT_DONE || !json_scan(response->body, response->body_size, &object, &offset) ||
        !json_member(object, "result", &result)) {
        return LEASE_FAILED;
    }
    return json_member_true(result, "succeeded") ? LEASE_HELD : LEASE_TAKEN;
}

/* Queries the holder of the lock. Sets `token` if this process holds it, and `other` if it does not. */
static enum lease_result query_holder(struct lease *lease, struct raftclient *client,
                                      const struct raftclient_answer **out_response) {
    char *query = format_text("{\"op\":\"get\",\"key\":%s,\"meta\":true}", lease->key);
    const struct raftclient_answer *response = raftclient_query(client, query, strlen(query), RAFTCLIENT_LINEARIZABLE, 0);
    free(query);
    *out_response = response;
    if (response->outcome != RAFTCLIENT_DONE) {
        return LEASE_FAILED;
    }
    struct json_span result = {response->result, response->result_size}, value = {0}, ignored;
    bool found = json_member(result, "value", &value);
    if (found && json_equal(value, json_span_of(lease->holder))) {
        return json_member_uint64(result, "modified", UINT64_MAX, &lease->token) ? LEASE_HELD : LEASE_TAKEN;
    }
    free(lease->other);
    lease->other = found ? memory_text(value.data, value.size) : NULL;
    return found && !json_member(result, "expires_ms", &ignored) ? LEASE_NO_LOCK : LEASE_TAKEN;
}

enum lease_result lease_acquire(struct lease *lease, struct raftclient *client,
                                const struct raftclient_answer **out_response) {
    char id[ID_SIZE];
    random_id(id);
    char *command = format_text("{\"op\":\"set\",\"key\":%s,\"value\":%s,\"ttl_ms\":%" PRIu32 ",\"if\":{\"absent\":true}}",
                                lease->key, lease->holder, lease->ttl_ms);
    const struct raftclient_answer *response = raftclient_propose_keyed(client, id, command, strlen(command));
    free(command);
    *out_response = response;
    /* If the outcome is unknown, this process may hold the lock already, or get it later. */
    bool may_be_held = response->outcome == RAFTCLIENT_DONE || response->outcome == RAFTCLIENT_UNKNOWN;
    return may_be_held ? query_holder(lease, client, out_response) : LEASE_FAILED;
}

static char *format_get_query(const struct lease *lease) {
    return format_text("{\"op\":\"get\",\"key\":%s}", lease->key);
}

bool lease_is_free(const struct lease *lease, struct raftclient *client) {
    char *query = format_get_query(lease);
    const struct raftclient_answer *response = raftclient_query(client, query, strlen(query), RAFTCLIENT_LINEARIZABLE, 0);
    free(query);
    return response->outcome != RAFTCLIENT_DONE ||
           !json_member_true((struct json_span){response->result, response->result_size}, "found");
}

static bool on_change(void *context, const struct raftclient_change *change) {
    bool *is_free = context;
    *is_free = !json_member_true((struct json_span){change->result, change->result_size}, "found");
    return !*is_free;
}

bool lease_await(const struct lease *lease, struct raftclient *client) {
    bool is_free = false;
    char *query = format_get_query(lease);
    raftclient_watch_query(client, query, strlen(query), RAFTCLIENT_LINEARIZABLE, on_change, &is_free);
    free(query);
    return is_free;
}

enum lease_result lease_renew(const struct lease *lease, struct raftclient *client,
                              const struct raftclient_answer **out_response) {
    char *command = format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"modified\":%" PRIu64
                                "}],\"then\":[{\"op\":\"touch\",\"key\":%s,\"ttl_ms\":%" PRIu32 "}]}",
                                lease->key, lease->token, lease->key, lease->ttl_ms);
    enum lease_result outcome = propose_txn(lease, client, command, out_response);
    free(command);
    return outcome;
}

enum lease_result lease_release(const struct lease *lease, struct raftclient *client) {
    const struct raftclient_answer *ignored;
    char *command =
        format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"equals\":%s}],\"then\":[{\"op\":\"delete\",\"key\":%s}]}",
                    lease->key, lease->holder, lease->key);
    enum lease_result outcome = propose_txn(lease, client, command, &ignored);
    free(command);
    return outcome;
}
