/* Writes a bbolt database as a stream. The meta pages come first and name the root, so the writer lays out all pages from
 * the sizes of the records, and fetches the values only when it writes their page. */
#ifndef RAFTD_BOLT_WRITER_H
#define RAFTD_BOLT_WRITER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    BOLT_WRITER_KEY_SIZE_MAX = 24,
    BOLT_WRITER_TRANSACTION = 1 /* The transaction number of the file. bbolt raises it with every change. */
};

struct bolt_record {
    char key[BOLT_WRITER_KEY_SIZE_MAX];
    size_t key_size;
    size_t value_size; /* Below 1 GiB. */
};

/* The source of a bucket's records, which are numbered in ascending order of their keys. */
struct bolt_bucket {
    const char *name; /* At most BOLT_WRITER_KEY_SIZE_MAX bytes. */
    size_t count;
    void *context;
    void (*describe)(void *context, size_t index, struct bolt_record *out_record);
    /* Writes a record's value. Returns false on an error. */
    bool (*write_value)(void *context, size_t index, char *out_value);
};

struct bolt_writer;

/* Lays out a database. The buckets must ascend by name, and outlive the writer. */
struct bolt_writer *bolt_writer_create(const struct bolt_bucket *buckets, size_t count);
void bolt_writer_destroy(struct bolt_writer *writer); /* NULL is a no-op. */
/* Returns the size of the database in bytes. */
uint64_t bolt_writer_size(const struct bolt_writer *writer);
/* Produces the next `size` bytes, which must not exceed the rest of the database. Returns false if a bucket fails. */
bool bolt_writer_read(struct bolt_writer *writer, char *out_bytes, size_t size);

#endif
