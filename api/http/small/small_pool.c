#include "api/http/small/small_pool.h"

#include "server/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    USUAL_WRITES = 2,    /* Runs that a short response takes: one for its header, and one for its body. */
    STATE_CLOSE_WAIT = 8 /* TCP_CLOSE_WAIT, whose header conflicts with linux/tcp.h. */
};

/* The state of one descriptor. */
struct socket_state {
    void *connection;  /* NULL: the descriptor is not in the pool. */
    uint64_t requests; /* Bytes of all requests whose header the daemon has parsed; UINT64_MAX: unknown. */
    uint8_t writes;    /* Consecutive runs in which the daemon could write, up to USUAL_WRITES. */
    bool readable;
    bool writable;
    bool ended;    /* The client has closed its side. No further event reports that. */
    bool small;    /* The last peek found exactly one small request. */
    bool active;   /* The connection has had a request since the last search for idle ones. */
    bool detached; /* The descriptor stands for `closed_socket`. */
};

struct small_pool {
    struct MHD_Daemon *daemon;
    struct small_pool_owner owner;
    int closed_socket; /* Never connected, so every read from it fails. */
    size_t count;
    int end;            /* All descriptors of the pool are below this. */
    bool ready;         /* Some connection can read or write now. */
    fd_set wants_read;  /* As of the daemon's last run. */
    fd_set wants_write; /* As of the daemon's last run. */
    uint64_t idle_check_ms;
    struct socket_state sockets[FD_SETSIZE];
};

struct small_pool *small_pool_create(struct MHD_Daemon *daemon, const struct small_pool_owner *owner) {
    int closed_socket = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (closed_socket < 0) {
        return NULL;
    }
    struct small_pool *pool = memory_zalloc(sizeof *pool);
    pool->daemon = daemon;
    pool->owner = *owner;
    pool->closed_socket = closed_socket;
    return pool;
}

void small_pool_destroy(struct small_pool *pool) {
    if (pool != NULL) {
        close(pool->closed_socket);
        free(pool);
    }
}

/* -- Sockets -- */

/* Returns the bytes of data that the socket has received in all, or -1 on an error. */
static int64_t count_received(int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return -1;
    }
    return (int64_t)info.tcpi_bytes_received - (info.tcpi_state == STATE_CLOSE_WAIT ? 1 : 0); /* FIN counts as a byte. */
}

/* Returns the bytes that have been read from the socket in all, or a negative number on an error. */
static int64_t count_read(int descriptor) {
    int64_t before;
    int64_t received = count_received(descriptor);
    int unread;
    do { /* It ends when the socket's buffer is full, at the latest. */
        before = received;
        if (ioctl(descriptor, FIONREAD, &unread) != 0) {
            return -1;
        }
        received = count_received(descriptor);
    } while (received != before);
    return received - unread;
}

static ssize_t peek_request(int descriptor, char out_bytes[SMALL_REQUEST_BYTES + 1]) {
    return recv(descriptor, out_bytes, SMALL_REQUEST_BYTES + 1, MSG_PEEK | MSG_DONTWAIT);
}

/* Adds the socket to the epoll set, or makes the set report its present state again. */
static bool watch_socket(const struct small_pool *pool, int descriptor, int operation) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                                .data.ptr = pool->sockets[descriptor].connection};
    return epoll_ctl(pool->owner.events, operation, descriptor, &event) == 0;
}

/* -- Connections -- */

bool small_pool_accepts(int descriptor) {
    char bytes[SMALL_REQUEST_BYTES + 1];
    ssize_t size = descriptor < FD_SETSIZE ? peek_request(descriptor, bytes) : 0;
    /* A connection can only move if the system counts its bytes. */
    return size > 0 && small_request_matches(bytes, (size_t)size) && count_received(descriptor) == size;
}

bool small_pool_add(struct small_pool *pool, int descriptor, void *connection) {
    pool->sockets[descriptor] =
        (struct socket_state){.connection = connection, .readable = true, .writable = true, .active = true};
    pool->count++;
    pool->end = descriptor < pool->end ? pool->end : descriptor + 1;
    pool->ready = true;
    FD_SET(descriptor, &pool->wants_read);
    return watch_socket(pool, descriptor, EPOLL_CTL_ADD);
}

void small_pool_remove(struct small_pool *pool, int descriptor) {
    pool->sockets[descriptor] = (struct socket_state){0};
    pool->count--;
    while (pool->end > 0 && pool->sockets[pool->end - 1].connection == NULL) {
        pool->end--;
    }
}

static bool is_ready(const struct small_pool *pool, int descriptor) {
    const struct socket_state *state = &pool->sockets[descriptor];
    return (state->readable && FD_ISSET(descriptor, &pool->wants_read)) ||
           (state->writable && FD_ISSET(descriptor, &pool->wants_write));
}

