/* Reads the buckets of a bbolt database. The file is untrusted. A walk reads at most as many pages as the file has, and
 * keeps only the path from the root to one leaf in memory. */
#ifndef RAFTD_BOLT_READER_H
#define RAFTD_BOLT_READER_H

#include "server/json/json.h"
#include "storage/snapshot/snapshot_medium.h"

struct bolt_reader {
    struct snapshot_blob *file; /* Borrowed. */
    uint64_t page_size;
    uint64_t pages;       /* The number of pages that the database has allocated. */
    uint64_t root;        /* The root page of the list of buckets. */
    uint64_t transaction; /* The number of the last transaction. */
    uint64_t bytes_read;  /* The total size of the pages that walks have read. */
    bool found_bucket;    /* The bucket of the last walk exists. */
    const char *damage;   /* A static description of the first damage found; NULL if there is none. */
    int read_error;       /* errno of a failed read; 0 if there is none. */
};

enum bolt_order { BOLT_ASCENDING, BOLT_DESCENDING };

/* Receives a record, whose bytes are valid during the call. Returns false to end the walk. */
typedef bool (*bolt_visitor)(void *context, struct json_span key, struct json_span value);

/* Returns true if the file begins like a bbolt database. */
bool bolt_has_magic(struct snapshot_blob *file);
/* Reads the meta pages of the database in the first `size` bytes of `file`. Returns false if neither is valid. */
bool bolt_open(struct bolt_reader *reader, struct snapshot_blob *file, uint64_t size);
/* Visits the records of a bucket in the order of their keys. A missing bucket has no records. Returns false if the visitor
 * has ended the walk, or if `damage` or `read_error` is set. */
bool bolt_walk(struct bolt_reader *reader, const char *bucket, enum bolt_order order, bolt_visitor visit, void *context);

#endif
