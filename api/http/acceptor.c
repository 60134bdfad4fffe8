/* Accepts connections, detects their protocols, and paces their TLS handshakes. */
#include "api/http/acceptor.h"

#include "api/http/connections.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "server/base/text.h"
#include "storage/file.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    ACCEPTED_AT_ONCE = 64,  /* Limits one run, because other work is waiting. */
    QUEUED_AT_ONCE = 256,   /* Replaces it while handshakes wait: queueing is cheap, and a peer may be next. */
    HANDSHAKES_AT_ONCE = 4, /* Limits one run if signatures are cheap. */
    BURST_US = 2000,        /* Limits one run if they are expensive: see admit_handshakes. */
    PEER_HOSTS_MAX = 2 * RAFT_MEMBERS_MAX,
    PAUSE_MS = 100 /* Pause in accepting when descriptors, memory or connection slots run out. */
};

/* -- Protocol detection -- */

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

enum { RECORD_HANDSHAKE = 22, CLIENT_HELLO = 1, RANDOM_BYTES = 32, EXTENSION_ALPN = 16 };

/* The unread input. After a read beyond its end, it stays empty and `truncated`. */
struct cursor {
    const unsigned char *at;
    size_t left;
    bool truncated;
};

static const unsigned char *take_bytes(struct cursor *cursor, size_t size) {
    if (cursor->truncated || size > cursor->left) {
        cursor->truncated = true;
        cursor->left = 0;
        return NULL;
    }
    const unsigned char *begin = cursor->at;
    cursor->at += size;
    cursor->left -= size;
    return begin;
}

/* Reads a big-endian number of `bytes` bytes. Returns 0 if the input is truncated. */
static size_t take_number(struct cursor *cursor, size_t bytes) {
    const unsigned char *at = take_bytes(cursor, bytes);
    size_t number = 0;
    for (size_t i = 0; at != NULL && i < bytes; i++) {
        number = number << 8 | at[i];
    }
    return number;
}

/* Reads a length of `bytes` bytes, and returns a cursor over the data of that length that follows. */
static struct cursor take_vector(struct cursor *cursor, size_t bytes) {
    size_t size = take_number(cursor, bytes);
    const unsigned char *at = take_bytes(cursor, size);
    return (struct cursor){at, at != NULL ? size : 0, cursor->truncated};
}

static enum protocol read_alpn(struct cursor extension) {
    struct cursor names = take_vector(&extension, 2);
    bool http2 = false;
    bool http1 = false;
    while (names.left > 0) {
        struct cursor name = take_vector(&names, 1);
        const bool had_http2 = http2;
        http2 = http2 || text_equals((const char *)name.at, name.left, "h2");
        http1 = http1 || text_equals((const char *)name.at, name.left, "http/1.1");
        if (http1 && http2) {
            return had_http2 ? PROTOCOL_TLS_HTTP2_FIRST : PROTOCOL_TLS_HTTP1_FIRST;
        }
    }
    return http2 ? PROTOCOL_TLS_HTTP2 : PROTOCOL_TLS;
}

static enum protocol read_client_hello(struct cursor hello) {
    take_bytes(&hello, 2 + RANDOM_BYTES); /* Version and random. */
    take_vector(&hello, 1);               /* Session ID. */
    take_vector(&hello, 2);               /* Cipher suites. */
    take_vector(&hello, 1);               /* Compression methods. */
    struct cursor extensions = take_vector(&hello, 2);
    while (extensions.left > 0) {
        size_t type = take_number(&extensions, 2);
        struct cursor extension = take_vector(&extensions, 2);
        if (type == EXTENSION_ALPN) {
            return read_alpn(extension);
        }
    }
    return PROTOCOL_TLS;
}

