/* `raftctl lock NAME -- COMMAND`: acquires the lock, then runs the command while it is held. */
#include "api/client/client.h"
#include "api/client/clock.h"
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/process.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "server/json/json.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* -- The lock in the cluster -- */

/* A lock in the cluster: a key of `hashmap` that expires unless its holder renews it.
 *
 * The key is the lock's name. Its value identifies the holder, and is unique for each run. The index of the key's last
 * change is the fencing token: every later holder has a higher one, and a renewal does not change it.
 *
 * The holder measures the TTL on the local clock, from before it sent the renewal. The cluster measures it from when the
 * renewal was applied, which is later. The local clock keeps running while the machine is suspended. */

struct lease {
    char *key;       /* Owned. The lock's name, as JSON. */
    char *holder;    /* Owned. The value that identifies this process, as JSON. */
    uint32_t ttl_ms; /* The TTL that each renewal sets. */
    uint64_t token;  /* The fencing token. Set by lease_acquire. */
    char *other;     /* Owned. The value of the other holder at the last check; NULL if there was none. */

    char creation_id[CLOCK_ID_SIZE]; /* The idempotency key of the last creation. */
    bool is_unsettled;               /* A creation with that key may still arrive. */
    uint64_t sent_ms;                /* When that key was first sent, or the renewal that has confirmed it. */
};

enum lease_result {
    LEASE_HELD,
    LEASE_TAKEN,   /* Another client holds the lock, or none does. */
    LEASE_NO_LOCK, /* The key exists, but has no expiry. */
    LEASE_FAILED   /* It is unknown whether the lock is held. The client's response has the reason. */
};

enum { HOST_SIZE = 256, ATTEMPTS = 6 };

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

static void lease_create(struct lease *lease, const char *name, uint32_t ttl_ms) {
    struct json_writer key = {0}, holder = {0};
    char host[HOST_SIZE] = "", id[CLOCK_ID_SIZE];
    size_t ignored;
    gethostname(host, sizeof host - 1);
    json_write_text(&key, name);
    json_write_object_begin(&holder);
    json_write_member_text(&holder, "host", host);
    json_write_member_uint64(&holder, "pid", (uint64_t)getpid());
    json_write_member_text(&holder, "id", clock_random_id(id));
    json_write_object_end(&holder);
    *lease = (struct lease){
        .key = json_writer_take(&key, &ignored), .holder = json_writer_take(&holder, &ignored), .ttl_ms = ttl_ms};
}

static void lease_discard(struct lease *lease) {
    free(lease->key);
    free(lease->holder);
    free(lease->other);
}

/* Returns the time on the clock that measures leases. */
static uint64_t lease_now_ms(void) {
    return now_us(CLOCK_BOOTTIME) / 1000;
}

/* -- Commands and queries -- */

/* Returns the timeout of an attempt in the background, which leaves time for other nodes before the lock expires. */
static uint32_t renewal_attempt_ms(const struct lease *lease) {
    return lease->ttl_ms / ATTEMPTS;
}

/* Returns the timeout of an attempt that the user waits for. With a long TTL, a frozen node would use up the whole call. */
static uint32_t foreground_attempt_ms(const struct lease *lease) {
    return MIN(renewal_attempt_ms(lease), RAFTCLIENT_ATTEMPT_MS);
}

/* Proposes a txn that is safe to retry: a repetition has no effect, or affects only a lock that this process holds.
 * Frees `command`. Returns LEASE_HELD if its condition was true, LEASE_TAKEN if it was false, and LEASE_FAILED if the
 * request failed. */
static enum lease_result propose_txn(struct raftclient *client, char *command, uint32_t attempt_ms) {
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = "POST",
                                               .path = "/v1/propose",
                                               .body = command,
                                               .body_size = strlen(command),
                                               .repeatable = true,
                                               .takes_timeout = true,
                                               .attempt_ms = attempt_ms};
    struct json_span object, result;
    client->has_fixed_attempts = true; /* A response that trickles must not use up the time for other nodes. */
    const struct raftclient_answer *response = raftclient_call(client, &request);
    free(command);
    if (response->outcome != RAFTCLIENT_DONE || !json_scan(response->body, response->body_size, &object, NULL) ||
        !json_member(object, "result", &result)) {
        return LEASE_FAILED;
    }
    return json_member_true(result, "succeeded") ? LEASE_HELD : LEASE_TAKEN;
}

