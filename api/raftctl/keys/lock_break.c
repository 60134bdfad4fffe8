/* `raftctl lock --break NAME`: ends the lock of another holder.
 *
 * A holder works until the time that its last renewal has granted, so deleting the key would let the next holder start
 * beside it. This command replaces the key's value instead, and keeps its expiry time. The holder can then neither renew
 * nor release the lock, and no other client can acquire it until that time has passed. */
#include "api/client/clock.h"
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/keys/request.h"
#include "server/base/now.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

constexpr int POLL_MS = 100;
constexpr char BROKEN[] = "{\"broken\":true}";

struct broken_lock {
    struct ctl *ctl;
    const char *key;
    char name[OUTPUT_NAME_SIZE];   /* The key, formatted for messages. */
    char holder[OUTPUT_NAME_SIZE]; /* Its value at the last read, formatted likewise. */
    uint64_t modified;             /* The key's version at the last read; 0: it does not exist. */
    bool is_broken;                /* The key has the value BROKEN. */
    bool expires;
    uint64_t left_s; /* Time until the key expires, rounded up. */
};

static void begin_request(const struct broken_lock *lock, const char *op, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "op", op);
    json_write_member_text(writer, "key", lock->key);
}

/* Reads the state of the lock. Returns the client's response. */
static const struct raftclient_answer *read_lock(struct broken_lock *lock) {
    struct json_writer query = {};
    begin_request(lock, "get", &query);
    json_write_member_bool(&query, "meta", true);
    json_write_object_end(&query);
    const struct raftclient_answer *response =
        raftclient_query(lock->ctl->client, query.data, query.size, RAFTCLIENT_LINEARIZABLE, 0);
    json_writer_discard(&query);
    if (response->outcome != RAFTCLIENT_DONE) {
        return response;
    }
    const struct json_span result = {response->result, response->result_size};
    uint64_t expires_ms = 0;
    uint64_t now_ms = 0;
    struct json_span value = json_span_of("null");
    lock->is_broken = json_member(result, "value", &value) && json_equal(value, json_span_of(BROKEN));
    output_format_name(value, lock->holder);
    lock->modified = 0;
    json_member_uint64(result, "modified", UINT64_MAX, &lock->modified);
    json_member_uint64(result, "now_ms", UINT64_MAX, &now_ms);
    lock->expires = json_member_uint64(result, "expires_ms", UINT64_MAX, &expires_ms);
    lock->left_s = expires_ms > now_ms ? (expires_ms - now_ms + 999) / 1000 : 0;
    return response;
}

/* Replaces the value, unless the key has changed since it was read. Returns the client's response. */
static const struct raftclient_answer *mark_broken(const struct broken_lock *lock) {
    struct json_writer command = {};
    begin_request(lock, "set", &command);
    json_write_name(&command, "value");
    json_write_value(&command, json_span_of(BROKEN));
    json_write_member_bool(&command, "keep_ttl", true);
    json_write_member_object_begin(&command, "if");
    json_write_member_uint64(&command, "modified", lock->modified);
    json_write_object_end(&command);
    json_write_object_end(&command);
    char id[CLOCK_ID_SIZE];
    const struct raftclient_answer *response =
        raftclient_propose_keyed(lock->ctl->client, clock_random_id(id), command.data, command.size);
    json_writer_discard(&command);
    return response;
}

/* Waits until the broken lock has expired. Returns false if --timeout expires first, or if no node responds. */
static bool wait_for_expiry(struct broken_lock *lock) {
    const struct options *options = lock->ctl->options;
    const bool has_deadline = options->once || options->timeout_ms != 0;
    const uint64_t deadline_us = now_us(CLOCK_MONOTONIC) + (UINT64_C(1000) * options->timeout_ms);
    while (read_lock(lock)->outcome == RAFTCLIENT_DONE) {
        if (!lock->is_broken) {
            return true;
        }
        if (has_deadline && now_us(CLOCK_MONOTONIC) >= deadline_us) {
            break;
        }
        poll(nullptr, 0, POLL_MS);
    }
    return false;
}

/* Returns CTL_DONE if the key is a lock that some client holds. */
static int check_lock(struct broken_lock *lock) {
    const struct raftclient_answer *response = read_lock(lock);
    const int code = ctl_judge(response);
    if (code != CTL_DONE) {
        if (strcmp(response->code, "invalid_command") == 0) {
            ctl_note("a lock needs the state machine hashmap");
        }
        return code;
    }
    if (lock->modified == 0) {
        return ctl_fail("nobody holds the lock '%s'", lock->name);
    }
    return lock->expires ? CTL_DONE : ctl_fail("the key '%s' is not a lock: it never expires", lock->name);
}

int lock_break_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count != 1 || options->program != nullptr || options->ttl_ms != 0) {
        return ctl_wrong("--break takes one name, and neither --ttl nor a command: raftctl lock --break NAME");
    }
    struct broken_lock lock = {.ctl = ctl, .key = options->arguments[0]};
    output_format_name(json_span_of(lock.key), lock.name);
    int code = check_lock(&lock);
    if (code != CTL_DONE) {
        return code;
    }
    interrupt_hold(ctl->client);
    const struct raftclient_answer *response = mark_broken(&lock);
    code = ctl_judge(response);
    interrupt_release();
    if (code != CTL_DONE) {
        return code;
    }
    if (response->result != nullptr &&
        !json_member_true((struct json_span){response->result, response->result_size}, "done")) {
        return ctl_fail("the lock '%s' has changed meanwhile, and was not broken; check its holder, and try again",
                        lock.name);
    }
    ctl->changed = true;
    ctl_note("the holder was %s; its time runs out within %" PRIu64 " s", lock.holder, lock.left_s);
    if (!wait_for_expiry(&lock)) {
        return ctl_error(CTL_UNKNOWN,
                         "the lock '%s' is broken, but stays taken for up to %" PRIu64
                         " s, in which its holder may still run",
                         lock.name, lock.left_s);
    }
    puts(options->json ? BROKEN : "OK");
    return CTL_DONE;
}