/* Reassembles the ClientHello, which may span several TLS records, and returns its protocol. */
static enum protocol read_records(struct cursor records) {
    unsigned char message[PROTOCOL_DETECT_BYTES_MAX];
    size_t size = 0;
    while (records.left > 0) {
        size_t type = take_number(&records, 1);
        take_bytes(&records, 2); /* The record version is irrelevant. */
        size_t length = take_number(&records, 2);
        if (records.truncated) {
            break;
        }
        if (type != RECORD_HANDSHAKE || length == 0) {
            return PROTOCOL_TLS;
        }
        size_t available = MIN(length, records.left);
        memcpy(message + size, take_bytes(&records, available), available);
        size += available;
        if (size > 0 && message[0] != CLIENT_HELLO) {
            return PROTOCOL_TLS;
        }
        struct cursor whole = {message, size, false};
        take_bytes(&whole, 1);
        struct cursor hello = take_vector(&whole, 3);
        if (!hello.truncated) {
            return read_client_hello(hello);
        }
    }
    return PROTOCOL_UNDECIDED;
}

enum protocol protocol_detect(const char *bytes, size_t size) {
    if (size == 0) {
        return PROTOCOL_UNDECIDED;
    }
    if (bytes[0] == RECORD_HANDSHAKE) {
        size_t examined = MIN(size, PROTOCOL_DETECT_BYTES_MAX);
        enum protocol protocol = read_records((struct cursor){(const unsigned char *)bytes, examined, false});
        return protocol == PROTOCOL_UNDECIDED && size >= PROTOCOL_DETECT_BYTES_MAX ? PROTOCOL_TLS : protocol;
    }
    const size_t whole = sizeof preface - 1;
    if (memcmp(bytes, preface, MIN(size, whole)) != 0) {
        return PROTOCOL_HTTP;
    }
    return size < whole ? PROTOCOL_UNDECIDED : PROTOCOL_HTTP2;
}

/* -- Connections -- */

struct pending {
    struct accepted_connection accepted;
    enum protocol protocol;
    uint64_t until_ms; /* Deadline for the detection. */
    struct pending *previous;
    struct pending *next;
};

struct acceptor {
    struct acceptor_options options;
    int events;               /* The acceptor's epoll descriptor; -1: closed. */
    uint64_t paused_until_ms; /* End of the pause; 0: the listening sockets are in the epoll set. */
    size_t rounds;            /* Calls of accept_some. */
    size_t count;
    struct pending *first; /* Connections whose protocol is not known yet, oldest first. */
    struct pending *last;
    struct pending *first_hello; /* Connections that wait for their handshake: those of peers, and then oldest first. */
    struct pending *last_hello;
    size_t hello_count;
    bool from_end;              /* The next handshake comes from the end of the queue. */
    uint64_t reserved_until_us; /* End of the time that is reserved for admitted handshakes, by CLOCK_BOOTTIME. */
    struct in6_addr peer_hosts[PEER_HOSTS_MAX]; /* A ring of the latest hosts from which peers have connected. */
    size_t peer_hosts_added;
};

static bool resume_listening(struct acceptor *acceptor) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = NULL};
    for (size_t i = 0; i < acceptor->options.listening_count; i++) {
        if (epoll_ctl(acceptor->events, EPOLL_CTL_ADD, acceptor->options.listening[i], &event) != 0 && errno != EEXIST) {
            return false;
        }
    }
    return true;
}

static void close_listening(const struct acceptor_options *options) {
    for (size_t i = 0; i < options->listening_count; i++) {
        shutdown(options->listening[i], SHUT_RDWR); /* A child of the embedding program may share the socket. */
        close(options->listening[i]);
    }
}

struct acceptor *acceptor_open(const struct acceptor_options *options) {
    struct acceptor *acceptor = memory_zalloc(sizeof *acceptor);
    acceptor->options = *options;
    acceptor->events = epoll_create1(EPOLL_CLOEXEC);
    if (acceptor->events < 0 || !resume_listening(acceptor)) {
        file_close(acceptor->events);
        close_listening(options);
        free(acceptor);
        return NULL;
    }
    return acceptor;
}

