/* Preloaded into raftd by tests: the time of day is TEST_AHEAD_SECONDS later than the host's. */
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
    int (*real)(clockid_t, struct timespec *);
    *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
    const int error = real(clock, now);
    const char *seconds = getenv("TEST_AHEAD_SECONDS");
    if (error == 0 && clock == CLOCK_REALTIME && seconds != NULL) {
        now->tv_sec += strtol(seconds, NULL, 10);
    }
    return error;
}

/* A service's program inherits the library, and Node.js reads the time this way. */
int gettimeofday(struct timeval *now, void *zone) {
    struct timespec precise = {0};
    (void)zone;
    const int error = clock_gettime(CLOCK_REALTIME, &precise);
    *now = (struct timeval){.tv_sec = precise.tv_sec, .tv_usec = precise.tv_nsec / 1000};
    return error;
}
