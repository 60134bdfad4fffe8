/* A session's proposal that is refused because the session is gone was not applied by that attempt. If it was the first
 * one, nothing of this proposal was, and it goes out in a new session; otherwise an earlier attempt may have been applied
 * before the session went, nobody can say any more, and it is not sent again. */
#include "api/client/call.h"
#include "api/client/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { PATH_SIZE = 96, HEADER_SIZE = 64 + RAFTCLIENT_KEY_MAX };

/* Reads what a call that is done was answered. An answer that is none leaves it open what has happened. */
static const struct raftclient_answer *read_answer(struct raftclient *client) {
    struct raftclient_answer *answer = &client->answer;
    if (answer->status == 422 && client->problem.recorded) {
        answer->outcome = RAFTCLIENT_REJECTED; /* All attempts had the same key or sequence number, and so this outcome. */
    }
    if (answer->outcome == RAFTCLIENT_DONE && !reading_result(answer)) {
        return call_say(client, RAFTCLIENT_UNKNOWN, "bad_answer", "%s answered %u, which is not a raftd response",
                        client->node_url, answer->status);
    }
    return answer;
}

static bool open_session(struct raftclient *client, uint64_t deadline_ms) {
    const struct call call = {.method = "POST",
                              .path = "/v1/sessions",
                              .kind = VERDICT_REPEATABLE, /* One too many does no harm, and is forgotten. */
                              .takes_timeout = true,
                              .deadline_ms = deadline_ms};
    const struct raftclient_answer *answer = call_run(client, &call);
    if (answer->outcome == RAFTCLIENT_DONE) {
        client->session = reading_session(answer->body, answer->body_size);
        client->sequence = 0;
        memcpy(client->session_cluster, client->exchange.cluster, sizeof client->session_cluster);
        if (client->session == 0) {
            call_say(client, RAFTCLIENT_UNAVAILABLE, "bad_answer", "no session was opened");
        }
    } else if (answer->outcome == RAFTCLIENT_UNKNOWN) {
        client->answer.outcome = RAFTCLIENT_UNAVAILABLE; /* Nothing was proposed. */
    }
    return client->session != 0;
}

/* The cluster was restored or recovered: the session is not there, or it is somebody else's. */
static bool is_session_gone(const struct raftclient_answer *answer) {
    return strcmp(answer->code, "session_expired") == 0 || strcmp(answer->code, "wrong_cluster") == 0;
}

static const struct raftclient_answer *propose_in_session(struct raftclient *client, const char *command, size_t size,
                                                          uint64_t deadline) {
    for (bool again = false;; again = true) {
        if (client->session == 0 && !open_session(client, deadline)) {
            return &client->answer;
        }
        char path[PATH_SIZE];
        snprintf(path, sizeof path, "/v1/propose?session=%" PRIu64 "&seq=%" PRIu64, client->session, ++client->sequence);
        const struct call call = {.method = "POST",
                                  .path = path,
                                  .body = command,
                                  .body_size = size,
                                  .cluster = client->session_cluster,
                                  .kind = VERDICT_REPEATABLE,
                                  .takes_timeout = true,
                                  .deadline_ms = deadline};
        const struct raftclient_answer *answer = call_run(client, &call);
        if (!is_session_gone(answer)) {
            return read_answer(client);
        }
        client->session = 0;
        if (again || answer->outcome != RAFTCLIENT_REJECTED) {
            return answer;
        }
    }
}

/* Runs `call`, which has the path and the times, as a proposal of the command. */
static const struct raftclient_answer *propose_with_key(struct raftclient *client, const char *key, const char *command,
                                                        size_t size, struct call call) {
    char header[HEADER_SIZE];
    snprintf(header, sizeof header, "Idempotency-Key: %s", key);
    call.method = "POST";
    call.body = command;
    call.body_size = size;
    call.header = header;
    call.kind = VERDICT_REPEATABLE;
    call.takes_timeout = true;
    call_run(client, &call);
    return read_answer(client);
}

const struct raftclient_answer *raftclient_propose(struct raftclient *client, const char *command, size_t size) {
    call_begin(client);
    const uint64_t deadline_ms = call_deadline(client);
    if (!client->options.use_keys) {
        const struct raftclient_answer *answer = propose_in_session(client, command, size, deadline_ms);
        if (client->session != 0 || !client->problem.is_limited_to_operations) {
            return answer;
        }
        client->options.use_keys = true;
    }
    char key[CLOCK_ID_SIZE];
    return propose_with_key(client, clock_random_id(key), command, size,
                            (struct call){.path = "/v1/propose", .deadline_ms = deadline_ms});
}

bool propose_is_key(const char *key) {
    size_t length = strlen(key);
    bool printable = length >= 1 && length <= RAFTCLIENT_KEY_MAX;
    for (size_t i = 0; printable && i < length; i++) {
        /* A blank at either end would be lost on the way. */
        printable = key[i] > ' ' ? key[i] < 0x7F : key[i] == ' ' && i > 0 && i + 1 < length;
    }
    return printable;
}

const struct raftclient_answer *raftclient_propose_keyed(struct raftclient *client, const char *key, const char *command,
                                                         size_t size) {
    call_begin(client);
    if (!propose_is_key(key)) {
        return call_say(client, RAFTCLIENT_REJECTED, "bad_request", "a key is 1 to 128 printable ASCII characters");
    }
    return propose_with_key(client, key, command, size,
                            (struct call){.path = "/v1/propose", .deadline_ms = call_deadline(client)});
}

const struct raftclient_answer *propose_waiting(struct raftclient *client, const char *key, const char *command,
                                                uint32_t wait_ms, uint32_t attempt_ms) {
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof path, "/v1/propose?wait=%" PRIu32 "ms", wait_ms);
    call_begin(client);
    return propose_with_key(client, key, command, strlen(command),
                            (struct call){.path = path, .attempt_ms = attempt_ms, .deadline_ms = call_deadline(client)});
}

void propose_close(struct raftclient *client) {
    if (client->session == 0) {
        return;
    }
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "/v1/sessions/%" PRIu64, client->session);
    const struct call call = {.method = "DELETE",
                              .path = path,
                              .cluster = client->session_cluster,
                              .kind = VERDICT_REPEATABLE,
                              .takes_timeout = true,
                              .deadline_ms = clock_after(clock_ms(), RAFTCLIENT_CLOSE_MS)};
    client->session = 0;
    call_begin(client);
    call_run(client, &call);
}