static void remove_pending(struct acceptor *acceptor, struct pending *pending) {
    QUEUE_UNLINK(acceptor->first, acceptor->last, pending);
    acceptor->count--;
    free(pending);
}

static void close_pending(struct acceptor *acceptor, struct pending *pending) {
    close(pending->accepted.descriptor);
    remove_pending(acceptor, pending);
}

static void report_limit(const struct acceptor *acceptor, enum limit limit) {
    if (acceptor->options.on_limit != NULL) {
        acceptor->options.on_limit(acceptor->options.context, limit);
    }
}

static void close_oldest_pending(struct acceptor *acceptor) {
    if (acceptor->first != NULL) {
        report_limit(acceptor, LIMIT_IDLE_CONNECTIONS);
        close_pending(acceptor, acceptor->first);
    }
}

static void pause_listening(struct acceptor *acceptor, enum limit limit, uint64_t now_ms) {
    report_limit(acceptor, limit);
    for (size_t i = 0; i < acceptor->options.listening_count; i++) {
        (void)epoll_ctl(acceptor->events, EPOLL_CTL_DEL, acceptor->options.listening[i], NULL);
    }
    acceptor->paused_until_ms = now_ms + PAUSE_MS;
}

/* -- The queue of handshakes -- */

/* Returns the address without its port, and IPv4 mapped to IPv6. */
static struct in6_addr extract_host(const struct sockaddr_storage *address) {
    if (address->ss_family == AF_INET6) {
        return ((const struct sockaddr_in6 *)address)->sin6_addr;
    }
    return (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), ((const struct sockaddr_in *)address)->sin_addr.s_addr}};
}

static bool is_peer_host(const struct acceptor *acceptor, const struct sockaddr_storage *address) {
    const struct in6_addr host = extract_host(address);
    for (size_t i = 0; i < PEER_HOSTS_MAX; i++) {
        if (IN6_ARE_ADDR_EQUAL(&acceptor->peer_hosts[i], &host)) {
            return true;
        }
    }
    return false;
}

void acceptor_add_peer(struct acceptor *acceptor, int descriptor) {
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    if (getpeername(descriptor, (struct sockaddr *)&address, &size) == 0 && !is_peer_host(acceptor, &address)) {
        acceptor->peer_hosts[acceptor->peer_hosts_added++ % PEER_HOSTS_MAX] = extract_host(&address);
    }
}

/* Removes a connection from the queue, and returns a copy. */
static struct pending take_hello(struct acceptor *acceptor, struct pending *hello) {
    QUEUE_UNLINK(acceptor->first_hello, acceptor->last_hello, hello);
    acceptor->hello_count--;
    const struct pending copy = *hello;
    free(hello);
    return copy;
}

/* Hands the connection over, or queues it if it needs a handshake. The queue replaces the kernel's backlog, in which a peer
 * could not overtake clients. */
static void hand_over(struct acceptor *acceptor, const struct accepted_connection *accepted, enum protocol protocol) {
    const struct listener *listener = &acceptor->options.listeners[accepted->listener];
    if (!listener->tls || protocol == PROTOCOL_HTTP || protocol == PROTOCOL_HTTP2) {
        acceptor->options.on_connection(acceptor->options.context, accepted, protocol);
        return;
    }
    struct pending *hello = memory_copy(&(struct pending){.accepted = *accepted, .protocol = protocol}, sizeof *hello);
    if (acceptor->first_hello != NULL && (listener->kind == LISTENER_PEER || is_peer_host(acceptor, &accepted->address))) {
        LIST_PUSH(acceptor->first_hello, hello);
    } else {
        QUEUE_APPEND(acceptor->first_hello, acceptor->last_hello, hello);
    }
    acceptor->hello_count++;
}

