/* Protobuf's wire format, without schemas. The model and the clients use it instead of raftd's codec. */
#ifndef TESTS_SIMULATION_ETCD_WIRE_H
#define TESTS_SIMULATION_ETCD_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Borrowed bytes. */
struct bytes {
    const char *data;
    size_t size;
};

struct bytes bytes_of(const char *text);
/* Returns a negative number, zero or a positive number, like memcmp. A prefix sorts first. */
int bytes_compare(struct bytes left, struct bytes right);
bool bytes_equal(struct bytes left, struct bytes right);

/* A message that is being written. Zero-initialise it, and free `data`. */
struct wire {
    char *data;
    size_t size;
    size_t capacity;
};

struct bytes wire_view(const struct wire *wire);
void wire_append(struct wire *wire, struct bytes bytes);
/* Write a field, unless it is zero or empty. */
void wire_put_int(struct wire *wire, unsigned number, int64_t value);
void wire_put_bytes(struct wire *wire, unsigned number, struct bytes value);
/* Begins a nested message. Returns the mark that wire_end needs. */
size_t wire_begin(struct wire *wire, unsigned number);
void wire_end(struct wire *wire, size_t mark);

/* Returns a field of a message, or 0 if it is absent. */
int64_t wire_int(struct bytes message, unsigned number);
/* Returns a field of a message. Its `data` is NULL if it is absent. */
struct bytes wire_bytes(struct bytes message, unsigned number);
/* Reads the next occurrence of a repeated field, and advances `rest` behind it. Returns false if there is none. */
bool wire_next(struct bytes *rest, unsigned number, struct bytes *out_value);

/* Formats a message with its field numbers, for traces and failures. Returns one of a few static buffers. */
const char *wire_format(struct bytes message);

#endif
