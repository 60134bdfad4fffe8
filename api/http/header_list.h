/* The header fields of an HTTP/2 request, copied as HPACK decodes them. The caller limits their size. */
#ifndef RAFTD_API_HEADER_LIST_H
#define RAFTD_API_HEADER_LIST_H

#include "api/http/head.h"

enum { HEADER_LIST_SMALL_BYTES = 2048 };

/* Must be zero-initialized. */
struct header_list {
    char *text; /* Owned; the name and the value of each field, each followed by a NUL. */
    size_t size;
    size_t capacity;
    bool malformed; /* A field was left out, because it has a byte that RFC 9113 §8.2.1 forbids. */
};

/* Copies a field. A NUL must follow `name` and `value`, as nghttp2 guarantees. */
void header_list_add(struct header_list *list, const char *name, size_t name_size, const char *value, size_t value_size);
/* Removes malformed fields and trailing whitespace. Call it before reading the list, which most gRPC calls never do. */
void header_list_validate(struct header_list *list);
/* Removes all fields, and keeps the memory for the next request if it is small. */
void header_list_reset(struct header_list *list);

/* Returns the name or value at `*offset`, and moves the offset past it. */
const char *header_list_next_text(const struct header_list *list, size_t *offset);

/* Returns the field with this name, in any case. The value is borrowed from the list. */
struct head_value header_list_find(const struct header_list *list, const char *name);

/* Fills in `out_head`, which borrows from the list. The host is :authority, or else Host. */
void header_list_read_head(const struct header_list *list, struct head *out_head);

#endif
