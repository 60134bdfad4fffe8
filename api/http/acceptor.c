#include "api/http/acceptor.h"

#include "api/http/connections.h"

#include "server/base/list.h"
#include "server/base/memory.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    ACCEPTED_AT_ONCE = 64, /* Others wait meanwhile. */
    EVENTS_AT_ONCE = 64,
    PAUSE_MS = 100 /* When the system has no descriptor, or there is no room. */
};

struct waiting {
    struct door_guest guest;
    uint64_t until_ms;
    struct waiting *previous;
    struct waiting *next;
};

struct door {
    struct door_options options;
    int events;               /* Our epoll descriptor; -1: closed. */
    uint64_t paused_until_ms; /* Nobody is accepted before; 0: the listening descriptor is in the set. */
    size_t count;
    struct waiting *first; /* Who came first. */
    struct waiting *last;
};

static bool listen_again(struct door *door) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = NULL};
    return epoll_ctl(door->events, EPOLL_CTL_ADD, door->options.listening, &event) == 0;
}

struct door *door_open(const struct door_options *options) {
    struct door *door = memory_zalloc(sizeof *door);
    door->options = *options;
    door->events = epoll_create1(EPOLL_CLOEXEC);
    if (door->events < 0 || !listen_again(door)) {
        if (door->events >= 0) {
            close(door->events);
        }
        close(options->listening);
        free(door);
        return NULL;
    }
    return door;
}

static void forget(struct door *door, struct waiting *waiting) {
    QUEUE_UNLINK(door->first, door->last, waiting);
    door->count--;
    free(waiting);
}

static void turn_away(struct door *door, struct waiting *waiting) {
    close(waiting->guest.descriptor);
    forget(door, waiting);
}

static void turn_away_first(struct door *door) {
    if (door->first != NULL) {
        turn_away(door, door->first);
    }
}

static void pause_listening(struct door *door, uint64_t now_ms) {
    if (door->paused_until_ms == 0) {
        (void)epoll_ctl(door->events, EPOLL_CTL_DEL, door->options.listening, NULL);
    }
    door->paused_until_ms = now_ms + PAUSE_MS;
}

/* What the guest has said, left where it is. False: it is gone. */
static bool look(const struct door_guest *guest, enum greeting *out_greeting) {
    char bytes[GREETING_BYTES_MAX];
    ssize_t size = recv(guest->descriptor, bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    if (size <= 0) {
        *out_greeting = GREETING_CUT;
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    }
    *out_greeting = greeting_read(bytes, (size_t)size);
    return true;
}

/* Edge-triggered: each time more has come, and not all the time because what was looked at is still there. */
static void let_wait(struct door *door, const struct door_guest *guest, uint64_t now_ms) {
    struct waiting *waiting = memory_zalloc(sizeof *waiting);
    *waiting = (struct waiting){.guest = *guest, .until_ms = now_ms + CONNECTIONS_HEAD_MS};
    QUEUE_APPEND(door->first, door->last, waiting);
    door->count++;
    struct epoll_event event = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = waiting};
    if (epoll_ctl(door->events, EPOLL_CTL_ADD, guest->descriptor, &event) != 0) {
        turn_away(door, waiting);
    } else if (door->count > door->options.waiting_max) {
        turn_away_first(door);
    }
}

static void receive(struct door *door, const struct door_guest *guest, uint64_t now_ms) {
    enum greeting greeting = GREETING_CUT;
    if (door->options.looks && !look(guest, &greeting)) {
        close(guest->descriptor);
    } else if (door->options.looks && greeting == GREETING_CUT) {
        let_wait(door, guest, now_ms);
    } else {
        door->options.take(door->options.context, guest, greeting);
    }
}

