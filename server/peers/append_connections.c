#include "server/peers/append_connections.h"

#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/peers/response_head.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    CONNECTIONS_EACH = 8,                    /* To one node: as many AppendEntries as are under way at most. */
    IDLE_MS_MAX = 30000,                     /* A peer closes a connection that was idle for a minute. */
    ANSWER_ROOM = 2048,                      /* Read at least so much at a time. */
    HEAD_SIZE = 1024 + PEERS_URL_SIZE + 4096 /* Of a request, with a token. */
};

struct append_connection {
    struct append_connection *next;
    char site[MEMBERS_URL_SIZE]; /* http://host:port */
    int descriptor;              /* Owned. -1: it is over, or (foreign) there shall be none to that site. */
    bool foreign;                /* Answers there are not as nodes write them: a proxy stands between. */
    bool busy;
    bool ready;      /* Something has come, or may leave. */
    uint64_t due_ms; /* When the answer is late; when free: when it is no longer used. */

    struct peers_post post; /* Of a busy one; owned. */
    char head[HEAD_SIZE];
    size_t head_size;
    size_t sent;  /* Of head and body. */
    char *answer; /* Owned; kept for the next one. */
    size_t answer_size;
    size_t answer_capacity;
};

static uint64_t clock_ms(void) {
    return now_us(CLOCK_MONOTONIC) / 1000;
}

/* Of http://host:port/path?query: what stands before the path. */
static size_t site_size(const char *url) {
    return 7 + strcspn(url + 7, "/");
}

static bool is_to(const struct append_connection *connection, const char *url, size_t size) {
    return strncmp(connection->site, url, size) == 0 && connection->site[size] == '\0';
}

/* -- Life -- */

static void end(struct append_connection *connection) {
    if (connection->descriptor >= 0) {
        close(connection->descriptor);
        connection->descriptor = -1;
    }
    connection->busy = false;
}

static void destroy(struct append_connection *connection) {
    if (connection->busy) {
        buffer_release(connection->post.body);
    }
    end(connection);
    free(connection->answer);
    free(connection);
}

void append_connections_clear(struct append_connections *connections) {
    while (connections->first != NULL) {
        struct append_connection *connection = connections->first;
        connections->first = connection->next;
        destroy(connection);
    }
    connections->count = 0;
}

/* Those that are over, and those that were free for long. */
static void drop_ended(struct append_connections *connections, uint64_t now_ms) {
    for (struct append_connection **at = &connections->first; *at != NULL;) {
        struct append_connection *connection = *at;
        if (!connection->foreign && !connection->busy && (connection->descriptor < 0 || connection->due_ms <= now_ms)) {
            *at = connection->next;
            connections->count--;
            destroy(connection);
        } else {
            at = &connection->next;
        }
    }
}

bool append_connections_wanted(const struct append_connections *connections, const char *url) {
    size_t size = site_size(url);
    size_t count = 0;
    for (const struct append_connection *connection = connections->first; connection != NULL;
         connection = connection->next) {
        if (is_to(connection, url, size)) {
            count += connection->foreign ? CONNECTIONS_EACH : 1;
        }
    }
    return count < CONNECTIONS_EACH;
}

void append_connections_add(struct append_connections *connections, const char *url, int descriptor) {
    size_t size = site_size(url);
    assert(size < MEMBERS_URL_SIZE && descriptor >= 0);
    struct append_connection *connection = memory_zalloc(sizeof *connection);
    memcpy(connection->site, url, size);
    connection->descriptor = descriptor;
    connection->due_ms = clock_ms() + IDLE_MS_MAX;
    connection->next = connections->first;
    connections->first = connection;
    connections->count++;
}

/* -- Sending -- */

/* What the socket takes of the rest. False: the connection is broken. */
static bool send_rest(struct append_connection *connection) {
    size_t whole = connection->head_size + connection->post.body->size;
    while (connection->sent < whole) {
        size_t head_left = connection->sent < connection->head_size ? connection->head_size - connection->sent : 0;
        size_t body_sent = connection->sent > connection->head_size ? connection->sent - connection->head_size : 0;
        struct iovec parts[] = {{connection->head + connection->head_size - head_left, head_left},
                                {connection->post.body->data + body_sent, connection->post.body->size - body_sent}};
        const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
        ssize_t sent = sendmsg(connection->descriptor, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0) {
            return errno == EAGAIN || errno == EINTR;
        }
        connection->sent += (size_t)sent;
    }
    return true;
}