/* Queries the holder of the lock. Sets `other`. Never returns LEASE_HELD. */
static enum lease_result query_holder(struct lease *lease, struct raftclient *client) {
    char *query = format_text("{\"op\":\"get\",\"key\":%s,\"meta\":true}", lease->key);
    const struct raftclient_answer *response = raftclient_query(client, query, strlen(query), RAFTCLIENT_LINEARIZABLE, 0);
    free(query);
    if (response->outcome != RAFTCLIENT_DONE) {
        return LEASE_FAILED;
    }
    struct json_span result = {response->result, response->result_size}, value = {0}, ignored;
    bool found = json_member(result, "value", &value);
    free(lease->other);
    lease->other = found ? memory_text(value.data, value.size) : NULL;
    return found && !json_member(result, "expires_ms", &ignored) ? LEASE_NO_LOCK : LEASE_TAKEN;
}

/* Creates the key if it is absent, or when this process's turn comes within `wait_ms`. With LEASE_HELD, sets `token`, and
 * the key lasts for `ttl_ms` from `sent_ms`. Repeats an unsettled creation with its idempotency key, so that at most one
 * can still arrive. */
static enum lease_result lease_acquire(struct lease *lease, struct raftclient *client, uint32_t wait_ms,
                                       uint32_t attempt_ms) {
    if (!lease->is_unsettled) {
        clock_random_id(lease->creation_id);
        lease->sent_ms = lease_now_ms();
    }
    char *command = format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"absent\":true}],"
                                "\"then\":[{\"op\":\"set\",\"key\":%s,\"value\":%s,\"ttl_ms\":%" PRIu32 "}]}",
                                lease->key, lease->key, lease->holder, lease->ttl_ms);
    const struct raftclient_answer *response = propose_waiting(client, lease->creation_id, command, wait_ms, attempt_ms);
    free(command);
    if (response->outcome != RAFTCLIENT_DONE) {
        lease->is_unsettled |= response->outcome == RAFTCLIENT_UNKNOWN;
        return strcmp(response->code, "condition_failed") == 0 ? LEASE_TAKEN : LEASE_FAILED;
    }
    lease->is_unsettled = false;
    lease->token = response->index;
    const struct json_span result = {response->result, response->result_size};
    return !response->result_omitted && json_member_true(result, "succeeded") ? LEASE_HELD : LEASE_TAKEN;
}

/* Renews the lock. With LEASE_HELD, it is held for `ttl_ms` from the start of the call. */
static enum lease_result lease_renew(const struct lease *lease, struct raftclient *client, uint32_t attempt_ms) {
    char *command = format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"modified\":%" PRIu64
                                "}],\"then\":[{\"op\":\"touch\",\"key\":%s,\"ttl_ms\":%" PRIu32 "}]}",
                                lease->key, lease->token, lease->key, lease->ttl_ms);
    return propose_txn(client, command, attempt_ms);
}

/* Releases the lock, unless another client holds it by now. Needs no token, so it also works after an interrupted
 * lease_acquire. */
static void lease_release(const struct lease *lease, struct raftclient *client) {
    char *command =
        format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"equals\":%s}],\"then\":[{\"op\":\"delete\",\"key\":%s}]}",
                    lease->key, lease->holder, lease->key);
    /* The deletion may overtake the creation. With the same idempotency key, the cluster rejects the later of the two. */
    if (lease->is_unsettled &&
        raftclient_propose_keyed(client, lease->creation_id, command, strlen(command))->outcome == RAFTCLIENT_DONE) {
        free(command);
        return;
    }
    propose_txn(client, command, foreground_attempt_ms(lease));
}

/* -- Holding the lock -- */

/* Runs a command while a lock is held, and renews the lock while the command runs.
 *
 * One thread renews the lock after each third of its TTL. The other thread supervises the command. If four fifths of the
 * TTL pass without a renewal, the command gets SIGTERM, and at the end of the TTL it gets SIGKILL. So it has ended before
 * another client can acquire the lock. The supervisor, or the whole machine, may be suspended past that time; the fencing
 * token protects against that. */

enum { LOCK_HOLDER_POLL_MS = 500 /* Interval for polling state that sends no notification, such as the clock. */ };

