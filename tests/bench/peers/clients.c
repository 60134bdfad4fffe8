#include "tests/bench/peers/node.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    REQUEST_MAX = 1 << 20,
    HEAD_MAX = 512,              /* Maximum size of a response head. */
    LINE_BYTES = 96 + VALUE_MAX, /* Maximum size of the response to one command. */
    BACKLOG = 1024,
};

/* One connection, with one request at a time. */
struct client {
    uv_tcp_t tcp;
    struct client *next; /* In the order of their commands in the log. */
    size_t commands;     /* Commands that await their result; 0: no request is in progress. */
    raft_index index;    /* Log index of the next such command; 0: not in the log yet. */
    bool is_batch, closed;
    char *response, *end; /* The head is written last, into space reserved at the start. */
    size_t length;        /* Bytes received in `request`. */
    char request[REQUEST_MAX + 1];
};

static struct raft *node;
static struct client *waiting, **last = &waiting;
static struct raft_buffer *commands;
static unsigned command_count, command_capacity;

static void *checked(void *memory) {
    if (!memory)
        abort();
    return memory;
}

/* -- Responses -- */

static void on_written(uv_write_t *write, int status) {
    (void)status;
    free(write->data);
    free(write);
}

/* Sends the response from `begin` on, and frees it afterwards. */
static void send_response(struct client *client, char *begin) {
    uv_stream_t *stream = (uv_stream_t *)&client->tcp;
    uv_buf_t rest = uv_buf_init(begin, (unsigned)(client->end - begin));
    int count = uv_try_write(stream, &rest, 1);
    uv_write_t *write = checked(malloc(sizeof *write));
    write->data = client->response;
    if (count > 0)
        rest = uv_buf_init(begin + count, (unsigned)(client->end - begin - count));
    if (rest.len == 0 || uv_write(write, stream, &rest, 1, on_written) != 0)
        on_written(write, 0);
}

static void begin_response(struct client *client, size_t lines) {
    client->response = checked(malloc(HEAD_MAX + lines * LINE_BYTES));
    client->end = client->response + HEAD_MAX;
}

/* Adds a head with the same fields as raftd's, and sends the response. */
static void finish_response(struct client *client, const char *status) {
    char head[HEAD_MAX], *body = client->response + HEAD_MAX;
    int length =
        snprintf(head, sizeof head,
                 "HTTP/1.1 %s\r\nDate: Tue, 22 Dec 2026 12:00:00 GMT\r\nContent-Type: application/%s\r\n"
                 "X-Content-Type-Options: nosniff\r\nRaft-Cluster: 00000000000000000000000000000000\r\nRaft-Node: %llu\r\n"
                 "Raft-Leader: %llu\r\nRaft-Term: %llu\r\nRaft-Index: %llu\r\nCache-Control: no-store\r\n"
                 "Content-Length: %zu\r\n\r\n",
                 status, client->is_batch ? "x-ndjson" : "json", node->id, node->id, node->current_term, node->last_applied,
                 (size_t)(client->end - body));
    send_response(client, memcpy(body - length, head, (size_t)length));
    client->commands = client->length = 0;
    if (client->closed)
        free(client);
}

static void finish_first(const char *status) {
    struct client *client = waiting;
    waiting = client->next;
    if (!waiting)
        last = &waiting;
    finish_response(client, status);
}

static char *put_number(char *out, uint64_t number) {
    char digits[20];
    size_t count = 0;
    do
        digits[count++] = (char)('0' + number % 10);
    while (number /= 10);
    while (count > 0)
        *out++ = digits[--count];
    return out;
}

void clients_applied(raft_index index, raft_term term, const struct put *previous) {
    struct client *client = waiting;
    if (!client || client->index != index)
        return;
    char *out = put_number(stpcpy(client->end, "{\"index\":"), index);
    out = stpcpy(put_number(stpcpy(out, ",\"term\":"), term), ",\"result\":{");
    if (previous->key[0]) {
        out = mempcpy(stpcpy(out, "\"previous\":\""), previous->value, previous->length);
        *out++ = '"';
    }
    client->end = stpcpy(out, client->is_batch ? "}}\n" : "}}");
    client->index++;
    if (--client->commands == 0)
        finish_first("200 OK");
}

void clients_fail(void) {
    while (waiting) {
        waiting->end = waiting->response + HEAD_MAX;
        finish_first("503 Service Unavailable");
    }
}

/* -- Requests -- */

static void add_command(const struct put *put) {
    if (command_count == command_capacity) {
        command_capacity = 2 * command_capacity + 64;
        commands = checked(realloc(commands, command_capacity * sizeof *commands));
    }
    size_t length = (offsetof(struct put, value) + put->length + 7) / 8 * 8; /* libraft requires a multiple of 8 bytes. */
    commands[command_count++] = (struct raft_buffer){.base = checked(raft_malloc(length)), .len = length};
    memcpy(commands[command_count - 1].base, put, length);
}