/* Returns true if the listener's new connections must stay in the kernel's backlog. A peer port has twice the limit. */
static bool is_queue_full(const struct acceptor *acceptor, size_t index) {
    const struct listener *listener = &acceptor->options.listeners[index];
    return listener->tls &&
           acceptor->hello_count / (listener->kind == LISTENER_PEER ? 2 : 1) >= acceptor->options.hellos_max;
}

/* Hands over one run's share of the queue, from both ends in turn. So a probe, or a peer from an unknown host, does not
 * wait for a crowd that came before it.
 *
 * The time is reserved in advance, because the key may be used only a round trip later: after a HelloRetryRequest, or in
 * the RSA key exchange of TLS 1.2. */
static void admit_handshakes(struct acceptor *acceptor) {
    const struct acceptor_options *options = &acceptor->options;
    const uint64_t begin_us = now_us(CLOCK_BOOTTIME);
    uint64_t until_us = MAX(acceptor->reserved_until_us, begin_us);
    for (int i = 0; i < HANDSHAKES_AT_ONCE && acceptor->first_hello != NULL && until_us < begin_us + BURST_US; i++) {
        struct pending hello = take_hello(acceptor, acceptor->from_end ? acceptor->last_hello : acceptor->first_hello);
        acceptor->from_end = !acceptor->from_end;
        if (poll(&(struct pollfd){.fd = hello.accepted.descriptor, .events = POLLRDHUP}, 1, 0) > 0) {
            close(hello.accepted.descriptor); /* The client has given up. */
        } else {
            until_us += options->signature_us(options->context, &options->listeners[hello.accepted.listener]);
            options->on_connection(options->context, &hello.accepted, hello.protocol);
        }
    }
    acceptor->reserved_until_us = until_us;
}

/* -- Accepting -- */

/* Detects the protocol from the received bytes without consuming them. Returns false if the connection is closed. */
static bool peek_protocol(const struct accepted_connection *accepted, enum protocol *out_protocol) {
    char bytes[PROTOCOL_DETECT_BYTES_MAX];
    ssize_t size = recv(accepted->descriptor, bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    if (size <= 0) {
        *out_protocol = PROTOCOL_UNDECIDED;
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    }
    *out_protocol = protocol_detect(bytes, (size_t)size);
    return true;
}

/* Hands a pending connection over if its protocol is known by now. Closes it if the client has left, or if `ended` is set:
 * it can send no more. Returns false if the connection stays pending. */
static bool resolve_pending(struct acceptor *acceptor, struct pending *pending, bool ended) {
    enum protocol protocol;
    if (!peek_protocol(&pending->accepted, &protocol) || (protocol == PROTOCOL_UNDECIDED && ended)) {
        close_pending(acceptor, pending);
        return true;
    }
    if (protocol == PROTOCOL_UNDECIDED) {
        return false;
    }
    struct accepted_connection accepted = pending->accepted;
    (void)epoll_ctl(acceptor->events, EPOLL_CTL_DEL, accepted.descriptor, NULL);
    remove_pending(acceptor, pending);
    hand_over(acceptor, &accepted, protocol);
    return true;
}

/* Returns true if the oldest pending connection was not idle, and has left the queue. */
static bool resolve_oldest_pending(struct acceptor *acceptor) {
    return acceptor->first != NULL && resolve_pending(acceptor, acceptor->first, false);
}

/* Queues a connection until more bytes arrive. Uses edge-triggered epoll, because the peeked bytes stay in the socket and
 * keep it readable. */
static void add_pending(struct acceptor *acceptor, const struct accepted_connection *accepted, uint64_t now_ms) {
    struct pending *pending = memory_zalloc(sizeof *pending);
    *pending = (struct pending){.accepted = *accepted, .until_ms = now_ms + CONNECTIONS_HEAD_MS};
    QUEUE_APPEND(acceptor->first, acceptor->last, pending);
    acceptor->count++;
    struct epoll_event event = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = pending};
    if (epoll_ctl(acceptor->events, EPOLL_CTL_ADD, accepted->descriptor, &event) != 0) {
        close_pending(acceptor, pending);
    } else if (acceptor->count > acceptor->options.pending_max && !resolve_oldest_pending(acceptor)) {
        close_oldest_pending(acceptor);
    }
}

