#include "server/node/clients/key_topics.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>

void key_topics_clear(struct key_topics *topics) {
    for (size_t i = 0; i < topics->count; i++) {
        free(topics->list[i]);
    }
    free((void *)topics->list);
    *topics = (struct key_topics){0};
}

int key_topics_compare(struct json_span left, struct json_span right) {
    int order = memcmp(left.data, right.data, left.size < right.size ? left.size : right.size);
    return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

static int compare_topic(const struct key_topic *topic, struct json_span key, bool is_prefix) {
    int order = key_topics_compare(topic->key, key);
    return order != 0 ? order : is_prefix - topic->is_prefix;
}

/* Returns how many of the first `count` topics do not sort after the given one. */
static size_t count_up_to(const struct key_topics *topics, size_t count, struct json_span key, bool is_prefix) {
    size_t low = 0;
    while (low < count) {
        size_t middle = low + (count - low) / 2;
        if (compare_topic(topics->list[middle], key, is_prefix) <= 0) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

struct key_topic *key_topics_add(struct key_topics *topics, struct json_span key, bool is_prefix) {
    size_t at = count_up_to(topics, topics->count, key, is_prefix);
    if (at > 0 && compare_topic(topics->list[at - 1], key, is_prefix) == 0) {
        return topics->list[at - 1];
    }
    struct key_topic *topic = memory_zalloc(sizeof *topic + key.size);
    memcpy(topic->bytes, key.data, key.size);
    topic->key = (struct json_span){topic->bytes, key.size};
    topic->is_prefix = is_prefix;
    topics->list =
        (struct key_topic **)memory_grow((void *)topics->list, &topics->capacity, topics->count + 1, sizeof(void *));
    memmove((void *)&topics->list[at + 1], (void *)&topics->list[at], (topics->count++ - at) * sizeof(void *));
    topics->list[at] = topic;
    return topic;
}

void key_topics_remove(struct key_topics *topics, struct key_topic *topic) {
    size_t at = count_up_to(topics, topics->count, topic->key, topic->is_prefix) - 1;
    assert(topics->list[at] == topic);
    memmove((void *)&topics->list[at], (void *)&topics->list[at + 1], (--topics->count - at) * sizeof(void *));
    free(topic);
}

static size_t common_size(struct json_span left, struct json_span right) {
    size_t size = 0;
    while (size < left.size && size < right.size && left.data[size] == right.data[size]) {
        size++;
    }
    return size;
}

/* Every topic that covers the key sorts before it, and is a prefix of all topics in between. So the search moves backwards,
 * and each topic that it finds limits the length of the remaining matches. */
void key_topics_match(const struct key_topics *topics, struct json_span key,
                      void (*visit)(void *context, struct key_topic *topic), void *context) {
    size_t count = count_up_to(topics, topics->count, key, false);
    while (count > 0) {
        struct key_topic *topic = topics->list[count - 1];
        if (key_topic_covers(topic, key)) {
            visit(context, topic);
        }
        count = count_up_to(topics, count - 1, (struct json_span){key.data, common_size(topic->key, key)}, true);
    }
}
