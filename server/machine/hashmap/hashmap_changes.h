/* What has changed lately, for who waits for another answer to a query: cheap to write down with every change, and cheap to
 * ask. It may say that something has changed that has not, never the other way round.
 *
 * Each key belongs to one of some thousand buckets, which know the index of the last change among them. The last changes
 * stand in a ring, too, with the beginnings of their keys, for who asks about a prefix. */
#ifndef RAFTD_MACHINE_HASHMAP_NEWS_H
#define RAFTD_MACHINE_HASHMAP_NEWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    HASHMAP_NEWS_BUCKETS = 4096,
    HASHMAP_NEWS_RING = 2048,
    HASHMAP_NEWS_KEY_SIZE = 23 /* Bytes of a key that the ring keeps: with its index and size 32. */
};

struct hashmap_change {
    uint64_t index;
    uint8_t size;
    char key[HASHMAP_NEWS_KEY_SIZE];
};

/* Zero-initialise to begin. */
struct hashmap_news {
    uint64_t since;         /* All that came after this index is known here; meaningless before `begun`. */
    bool begun;             /* An entry was applied. */
    uint64_t count_changed; /* The last time that there was a key more or less. */
    uint64_t buckets[HASHMAP_NEWS_BUCKETS];
    struct hashmap_change ring[HASHMAP_NEWS_RING];
    uint64_t changes; /* Written to the ring so far. */
};

/* Before the entry at `index` changes anything. Nothing is known of what a state was before its first. */
void hashmap_news_begin(struct hashmap_news *news, uint64_t index);
/* Everything may be told differently from this entry on. */
void hashmap_news_forget(struct hashmap_news *news, uint64_t index);

void hashmap_news_changed(struct hashmap_news *news, uint64_t index, const char *key, size_t key_size);

/* Whether, after the entry at `since`, the key, a key that begins so, or the number of keys can have changed. */
bool hashmap_news_of_key(const struct hashmap_news *news, uint64_t since, const char *key, size_t key_size);
bool hashmap_news_of_prefix(const struct hashmap_news *news, uint64_t since, const char *prefix, size_t prefix_size);
bool hashmap_news_of_count(const struct hashmap_news *news, uint64_t since);

#endif
