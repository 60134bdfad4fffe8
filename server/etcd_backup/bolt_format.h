/* The file format of bbolt, the B+tree in which etcd keeps its data. server/etcd_backup/README.md describes it. */
#ifndef RAFTD_BOLT_FORMAT_H
#define RAFTD_BOLT_FORMAT_H

#include <stddef.h>
#include <stdint.h>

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
    uint64_t hash = UINT64_C(0xCBF29CE484222325);
    for (size_t i = BOLT_PAGE_HEADER_SIZE; i < bolt_meta_checksum.offset; i++) {
        hash = (hash ^ (unsigned char)meta[i]) * UINT64_C(0x100000001B3);
    }
    return hash;
}

#endif
