/* Preloaded into raftd by tests to simulate a disk that writes TEST_DISK_RATE bytes per second. Writes to files return
 * immediately, as with a page cache. A sync blocks until the simulated disk has stored all earlier writes. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static uint64_t busy_until_us; /* Time at which all queued bytes are on the disk. */

static uint64_t now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Queues bytes for the disk. Returns the time at which the queue will be empty. */
static uint64_t queue_bytes(uint64_t bytes) {
    const char *rate = getenv("TEST_DISK_RATE");
    pthread_mutex_lock(&mutex);
    uint64_t now = now_us();
    busy_until_us = busy_until_us > now ? busy_until_us : now;
    busy_until_us += rate == NULL ? 0 : bytes * 1000000 / strtoull(rate, NULL, 10);
    uint64_t until = busy_until_us;
    pthread_mutex_unlock(&mutex);
    return until;
}

ssize_t write(int descriptor, const void *bytes, size_t size) {
    ssize_t (*real)(int, const void *, size_t);
    struct stat status;
    *(void **)&real = dlsym(RTLD_NEXT, "write");
    if (fstat(descriptor, &status) == 0 && S_ISREG(status.st_mode)) {
        queue_bytes(size);
    }
    return real(descriptor, bytes, size);
}

static int delay_sync(const char *name, int descriptor) {
    int (*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, name);
    uint64_t until = queue_bytes(0);
    for (uint64_t now = now_us(); now < until; now = now_us()) {
        nanosleep(&(struct timespec){.tv_sec = (time_t)((until - now) / 1000000),
                                     .tv_nsec = (long)((until - now) % 1000000) * 1000},
                  NULL);
    }
    return real(descriptor);
}

int fdatasync(int descriptor) {
    return delay_sync("fdatasync", descriptor);
}

int fsync(int descriptor) {
    return delay_sync("fsync", descriptor);
}
