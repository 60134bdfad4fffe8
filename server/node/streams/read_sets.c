#include "server/node/streams/read_sets.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/work.h"
#include "server/machine/service/service_state.h"
#include "server/node/streams/key_streams.h"
#include "server/node/node_state.h"

#include <stdlib.h>

enum {
    TOPIC_BYTES = sizeof(struct key_topic) + 64 /* The memory of a topic without its key, with its place in the table. */
};

/* -- Changes -- */

static void mark_topic(void *number, struct key_topic *topic) {
    topic->journal_end = MAX(topic->journal_end, *(const uint64_t *)number + 1);
}

/* Lets the changes from the number `first` on mark their topics. */
static void mark_changes(struct node *node, uint64_t first) {
    const struct key_journal *journal = &node->key_streams->journal;
    struct read_sets *sets = node->read_sets;
    if (first < journal->first) {
        first = sets->lost_end = journal->first;
    }
    for (uint64_t number = first; number < journal->end; number++) {
        key_topics_match(&sets->topics, key_journal_key(journal, key_journal_at(journal, number)), mark_topic, &number);
        work_count(1, 0);
    }
    sets->marked_end = journal->end;
}

bool read_set_may_have_changed(struct node *node, const struct read_set *set) {
    const struct service_state *state = node->applier.state;
    if (!set->is_known || (set->has_count && state->map.news.count_changed > set->index)) {
        return true;
    }
    mark_changes(node, node->read_sets->marked_end);
    for (size_t i = 0; i < set->count; i++) {
        if (set->topics[i]->journal_end > set->journal_start) {
            return true;
        }
    }
    return node->read_sets->lost_end > set->journal_start;
}

/* -- Reports -- */

void read_set_clear(struct read_sets *sets, struct read_set *set) {
    for (size_t i = 0; i < set->count; i++) {
        if (--set->topics[i]->readers == 0) {
            key_topics_remove(&sets->topics, set->topics[i]);
        }
    }
    free(set->topics);
    charge_close(&set->charge);
    *set = (struct read_set){0};
}

/* Adds the keys or prefixes in a member of the report. Returns false if that is no array of keys. */
static bool add_topics(struct read_sets *sets, struct read_set *set, size_t *capacity, struct json_span reads,
                       bool is_prefix) {
    struct json_span list;
    struct json_span literal;
    struct operation_text key;
    if (!json_member(reads, is_prefix ? "prefixes" : "keys", &list)) {
        return true;
    }
    if (json_type(list) != JSON_ARRAY) {
        return false;
    }
    for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &literal);) {
        if (!effects_decode_key(literal, &key)) {
            return false;
        }
        struct key_topic *topic = key_topics_add(&sets->topics, (struct json_span){key.bytes, key.size}, is_prefix);
        topic->readers++;
        set->topics = memory_grow(set->topics, capacity, set->count + 1, sizeof(void *));
        set->topics[set->count++] = topic;
    }
    return true;
}

void read_set_update(struct node *node, struct read_set *set, struct json_span reads, raft_index index,
                     struct account_client *client) {
    const struct key_journal *journal = &node->key_streams->journal;
    struct read_sets *sets = node->read_sets;
    read_set_clear(sets, set);
    if (reads.size == 0 || json_type(reads) != JSON_OBJECT || journal->horizon > index) {
        return;
    }
    *set = (struct read_set){.is_known = true,
                             .has_count = json_member_true(reads, "count"),
                             .index = index,
                             .journal_start = key_journal_find(journal, index),
                             .charge = charge_open(client, CHARGE_WATCH)};
    /* The new topics have missed the changes during the run. */
    sets->marked_end = sets->topics.table != NULL ? MIN(sets->marked_end, set->journal_start) : set->journal_start;
    size_t capacity = 0;
    if (!add_topics(sets, set, &capacity, reads, false) || !add_topics(sets, set, &capacity, reads, true) ||
        !charge_try(&set->charge, reads.size + (set->count * TOPIC_BYTES))) {
        read_set_clear(sets, set);
    }
}
