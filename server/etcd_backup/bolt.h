/* Reads and writes bbolt, the B+tree in which etcd keeps its data. server/etcd_backup/README.md describes its format. */
#ifndef RAFTD_BOLT_H
#define RAFTD_BOLT_H

#include "server/base/fnv.h"
#include "server/json/json.h"
#include "storage/snapshot/snapshot_medium.h"

/* -- The format -- */

#define BOLT_MAGIC UINT64_C(0xED0CDAED)

enum {
    BOLT_VERSION = 2,
    BOLT_META_PAGES = 2,
    BOLT_PAGE_HEADER_SIZE = 16,
    BOLT_ELEMENT_SIZE = 16,
    BOLT_BUCKET_SIZE = 16, /* A bucket's root page and sequence number. */
    BOLT_META_SIZE = 80,   /* A meta page up to the end of its checksum. */
    BOLT_FLAG_BUCKET = 1   /* In a leaf element: the value is a bucket. */
};

enum bolt_page_kind { BOLT_BRANCH = 1, BOLT_LEAF = 2, BOLT_META = 4 };

/* A little-endian number in a page or an element. */
struct bolt_field {
    unsigned offset;
    unsigned size;
};

static const struct bolt_field bolt_page_number = {0, 8};
static const struct bolt_field bolt_page_kind = {8, 2};
static const struct bolt_field bolt_page_count = {10, 2};
static const struct bolt_field bolt_page_overflow = {12, 4};

static const struct bolt_field bolt_meta_magic = {16, 4};
static const struct bolt_field bolt_meta_version = {20, 4};
static const struct bolt_field bolt_meta_page_size = {24, 4};
static const struct bolt_field bolt_meta_root = {32, 8};
static const struct bolt_field bolt_meta_free_list = {48, 8};
static const struct bolt_field bolt_meta_pages = {56, 8};
static const struct bolt_field bolt_meta_transaction = {64, 8};
static const struct bolt_field bolt_meta_checksum = {72, 8};

static const struct bolt_field bolt_branch_position = {0, 4};
static const struct bolt_field bolt_branch_key_size = {4, 4};
static const struct bolt_field bolt_branch_child = {8, 8};

static const struct bolt_field bolt_leaf_flags = {0, 4};
static const struct bolt_field bolt_leaf_position = {4, 4};
static const struct bolt_field bolt_leaf_key_size = {8, 4};
static const struct bolt_field bolt_leaf_value_size = {12, 4};

static const struct bolt_field bolt_bucket_root = {0, 8};

static inline uint64_t bolt_get(const char *bytes, struct bolt_field field) {
    uint64_t number = 0;
    for (unsigned i = field.size; i > 0; i--) {
        number = number << 8 | (unsigned char)bytes[field.offset + i - 1];
    }
    return number;
}

static inline void bolt_put(char *bytes, struct bolt_field field, uint64_t number) {
    for (unsigned i = 0; i < field.size; i++) {
        bytes[field.offset + i] = (char)(number >> (8 * i));
    }
}

/* Returns the checksum of a meta page: FNV-1a. */
static inline uint64_t bolt_checksum(const char meta[BOLT_META_SIZE]) {
    return fnv_add(FNV_BASIS, meta + BOLT_PAGE_HEADER_SIZE, bolt_meta_checksum.offset - BOLT_PAGE_HEADER_SIZE);
}

/* -- Reading. The file is untrusted. A walk reads at most as many pages as the file has, and keeps only the path from the
 * root to one leaf in memory. -- */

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

/* -- Writing, as a stream. The meta pages come first and name the root, so the writer lays out all pages from the sizes of
 * the records, and fetches the values only when it writes their page. -- */

enum {
    BOLT_WRITER_KEY_SIZE_MAX = 24,
    BOLT_WRITER_TRANSACTION = 1 /* The transaction number of the file. bbolt raises it with every change. */
};

struct bolt_record {
    char key[BOLT_WRITER_KEY_SIZE_MAX];
    const char *long_key; /* Borrowed. Unless NULL, it replaces `key`, and may have up to 32 KiB. */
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