/* Whoever has said too little makes room for others. */
static bool accept_one(struct door *door, struct door_guest *out_guest, uint64_t now_ms) {
    bool has_room = door->options.has_room(door->options.context);
    if (!has_room && door->first == NULL) {
        pause_listening(door, now_ms);
        return false;
    }
    out_guest->address_size = sizeof out_guest->address;
    out_guest->descriptor = accept4(door->options.listening, (struct sockaddr *)&out_guest->address,
                                    &out_guest->address_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (out_guest->descriptor < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
        pause_listening(door, now_ms);
    }
    if (out_guest->descriptor >= 0 && !has_room) {
        turn_away_first(door);
    }
    return out_guest->descriptor >= 0;
}

static void accept_some(struct door *door, uint64_t now_ms) {
    struct door_guest guest = {0};
    for (int i = 0; i < ACCEPTED_AT_ONCE && accept_one(door, &guest, now_ms); i++) {
        receive(door, &guest, now_ms);
    }
}

/* More has come from one that waits, or its end. */
static void hear(struct door *door, struct waiting *waiting, bool ended) {
    enum greeting greeting;
    if (!look(&waiting->guest, &greeting) || (greeting == GREETING_CUT && ended)) {
        turn_away(door, waiting);
        return;
    }
    if (greeting == GREETING_CUT) {
        return;
    }
    struct door_guest guest = waiting->guest;
    (void)epoll_ctl(door->events, EPOLL_CTL_DEL, guest.descriptor, NULL);
    forget(door, waiting);
    door->options.take(door->options.context, &guest, greeting);
}

void door_run(struct door *door, uint64_t now_ms) {
    if (door->events < 0) {
        return;
    }
    while (door->first != NULL && door->first->until_ms <= now_ms) {
        turn_away(door, door->first);
    }
    if (door->paused_until_ms != 0 && now_ms >= door->paused_until_ms) {
        door->paused_until_ms = listen_again(door) ? 0 : now_ms + PAUSE_MS;
    }
    struct epoll_event events[EVENTS_AT_ONCE];
    int count = epoll_wait(door->events, events, EVENTS_AT_ONCE, 0);
    bool knocks = false;
    for (int i = 0; i < count; i++) {
        struct waiting *waiting = events[i].data.ptr;
        if (waiting != NULL) {
            hear(door, waiting, (events[i].events & EPOLLRDHUP) != 0);
        }
        knocks = knocks || waiting == NULL;
    }
    if (knocks) { /* Last: it may turn away one that is in the list above. */
        accept_some(door, now_ms);
    }
}

int door_descriptor(const struct door *door) {
    return door->events;
}

uint64_t door_timeout_ms(const struct door *door, uint64_t now_ms) {
    uint64_t due_ms = door->first != NULL ? door->first->until_ms : UINT64_MAX;
    if (door->paused_until_ms != 0 && door->paused_until_ms < due_ms) {
        due_ms = door->paused_until_ms;
    }
    return due_ms == UINT64_MAX ? UINT64_MAX : due_ms > now_ms ? due_ms - now_ms : 0;
}

void door_hide(const struct door *door) {
    /* The system looks for a listener that may hear the caller's network device. There is none of this number. Where
     * Linux is older than 5.7 this takes a permission, and then callers come in until the door is closed. */
    const int no_device = INT_MAX;
    (void)setsockopt(door->options.listening, SOL_SOCKET, SO_BINDTOIFINDEX, &no_device, sizeof no_device);
}

void door_close(struct door *door, uint64_t now_ms) {
    if (door->events < 0) {
        return;
    }
    /* Whom the system has let in already is served, too: closing would cut them off in the middle of their request. */
    struct door_guest guest = {0};
    while (accept_one(door, &guest, now_ms)) {
        receive(door, &guest, now_ms);
    }
    while (door->first != NULL) {
        struct waiting *waiting = door->first;
        guest = waiting->guest;
        forget(door, waiting);
        door->options.take(door->options.context, &guest, GREETING_CUT);
    }
    shutdown(door->options.listening, SHUT_RDWR); /* A child of the program that embeds us may have it open as well. */
    close(door->options.listening);
    close(door->events);
    door->events = -1;
    door->paused_until_ms = 0;
}

void door_destroy(struct door *door) {
    if (door != NULL) {
        assert(door->events < 0);
        free(door);
    }
}

size_t door_waiting(const struct door *door) {
    return door->count;
}
