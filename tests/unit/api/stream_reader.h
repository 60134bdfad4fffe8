/* A client that reads a streaming response from the harness's server, on a clock that the test advances. HTTP/1.0 clients
 * get the stream without chunked encoding. Include it after harness.h. */
#ifndef RAFTD_TESTS_STREAM_READER_H
#define RAFTD_TESTS_STREAM_READER_H

#include "server/base/memory.h"
#include "tests/unit/api/harness.h"

#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct stream {
    struct harness *harness;
    int client;
    struct fake_call *call; /* The call that the fake node received. */
    char *bytes;            /* All received bytes, NUL-terminated. */
    size_t size;
    size_t capacity;
    size_t at; /* Offset of the next chunk, if chunked; 0: the headers are not read yet. */
    bool ended;
    const char *wanted;
};

static inline void receive(struct stream *stream) {
    ssize_t got;
    do {
        stream->bytes = memory_grow(stream->bytes, &stream->capacity, stream->size + 65536 + 1, 1);
        got = recv(stream->client, stream->bytes + stream->size, 65536, 0);
        stream->size += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    stream->ended = stream->ended || got == 0 || errno != EAGAIN;
    stream->bytes[stream->size] = '\0';
}

static inline bool has_wanted(void *context) {
    struct stream *stream = context;
    receive(stream);
    ck_assert_msg(!stream->ended || strstr(stream->bytes, stream->wanted) != NULL, "ended: %s", stream->bytes);
    return strstr(stream->bytes, stream->wanted) != NULL;
}

static inline void until_text(struct stream *stream, const char *text) {
    stream->wanted = text;
    harness_until(stream->harness, has_wanted, stream);
}

static inline bool has_ended(void *context) {
    struct stream *stream = context;
    receive(stream);
    return stream->ended;
}

static inline void until_end(struct stream *stream) {
    harness_until(stream->harness, has_ended, stream);
}

static inline void settle(struct harness *harness) {
    for (int i = 0; i < 5; i++) {
        harness_turn(harness);
    }
}

/* Advances the clock by `ms`, at most one second at a time. */
static inline void pass(struct harness *harness, uint64_t ms) {
    for (; ms > 1000; ms -= 1000) {
        harness->now_ms += 1000;
        settle(harness);
    }
    harness->now_ms += ms;
    settle(harness);
}

static inline size_t count_text(const struct stream *stream, const char *text) {
    size_t count = 0;
    for (const char *at = stream->bytes; (at = strstr(at, text)) != NULL; at += strlen(text)) {
        count++;
    }
    return count;
}

static inline void stream_request(struct stream *stream, struct harness *harness, const char *version, const char *target,
                                  const char *head, enum fake_call_kind kind) {
    *stream = (struct stream){.harness = harness, .client = client_open(harness)};
    size_t calls = harness->node->call_count;
    char request[512];
    snprintf(request, sizeof request, "GET %s HTTP/%s\r\nHost: localhost\r\n%s\r\n", target, version, head);
    client_send_text(harness, stream->client, request);
    harness_until_calls(harness, calls + 1);
    stream->call = fake_node_last(harness->node);
    ck_assert_int_eq(stream->call->kind, kind);
}

static inline void stream_close(struct stream *stream) {
    close(stream->client);
    free(stream->bytes);
}

/* -- Query watches -- */

/* Passes a result to the query's watcher. Returns true if the watcher has space for more. */
static inline bool stream_deliver_result(struct stream *stream, raft_index index, const char *text) {
    const struct json_span value = {text, strlen(text)};
    return stream->call->query_watcher.result(stream->call->context,
                                              &(struct node_query_result){index, 7, value, sessions_hash_of(value)});
}

static inline void stream_deliver_end(struct stream *stream, enum problem_code code) {
    struct problem problem;
    problem_set(&problem, code, false, "so it is");
    stream->call->cancelled = true; /* It must not be cancelled after this. */
    stream->call->query_watcher.ended(stream->call->context, &problem);
}

#endif
