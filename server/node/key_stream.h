/* Streams of the changes to a key, or to all keys with a prefix. A client that applies the events in order holds a copy of
 * those keys. The rules of server/node/node.h for callbacks and tickets apply. */
#ifndef RAFTD_NODE_KEY_STREAM_H
#define RAFTD_NODE_KEY_STREAM_H

#include "server/machine/key_source.h"
#include "server/node/node.h"

enum key_copy_state {
    KEY_COPY_UNKNOWN, /* The client needs a reset. */
    KEY_COPY_EMPTY,   /* The client has been reset, and has no key yet. */
    KEY_COPY_PARTIAL, /* The client has the keys up to and including `last_key`. */
    KEY_COPY_WHOLE
};

/* Describes a client's copy. It is valid on every node of the cluster. */
struct key_position {
    enum key_copy_state copy;
    raft_index since;          /* The copy lacks only changes after this index. */
    raft_index seen;           /* The copy may have changes up to this index, so no older state may follow. */
    struct json_span last_key; /* Borrowed. Only for KEY_COPY_PARTIAL. */
};

enum key_event_kind {
    KEY_EVENT_RESET,
    KEY_EVENT_PUT,
    KEY_EVENT_DELETE,
    KEY_EVENT_SYNCED /* The copy is the state at `position.since`. */
};

struct key_event {
    enum key_event_kind kind;
    struct key_entry entry;       /* For a put. A deletion has only the key. */
    struct key_position position; /* The copy after this event. */
};

struct key_watcher {
    void *context;
    struct account_client *client; /* Pays for the replaced values that the stream keeps alive; may be NULL. */
    /* Returns false if the caller has no space for further events. None follow until node_watch_keys_resume. */
    bool (*event)(void *context, const struct key_event *event);
    /* The initial read has failed, the node stops, or it has an outage. The client continues from `position`. */
    void (*ended)(void *context, const struct problem *problem, const struct key_position *position);
};

/* Borrowed for the call. */
struct key_watch {
    struct json_span key;
    bool is_prefix;
    struct key_position position;      /* Zero for a new stream. */
    enum node_consistency consistency; /* This and the next two members apply to the first KEY_EVENT_SYNCED. */
    raft_index min_index;
    struct node_wait wait;
};

/* Starts a stream, and returns its ticket. The state machine must have a key source. The stream begins with a reset, unless
 * the node still has all changes since the position. A reset may also come later. Values in between may be skipped, but
 * never the last one. */
uint64_t node_watch_keys(struct node *node, const struct key_watch *watch, const struct key_watcher *watcher);
/* Reports that the caller has space again. Must not be called from the callbacks. */
void node_watch_keys_resume(struct node *node, uint64_t ticket);
/* Returns the position of an open stream, borrowed until the next turn. It advances while only other keys change. */
struct key_position node_watch_keys_position(const struct node *node, uint64_t ticket);

#endif
