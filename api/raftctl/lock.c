/* `raftctl lock NAME -- COMMAND`: takes the lock, and then runs the command while it is held (api/raftctl/lock_holder.h).
 */
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/lock_holder.h"
#include "api/raftctl/lease.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

enum { TTL_MS = 10000, TTL_MIN_MS = 1000, GIVE_BACK_MS = 1000 };

struct lock {
    struct ctl *ctl;
    struct lease lease;
    uint64_t begun_ms; /* When it was first asked for. */
    uint64_t until_ms; /* It is held until then. */
};

/* -- Waiting for it -- */

/* Who waits at a terminal wants to know for whom. */
static void tell_waiting(const struct lock *lock, bool *told) {
    if (!*told && isatty(STDERR_FILENO)) {
        fprintf(stderr, "raftctl: waiting for the lock %s, held by %.300s\n", lock->lease.key,
                lock->lease.other != NULL ? lock->lease.other : "another client");
    }
    *told = true;
}

/* How long the next call may take; 0: there is no time left. Without --timeout a lock is waited for, but not a cluster. */
static uint32_t time_left(const struct lock *lock) {
    uint64_t timeout_ms = lock->ctl->options->timeout_ms, past_ms = lease_now_ms() - lock->begun_ms;
    return timeout_ms == 0 ? RAFTCLIENT_TIMEOUT_MS : past_ms < timeout_ms ? (uint32_t)(timeout_ms - past_ms) : 0;
}

struct limit {
    struct raftclient *client;
    int left_ms; /* -1: no end. */
    int ending[2];
};

/* A watch has no end of its own. */
static void *stop_in_time(void *context) {
    const struct limit *limit = context;
    struct pollfd ending = {.fd = limit->ending[0]};
    if (poll(&ending, 1, limit->left_ms) == 0) {
        raftclient_stop(limit->client);
    }
    return NULL;
}

/* Until it is free, or the time is over. False: nobody can tell, so it has to be looked at. */
static bool await(const struct lock *lock) {
    struct limit limit = {.client = ctl_client(lock->ctl),
                          .left_ms = lock->ctl->options->timeout_ms != 0 ? (int)time_left(lock) : -1};
    pthread_t thread;
    bool is_free = false;
    if (limit.client != NULL && pipe2(limit.ending, O_CLOEXEC) == 0) {
        if (pthread_create(&thread, NULL, stop_in_time, &limit) == 0) {
            is_free = lease_await(&lock->lease, limit.client);
            close(limit.ending[1]);
            pthread_join(thread, NULL);
        } else {
            close(limit.ending[1]);
        }
        close(limit.ending[0]);
    }
    raftclient_destroy(limit.client);
    return is_free;
}

/* -- Taking it -- */

/* Who is interrupted just now may have it, or get it later. */
static void give_back(const struct lock *lock) {
    struct raftclient *client = ctl_client(lock->ctl);
    if (client != NULL) {
        raftclient_set_timeout(client, GIVE_BACK_MS);
        lease_release(&lock->lease, client);
    }
    raftclient_destroy(client);
}

/* Takes it, and renews it at once: only from a renewal on it is certain that it is held, and until when. */
static enum lease_end take(struct lock *lock, const struct raftclient_answer **out_answer) {
    interrupt_hold(lock->ctl->client);
    enum lease_end end = lease_take(&lock->lease, lock->ctl->client, out_answer);
    if (end == LEASE_HELD) {
        uint64_t now_ms = lease_now_ms();
        end = lease_renew(&lock->lease, lock->ctl->client, out_answer);
        lock->until_ms = now_ms + lock->lease.ttl_ms;
    }
    ctl_keep_nodes(lock->ctl);
    if (interrupt_came()) {
        give_back(lock);
    }
    interrupt_release();
    return end;
}

static int give_up(const struct lock *lock) {
    fprintf(stderr, "raftctl: another holder has the lock %s: %.300s\n", lock->lease.key,
            lock->lease.other != NULL ? lock->lease.other : "it has just changed hands");
    return CTL_UNAVAILABLE;
}

/* CTL_DONE: it is held; else the command is not to be run. */
static int acquire(struct lock *lock) {
    struct raftclient *client = lock->ctl->client;
    const struct raftclient_answer *answer;
    enum lease_end end;
    bool told = false;
    while ((end = take(lock, &answer)) == LEASE_TAKEN) {
        if (lock->ctl->options->once) {
            return give_up(lock);
        }
        tell_waiting(lock, &told);
        for (bool is_free = false; !is_free;) {
            is_free = await(lock);
            if (time_left(lock) == 0) {
                return give_up(lock);
            }
            raftclient_set_timeout(client, time_left(lock));
            if (!is_free) { /* Nodes of an earlier version know no watch of a query. */
                poll(NULL, 0, KEEPER_LOOK_MS);
                is_free = lease_is_free(&lock->lease, client);
            }
        }
    }
    if (end == LEASE_NO_LOCK) {
        fprintf(stderr,
                "raftctl: the key %s is not a lock: it has the value %.300s and never expires; choose another name\n",
                lock->lease.key, lock->lease.other);
        return CTL_UNAVAILABLE;
    }
    int code = end == LEASE_HELD ? CTL_DONE : ctl_judge(answer);
    if (code == CTL_FAILED && strcmp(answer->code, "invalid_command") == 0) {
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
    int code = acquire(&lock);
    if (code == CTL_DONE) {
        raftclient_destroy(ctl->client); /* The command inherits no connection. */
        ctl->client = NULL;
        code = keeper_run(ctl, &lock.lease, lock.until_ms);
    }
    lease_discard(&lock.lease);
    return code;
}