#define TOKEN_VARIABLE "RAFTCTL_LOCK_TOKEN"

enum { RENEW_RETRY_MS = 50 /* Delay after a failed renewal. */ };

struct lock_holder {
    struct ctl *ctl;
    const struct lease *lease;
    struct raftclient *renewer; /* Used only by the renewal thread. */
    pthread_t thread;
    atomic_uint_least64_t until_ms; /* When the lock expires; 0 if it is lost. */
    int stop_pipe[2];               /* Closing the write end stops the renewal thread. */
};

static void *run_renewals(void *context) {
    struct lock_holder *holder = context;
    const uint32_t ttl_ms = holder->lease->ttl_ms;
    uint64_t until_ms = atomic_load(&holder->until_ms), next_ms = until_ms - ttl_ms + ttl_ms / 3;
    struct pollfd stop_pipe = {.fd = holder->stop_pipe[0]};
    for (uint64_t now_ms; (now_ms = lease_now_ms()) < until_ms;) {
        uint64_t wait_ms = next_ms > now_ms ? next_ms - now_ms : 0;
        if (poll(&stop_pipe, 1, (int)MIN(wait_ms, LOCK_HOLDER_POLL_MS)) != 0) {
            break;
        }
        if (wait_ms > 0) {
            continue;
        }
        raftclient_set_timeout(holder->renewer, (uint32_t)(until_ms - now_ms));
        enum lease_result outcome = lease_renew(holder->lease, holder->renewer, renewal_attempt_ms(holder->lease));
        if (outcome == LEASE_TAKEN) {
            atomic_store(&holder->until_ms, 0);
            child_wake();
            break;
        }
        next_ms = now_ms + (outcome == LEASE_HELD ? ttl_ms / 3 : RENEW_RETRY_MS);
        if (outcome == LEASE_HELD) {
            until_ms = now_ms + ttl_ms;
            atomic_store(&holder->until_ms, until_ms);
        }
    }
    return NULL;
}

/* Supervises the command until no process is left that needs the lock. Returns true if the lock was held throughout. */
static bool supervise_command(const struct lock_holder *holder, const struct background *background, struct child *child) {
    const uint64_t grace_ms = holder->lease->ttl_ms / 5;
    uint64_t kill_ms = UINT64_MAX; /* When to send SIGKILL. Set when SIGTERM is sent. */
    bool held = true;
    while (child_is_running(child)) {
        uint64_t now_ms = lease_now_ms(), until_ms = atomic_load(&holder->until_ms);
        if (held && now_ms + grace_ms >= until_ms) {
            held = false;
            child_terminate(child);
            kill_ms = until_ms > now_ms ? until_ms : now_ms + (until_ms == 0 ? grace_ms : 0);
        } else if (kill_ms == UINT64_MAX && (child->ended || background_is_orphaned(background))) {
            child_terminate(child);
            kill_ms = now_ms + CHILD_GRACE_MS;
        }
        if (now_ms >= kill_ms) {
            child_signal(child, SIGKILL);
        }
        uint64_t next_ms = kill_ms == UINT64_MAX ? until_ms - grace_ms : kill_ms;
        child_wait(child,
                   next_ms > now_ms && next_ms - now_ms < LOCK_HOLDER_POLL_MS ? next_ms - now_ms : LOCK_HOLDER_POLL_MS);
        background_continue_orphans(background, child);
    }
    return held;
}

static int run_command(void *context, const struct background *background) {
    struct lock_holder *holder = context;
    struct child child;
    child_start(&child, holder->ctl->options->program, background->group, &background->mask);
    child.companion = background->foreground;
    struct raftclient *client = ctl_client(holder->ctl);
    holder->renewer = ctl_client(holder->ctl);
    bool renews = client != NULL && holder->renewer != NULL && pipe2(holder->stop_pipe, O_CLOEXEC) == 0 &&
                  pthread_create(&holder->thread, NULL, run_renewals, holder) == 0;
    /* If the renewal thread did not start, the command still runs while the current TTL lasts. */
    bool held = supervise_command(holder, background, &child);
    if (!held) { /* Logged only now, because the write may block, as on a pager. */
        fatal_message_print("raftctl: the lock %.300s is lost, so the command was ended\n", holder->lease->key);
    }
    if (renews) {
        close(holder->stop_pipe[1]);
        raftclient_stop(holder->renewer);
        pthread_join(holder->thread, NULL);
    }
    if (held && client != NULL) {
        raftclient_set_timeout(client, holder->lease->ttl_ms / 3); /* If the release fails, the lock expires. */
        lease_release(holder->lease, client);
    }
    raftclient_destroy(client);
    raftclient_destroy(holder->renewer);
    return held ? child.status : CHILD_EXITED(CTL_UNKNOWN);
}

