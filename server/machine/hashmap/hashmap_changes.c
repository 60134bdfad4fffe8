#include "server/machine/hashmap/hashmap_changes.h"

#include <string.h>

static size_t bucket_of(const char *key, size_t key_size) {
    uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a: who chooses keys that fall together only wakes more often. */
    for (size_t i = 0; i < key_size; i++) {
        hash = (hash ^ (unsigned char)key[i]) * UINT64_C(1099511628211);
    }
    return (hash ^ hash >> 32) % HASHMAP_NEWS_BUCKETS;
}

void hashmap_news_begin(struct hashmap_news *news, uint64_t index) {
    if (!news->begun) {
        hashmap_news_forget(news, index);
    }
}

void hashmap_news_forget(struct hashmap_news *news, uint64_t index) {
    news->begun = true;
    news->since = index;
}

void hashmap_news_changed(struct hashmap_news *news, uint64_t index, const char *key, size_t key_size) {
    news->buckets[bucket_of(key, key_size)] = index;
    struct hashmap_change *change = &news->ring[news->changes++ % HASHMAP_NEWS_RING];
    change->index = index;
    change->size = (uint8_t)(key_size < HASHMAP_NEWS_KEY_SIZE ? key_size : HASHMAP_NEWS_KEY_SIZE);
    memcpy(change->key, key, change->size);
}

static bool is_known(const struct hashmap_news *news, uint64_t since) {
    return news->begun && since >= news->since;
}

bool hashmap_news_of_key(const struct hashmap_news *news, uint64_t since, const char *key, size_t key_size) {
    return !is_known(news, since) || news->buckets[bucket_of(key, key_size)] > since;
}

bool hashmap_news_of_count(const struct hashmap_news *news, uint64_t since) {
    return !is_known(news, since) || news->count_changed > since;
}

/* Of a key longer than the ring keeps, only so much is compared: in doubt it begins so. */
static bool begins(const struct hashmap_change *change, const char *prefix, size_t prefix_size) {
    size_t size = prefix_size < change->size ? prefix_size : change->size;
    return (size == prefix_size || change->size == HASHMAP_NEWS_KEY_SIZE) && memcmp(change->key, prefix, size) == 0;
}

bool hashmap_news_of_prefix(const struct hashmap_news *news, uint64_t since, const char *prefix, size_t prefix_size) {
    if (!is_known(news, since)) {
        return true;
    }
    uint64_t kept = news->changes < HASHMAP_NEWS_RING ? news->changes : HASHMAP_NEWS_RING;
    for (uint64_t back = 1; back <= kept; back++) {
        const struct hashmap_change *change = &news->ring[(news->changes - back) % HASHMAP_NEWS_RING];
        if (change->index <= since) {
            return false;
        }
        if (begins(change, prefix, prefix_size)) {
            return true;
        }
    }
    return news->changes > HASHMAP_NEWS_RING;
}
