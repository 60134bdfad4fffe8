/* Runs the streams of server/node/key_stream.h.
 *
 * The state machine reports each change of a key. It goes into the journal, and wakes the streams of the topics that cover
 * it. A stream that is behind freezes a view of the keys, and sends a round of events that ends with that view's state. No
 * events are queued: a stream without buffer space pauses.
 *
 * The streams that can proceed take turns, within a time budget for each turn of the node. Nothing is sent while the state
 * differs from the majority's. If the state is replaced, all streams begin again with a reset. */
#ifndef RAFTD_KEY_STREAMS_H
#define RAFTD_KEY_STREAMS_H

#include "server/machine/btree/cow_tree.h"
#include "server/node/key_stream.h"

#include <string.h>

/* -- The journal -- */

/* The keys of the latest changes on this node, in log order and without values. The journal has a fixed size, and drops its
 * oldest changes. Changes are numbered consecutively; the numbers are local to this process. */

enum { KEY_JOURNAL_CHANGES = 128 * 1024, KEY_JOURNAL_KEY_BYTES = 4 * 1024 * 1024 };

struct key_journal_change {
    raft_index index;
    uint64_t modified;
    uint32_t key_at; /* The offset in the ring of keys. It keeps counting when the ring wraps. */
    uint16_t key_size;
    bool is_deletion;
};

struct key_journal {
    struct key_journal_change *changes; /* Owned; a ring of `capacity` changes. Allocated on first use. */
    char *keys;                         /* Owned; a ring of KEY_JOURNAL_KEY_BYTES, in which no key wraps. */
    uint32_t capacity;                  /* A power of two. */
    uint32_t key_end;                   /* The offset of the next key. */
    uint64_t first;                     /* The number of the oldest change. */
    uint64_t end;                       /* The number of the next change. */
    raft_index horizon;                 /* The journal has all changes after this index. */
};

void key_journal_append(struct key_journal *journal, raft_index index, const struct key_change *change);
/* Returns the number of the first change after `index`, or `end` if there is none. */
uint64_t key_journal_find(const struct key_journal *journal, raft_index index);

/* Returns a change from `first` to before `end`. It and its key are borrowed until the next append. */
static inline const struct key_journal_change *key_journal_at(const struct key_journal *journal, uint64_t number) {
    return &journal->changes[number & (journal->capacity - 1)];
}

static inline struct json_span key_journal_key(const struct key_journal *journal, const struct key_journal_change *change) {
    return (struct json_span){journal->keys + change->key_at % KEY_JOURNAL_KEY_BYTES, change->key_size};
}

/* -- Topics -- */

/* The keys and prefixes that streams watch. Finding those that a write affects takes a few searches, and does not
 * visit the others. */

/* Shared by all streams of one key or prefix. */
struct key_topic {
    struct json_span key; /* Points to `bytes`. */
    bool is_prefix;
    bool has_current;           /* Some stream may have no change pending, so the next change must wake it. */
    uint64_t journal_end;       /* No change in the journal from this number on affects the topic. */
    struct key_stream *streams; /* A list; borrowed. */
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

/* -- Streams -- */

struct key_streams {
    const struct key_source *source; /* NULL if the state machine has no keys. */
    struct key_observer observer;
    struct key_journal journal;
    struct key_topics topics;
    struct key_view *remains; /* Owned; a stack of the views that are being freed. */
    struct key_stream **list; /* Owned; the streams that are not gone. */
    void *tickets;            /* A table (server/base/table.h) of the same streams. */
    size_t count;
    size_t capacity;
    struct key_stream *first_ready; /* The queue of streams that can proceed. */
    struct key_stream *last_ready;
    uint64_t resets;        /* The number of resets of clients that had a copy. */
    uint64_t trimmed_bytes; /* The node's `charged_bytes` when the views were last trimmed. */
};

/* Begins to record changes. Call it after applier_init, and before the first entry is applied. */
void key_streams_init(struct node *node);
/* Call it before applier_clear. */
void key_streams_clear(struct key_streams *streams);
/* Cancels a stream. Returns false if the ticket is unknown. */
bool key_streams_cancel(struct node *node, uint64_t ticket);
void key_streams_turn(struct node *node);

#endif