void small_pool_notify(struct small_pool *pool, int descriptor, uint32_t events) {
    struct socket_state *state = &pool->sockets[descriptor];
    state->ended = state->ended || (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    state->readable = state->readable || state->ended || (events & EPOLLIN) != 0;
    state->writable = state->writable || (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0;
    pool->ready = pool->ready || is_ready(pool, descriptor);
}

void small_pool_count_request(struct small_pool *pool, int descriptor, uint64_t size) {
    struct socket_state *state = &pool->sockets[descriptor];
    state->requests = size < UINT64_MAX - state->requests ? state->requests + size : UINT64_MAX;
    state->active = true;
    if (state->small) { /* Not earlier: libmicrohttpd 1.0 skips the rest of a run when a connection leaves its list. */
        state->readable = state->ended;
        state->small = false;
    }
}

/* Takes the socket away from the daemon. libmicrohttpd cannot release a socket without shutting it down, so its descriptor
 * is made to stand for another one, which it closes after the next read. */
static void detach_socket(struct small_pool *pool, int descriptor) {
    (void)epoll_ctl(pool->owner.events, EPOLL_CTL_DEL, descriptor, NULL);
    (void)dup3(pool->closed_socket, descriptor, O_CLOEXEC); /* Replacing an open descriptor needs no resources. */
    pool->sockets[descriptor].detached = pool->sockets[descriptor].readable = true;
}

/* Hands the socket to one of the owner's callbacks. Closes it if no descriptor is available. */
static void release_socket(struct small_pool *pool, int descriptor, small_pool_callback callback) {
    int copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
    detach_socket(pool, descriptor);
    if (copy >= 0) {
        callback(pool->owner.context, pool->sockets[descriptor].connection, copy);
    }
}

/* Handles the next bytes of a connection, if they are not one small request. */
static void handle_other_request(struct small_pool *pool, int descriptor, const char *bytes, size_t size) {
    uint64_t requests = pool->sockets[descriptor].requests;
    int64_t read = count_read(descriptor);
    if (read < 0 || (uint64_t)read < requests) { /* The daemon is reading a body. */
        return;
    }
    const char *end = memmem(bytes, size, "\n\r\n", 3);
    size_t buffered = (size_t)((uint64_t)read - requests);
    if (buffered == 0) {
        release_socket(pool, descriptor, pool->owner.on_moved);
    } else if (buffered + (end != NULL ? (size_t)(end - bytes) : size) > SMALL_REQUEST_BYTES) {
        release_socket(pool, descriptor, pool->owner.on_cut);
    }
}

/* Peeks at the unread bytes of a connection. Returns true if the daemon shall read from its descriptor. */
static bool prepare_read(struct small_pool *pool, int descriptor) {
    struct socket_state *state = &pool->sockets[descriptor];
    char bytes[SMALL_REQUEST_BYTES + 1];
    ssize_t size = state->detached ? 0 : peek_request(descriptor, bytes);
    state->readable = size >= 0 || errno != EAGAIN;
    state->small = size > 0 && small_request_matches(bytes, (size_t)size);
    if (size > 0 && !state->small) {
        handle_other_request(pool, descriptor, bytes, (size_t)size);
    }
    return state->readable;
}

static void move_idle_connections(struct small_pool *pool) {
    for (int descriptor = 0; descriptor < pool->end; descriptor++) {
        struct socket_state *state = &pool->sockets[descriptor];
        if (state->connection != NULL && !state->active && !state->detached && !state->ended &&
            FD_ISSET(descriptor, &pool->wants_read) && state->requests == (uint64_t)count_read(descriptor)) {
            release_socket(pool, descriptor, pool->owner.on_moved);
        }
        state->active = false;
    }
}

/* -- Runs -- */

bool small_pool_is_empty(const struct small_pool *pool) {
    return pool->count == 0;
}

bool small_pool_is_ready(const struct small_pool *pool) {
    return pool->ready;
}

/* Fetches what the daemon waits for. It does not report a full socket, so one that takes more runs than usual is polled. */
static void update_interests(struct small_pool *pool) {
    fd_set errors;
    FD_ZERO(&pool->wants_read);
    FD_ZERO(&pool->wants_write);
    FD_ZERO(&errors);
    (void)MHD_get_fdset(pool->daemon, &pool->wants_read, &pool->wants_write, &errors, NULL);
    pool->ready = false;
    for (int descriptor = 0; descriptor < pool->end; descriptor++) {
        struct socket_state *state = &pool->sockets[descriptor];
        if (!FD_ISSET(descriptor, &pool->wants_write)) {
            state->writes = 0;
        } else if (state->writable && state->writes < USUAL_WRITES) {
            state->writes++;
        } else if (state->writable) {
            state->writable = !watch_socket(pool, descriptor, EPOLL_CTL_MOD);
        }
        pool->ready = pool->ready || is_ready(pool, descriptor);
    }
}

void small_pool_run(struct small_pool *pool, uint64_t now_ms) {
    if (now_ms >= pool->idle_check_ms) {
        pool->idle_check_ms = now_ms + SMALL_POOL_IDLE_MS;
        move_idle_connections(pool);
    }
    fd_set reads;
    fd_set writes;
    fd_set errors;
    FD_ZERO(&reads);
    FD_ZERO(&writes);
    FD_ZERO(&errors);
    for (int descriptor = 0; descriptor < pool->end; descriptor++) {
        const struct socket_state *state = &pool->sockets[descriptor];
        if (state->readable && FD_ISSET(descriptor, &pool->wants_read) && prepare_read(pool, descriptor)) {
            FD_SET(descriptor, &reads);
        }
        if (state->writable) {
            FD_SET(descriptor, &writes);
        }
    }
    (void)MHD_run_from_select(pool->daemon, &reads, &writes, &errors);
    update_interests(pool);
}
