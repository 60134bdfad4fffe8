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
    RENEW_AGAIN_MS = 50, /* After a renewal that failed. */
    PATIENCE_MS = 5000   /* For what was told to end while the lock is held. */
};

struct keeper {
    struct ctl *ctl;
    const struct lease *lease;
    struct raftclient *renewer; /* A client for the thread alone. */
    pthread_t thread;
    atomic_uint_least64_t until_ms; /* The lock is held until then; 0: it is lost. */
    int ending[2];                  /* A pipe; closed at its second end when nothing more is to be renewed. */
};

static void *renew(void *context) {
    struct keeper *keeper = context;
    const uint32_t ttl_ms = keeper->lease->ttl_ms;
    uint64_t until_ms = atomic_load(&keeper->until_ms), next_ms = until_ms - ttl_ms + ttl_ms / 3;
    struct pollfd ending = {.fd = keeper->ending[0]};
    for (uint64_t now_ms; (now_ms = lease_now_ms()) < until_ms;) {
        uint64_t wait_ms = next_ms > now_ms ? next_ms - now_ms : 0;
        if (poll(&ending, 1, (int)(wait_ms < KEEPER_LOOK_MS ? wait_ms : KEEPER_LOOK_MS)) != 0) {
            break;
        }
        if (wait_ms > 0) {
            continue;
        }
        const struct raftclient_answer *answer;
        raftclient_set_timeout(keeper->renewer, (uint32_t)(until_ms - now_ms));
        enum lease_end end = lease_renew(keeper->lease, keeper->renewer, &answer);
        if (end == LEASE_TAKEN) {
            atomic_store(&keeper->until_ms, 0);
            child_wake();
            break;
        }
        next_ms = now_ms + (end == LEASE_HELD ? ttl_ms / 3 : RENEW_AGAIN_MS);
        if (end == LEASE_HELD) {
            until_ms = now_ms + ttl_ms;
            atomic_store(&keeper->until_ms, until_ms);
        }
    }
    return NULL;
}

static void tell_to_end(const struct child *child) {
    child_signal(child, SIGTERM);
    child_signal(child, SIGCONT); /* One that is stopped would not see it. */
}

/* What nobody can continue would keep the lock for ever: without us the system would not have let Ctrl-Z stop it, or would
 * have ended it together with the shell. */
static void free_stopped(const struct apart *apart, const struct child *child, bool had_shell) {
    if (child->stopped_by == 0 || (!had_shell && child->stopped_by == SIGSTOP) || descendants_have_shell(apart->group)) {
        return;
    }
    if (had_shell || child->stopped_by != SIGTSTP) {
        kill(-apart->group, SIGHUP);
    }
    kill(-apart->group, SIGCONT);
}

/* Until nothing is left that must not run without the lock. True: it was held all the time. */
static bool look_after(const struct keeper *keeper, const struct apart *apart, struct child *child) {
    const uint64_t grace_ms = keeper->lease->ttl_ms / 5;
    uint64_t kill_ms = UINT64_MAX; /* When it was told to end, and had time for it. */
    bool held = true, had_shell = descendants_have_shell(apart->group);
    while (child_lives(child)) {
        uint64_t now_ms = lease_now_ms(), until_ms = atomic_load(&keeper->until_ms);
        if (held && now_ms + grace_ms >= until_ms) {
            held = false;
            tell_to_end(child);
            kill_ms = until_ms > now_ms ? until_ms : now_ms + (until_ms == 0 ? grace_ms : 0);
        } else if (kill_ms == UINT64_MAX && (child->ended || apart_is_alone(apart))) {
            tell_to_end(child);
            kill_ms = now_ms + PATIENCE_MS;
        }
        if (now_ms >= kill_ms) {
            child_signal(child, SIGKILL);
        }
        uint64_t next_ms = kill_ms == UINT64_MAX ? until_ms - grace_ms : kill_ms;
        child_wait(child, next_ms > now_ms && next_ms - now_ms < KEEPER_LOOK_MS ? next_ms - now_ms : KEEPER_LOOK_MS);
        free_stopped(apart, child, had_shell);
    }
    return held;
}

static int keep(void *context, const struct apart *apart) {
    struct keeper *keeper = context;
    struct child child;
    child_start(&child, keeper->ctl->options->program, apart->group, &apart->mask);
    child.companion = apart->front;
    struct raftclient *client = ctl_client(keeper->ctl);
    keeper->renewer = ctl_client(keeper->ctl);
    bool renews = client != NULL && keeper->renewer != NULL && pipe2(keeper->ending, O_CLOEXEC) == 0 &&
                  pthread_create(&keeper->thread, NULL, renew, keeper) == 0;
    bool held = look_after(keeper, apart, &child); /* If nothing is renewed, for as long as it is held. */
    if (!held) {                                   /* Not before: whoever reads this may stand still, as a pager does. */
        fatal_message_print("raftctl: the lock %.300s is lost, so the command was ended\n", keeper->lease->key);
    }
    if (renews) {
        close(keeper->ending[1]);
        raftclient_stop(keeper->renewer);
        pthread_join(keeper->thread, NULL);
    }
    if (held && client != NULL) {
        raftclient_set_timeout(client, keeper->lease->ttl_ms / 3); /* Else it ends by itself. */
        lease_release(keeper->lease, client);
    }
    raftclient_destroy(client);
    raftclient_destroy(keeper->renewer);
    return held ? child.status : CHILD_EXITED(CTL_UNKNOWN);
}

int keeper_run(struct ctl *ctl, const struct lease *lease, uint64_t until_ms) {
    struct keeper keeper = {.ctl = ctl, .lease = lease};
    char token[sizeof "18446744073709551615"];
    atomic_init(&keeper.until_ms, until_ms);
    snprintf(token, sizeof token, "%" PRIu64, lease->token);
    setenv(TOKEN_VARIABLE, token, 1);
    return apart_run(keep, &keeper, CTL_UNKNOWN);
}