/* Parses a command in exactly the load generator's format. Returns its end, or NULL for any other format. */
static const char *read_command(const char *at, struct put *put) {
    static const char before_key[] = "{\"op\":\"put\",\"key\":\"", before_value[] = "\",\"value\":\"";
    if (strncmp(at, before_key, strlen(before_key)) != 0 || strnlen(at += strlen(before_key), KEY_BYTES) < KEY_BYTES)
        return NULL;
    const char *value = at + KEY_BYTES + strlen(before_value);
    if (strncmp(at + KEY_BYTES, before_value, strlen(before_value)) != 0)
        return NULL;
    size_t length = strcspn(value, "\"\\");
    if (length > VALUE_MAX || strncmp(value + length, "\"}", 2) != 0)
        return NULL;
    memcpy(put->key, at, KEY_BYTES);
    memcpy(put->value, value, length);
    put->length = (uint32_t)length;
    at = value + length + 2;
    return *at == '\n' ? at + 1 : at;
}

static bool queue_commands(struct client *client, const char *body) {
    struct put put = {0};
    unsigned before = command_count;
    const char *at = body;
    while (at && *at && (at = read_command(at, &put)))
        add_command(&put);
    size_t count = command_count - before;
    if (!at || count == 0) {
        while (command_count > before)
            raft_free(commands[--command_count].base);
        return false;
    }
    client->is_batch = client->request[client->length - 1] == '\n';
    begin_response(client, count);
    client->commands = count;
    client->index = 0;
    client->next = NULL;
    *last = client;
    last = &client->next;
    return true;
}

static void respond_with_state(struct client *client) {
    client->is_batch = false;
    begin_response(client, 1);
    client->end += sprintf(client->end, "{\"leader\":%s,\"applied\":%llu}",
                           raft_state(node) == RAFT_LEADER ? "true" : "false", node->last_applied);
    finish_response(client, "200 OK");
}

/* Handles the request if it is complete. Returns false if the connection must be closed. */
static bool handle_request(struct client *client) {
    const char *body = strstr(client->request, "\r\n\r\n"), *length = strstr(client->request, "\r\nContent-Length: ");
    if (!body)
        return true;
    body += 4;
    if (client->request[0] == 'G') {
        respond_with_state(client);
        return true;
    }
    if (!length || length > body)
        return false;
    size_t wanted = strtoul(length + strlen("\r\nContent-Length: "), NULL, 10);
    return client->length - (size_t)(body - client->request) < wanted || queue_commands(client, body);
}

/* -- Connections -- */

static void on_closed(uv_handle_t *handle) {
    struct client *client = handle->data;
    client->closed = true;
    if (client->commands == 0)
        free(client);
}

static void on_allocate(uv_handle_t *handle, size_t wanted, uv_buf_t *buffer) {
    struct client *client = handle->data;
    (void)wanted;
    *buffer = uv_buf_init(client->request + client->length, (unsigned)(REQUEST_MAX - client->length));
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer) {
    struct client *client = stream->data;
    (void)buffer;
    if (count > 0) {
        client->length += (size_t)count;
        client->request[client->length] = '\0';
    }
    if (count < 0 || client->commands > 0 || !handle_request(client))
        uv_close((uv_handle_t *)stream, on_closed);
}

static void on_connection(uv_stream_t *listener, int status) {
    if (status != 0)
        return;
    struct client *client = checked(malloc(sizeof *client)); /* Pages that no request reaches take no memory. */
    client->commands = client->length = 0;
    client->closed = false;
    uv_tcp_init(listener->loop, &client->tcp);
    client->tcp.data = client;
    uv_accept(listener, (uv_stream_t *)&client->tcp);
    uv_tcp_nodelay(&client->tcp, 1);
    uv_read_start((uv_stream_t *)&client->tcp, on_allocate, on_read);
}

void clients_listen(uv_loop_t *loop, struct raft *raft, int port) {
    static uv_tcp_t listener;
    struct sockaddr_in address;
    node = raft;
    uv_tcp_init(loop, &listener);
    uv_ip4_addr("127.0.0.1", port, &address);
    int error = uv_tcp_bind(&listener, (const struct sockaddr *)&address, 0);
    if (error == 0)
        error = uv_listen((uv_stream_t *)&listener, BACKLOG, on_connection);
    if (error != 0) {
        fprintf(stderr, "libraft-map: port %d: %s\n", port, uv_strerror(error));
        exit(1);
    }
}

unsigned clients_commands(const struct raft_buffer **out_commands) {
    unsigned count = command_count;
    *out_commands = commands;
    command_count = 0;
    return count;
}

void clients_proposed(raft_index first) {
    for (struct client *client = waiting; client; client = client->next) {
        if (client->index != 0)
            continue;
        client->index = first;
        first += client->commands;
    }
}
