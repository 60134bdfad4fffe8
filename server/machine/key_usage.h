/* The space that keys take, by folder. A folder is a prefix, and the rest of a key up to and including its next slash. A
 * slash that begins a key does not end a folder, or all of Kubernetes' keys would be in the folder "/".
 *
 * The keys are counted in pages, each of which is short enough not to delay a write. The caller keeps only a key between
 * two pages. So each page reads the state of its time, and no key is counted twice. */
#ifndef RAFTD_MACHINE_KEY_USAGE_H
#define RAFTD_MACHINE_KEY_USAGE_H

#include "server/machine/key_source.h"

struct key_usage {
    uint64_t bytes; /* As the quota counts them. */
    uint64_t keys;
};

static inline void key_usage_add(struct key_usage *sum, struct key_usage part) {
    sum->bytes += part.bytes;
    sum->keys += part.keys;
}

struct key_usage_query {
    struct json_span prefix;
    struct json_span after; /* The `last_key` of the previous page; `data` is nullptr for the first page. */
    /* Receives the folders in byte order. The last one may continue on the next page. `folder` is borrowed. */
    void (*on_folder)(void *context, struct json_span folder, struct key_usage usage);
    void *context;
};

struct key_usage_page {
    struct key_usage direct;   /* The keys of this page that are in no folder below the prefix. */
    struct json_span last_key; /* Borrowed from the state; `data` is nullptr on the last page. */
};

/* Counts the keys of one page. */
struct key_usage_page key_usage_count_page(const struct key_source *source, const void *state,
                                           const struct key_usage_query *query);

#endif