/* Runs the command in ctl's options, then releases the lock, which is initially held until `until_ms`. `ctl` must have no
 * client, so that the command inherits no connection. Returns the command's exit code, or CTL_UNKNOWN if the lock was lost.
 * If a signal ended the command, ends the process by the same signal; for SIGKILL, returns 128 + SIGKILL instead. */
static int lock_holder_run(struct ctl *ctl, const struct lease *lease, uint64_t until_ms) {
    struct lock_holder holder = {.ctl = ctl, .lease = lease};
    char token[sizeof "18446744073709551615"];
    atomic_init(&holder.until_ms, until_ms);
    snprintf(token, sizeof token, "%" PRIu64, lease->token);
    setenv(TOKEN_VARIABLE, token, 1);
    return background_run("lock-keeper", run_command, &holder, CTL_UNKNOWN);
}

/* -- The command -- */

enum { TTL_MS = 10000, TTL_MIN_MS = 1000, RELEASE_TIMEOUT_MS = 1000 };

/* A waiter keeps its place at the leader from one round to the next. A round ends before the first renewal is due. */
constexpr uint32_t FIRST_ROUND_MS = 250;  /* It fits into an ordinary attempt. */
constexpr uint32_t ROUND_MAX_MS = 2500;   /* A frozen node is noticed after a round. */
constexpr uint32_t ROUND_SLACK_MS = 2000; /* The time for the response after a round. */
constexpr uint32_t ROUND_PAUSE_MS = 50;   /* It follows a round that has ended early, and then doubles. */

struct lock {
    struct ctl *ctl;
    struct lease lease;
    uint64_t end_ms; /* When the wait for the lock is over. */
    uint32_t pause_ms;
    bool has_outage; /* The last round has failed, and the client's response has the reason. */
};

/* Waits for one round. An outage only ends the round. */
static enum lease_result wait_round(struct lock *lock, uint32_t wait_ms) {
    struct raftclient *client = lock->ctl->client;
    const uint64_t end_ms = lease_now_ms() + wait_ms;
    raftclient_set_timeout(client, wait_ms + ROUND_SLACK_MS);
    enum lease_result outcome = lease_acquire(&lock->lease, client, wait_ms, wait_ms + ROUND_SLACK_MS);
    lock->has_outage = outcome == LEASE_FAILED &&
                       (client->answer.outcome != RAFTCLIENT_REJECTED || strcmp(client->answer.code, "wrong_cluster") == 0);
    if (outcome != LEASE_TAKEN && !lock->has_outage) {
        return outcome;
    }
    const uint64_t now_ms = lease_now_ms();
    if (now_ms < end_ms && !interrupt_is_pending()) {
        poll(nullptr, 0, (int)MIN(end_ms - now_ms, lock->pause_ms));
    }
    lock->pause_ms = now_ms < end_ms ? MIN(2 * lock->pause_ms, ROUND_MAX_MS) : ROUND_PAUSE_MS;
    return LEASE_TAKEN;
}

/* Renews a key that may be old: a retry reports success even if the key has expired since. */
static enum lease_result confirm_lock(struct lock *lock, enum lease_result outcome) {
    struct lease *lease = &lock->lease;
    const uint64_t now_ms = lease_now_ms();
    if (outcome != LEASE_HELD || now_ms - lease->sent_ms < lease->ttl_ms / 3) {
        return outcome;
    }
    lease->sent_ms = now_ms;
    raftclient_set_timeout(lock->ctl->client, lock->ctl->options->timeout_ms);
    return lease_renew(lease, lock->ctl->client, foreground_attempt_ms(lease));
}

