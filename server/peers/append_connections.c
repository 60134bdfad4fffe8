#include "server/peers/append_connections.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "server/base/url.h"
#include "server/peers/response_head.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>

enum {
    CONNECTIONS_PER_NODE = 8,                /* One for each AppendEntries with entries that may be in flight. */
    IDLE_MS_MAX = 30000,                     /* Below the peer's idle timeout, CONNECTIONS_PEER_IDLE_MS. */
    RETRY_MS = 1000,                         /* After a failed attempt, since a handshake takes both nodes milliseconds. */
    READ_BYTES_MIN = 2048,                   /* Minimum free buffer space for each read. */
    PARTS_MAX = 512,                         /* Parts of a request in one system call. */
    HEAD_SIZE = 1024 + PEERS_URL_SIZE + 4096 /* Size of a request's head, including a token. */
};

struct append_connection {
    struct append_connection *next;
    char origin[MEMBERS_URL_SIZE]; /* scheme://host:port */
    size_t origin_size;
    struct url url;            /* The parts of `origin`. */
    uint64_t to;               /* The node for which the server's certificate was checked. */
    struct peer_socket socket; /* Owned. */
    uint64_t expires_ms;
    bool blocks; /* It is closed, and no more connections to its node are wanted until `due_ms`. */
    bool busy;
    bool ready;      /* The socket is readable, writable or broken. */
    uint64_t due_ms; /* If busy, when the request times out; if idle, when the connection is closed. */

    struct peers_post post; /* The request in flight, if busy; owned. */
    char head[HEAD_SIZE];
    size_t head_size;
    size_t sent;    /* Bytes of head and body sent so far. */
    char *response; /* Owned; reused for the next response. */
    size_t response_size;
    size_t response_capacity;
};

static uint64_t clock_ms(void) {
    return now_us(CLOCK_MONOTONIC) / 1000;
}

static bool leads_to(const struct append_connection *connection, uint64_t to, const char *url) {
    const size_t size = connection->origin_size;
    return connection->to == to && strncmp(connection->origin, url, size) == 0 && url[size] == '/';
}

static bool is_available(const struct append_connection *connection, uint64_t now_ms) {
    return !connection->busy && connection->socket.descriptor >= 0 && now_ms < connection->due_ms;
}

static void set_idle(struct append_connection *connection, uint64_t now_ms) {
    connection->busy = false;
    connection->due_ms = MIN(now_ms + IDLE_MS_MAX, connection->expires_ms);
}

/* -- Opening and closing -- */

static void close_connection(struct append_connection *connection) {
    peer_socket_close(&connection->socket);
    connection->busy = false;
    connection->blocks = false;
    connection->due_ms = 0;
}

static void block_node(struct append_connection *connection, uint64_t until_ms) {
    connection->blocks = true;
    connection->due_ms = until_ms;
}

static void free_connection(struct append_connection *connection) {
    if (connection->busy) {
        message_body_clear(&connection->post.body);
    }
    close_connection(connection);
    free(connection->response);
    free(connection);
}

void append_connections_clear(struct append_connections *connections) {
    while (connections->first != NULL) {
        struct append_connection *connection = connections->first;
        connections->first = connection->next;
        free_connection(connection);
    }
    connections->count = 0;
}

/* Frees the connections that are closed, have expired or have been idle for too long. */
static void drop_unused(struct append_connections *connections, uint64_t now_ms) {
    for (struct append_connection **at = &connections->first; *at != NULL;) {
        struct append_connection *connection = *at;
        if (!connection->busy && connection->due_ms <= now_ms) {
            *at = connection->next;
            connections->count--;
            free_connection(connection);
        } else {
            at = &connection->next;
        }
    }
}

bool append_connections_wanted(const struct append_connections *connections, const char *url, uint64_t to) {
    size_t count = 0;
    for (const struct append_connection *connection = connections->first; connection != NULL;
         connection = connection->next) {
        if (leads_to(connection, to, url)) {
            count += connection->blocks ? CONNECTIONS_PER_NODE : 1;
        }
    }
    return count < CONNECTIONS_PER_NODE;
}

