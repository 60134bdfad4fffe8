#include "server/node/streams/key_topics.h"

#include "server/base/memory.h"
#include "server/base/table.h"
#include "server/machine/btree/key_walk.h"

#include <assert.h>
#include <stdlib.h>

/* Places among the topics of one key. A topic's place is its `is_prefix`, and higher places sort first. */
enum topic_place { PLACE_KEY, PLACE_PREFIX, PLACE_BEFORE };

static int compare_topic(const struct key_topic *topic, struct json_span key, enum topic_place place) {
    int order = key_compare(topic->key, key);
    return order != 0 ? order : (int)place - topic->is_prefix;
}

static int compare_topics(const void *left, const void *right) {
    const struct key_topic *other = right;
    return compare_topic(left, other->key, other->is_prefix);
}

struct topic_search {
    struct json_span key;
    enum topic_place place;
    struct key_topic **found;
};

/* Steers a search down the table, and records the last topic that it passes. It never reports a match. */
static int steer_search(const void *context, const void *topic) {
    const struct topic_search *search = context;
    if (compare_topic(topic, search->key, search->place) > 0) {
        return -1;
    }
    *search->found = (struct key_topic *)(uintptr_t)topic;
    return 1;
}

/* Returns the last topic that does not sort after the given place, or NULL. */
static struct key_topic *find_last_topic(const struct key_topics *topics, struct json_span key, enum topic_place place) {
    struct key_topic *found = NULL;
    (void)table_find(&topics->table, &(struct topic_search){key, place, &found}, steer_search);
    return found;
}

struct key_topic *key_topics_add(struct key_topics *topics, struct json_span key, bool is_prefix) {
    struct key_topic *topic =
        table_find(&topics->table, &(struct key_topic){.key = key, .is_prefix = is_prefix}, compare_topics);
    if (topic == NULL) {
        topic = memory_zalloc(sizeof *topic + key.size);
        topic->key = (struct json_span){memcpy(topic->bytes, key.data, key.size), key.size};
        topic->is_prefix = is_prefix;
        table_add(&topics->table, topic, compare_topics);
    }
    return topic;
}

void key_topics_remove(struct key_topics *topics, struct key_topic *topic) {
    table_remove(&topics->table, topic, compare_topics);
    free(topic);
}

/* Returns the size of the common prefix. `left` must not sort after `right`, which therefore cannot end first. */
static size_t common_size(struct json_span left, struct json_span right) {
    for (size_t size = 0; size < left.size; size++) {
        assert(size < right.size);
        if (left.data[size] != right.data[size]) {
            return size;
        }
    }
    return left.size;
}

/* Every topic that covers the key sorts before it, and is a prefix of all topics in between. So the search moves backwards,
 * and each topic that it finds limits the length of the remaining matches. */
void key_topics_match(const struct key_topics *topics, struct json_span key,
                      void (*visit)(void *context, struct key_topic *topic), void *context) {
    for (struct key_topic *topic = find_last_topic(topics, key, PLACE_KEY); topic != NULL;) {
        bool covers = key_topic_covers(topic, key);
        if (covers) {
            visit(context, topic);
        }
        topic = find_last_topic(topics, (struct json_span){key.data, common_size(topic->key, key)},
                                covers && topic->is_prefix ? PLACE_BEFORE : PLACE_PREFIX);
    }
}
