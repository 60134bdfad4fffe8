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
    char *query;     /* Owned. The query that gets the key. */
    uint32_t ttl_ms; /* The TTL that each renewal sets. */
    uint64_t token;  /* The fencing token. Set by lease_acquire. */
    char *other;     /* Owned. The value of the other holder at the last check; NULL if there was none. */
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
    lease->query = format_text("{\"op\":\"get\",\"key\":%s}", lease->key);
}

static void lease_discard(struct lease *lease) {
    free(lease->key);
    free(lease->holder);
    free(lease->query);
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

/* Queries the holder of the lock. Sets `token` if this process holds it, and `other` if it does not. */
static enum lease_result query_holder(struct lease *lease, struct raftclient *client) {
    char *query = format_text("{\"op\":\"get\",\"key\":%s,\"meta\":true}", lease->key);
    const struct raftclient_answer *response = raftclient_query(client, query, strlen(query), RAFTCLIENT_LINEARIZABLE, 0);
    free(query);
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

/* Acquires the lock if it is free, or detects that this process already holds it. With LEASE_HELD, sets `token`. The caller
 * must then still renew the lock: a retry only repeats the first attempt's response, so most of the TTL may have passed. */
static enum lease_result lease_acquire(struct lease *lease, struct raftclient *client) {
    char id[CLOCK_ID_SIZE];
    char *command = format_text("{\"op\":\"set\",\"key\":%s,\"value\":%s,\"ttl_ms\":%" PRIu32 ",\"if\":{\"absent\":true}}",
                                lease->key, lease->holder, lease->ttl_ms);
    const struct raftclient_answer *response =
        raftclient_propose_keyed(client, clock_random_id(id), command, strlen(command));
    free(command);
    /* If the outcome is unknown, this process may hold the lock already, or get it later. */
    bool may_be_held = response->outcome == RAFTCLIENT_DONE || response->outcome == RAFTCLIENT_UNKNOWN;
    return may_be_held ? query_holder(lease, client) : LEASE_FAILED;
}

/* Returns true if the lock is free now, or if the query fails. */
static bool lease_is_free(const struct lease *lease, struct raftclient *client) {
    const struct raftclient_answer *response =
        raftclient_query(client, lease->query, strlen(lease->query), RAFTCLIENT_LINEARIZABLE, 0);
    return response->outcome != RAFTCLIENT_DONE ||
           !json_member_true((struct json_span){response->result, response->result_size}, "found");
}

static bool on_change(void *context, const struct raftclient_change *change) {
    bool *is_free = context;
    *is_free = !json_member_true((struct json_span){change->result, change->result_size}, "found");
    return !*is_free;
}

/* Blocks until the lock is free, raftclient_stop is called, or the watch fails. Returns true if the lock was seen free. */
static bool lease_await(const struct lease *lease, struct raftclient *client) {
    bool is_free = false;
    raftclient_watch_query(client, lease->query, strlen(lease->query), RAFTCLIENT_LINEARIZABLE, on_change, &is_free);
    return is_free;
}

/* Renews the lock. With LEASE_HELD, it is held for `ttl_ms` from the start of the call. */
static enum lease_result lease_renew(const struct lease *lease, struct raftclient *client, uint32_t attempt_ms) {
    char *command = format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"modified\":%" PRIu64
                                "}],\"then\":[{\"op\":\"touch\",\"key\":%s,\"ttl_ms\":%" PRIu32 "}]}",
                                lease->key, lease->token, lease->key, lease->ttl_ms);
    return propose_txn(client, command, attempt_ms);
}

/* Releases the lock, unless another client holds it by now. Needs no token, so it also works after an interrupted
 * lease_acquire. Returns LEASE_HELD if the lock was still held, and is now released. */
static enum lease_result lease_release(const struct lease *lease, struct raftclient *client) {
    char *command =
        format_text("{\"op\":\"txn\",\"if\":[{\"key\":%s,\"equals\":%s}],\"then\":[{\"op\":\"delete\",\"key\":%s}]}",
                    lease->key, lease->holder, lease->key);
    return propose_txn(client, command, foreground_attempt_ms(lease));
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

struct lock {
    struct ctl *ctl;
    struct lease lease;
    uint64_t begun_ms; /* When the first attempt to acquire the lock began. */
    uint64_t until_ms; /* When the lock expires unless it is renewed. */
};

/* -- Waiting for the lock -- */

/* Returns the timeout for the next call, or 0 if no time is left. Without --timeout, raftctl waits forever for the lock,
 * but each call to the cluster still has the default timeout. */
static uint32_t time_left_ms(const struct lock *lock) {
    uint64_t timeout_ms = lock->ctl->options->timeout_ms, elapsed_ms = lease_now_ms() - lock->begun_ms;
    return timeout_ms == 0 ? RAFTCLIENT_TIMEOUT_MS : elapsed_ms < timeout_ms ? (uint32_t)(timeout_ms - elapsed_ms) : 0;
}

struct timer {
    struct raftclient *client;
    int left_ms; /* -1 for no limit. */
    int stop_pipe[2];
};

/* Runs in a thread, and stops the client at the deadline, because a watch has no timeout of its own. */
static void *stop_at_deadline(void *context) {
    const struct timer *timer = context;
    struct pollfd stop_pipe = {.fd = timer->stop_pipe[0]};
    if (poll(&stop_pipe, 1, timer->left_ms) == 0) {
        raftclient_stop(timer->client);
    }
    return NULL;
}

/* Watches the lock until it is free or the timeout expires. Returns true if it was seen free. If the watch fails, returns
 * false, and the caller must poll. */
static bool wait_until_free(const struct lock *lock) {
    struct timer timer = {.client = ctl_client(lock->ctl),
                          .left_ms = lock->ctl->options->timeout_ms != 0 ? (int)time_left_ms(lock) : -1};
    pthread_t thread;
    bool is_free = false;
    if (timer.client != NULL && pipe2(timer.stop_pipe, O_CLOEXEC) == 0) {
        const bool has_timer = pthread_create(&thread, NULL, stop_at_deadline, &timer) == 0;
        is_free = has_timer && lease_await(&lock->lease, timer.client);
        close(timer.stop_pipe[1]);
        if (has_timer) {
            pthread_join(thread, NULL);
        }
        close(timer.stop_pipe[0]);
    }
    raftclient_destroy(timer.client);
    return is_free;
}

/* -- Acquiring the lock -- */

/* Releases the lock after a signal, because the interrupted attempt may have acquired it, or may still do so. */
static void release_interrupted(const struct lock *lock) {
    struct raftclient *client = ctl_client(lock->ctl);
    if (client != NULL) {
        raftclient_set_timeout(client, RELEASE_TIMEOUT_MS);
        lease_release(&lock->lease, client);
    }
    raftclient_destroy(client);
}

/* Acquires the lock and renews it at once. Only a renewal proves that the lock is held, and until when. */
static enum lease_result try_acquire(struct lock *lock) {
    interrupt_hold(lock->ctl->client);
    enum lease_result outcome = lease_acquire(&lock->lease, lock->ctl->client);
    if (outcome == LEASE_HELD) {
        uint64_t now_ms = lease_now_ms();
        outcome = lease_renew(&lock->lease, lock->ctl->client, foreground_attempt_ms(&lock->lease));
        lock->until_ms = now_ms + lock->lease.ttl_ms;
    }
    ctl_keep_nodes(lock->ctl);
    if (interrupt_is_pending()) {
        release_interrupted(lock);
    }
    interrupt_release();
    return outcome;
}

static int report_lock_busy(const struct lock *lock) {
    return ctl_error(CTL_UNAVAILABLE, "another holder has the lock %s: %.300s", lock->lease.key,
                     lock->lease.other != NULL ? lock->lease.other : "it has just changed hands");
}

/* Returns CTL_DONE once the lock is held. With any other exit code, the command must not run. */
static int acquire_lock(struct lock *lock) {
    struct raftclient *client = lock->ctl->client;
    enum lease_result outcome;
    for (bool is_first = true; (outcome = try_acquire(lock)) == LEASE_TAKEN; is_first = false) {
        if (lock->ctl->options->once) {
            return report_lock_busy(lock);
        }
        if (is_first && isatty(STDERR_FILENO)) {
            fprintf(stderr, "raftctl: waiting for the lock %s, held by %.300s\n", lock->lease.key,
                    lock->lease.other != NULL ? lock->lease.other : "another client");
        }
        for (bool is_free = false; !is_free;) {
            is_free = wait_until_free(lock);
            if (time_left_ms(lock) == 0) {
                return report_lock_busy(lock);
            }
            raftclient_set_timeout(client, time_left_ms(lock));
            if (!is_free) { /* The watch has failed. */
                poll(NULL, 0, LOCK_HOLDER_POLL_MS);
                is_free = lease_is_free(&lock->lease, client);
            }
        }
    }
    if (outcome == LEASE_NO_LOCK) {
        return ctl_error(CTL_UNAVAILABLE,
                         "the key %s is not a lock: it has the value %.300s and never expires; choose another name",
                         lock->lease.key, lock->lease.other);
    }
    int code = outcome == LEASE_HELD ? CTL_DONE : ctl_judge(&client->answer);
    if (code == CTL_FAILED && strcmp(client->answer.code, "invalid_command") == 0) {
        fprintf(stderr, "raftctl: a lock needs the state machine hashmap\n");
    }
    return code == CTL_UNKNOWN ? CTL_UNAVAILABLE : code;
}

int lock_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct lock lock = {.ctl = ctl, .begun_ms = lease_now_ms()};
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
        code = lock_holder_run(ctl, &lock.lease, lock.until_ms);
    }
    lease_discard(&lock.lease);
    return code;
}
