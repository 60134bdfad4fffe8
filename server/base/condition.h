/* Condition variables whose pthread_cond_timedwait uses CLOCK_MONOTONIC, as now_and does. */
#ifndef RAFTD_CONDITION_H
#define RAFTD_CONDITION_H

#include <pthread.h>
#include <time.h>

static inline void condition_init(pthread_cond_t *condition) {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

#endif
