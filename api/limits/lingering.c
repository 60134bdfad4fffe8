#include "api/limits/lingering.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

/* Others wait while these are heard: who has more to say is heard again in a later turn, after those who were not. */
enum { PIECE_BYTES = 64 * 1024, PIECES_AT_ONCE = 4, ONES_AT_ONCE = 8 };

uint64_t lingering_descriptors(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 4 * LINGERING_KEPT;
    }
    return limit.rlim_cur > 2 * LINGERING_KEPT ? limit.rlim_cur - LINGERING_KEPT : limit.rlim_cur / 2;
}

size_t lingering_most(void) {
    return (size_t)MIN(lingering_descriptors() / 4, LINGERING_MAX);
}

bool lingering_open(struct lingering *lingering) {
    *lingering = (struct lingering){.most = lingering_most()};
    lingering->events = epoll_create1(EPOLL_CLOEXEC);
    return lingering->events >= 0;
}

static void end(struct lingering *lingering, struct lingering_one *one) {
    size_t index = 0;
    while (lingering->list[index] != one) {
        index++;
    }
    lingering->count--;
    for (; index < lingering->count; index++) {
        lingering->list[index] = lingering->list[index + 1];
    }
    /* Closing takes it out of the epoll set only when nobody else has the socket open. */
    (void)epoll_ctl(lingering->events, EPOLL_CTL_DEL, one->descriptor, NULL);
    close(one->descriptor);
    free(one);
}

void lingering_close(struct lingering *lingering) {
    while (lingering->count > 0) {
        end(lingering, lingering->list[0]);
    }
    close(lingering->events);
}

void lingering_add(struct lingering *lingering, int descriptor, uint64_t now_ms) {
    shutdown(descriptor, SHUT_WR);
    int own = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
    if (own < 0) {
        return; /* Without a descriptor to spare its client may miss the reason. */
    }
    if (lingering->count > 0 && lingering->count >= lingering->most) {
        end(lingering, lingering->list[0]);
    }
    struct lingering_one *one = memory_zalloc(sizeof *one);
    *one = (struct lingering_one){.descriptor = own, .begun_ms = now_ms, .heard_ms = now_ms};
    lingering->list[lingering->count++] = one;
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = one};
    if (epoll_ctl(lingering->events, EPOLL_CTL_ADD, own, &event) != 0) {
        end(lingering, one);
    }
}

/* False: it has closed, or said more than anybody is to hear. */
static bool hear(struct lingering_one *one, uint64_t now_ms) {
    char piece[PIECE_BYTES];
    for (int i = 0; i < PIECES_AT_ONCE; i++) {
        /* MSG_TRUNC: TCP drops them without copying. */
        ssize_t size = recv(one->descriptor, piece, sizeof piece, MSG_DONTWAIT | MSG_TRUNC);
        if (size <= 0) {
            return size < 0 && (errno == EAGAIN || errno == EINTR);
        }
        one->heard_ms = now_ms;
        one->bytes += (uint64_t)size;
        if (one->bytes > LINGERING_BYTES_MAX) {
            return false;
        }
    }
    return true;
}

void lingering_hear(struct lingering *lingering, uint64_t now_ms) {
    if (lingering->count == 0) {
        return;
    }
    struct epoll_event events[ONES_AT_ONCE];
    int count = epoll_wait(lingering->events, events, ONES_AT_ONCE, 0);
    for (int i = 0; i < count; i++) {
        struct lingering_one *one = events[i].data.ptr;
        if (!hear(one, now_ms)) {
            end(lingering, one);
        }
    }
}

uint64_t lingering_sweep(struct lingering *lingering, uint64_t now_ms) {
    uint64_t next = UINT64_MAX;
    for (size_t i = lingering->count; i-- > 0;) {
        struct lingering_one *one = lingering->list[i];
        uint64_t due = MIN(one->heard_ms + LINGERING_QUIET_MS, one->begun_ms + LINGERING_MS);
        if (due <= now_ms) {
            end(lingering, one);
        } else if (due < next) {
            next = due;
        }
    }
    return next;
}
