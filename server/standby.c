#include "server/standby.h"

#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/plain_locale.h"

#include <pthread.h>
#include <stdlib.h>

struct standby {
    struct standby_loop loop;
    pthread_t thread;
    pthread_mutex_t mutex; /* Guards the members below. */
    pthread_cond_t changed;
    uint64_t calls;   /* The number of calls that have begun. */
    bool is_in_call;  /* The loop's thread is in the newest call. */
    bool is_urgent;   /* The standby takes over without waiting for the call to become long. */
    bool is_running;  /* The standby has taken over during this call, and not yet handed back. */
    bool is_sleeping; /* The standby waits without a timeout, so that an idle node does not wake up. */
    bool is_stopping;
};

/* Runs turns until the call ends. The caller holds the mutex. */
static void take_over(struct standby *standby) {
    const uint64_t begun_us = now_us(CLOCK_MONOTONIC);
    standby->is_running = true;
    while (standby->is_in_call) {
        pthread_mutex_unlock(&standby->mutex);
        standby->loop.turn(standby->loop.context, (now_us(CLOCK_MONOTONIC) - begun_us) / 1000);
        pthread_mutex_lock(&standby->mutex);
    }
    standby->is_running = false;
    pthread_cond_broadcast(&standby->changed);
}

/* Waits for one tick, or for an urgent call. The caller holds the mutex. */
static void await_tick(struct standby *standby) {
    const uint64_t end_us = now_us(CLOCK_MONOTONIC) + (UINT64_C(1000) * STANDBY_TICK_MS);
    const struct timespec end = {.tv_sec = (time_t)(end_us / 1000000), .tv_nsec = (long)(end_us % 1000000 * 1000)};
    while (!standby->is_urgent && pthread_cond_timedwait(&standby->changed, &standby->mutex, &end) == 0) {
    }
}

static void *watch_calls(void *context) {
    struct standby *standby = context;
    plain_locale();
    pthread_mutex_lock(&standby->mutex);
    while (!standby->is_stopping) {
        const uint64_t calls = standby->calls;
        await_tick(standby);
        if (standby->is_urgent || (standby->calls == calls && standby->is_in_call)) {
            take_over(standby);
        } else if (standby->calls == calls && !standby->is_stopping) {
            standby->is_sleeping = true;
            pthread_cond_wait(&standby->changed, &standby->mutex);
            standby->is_sleeping = false;
        }
    }
    pthread_mutex_unlock(&standby->mutex);
    return NULL;
}

struct standby *standby_create(const struct standby_loop *loop) {
    struct standby *standby = memory_alloc(sizeof *standby);
    *standby = (struct standby){.loop = *loop, .mutex = PTHREAD_MUTEX_INITIALIZER};
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&standby->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    if (pthread_create(&standby->thread, NULL, watch_calls, standby) != 0) {
        free(standby);
        return NULL;
    }
    return standby;
}

void standby_attach(struct standby *standby, const struct standby_loop *loop) {
    standby->loop = *loop;
}

void standby_destroy(struct standby *standby) {
    if (standby == NULL) {
        return;
    }
    pthread_mutex_lock(&standby->mutex);
    standby->is_stopping = true;
    pthread_cond_broadcast(&standby->changed);
    pthread_mutex_unlock(&standby->mutex);
    pthread_join(standby->thread, NULL);
    free(standby);
}

void standby_begin_call(struct standby *standby, bool is_urgent) {
    pthread_mutex_lock(&standby->mutex);
    standby->calls++;
    standby->is_in_call = true;
    standby->is_urgent = is_urgent;
    if (standby->is_sleeping || is_urgent) {
        pthread_cond_broadcast(&standby->changed);
    }
    pthread_mutex_unlock(&standby->mutex);
}

bool standby_end_call(struct standby *standby) {
    pthread_mutex_lock(&standby->mutex);
    const bool has_run = standby->is_running;
    standby->is_in_call = standby->is_urgent = false;
    if (has_run) {
        standby->loop.wake(standby->loop.context);
        pthread_cond_broadcast(&standby->changed);
    }
    while (standby->is_running) {
        pthread_cond_wait(&standby->changed, &standby->mutex);
    }
    pthread_mutex_unlock(&standby->mutex);
    return has_run;
}
