/* Watches: streams of the changes to a key range.
 *
 *     watch_json.c, watch_rpc.c   the transports: parse a stream's requests and send its messages
 *     watch.c                     decides what each watch sends, and when
 *
 * The state machine keeps the recent history, and a watch reads the events after the last revision that it sent. So no
 * events are buffered for a slow client, and any node can resume a watch of another. A watch that has caught up waits in an
 * index of ranges (server/machine/etcd/watcher_index.h), and reads nothing until a key in its range changes.
 *
 * All other watches are due: they stand in their stream's queue. One read of the node at a time serves that queue, until
 * the send buffer is full or a slice of work is over. */
#ifndef RAFTD_API_ETCD_WATCH_H
#define RAFTD_API_ETCD_WATCH_H

#include "api/etcd/internal.h"
#include "server/machine/etcd/events.h"

enum { GATEWAY_STREAM_WATCHES_MAX = 100000 };

struct gateway_start;
struct gateway_stream;
struct gateway_watch;

/* A revision whose events are encoded while the client reads them. Its messages share it. */
struct gateway_revision {
    struct etcd_event_cursor *cursor;
    struct node_state_hold *hold;
    size_t references;
    uint64_t header_revision; /* The revision in the header of its messages. */
    size_t begin;             /* gRPC only: the cursor's position at which the next message begins. */
    size_t end;               /* gRPC only: the position up to which that message is measured. */
    size_t size;              /* gRPC only: the encoded size of the measured events, in bytes. */
    size_t event_bytes;       /* gRPC only: the encoded size of the largest event so far. */
};

enum gateway_sending { GATEWAY_SENT, GATEWAY_SENDING, GATEWAY_TOO_LARGE };

struct gateway_stream_transport {
    /* Sends a response. If `may_fragment` is true, the client accepts a large response in fragments. */
    void (*send)(struct gateway_stream *stream, const struct etcd_watch_response *response, bool may_fragment);
    /* Sends `response` with the events of the stream's large revision. Returns GATEWAY_SENDING if it must be called again
     * before any other message, and GATEWAY_TOO_LARGE, without sending, if they exceed the largest possible message. */
    enum gateway_sending (*send_large)(struct gateway_stream *stream, const struct etcd_watch_response *response,
                                       bool may_fragment);
    /* Ends the call. `error` is NULL for a normal end, which happens only with `single_watch`. */
    void (*end)(struct gateway_stream *stream, const struct gateway_error *error);
    bool single_watch; /* The stream has one watch, and ends with it. */
};

/* A stream of watches: the state of its call. */
struct gateway_stream {
    struct gateway *gateway;
    struct gateway_call *call; /* NULL once it has ended. The gateway then frees the watches, over several turns. */
    const struct gateway_stream_transport *transport;
    const struct access_principal *principal; /* Borrowed from the transport, where it follows the token file. */
    size_t fragment_bytes;                    /* gRPC only: larger responses are fragmented if the client allows it. */
    size_t large_bytes;                       /* A revision whose events take more memory goes to `send_large`. */

    struct gateway_stream *next; /* In one of the gateway's lists, once it has a watch. */
    struct gateway_stream *previous;
    struct gateway_watch *due; /* Owned; the queue of the watches that have something to read or to send. */
    struct gateway_watch *last_due;
    struct gateway_watch *waiting; /* Owned; the queue of the watches in the index, in the order of their notifications. */
    struct gateway_watch *last_waiting;
    void *ids; /* A table (server/base/table.h) of the watches that are neither rejected nor cancelled. */
    struct gateway_start *starts;   /* The start revisions that may be in the future. */
    struct gateway_revision *large; /* One reference; the revision that the first due watch is sending, or NULL. */
    struct charge charge;           /* The memory of the watches. */
    size_t count;                   /* The number of watches. */
    uint64_t requested;             /* The number of create requests so far. */
    uint64_t last_denied;           /* The number of the last watch that the local copy of the users has denied. */
    uint64_t covered;               /* The value of `requested` when the last read began. */
    uint64_t begun_ms;              /* When the stream got its first watch. */
    int64_t next_id;
    unsigned progress_requests; /* Progress requests to serve once all watches are up to date. */
    uint64_t progress_revision; /* No progress is reported before the index has reached this revision. */
};

/* Releases a reference. Accepts NULL. */
void gateway_revision_release(struct gateway_revision *revision);

/* Makes a new stream the state of the call, and ends it with the call. */
struct gateway_stream *gateway_stream_create(struct gateway_call *call, const struct gateway_stream_transport *transport);
/* Creates a watch. May call transport->end before it returns. */
void gateway_stream_create_watch(struct gateway_stream *stream, const struct etcd_watch_create *create);
/* Cancels a watch. Ignores an unknown ID. */
void gateway_stream_cancel_watch(struct gateway_stream *stream, int64_t id);
void gateway_stream_request_progress(struct gateway_stream *stream);

#endif
