#include "api/raftctl/lock_holder.h"

#include "api/raftctl/process/background.h"
#include "api/raftctl/process/child.h"
#include "api/raftctl/process/descendants.h"

#include "server/base/fatal_message.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define TOKEN_VARIABLE "RAFTCTL_LOCK_TOKEN"

enum {
    RENEW_RETRY_MS = 50,   /* Delay after a failed renewal. */
    KILL_TIMEOUT_MS = 5000 /* Time from SIGTERM to SIGKILL while the lock is still held. */
};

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
        if (poll(&stop_pipe, 1, (int)(wait_ms < LOCK_HOLDER_POLL_MS ? wait_ms : LOCK_HOLDER_POLL_MS)) != 0) {
            break;
        }
        if (wait_ms > 0) {
            continue;
        }
        const struct raftclient_answer *response;
        raftclient_set_timeout(holder->renewer, (uint32_t)(until_ms - now_ms));
        enum lease_result outcome = lease_renew(holder->lease, holder->renewer, &response);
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

static void terminate_child(const struct child *child) {
    child_signal(child, SIGTERM);
    child_signal(child, SIGCONT); /* A stopped process would not handle SIGTERM. */
}

/* Continues a stopped command that no shell can continue, because it would hold the lock forever. Without this process its
 * group would be orphaned: the kernel would have ignored Ctrl-Z, or sent SIGHUP when the shell ended. */
static void continue_if_orphaned(const struct background *background, const struct child *child, bool had_shell) {
    if (child->stopped_by == 0 || (!had_shell && child->stopped_by == SIGSTOP) ||
        descendants_have_shell(background->group)) {
        return;
    }
    if (had_shell || child->stopped_by != SIGTSTP) {
        kill(-background->group, SIGHUP);
    }
    kill(-background->group, SIGCONT);
}

/* Supervises the command until no process is left that needs the lock. Returns true if the lock was held throughout. */
static bool supervise_command(const struct lock_holder *holder, const struct background *background, struct child *child) {
    const uint64_t grace_ms = holder->lease->ttl_ms / 5;
    uint64_t kill_ms = UINT64_MAX; /* When to send SIGKILL. Set when SIGTERM is sent. */
    bool held = true, had_shell = descendants_have_shell(background->group);
    while (child_is_running(child)) {
        uint64_t now_ms = lease_now_ms(), until_ms = atomic_load(&holder->until_ms);
        if (held && now_ms + grace_ms >= until_ms) {
            held = false;
            terminate_child(child);
            kill_ms = until_ms > now_ms ? until_ms : now_ms + (until_ms == 0 ? grace_ms : 0);
        } else if (kill_ms == UINT64_MAX && (child->ended || background_is_orphaned(background))) {
            terminate_child(child);
            kill_ms = now_ms + KILL_TIMEOUT_MS;
        }
        if (now_ms >= kill_ms) {
            child_signal(child, SIGKILL);
        }
        uint64_t next_ms = kill_ms == UINT64_MAX ? until_ms - grace_ms : kill_ms;
        child_wait(child,
                   next_ms > now_ms && next_ms - now_ms < LOCK_HOLDER_POLL_MS ? next_ms - now_ms : LOCK_HOLDER_POLL_MS);
        continue_if_orphaned(background, child, had_shell);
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

int lock_holder_run(struct ctl *ctl, const struct lease *lease, uint64_t until_ms) {
    struct lock_holder holder = {.ctl = ctl, .lease = lease};
    char token[sizeof "18446744073709551615"];
    atomic_init(&holder.until_ms, until_ms);
    snprintf(token, sizeof token, "%" PRIu64, lease->token);
    setenv(TOKEN_VARIABLE, token, 1);
    return background_run(run_command, &holder, CTL_UNKNOWN);
}
