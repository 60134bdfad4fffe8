#include "server/common/detached.h"

#include "server/base/condition.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/plain_locale.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

/* Freed by whichever of the two, the thread and the owner, is the last to let go. */
struct detached {
    struct detached_work work;
    pthread_t thread;
    pthread_mutex_t mutex; /* Guards everything below. */
    pthread_cond_t changed;
    bool has_run;
    bool left;
};

static void let_go(struct detached *detached) {
    detached->work.release(detached->work.context);
    pthread_cond_destroy(&detached->changed);
    pthread_mutex_destroy(&detached->mutex);
    free(detached);
}

static void *run(void *context) {
    struct detached *detached = context;
    plain_locale();
    detached->work.run(detached->work.context);
    pthread_mutex_lock(&detached->mutex);
    detached->has_run = true;
    bool left = detached->left;
    if (!left) {
        pthread_cond_signal(&detached->changed);
        if (detached->work.wake != NULL) {
            detached->work.wake(detached->work.wake_context);
        }
    }
    pthread_mutex_unlock(&detached->mutex);
    if (left) {
        let_go(detached);
    }
    return NULL;
}

struct detached *detached_begin(const struct detached_work *work) {
    struct detached *detached = memory_zalloc(sizeof *detached);
    detached->work = *work;
    pthread_mutex_init(&detached->mutex, NULL);
    condition_init(&detached->changed);
    if (pthread_create(&detached->thread, NULL, run, detached) != 0) {
        let_go(detached);
        return NULL;
    }
    return detached;
}

bool detached_wait(struct detached *detached, uint32_t wait_ms) {
    const struct timespec end = now_and(wait_ms);
    pthread_mutex_lock(&detached->mutex);
    /* Even a deadline of now would sleep, for the slack of the timer. */
    while (wait_ms > 0 && !detached->has_run &&
           pthread_cond_timedwait(&detached->changed, &detached->mutex, &end) != ETIMEDOUT) {
    }
    bool has_run = detached->has_run;
    pthread_mutex_unlock(&detached->mutex);
    return has_run;
}

void detached_leave(struct detached *detached) {
    if (detached == NULL) {
        return;
    }
    pthread_t thread = detached->thread;
    pthread_mutex_lock(&detached->mutex);
    bool has_run = detached->has_run;
    detached->left = true;
    pthread_mutex_unlock(&detached->mutex);
    if (has_run) {
        pthread_join(thread, NULL); /* It has nothing left to do. */
        let_go(detached);
    } else {
        pthread_detach(thread);
    }
}
