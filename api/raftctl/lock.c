/* `raftctl lock NAME -- COMMAND`: acquires the lock, then runs the command while it is held (lock_holder.h). */
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/lock_holder.h"
#include "api/raftctl/lease.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

enum { TTL_MS = 10000, TTL_MIN_MS = 1000, RELEASE_TIMEOUT_MS = 1000 };

struct lock {
    struct ctl *ctl;
    struct lease lease;
    uint64_t begun_ms; /* When the first attempt to acquire the lock began. */
    uint64_t until_ms; /* When the lock expires unless it is renewed. */
};

/* -- Waiting for the lock -- */

/* Prints the current holder once, if standard error is a terminal. */
static void print_waiting(const struct lock *lock, bool *printed) {
    if (!*printed && isatty(STDERR_FILENO)) {
        fprintf(stderr, "raftctl: waiting for the lock %s, held by %.300s\n", lock->lease.key,
                lock->lease.other != NULL ? lock->lease.other : "another client");
    }
    *printed = true;
}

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
        if (pthread_create(&thread, NULL, stop_at_deadline, &timer) == 0) {
            is_free = lease_await(&lock->lease, timer.client);
            close(timer.stop_pipe[1]);
            pthread_join(thread, NULL);
        } else {
            close(timer.stop_pipe[1]);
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
static enum lease_result try_acquire(struct lock *lock, const struct raftclient_answer **out_response) {
    interrupt_hold(lock->ctl->client);
    enum lease_result outcome = lease_acquire(&lock->lease, lock->ctl->client, out_response);
    if (outcome == LEASE_HELD) {
        uint64_t now_ms = lease_now_ms();
        outcome = lease_renew(&lock->lease, lock->ctl->client, out_response);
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
    fprintf(stderr, "raftctl: another holder has the lock %s: %.300s\n", lock->lease.key,
            lock->lease.other != NULL ? lock->lease.other : "it has just changed hands");
    return CTL_UNAVAILABLE;
}

/* Returns CTL_DONE once the lock is held. With any other exit code, the command must not run. */
static int acquire_lock(struct lock *lock) {
    struct raftclient *client = lock->ctl->client;
    const struct raftclient_answer *response;
    enum lease_result outcome;
    bool printed = false;
    while ((outcome = try_acquire(lock, &response)) == LEASE_TAKEN) {
        if (lock->ctl->options->once) {
            return report_lock_busy(lock);
        }
        print_waiting(lock, &printed);
        for (bool is_free = false; !is_free;) {
            is_free = wait_until_free(lock);
            if (time_left_ms(lock) == 0) {
                return report_lock_busy(lock);
            }
            raftclient_set_timeout(client, time_left_ms(lock));
            if (!is_free) { /* Nodes of older versions cannot watch a query. */
                poll(NULL, 0, LOCK_HOLDER_POLL_MS);
                is_free = lease_is_free(&lock->lease, client);
            }
        }
    }
    if (outcome == LEASE_NO_LOCK) {
        fprintf(stderr,
                "raftctl: the key %s is not a lock: it has the value %.300s and never expires; choose another name\n",
                lock->lease.key, lock->lease.other);
        return CTL_UNAVAILABLE;
    }
    int code = outcome == LEASE_HELD ? CTL_DONE : ctl_judge(response);
    if (code == CTL_FAILED && strcmp(response->code, "invalid_command") == 0) {
        fprintf(stderr, "raftctl: a lock needs the state machine hashmap, on nodes of this version\n");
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
