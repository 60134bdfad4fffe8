/* The keys and prefixes that streams watch, or that watched queries have read. Finding those that a write affects takes a
 * few searches, and does not visit the others. */
#ifndef RAFTD_KEY_TOPICS_H
#define RAFTD_KEY_TOPICS_H

#include "server/json/json.h"

#include <string.h>

/* Shared by all streams of one key or prefix. */
struct key_topic {
    struct json_span key; /* Points to `bytes`. */
    bool is_prefix;
    bool has_current;           /* Some stream may have no change pending, so the next change must wake it. */
    uint64_t journal_end;       /* No change in the journal from this number on affects the topic. */
    struct key_stream *streams; /* A list; borrowed. */
    size_t readers;             /* The number of its uses, for a topic of read_sets.h. */
    char bytes[];
};

/* Zero-initialise before use. */
struct key_topics {
    void *table; /* Owns the topics (server/base/table.h). Sorted by key; a prefix precedes the equal key. */
};

/* Returns the topic, which is created if it does not exist. */
struct key_topic *key_topics_add(struct key_topics *topics, struct json_span key, bool is_prefix);
/* Removes and frees the topic. */
void key_topics_remove(struct key_topics *topics, struct key_topic *topic);
/* Calls `visit` for each topic that covers `key`. The callback must not add or remove topics. */
void key_topics_match(const struct key_topics *topics, struct json_span key,
                      void (*visit)(void *context, struct key_topic *topic), void *context);

static inline bool key_topic_covers(const struct key_topic *topic, struct json_span key) {
    return (topic->is_prefix ? key.size >= topic->key.size : key.size == topic->key.size) &&
           memcmp(key.data, topic->key.data, topic->key.size) == 0;
}

#endif
