/* Preloaded into raftd, this makes a node's work independent of timing. The event loop runs one turn for each step that
 * lockstep.py requests, other threads wake only between turns, and the clocks and random numbers are simulated.
 *
 * All system calls that raftd would not make go through syscall(), which counts.py ignores. */
#include <dlfcn.h>
#include <limits.h>
#include <linux/futex.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum { STEP = 's', TICK = 't', INSTRUMENT = 'i', DUMP = 'd' }; /* Requests, on standard input. */
enum { IDLE = '0', RAN = '1' };                                /* Responses, on the same socket. */
enum { BOOT_SECONDS = 1000, EPOCH_SECONDS = 1800000000 };
enum { LOOP_DESCRIPTORS_MIN = 3 }; /* Only the event loop polls so many. */

static _Thread_local bool is_main __attribute__((tls_model("initial-exec")));
static _Atomic int64_t now_ms;
static atomic_int is_in_turn;
static unsigned seed;
static int (*real_poll)(struct pollfd *, nfds_t, int);
static int (*real_wait)(pthread_cond_t *, pthread_mutex_t *);
static int (*real_join)(pthread_t, void **);

__attribute__((constructor)) static void initialize(void) {
    const char *id = getenv("RAFTD_ID");
    seed = id != NULL ? (unsigned)id[0] : 0;
    is_main = true;
    *(void **)&real_poll = dlsym(RTLD_NEXT, "poll");
    *(void **)&real_wait = dlsym(RTLD_NEXT, "pthread_cond_wait");
    *(void **)&real_join = dlsym(RTLD_NEXT, "pthread_join");
}

/* -- Clocks and random numbers -- */

int clock_gettime(clockid_t clock, struct timespec *out) {
    const int64_t start = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? EPOCH_SECONDS : BOOT_SECONDS;
    const int64_t ms = now_ms;
    *out = (struct timespec){.tv_sec = start + (ms / 1000), .tv_nsec = ms % 1000 * 1000000};
    return 0;
}

time_t time(time_t *out) {
    const time_t seconds = EPOCH_SECONDS + (now_ms / 1000);
    if (out != NULL) {
        *out = seconds;
    }
    return seconds;
}

ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    (void)flags;
    for (size_t i = 0; i < length; i++) {
        ((unsigned char *)buffer)[i] = (unsigned char)rand_r(&seed);
    }
    return (ssize_t)length;
}

/* -- Sockets -- */

/* The default may be BBR, which paces packets by the real clock. */
int socket(int domain, int type, int protocol) {
    const int fd = (int)syscall(SYS_socket, domain, type, protocol);
    if (fd >= 0 && domain == AF_INET) {
        syscall(SYS_setsockopt, fd, IPPROTO_TCP, TCP_CONGESTION, "reno", sizeof "reno");
    }
    return fd;
}

/* -- Other threads -- */

static void release_threads(void) {
    if (is_main) {
        is_in_turn = 0;
        syscall(SYS_futex, &is_in_turn, FUTEX_WAKE_PRIVATE, INT_MAX);
    }
}

int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
    release_threads();
    const int result = real_wait(cond, mutex);
    pthread_mutex_unlock(mutex);
    while (is_in_turn) {
        syscall(SYS_futex, &is_in_turn, FUTEX_WAIT_PRIVATE, 1, NULL);
    }
    pthread_mutex_lock(mutex);
    return result;
}

/* Never times out: the kernel would compare the deadline with the real clock. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *abstime) {
    (void)abstime;
    return pthread_cond_wait(cond, mutex);
}

int pthread_join(pthread_t thread, void **result) {
    release_threads();
    return real_join(thread, result);
}

/* -- The event loop -- */

/* Responds to the last request, and serves further ones until the next step. A tick has no response. */
static void await_step(char response) {
    for (char request = 0; request != STEP; response = IDLE) {
        if (request != TICK) {
            syscall(SYS_write, STDIN_FILENO, &response, 1);
        }
        if (syscall(SYS_read, STDIN_FILENO, &request, 1) != 1) {
            _exit(1);
        }
        if (request == TICK) {
            now_ms++;
        } else if (request == INSTRUMENT) {
            CALLGRIND_START_INSTRUMENTATION;
        } else if (request == DUMP) {
            /* Unlike CALLGRIND_DUMP_STATS, this covers all threads. */
            (void)VALGRIND_MONITOR_COMMAND("dump");
        }
    }
}

int poll(struct pollfd *fds, nfds_t nfds, int timeout) {
    if (!is_main || (timeout == 0 && nfds < LOOP_DESCRIPTORS_MIN)) {
        return real_poll(fds, nfds, timeout);
    }
    const int64_t due_ms = timeout < 0 ? INT64_MAX : now_ms + timeout;
    release_threads();
    await_step(RAN);
    while (now_ms < due_ms && syscall(SYS_ppoll, fds, nfds, &(struct timespec){0}, NULL, 0) == 0) {
        await_step(IDLE);
    }
    is_in_turn = 1;
    return real_poll(fds, nfds, 0);
}