void append_connections_add(struct append_connections *connections, const char *url, uint64_t to, struct peer_socket socket,
                            uint64_t expires_ms) {
    size_t size = (size_t)(url_split_string(url).rest.data - url);
    assert(size < MEMBERS_URL_SIZE);
    struct append_connection *connection = memory_zalloc(sizeof *connection);
    memcpy(connection->origin, url, size);
    connection->origin_size = size;
    connection->url = url_split(connection->origin, size);
    connection->to = to;
    connection->socket = socket;
    connection->expires_ms = expires_ms;
    if (socket.descriptor >= 0) {
        set_idle(connection, clock_ms());
    } else {
        block_node(connection, clock_ms() + RETRY_MS);
    }
    connection->next = connections->first;
    connections->first = connection;
    connections->count++;
}

void append_connections_close_host(struct append_connections *connections, const char *host) {
    for (struct append_connection *connection = connections->first; connection != NULL; connection = connection->next) {
        char own_host[MEMBERS_URL_SIZE];
        (void)url_copy_host(connection->url.host, own_host, sizeof own_host); /* The whole origin would fit. */
        if (strcmp(own_host, host) != 0) {
            continue;
        }
        if (connection->busy) {
            shutdown(connection->socket.descriptor, SHUT_RDWR);
        } else {
            close_connection(connection);
        }
    }
}

/* -- Sending -- */

static bool has_unsent(const struct append_connection *connection) {
    return connection->sent < connection->head_size + message_body_size(&connection->post.body);
}

/* Sends as much of the remaining request as the socket accepts. Returns false if the connection is broken. */
static bool send_rest(struct append_connection *connection) {
    while (has_unsent(connection)) {
        size_t head_left = connection->sent < connection->head_size ? connection->head_size - connection->sent : 0;
        size_t body_sent = connection->sent > connection->head_size ? connection->sent - connection->head_size : 0;
        struct iovec parts[PARTS_MAX];
        parts[0] = (struct iovec){connection->head + connection->head_size - head_left, head_left};
        size_t count = 1 + message_body_list_parts(&connection->post.body, body_sent, parts + 1, PARTS_MAX - 1);
        ssize_t sent = peer_socket_send(&connection->socket, parts, count);
        if (sent <= 0) {
            return sent == 0;
        }
        connection->sent += (size_t)sent;
    }
    return true;
}

bool append_connections_send(struct append_connections *connections, const struct peers_post *post, const char *token) {
    uint64_t now_ms = clock_ms();
    struct append_connection *connection = connections->first;
    while (connection != NULL && !(is_available(connection, now_ms) && leads_to(connection, post->to, post->url))) {
        connection = connection->next;
    }
    if (connection == NULL) {
        return false;
    }
    int head_size =
        snprintf(connection->head, sizeof connection->head,
                 "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n%s%s%s\r\n",
                 post->url + connection->origin_size, connection->url.authority.data, message_body_size(&post->body),
                 token != NULL ? "Authorization: Bearer " : "", token != NULL ? token : "", token != NULL ? "\r\n" : "");
    if (head_size < 0 || (size_t)head_size >= sizeof connection->head) {
        return false;
    }
    connection->head_size = (size_t)head_size;
    connection->post = *post;
    connection->busy = true;
    connection->due_ms = now_ms + post->timeout_ms;
    connection->sent = 0;
    connection->response_size = 0;
    connection->ready = !send_rest(connection); /* run_connection handles the failure. */
    return true;
}

/* -- Receiving -- */

enum receive_result { RECEIVE_PARTIAL, RECEIVE_COMPLETE, RECEIVE_CLOSED, RECEIVE_UNSUPPORTED };