bool append_connections_send(struct append_connections *connections, const struct peers_post *post, const char *token) {
    size_t size = site_size(post->url);
    struct append_connection *connection = connections->first;
    while (connection != NULL && (connection->busy || connection->descriptor < 0 || !is_to(connection, post->url, size))) {
        connection = connection->next;
    }
    if (connection == NULL) {
        return false;
    }
    int head_size =
        snprintf(connection->head, sizeof connection->head,
                 "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n%s%s%s\r\n",
                 post->url + size, connection->site + 7, post->body->size, token != NULL ? "Authorization: Bearer " : "",
                 token != NULL ? token : "", token != NULL ? "\r\n" : "");
    if (head_size < 0 || (size_t)head_size >= sizeof connection->head) {
        return false;
    }
    connection->head_size = (size_t)head_size;
    connection->post = *post;
    connection->busy = true;
    connection->due_ms = clock_ms() + post->timeout_ms;
    connection->sent = 0;
    connection->answer_size = 0;
    connection->ready = !send_rest(connection); /* What is broken is found when it is read. */
    return true;
}

/* -- Receiving -- */

enum heard { HEARD_PART, HEARD_ANSWER, HEARD_END, HEARD_FOREIGN };

static enum heard receive(struct append_connection *connection, size_t answer_bytes_max, struct answer_head *out_head) {
    for (;;) {
        connection->answer =
            memory_grow(connection->answer, &connection->answer_capacity, connection->answer_size + ANSWER_ROOM, 1);
        size_t room = connection->answer_capacity - connection->answer_size;
        ssize_t got = recv(connection->descriptor, connection->answer + connection->answer_size, room, MSG_DONTWAIT);
        if (got <= 0) {
            return got < 0 && (errno == EAGAIN || errno == EINTR) ? HEARD_PART : HEARD_END;
        }
        connection->answer_size += (size_t)got;
        enum answer_head_state state = answer_head_read(connection->answer, connection->answer_size, out_head);
        size_t whole = state == ANSWER_HEAD_WHOLE ? out_head->size + out_head->body_size : 0;
        if (state == ANSWER_HEAD_OTHER ||
            (whole > 0 && (out_head->body_size > answer_bytes_max || connection->answer_size > whole))) {
            return HEARD_FOREIGN;
        }
        if (whole > 0 && connection->answer_size == whole) {
            return HEARD_ANSWER;
        }
        if ((size_t)got < room) {
            return HEARD_PART;
        }
    }
}

static void run_connection(const struct append_connections *connections, struct append_connection *connection,
                           uint64_t now_ms, const struct append_connections_ends *ends) {
    struct answer_head head;
    enum heard heard = HEARD_PART;
    if (connection->ready || connection->due_ms <= now_ms) { /* After a long turn it may lie here unread. */
        connection->ready = false;
        heard = send_rest(connection) ? receive(connection, connections->answer_bytes_max, &head) : HEARD_END;
    }
    const struct peers_post post = connection->post;
    if (heard == HEARD_ANSWER) {
        char *answer = memory_copy(connection->answer + head.size, head.body_size);
        connection->busy = false;
        connection->due_ms = now_ms + IDLE_MS_MAX;
        if (head.closes || connection->sent < connection->head_size + post.body->size) {
            end(connection);
        }
        ends->answered(ends->context, &post, head.status, answer, head.body_size);
        buffer_release(post.body);
    } else if (heard != HEARD_PART) {
        connection->foreign = heard == HEARD_FOREIGN;
        end(connection);
        ends->broke(ends->context, &post);
    } else if (connection->due_ms <= now_ms) {
        end(connection);
        ends->timed_out(ends->context, &post);
        buffer_release(post.body);
    }
}

void append_connections_run(struct append_connections *connections, const struct append_connections_ends *ends) {
    if (connections->first == NULL) {
        return;
    }
    uint64_t now_ms = clock_ms();
    for (struct append_connection *connection = connections->first; connection != NULL; connection = connection->next) {
        if (connection->busy) {
            run_connection(connections, connection, now_ms, ends);
        }
    }
    drop_ended(connections, now_ms);
}

/* -- Waiting -- */

unsigned append_connections_prepare(const struct append_connections *connections, struct curl_waitfd *out_waits,
                                    int *timeout_ms) {
    unsigned count = 0;
    uint64_t now_ms = connections->first != NULL ? clock_ms() : 0;
    for (const struct append_connection *connection = connections->first; connection != NULL;
         connection = connection->next) {
        uint64_t left = connection->due_ms > now_ms ? connection->due_ms - now_ms : 0;
        if (!connection->foreign && left < (uint64_t)*timeout_ms) {
            *timeout_ms = (int)left;
        }
        if (connection->ready) { /* Broken while it was sent. */
            *timeout_ms = 0;
        }
        bool sends = connection->busy && connection->sent < connection->head_size + connection->post.body->size;
        out_waits[count++] = (struct curl_waitfd){.fd = connection->busy ? connection->descriptor : -1,
                                                  .events = (short)(CURL_WAIT_POLLIN | (sends ? CURL_WAIT_POLLOUT : 0))};
    }
    return count;
}

void append_connections_waited(struct append_connections *connections, const struct curl_waitfd *waits) {
    for (struct append_connection *connection = connections->first; connection != NULL; connection = connection->next) {
        connection->ready = connection->ready || waits->revents != 0;
        waits++;
    }
}
