/* A gRPC client for etcd's services. Tests write messages as JSON; the schemas convert requests to protobuf, and responses
 * back to JSON. */
#ifndef RAFTD_TESTS_ETCD_RPC_H
#define RAFTD_TESTS_ETCD_RPC_H

#include "server/base/memory.h"
#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/response.h"
#include "tests/unit/api/etcd/gateway.h"
#include "tests/unit/api/grpc/calls.h"

#include <stdlib.h>
#include <string.h>

enum { PREFIX = 5 };

static inline char *encode(const struct etcd_message *schema, const char *text, size_t *out_size) {
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct protobuf_writer writer = {0};
    void *message = etcd_arena_alloc(&arena, schema->size);
    ck_assert_msg(etcd_message_read(schema, json_span_of(text), message, &arena, &why), "%s", why.text);
    protobuf_write(schema, message, &writer);
    etcd_arena_free(&arena);
    return protobuf_take(&writer, out_size);
}

/* Checks the received message at offset `*inout_at` against `text`, unless that is NULL, and advances the offset. */
static inline void check_message(const struct call_reply *reply, size_t *inout_at, const struct etcd_message *schema,
                                 const char *text) {
    const unsigned char *prefix = (const unsigned char *)reply->bytes + *inout_at;
    ck_assert_uint_ge(reply->size, *inout_at + PREFIX);
    size_t size = (size_t)prefix[1] << 24 | (size_t)prefix[2] << 16 | (size_t)prefix[3] << 8 | prefix[4];
    ck_assert_uint_ge(reply->size, *inout_at + PREFIX + size);
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct json_writer writer = {0};
    void *message = etcd_arena_alloc(&arena, schema->size);
    struct json_span bytes = {reply->bytes + *inout_at + PREFIX, size};
    ck_assert_msg(protobuf_read(schema, bytes, message, &arena, &why), "%s", why.text);
    etcd_message_write(schema, message, &writer);
    char *written = json_writer_take(&writer, &size);
    if (text != NULL) {
        ck_assert_str_eq(written, text);
    }
    free(written);
    etcd_arena_free(&arena);
    *inout_at += PREFIX + bytes.size;
}

static inline struct call_reply *begin_call(struct caller *caller, const char *path, const struct etcd_message *schema,
                                            const char *text, bool ends) {
    size_t size;
    char *message = encode(schema, text, &size);
    struct call_reply *reply = caller_begin(caller, path, message, size, ends, NULL, NULL);
    free(message);
    return reply;
}

static inline void send_request(struct caller *caller, struct call_reply *reply, const struct etcd_message *schema,
                                const char *text) {
    size_t size;
    char *message = encode(schema, text, &size);
    caller_send_message(caller, reply, message, size);
    free(message);
}

static inline void next_message(struct caller *caller, const struct call_reply *reply, size_t *inout_at,
                                const struct etcd_message *schema, const char *text) {
    for (int i = 0; i < 1000 && reply->size == *inout_at; i++) {
        caller_turn(caller);
    }
    check_message(reply, inout_at, schema, text);
}

#endif