static enum receive_result receive_response(struct append_connection *connection, size_t response_bytes_max,
                                            struct response_head *out_head) {
    for (;;) {
        connection->response = memory_grow(connection->response, &connection->response_capacity,
                                           connection->response_size + READ_BYTES_MIN, 1);
        size_t space = connection->response_capacity - connection->response_size;
        ssize_t got = peer_socket_receive(&connection->socket, connection->response + connection->response_size, space);
        if (got <= 0) {
            return got == 0 ? RECEIVE_PARTIAL : RECEIVE_CLOSED;
        }
        connection->response_size += (size_t)got;
        enum response_head_state state = response_head_parse(connection->response, connection->response_size, out_head);
        size_t total = state == RESPONSE_HEAD_COMPLETE ? out_head->size + out_head->body_size : 0;
        if (state == RESPONSE_HEAD_OTHER ||
            (total > 0 && (out_head->body_size > response_bytes_max || connection->response_size > total))) {
            return RECEIVE_UNSUPPORTED;
        }
        if (total > 0 && connection->response_size == total) {
            return RECEIVE_COMPLETE;
        }
    }
}

static void run_connection(const struct append_connections *connections, struct append_connection *connection,
                           uint64_t now_ms, const struct append_connections_callbacks *callbacks) {
    struct response_head head;
    enum receive_result result = RECEIVE_PARTIAL;
    if (connection->ready || connection->due_ms <= now_ms) { /* After a long turn, the response may be waiting unread. */
        connection->ready = false;
        result =
            send_rest(connection) ? receive_response(connection, connections->response_bytes_max, &head) : RECEIVE_CLOSED;
    }
    struct peers_post post = connection->post;
    if (result == RECEIVE_COMPLETE) {
        char *response = memory_copy(connection->response + head.size, head.body_size);
        set_idle(connection, now_ms);
        if (head.closes || has_unsent(connection)) {
            close_connection(connection);
        }
        callbacks->on_response(callbacks->context, &post, head.status, response, head.body_size);
        message_body_clear(&post.body);
    } else if (result != RECEIVE_PARTIAL) {
        close_connection(connection);
        if (result == RECEIVE_UNSUPPORTED) { /* A proxy or the like responds there. */
            block_node(connection, UINT64_MAX);
        }
        callbacks->on_broken(callbacks->context, &post);
    } else if (connection->due_ms <= now_ms) {
        close_connection(connection);
        callbacks->on_timeout(callbacks->context, &post);
        message_body_clear(&post.body);
    }
}

void append_connections_run(struct append_connections *connections, const struct append_connections_callbacks *callbacks) {
    if (connections->first == NULL) {
        return;
    }
    uint64_t now_ms = clock_ms();
    for (struct append_connection *connection = connections->first; connection != NULL; connection = connection->next) {
        if (connection->busy) {
            run_connection(connections, connection, now_ms, callbacks);
        }
    }
    drop_unused(connections, now_ms);
}

/* -- Waiting -- */

unsigned append_connections_prepare(const struct append_connections *connections, struct curl_waitfd *out_waits,
                                    int *timeout_ms) {
    unsigned count = 0;
    uint64_t now_ms = connections->first != NULL ? clock_ms() : 0;
    for (const struct append_connection *connection = connections->first; connection != NULL;
         connection = connection->next) {
        uint64_t left = connection->due_ms > now_ms ? connection->due_ms - now_ms : 0;
        if (left < (uint64_t)*timeout_ms) {
            *timeout_ms = (int)left;
        }
        if (connection->ready) { /* The connection broke during a send. */
            *timeout_ms = 0;
        }
        bool sends = connection->busy && has_unsent(connection);
        out_waits[count++] = (struct curl_waitfd){.fd = connection->busy ? connection->socket.descriptor : -1,
                                                  .events = (short)(CURL_WAIT_POLLIN | (sends ? CURL_WAIT_POLLOUT : 0))};
    }
    return count;
}

void append_connections_mark_ready(struct append_connections *connections, const struct curl_waitfd *waits) {
    for (struct append_connection *connection = connections->first; connection != NULL; connection = connection->next) {
        connection->ready = connection->ready || waits->revents != 0;
        waits++;
    }
}
