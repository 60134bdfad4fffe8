/* Runs the streams of server/node/key_stream.h.
 *
 * The state machine reports each change of a key. It goes into the journal (key_journal.h), and wakes the streams of the
 * topics that cover it (key_topics.h). A stream that is behind freezes a view of the keys (key_views.h), and sends a round
 * of events that ends with that view's state (key_round.h). No events are queued: a stream without buffer space pauses.
 *
 * The streams that can proceed take turns, within a time budget for each turn of the node. Nothing is sent while the state
 * differs from the majority's. If the state is replaced, all streams begin again with a reset. */
#ifndef RAFTD_KEY_STREAMS_H
#define RAFTD_KEY_STREAMS_H

#include "server/node/clients/key_round.h"

enum {
    KEY_STREAMS_TURN_US = 2000, /* The time budget for sending in one turn, and that for freeing views. */
    KEY_STREAMS_SLICE = 512     /* The steps of a round after which the next stream proceeds. */
};

enum key_stream_state {
    KEY_STREAM_READING, /* Waits for its initial read. */
    KEY_STREAM_OPEN,
    KEY_STREAM_PAUSED, /* The watcher has no buffer space. */
    KEY_STREAM_GONE    /* Cancelled or ended. It is freed when it leaves the ready queue. */
};

struct key_stream {
    struct node *node;
    struct key_topic *topic; /* NULL once the stream is gone. */
    struct key_stream *next; /* The other streams of the topic. */
    struct key_stream *previous;
    struct key_stream *next_ready;
    bool is_ready; /* The stream is in the ready queue. */
    enum key_stream_state state;
    uint64_t ticket;
    uint64_t read; /* The ticket of the initial read. */
    bool stale;    /* The stream allows stale reads, so it needs no leader. */
    uint64_t added_ms;
    bool behind;             /* Another round is needed, after the current one if there is one. */
    raft_index behind_since; /* The position's `since` for that round. */
    struct key_view *view;   /* The view of the current round; NULL between rounds. */
    struct key_round round;
    struct key_watcher watcher;
};

struct key_streams_slot {
    uint64_t ticket;
    struct key_stream *stream; /* Owned. */
};

struct key_streams {
    const struct key_source *source; /* NULL if the state machine has no keys. */
    struct key_observer observer;
    struct key_journal journal;
    struct key_topics topics;
    struct key_views views;
    uint64_t view_bytes_max;
    struct key_streams_slot *slots; /* Owned; the streams that are not gone. */
    size_t count;
    size_t capacity;
    struct key_stream *first_ready; /* The queue of streams that can proceed. */
    struct key_stream *last_ready;
    uint64_t resets; /* The number of resets of clients that had a copy. */
};

/* Begins to record changes. Call it after applier_init, and before the first entry is applied. */
void key_streams_init(struct node *node);
/* Call it before applier_clear. */
void key_streams_clear(struct key_streams *streams);
/* Cancels a stream. Returns false if the ticket is unknown. */
bool key_streams_cancel(struct node *node, uint64_t ticket);
void key_streams_turn(struct node *node);

#endif
