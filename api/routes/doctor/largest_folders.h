/* Finds the largest folders of a node's keys, for the findings about the quota.
 *
 * The search counts the top level in pages (server/machine/key_usage.h). While one folder holds most of the bytes, it then
 * counts the level below that. Its memory is constant. A node has one search, so a request continues where the last one has
 * stopped, or reuses its result. */
#ifndef RAFTD_API_LARGEST_FOLDERS_H
#define RAFTD_API_LARGEST_FOLDERS_H

#include "server/machine/btree/pair.h"
#include "server/machine/key_usage.h"

constexpr size_t LARGEST_FOLDERS_MAX = 5;

struct folder_usage {
    char name[PAIR_KEY_SIZE_MAX];
    size_t name_size; /* 0 for the keys that are in no folder. */
    struct key_usage usage;
};

struct folder_ranking {
    struct folder_usage list[LARGEST_FOLDERS_MAX]; /* The largest first. */
    size_t count;
};

/* The count of the folders directly below one. */
struct folder_level {
    struct folder_usage parent;   /* Has no name at the top level. */
    struct folder_usage current;  /* The folder that may continue on the next page. */
    struct folder_ranking others; /* The folders before `current`. */
    struct key_usage direct;
    char after[PAIR_KEY_SIZE_MAX]; /* The last key that was counted. */
    size_t after_size;             /* 0 before the first page. */
};

/* Zero-initialize it. */
struct largest_folders {
    struct folder_ranking ranking; /* The result, from the levels that are complete. */
    struct folder_level level;
    size_t depth;          /* The number of complete levels. */
    uint64_t total_bytes;  /* The bytes of all keys, once the top level is complete. */
    uint64_t counted_keys; /* The work so far. */
    uint64_t begun_ms;
    uint64_t state_bytes; /* The size of the state at `begun_ms`. */
    bool is_done;
};

/* Begins again if the search is outdated. The more work it has taken, the longer it is valid. */
void largest_folders_refresh(struct largest_folders *search, uint64_t now_ms, uint64_t state_bytes);
/* Counts one page, unless the search is done. */
void largest_folders_advance(struct largest_folders *search, const struct key_source *source, const void *state);
/* Appends the result so far to a text, as far as whole folders fit. Appends nothing if there is none. */
void largest_folders_append(const struct largest_folders *search, char *text, size_t capacity);

#endif