static void dispatch_connection(struct acceptor *acceptor, const struct accepted_connection *accepted, uint64_t now_ms) {
    enum protocol protocol = PROTOCOL_UNDECIDED;
    if (!peek_protocol(accepted, &protocol)) {
        close(accepted->descriptor);
    } else if (protocol == PROTOCOL_UNDECIDED) {
        add_pending(acceptor, accepted, now_ms);
    } else {
        hand_over(acceptor, accepted, protocol);
    }
}

/* Turns off Nagle's algorithm. GnuTLS sends its part of a handshake in several writes, and the certificate would wait a
 * round trip for the acknowledgement of the first. A Unix socket rejects the option, and needs none. */
static void set_no_delay(int descriptor) {
    const int on = 1;
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/* Accepts one connection from the socket `out_accepted->listener`. Without capacity, closes the oldest pending connection
 * for it, or pauses if there is none or the queue of handshakes is the cause. Returns false if no connection was accepted.
 */
static bool accept_one(struct acceptor *acceptor, struct accepted_connection *out_accepted, uint64_t now_ms) {
    if (is_queue_full(acceptor, out_accepted->listener)) {
        return false;
    }
    bool has_capacity = acceptor->options.has_capacity(acceptor->options.context);
    if (!has_capacity && acceptor->count <= acceptor->hello_count) {
        pause_listening(acceptor, LIMIT_FILE_DESCRIPTORS, now_ms);
        return false;
    }
    if (!has_capacity && resolve_oldest_pending(acceptor)) {
        return false;
    }
    out_accepted->address_size = sizeof out_accepted->address;
    out_accepted->descriptor =
        accept4(acceptor->options.listening[out_accepted->listener], (struct sockaddr *)&out_accepted->address,
                &out_accepted->address_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (out_accepted->descriptor < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
        pause_listening(acceptor, LIMIT_FILE_DESCRIPTORS, now_ms);
    }
    if (out_accepted->descriptor >= 0 && !has_capacity) {
        close_oldest_pending(acceptor);
    }
    return out_accepted->descriptor >= 0;
}

/* Accepts up to `limit` connections from each socket. The sockets take turns at being first, so that a flood on one cannot
 * take all capacity from the others. */
static void accept_some(struct acceptor *acceptor, size_t limit, uint64_t now_ms) {
    size_t count = acceptor->options.listening_count;
    size_t first = acceptor->rounds++;
    for (size_t i = 0; i < count; i++) {
        struct accepted_connection accepted = {.listener = (first + i) % count};
        for (size_t taken = 0; taken < limit && accept_one(acceptor, &accepted, now_ms); taken++) {
            set_no_delay(accepted.descriptor);
            dispatch_connection(acceptor, &accepted, now_ms);
        }
    }
}

void acceptor_run(struct acceptor *acceptor, uint64_t now_ms) {
    if (acceptor->events < 0) {
        return;
    }
    while (acceptor->first != NULL && acceptor->first->until_ms <= now_ms) {
        char byte;
        if (recv(acceptor->first->accepted.descriptor, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0) { /* Else it is only idle. */
            report_limit(acceptor, LIMIT_HEADER_TIME);
        }
        close_pending(acceptor, acceptor->first);
    }
    if (acceptor->paused_until_ms != 0 && now_ms >= acceptor->paused_until_ms) {
        acceptor->paused_until_ms = resume_listening(acceptor) ? 0 : now_ms + PAUSE_MS;
    }
    const int limit = acceptor->first_hello != NULL ? QUEUED_AT_ONCE : ACCEPTED_AT_ONCE;
    struct epoll_event events[QUEUED_AT_ONCE];
    int count = epoll_wait(acceptor->events, events, limit, 0);
    bool can_accept = false;
    for (int i = 0; i < count; i++) {
        struct pending *pending = events[i].data.ptr;
        if (pending != NULL) {
            (void)resolve_pending(acceptor, pending, (events[i].events & EPOLLRDHUP) != 0);
        }
        can_accept = can_accept || pending == NULL;
    }
    if (can_accept) { /* Last, because it may free a connection that `events` points to. */
        const size_t affordable = acceptor->options.count_affordable(acceptor->options.context, (size_t)limit);
        accept_some(acceptor, affordable > 0 ? affordable : 1, now_ms); /* Peers and probes must still get in. */
        if (affordable == 0) {
            pause_listening(acceptor, LIMIT_CONNECTIONS, now_ms);
        }
    }
    admit_handshakes(acceptor);
}

int acceptor_descriptor(const struct acceptor *acceptor) {
    return acceptor->events;
}

uint64_t acceptor_timeout_ms(const struct acceptor *acceptor, uint64_t now_ms) {
    if (acceptor->first_hello != NULL) {
        return acceptor->reserved_until_us < now_us(CLOCK_BOOTTIME) + BURST_US ? 0 : 1;
    }
    uint64_t due_ms = acceptor->first != NULL ? acceptor->first->until_ms : UINT64_MAX;
    if (acceptor->paused_until_ms != 0 && acceptor->paused_until_ms < due_ms) {
        due_ms = acceptor->paused_until_ms;
    }
    return due_ms == UINT64_MAX ? UINT64_MAX : due_ms > now_ms ? due_ms - now_ms : 0;
}

void acceptor_reject_new(const struct acceptor *acceptor) {
    /* Binds the listening socket to a network device that does not exist, so the kernel finds no listener for new
     * connections. Before Linux 5.7 this needs a capability; without it, clients can connect until acceptor_close. */
    const int no_device = INT_MAX;
    for (size_t i = 0; i < acceptor->options.listening_count; i++) {
        (void)setsockopt(acceptor->options.listening[i], SOL_SOCKET, SO_BINDTOIFINDEX, &no_device, sizeof no_device);
    }
}

void acceptor_close(struct acceptor *acceptor, uint64_t now_ms) {
    if (acceptor->events < 0) {
        return;
    }
    /* Serves the connections in the kernel's backlog too: closing the socket would reset them in mid-request. */
    acceptor->options.hellos_max = SIZE_MAX;
    accept_some(acceptor, SIZE_MAX, now_ms);
    while (acceptor->first_hello != NULL) {
        struct pending hello = take_hello(acceptor, acceptor->first_hello);
        acceptor->options.on_connection(acceptor->options.context, &hello.accepted, hello.protocol);
    }
    while (acceptor->first != NULL) {
        struct pending *pending = acceptor->first;
        struct accepted_connection accepted = pending->accepted;
        remove_pending(acceptor, pending);
        acceptor->options.on_connection(acceptor->options.context, &accepted, PROTOCOL_UNDECIDED);
    }
    close_listening(&acceptor->options);
    close(acceptor->events);
    acceptor->events = -1;
    acceptor->paused_until_ms = 0;
}

void acceptor_destroy(struct acceptor *acceptor) {
    if (acceptor != NULL) {
        assert(acceptor->events < 0);
        free(acceptor);
    }
}

bool acceptor_has_backlog(const struct acceptor *acceptor) {
    for (size_t i = 0; i < acceptor->options.listening_count; i++) {
        struct pollfd listening = {.fd = acceptor->options.listening[i], .events = POLLIN};
        if (poll(&listening, 1, 0) == 1 && (listening.revents & POLLIN) != 0) {
            return true;
        }
    }
    return false;
}

size_t acceptor_pending_count(const struct acceptor *acceptor) {
    return acceptor->count + acceptor->hello_count;
}