/* Waits in rounds, until the wait is over or a signal arrives. Only the first round fails in an outage. */
static enum lease_result compete_for_lock(struct lock *lock) {
    struct lease *lease = &lock->lease;
    const uint32_t first_ms = lock->ctl->options->once ? 0 : MIN(lock->ctl->client->timeout_ms / 4, FIRST_ROUND_MS);
    enum lease_result outcome = confirm_lock(lock, lease_acquire(lease, lock->ctl->client, MAX(first_ms, 1), 0));
    if (outcome == LEASE_TAKEN) {
        outcome = query_holder(lease, lock->ctl->client);
    }
    if (outcome == LEASE_TAKEN && !lock->ctl->options->once && isatty(STDERR_FILENO)) {
        fprintf(stderr, "raftctl: waiting for the lock %s, held by %.300s\n", lease->key,
                lease->other != NULL ? lease->other : "another client");
    }
    const uint32_t round_ms = MIN(lease->ttl_ms / 4, ROUND_MAX_MS);
    for (uint64_t now_ms; outcome == LEASE_TAKEN && !interrupt_is_pending() && (now_ms = lease_now_ms()) < lock->end_ms;) {
        outcome = confirm_lock(lock, wait_round(lock, (uint32_t)MIN(lock->end_ms - now_ms, round_ms)));
    }
    if (outcome != LEASE_TAKEN || lock->ctl->options->once) {
        return outcome;
    }
    return lock->has_outage ? LEASE_FAILED : query_holder(lease, lock->ctl->client);
}

/* Releases the lock after a signal or a failure, because an attempt may have acquired it, or may still do so. */
static void undo_acquisition(const struct lock *lock) {
    struct raftclient *client = ctl_client(lock->ctl);
    if (client != NULL) {
        raftclient_set_timeout(client, RELEASE_TIMEOUT_MS);
        lease_release(&lock->lease, client);
    }
    raftclient_destroy(client);
}

/* Returns CTL_DONE once the lock is held. With any other exit code, the command must not run. */
static int acquire_lock(struct lock *lock) {
    struct raftclient *client = lock->ctl->client;
    interrupt_hold(client);
    const enum lease_result outcome = compete_for_lock(lock);
    ctl_keep_nodes(lock->ctl);
    if (interrupt_is_pending() || lock->lease.is_unsettled) {
        undo_acquisition(lock);
    }
    interrupt_release();
    if (outcome == LEASE_TAKEN) {
        return ctl_error(CTL_UNAVAILABLE, "another holder has the lock %s: %.300s", lock->lease.key,
                         lock->lease.other != NULL ? lock->lease.other : "it has just changed hands");
    }
    if (outcome == LEASE_NO_LOCK) {
        return ctl_error(CTL_UNAVAILABLE,
                         "the key %s is not a lock: it has the value %.300s and never expires; choose another name",
                         lock->lease.key, lock->lease.other);
    }
    int code = outcome == LEASE_HELD ? CTL_DONE : ctl_judge(&client->answer);
    if (code == CTL_FAILED &&
        (strcmp(client->answer.code, "bad_request") == 0 || strcmp(client->answer.code, "invalid_command") == 0)) {
        fprintf(stderr, "raftctl: a lock needs the state machine hashmap\n");
    }
    return code == CTL_UNKNOWN ? CTL_UNAVAILABLE : code;
}

int lock_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const bool waits_forever = options->timeout_ms == 0 && !options->once;
    struct lock lock = {.ctl = ctl,
                        .pause_ms = ROUND_PAUSE_MS,
                        .end_ms = waits_forever ? UINT64_MAX : lease_now_ms() + options->timeout_ms};
    uint32_t ttl_ms = options->ttl_ms != 0 ? options->ttl_ms : TTL_MS;
    if (options->argument_count != 1 || options->program == NULL || options->program[0] == NULL) {
        return ctl_wrong("lock takes a name, then -- and the command to run: raftctl lock NAME -- COMMAND");
    }
    if (ttl_ms < TTL_MIN_MS) {
        return ctl_wrong("--ttl: it must be at least 1s");
    }
    lease_create(&lock.lease, options->arguments[0], ttl_ms);
    int code = acquire_lock(&lock);
    if (code == CTL_DONE) {
        raftclient_destroy(ctl->client); /* The command inherits no connection. */
        ctl->client = NULL;
        code = lock_holder_run(ctl, &lock.lease, lock.lease.sent_ms + ttl_ms);
    }
    lease_discard(&lock.lease);
    return code;
}
