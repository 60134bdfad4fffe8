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
#include "server/node/streams/key_journal.h"
#include "server/node/streams/key_topics.h"
#include "server/node/key_stream.h"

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

void key_streams_check_invariants(const struct key_streams *streams);

#endif
