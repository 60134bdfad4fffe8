#include "server/peers/message_body.h"

#include "server/base/memory.h"
#include "server/json/write.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct message_insert {
    size_t frame_offset; /* The command belongs before this byte of the frame. */
    struct json_span command;
    struct buffer *buffer; /* One reference; holds the command. */
};

bool message_body_shares(const struct raft_entry *entry) {
    return entry->type == RAFT_COMMAND && entry->size > MESSAGE_BODY_COPIED_MAX && entry->buffer != NULL;
}

void message_body_insert_command(struct message_body *body, const struct raft_entry *entry) {
    const struct json_span command = {entry->data, entry->size};
    assert(message_body_shares(entry));
    json_write_comma(&body->frame);
    body->inserts = memory_grow(body->inserts, &body->insert_capacity, body->insert_count + 1, sizeof *body->inserts);
    body->inserts[body->insert_count++] = (struct message_insert){
        .frame_offset = body->frame.size, .command = command, .buffer = buffer_retain(entry->buffer)};
    body->inserted_bytes += command.size;
}

size_t message_body_size(const struct message_body *body) {
    return body->frame.size + body->inserted_bytes;
}

static size_t count_parts(const struct message_body *body) {
    return (2 * body->insert_count) + 1;
}

/* Returns a part of the text. Even numbers are parts of the frame, odd numbers the commands between them. */
static struct json_span get_part(const struct message_body *body, size_t number) {
    size_t insert = number / 2;
    if (number % 2 == 1) {
        return body->inserts[insert].command;
    }
    size_t begin = insert > 0 ? body->inserts[insert - 1].frame_offset : 0;
    size_t end = insert < body->insert_count ? body->inserts[insert].frame_offset : body->frame.size;
    return (struct json_span){body->frame.data + begin, end - begin};
}

size_t message_body_list_parts(const struct message_body *body, size_t offset, struct iovec *out_parts, size_t capacity) {
    size_t count = 0;
    for (size_t i = 0; i < count_parts(body) && count < capacity; i++) {
        struct json_span part = get_part(body, i);
        if (offset >= part.size) {
            offset -= part.size;
        } else {
            out_parts[count++] = (struct iovec){(char *)part.data + offset, part.size - offset};
            offset = 0;
        }
    }
    return count;
}

struct buffer *message_body_join(struct message_body *body) {
    size_t size = 0;
    if (body->insert_count == 0) {
        char *frame = json_writer_take(&body->frame, &size);
        return buffer_take(frame, size);
    }
    char *text = memory_alloc(message_body_size(body));
    for (size_t i = 0; i < count_parts(body); i++) {
        struct json_span part = get_part(body, i);
        memcpy(text + size, part.data, part.size);
        size += part.size;
    }
    message_body_clear(body);
    return buffer_take(text, size);
}

void message_body_clear(struct message_body *body) {
    for (size_t i = 0; i < body->insert_count; i++) {
        buffer_release(body->inserts[i].buffer);
    }
    free(body->inserts);
    json_writer_discard(&body->frame);
    *body = (struct message_body){0};
}
