/* Watches: streams of the changes to a key range.
 *
 *     watch_json.c, watch_rpc.c   the transports: parse a stream's requests and send its messages
 *     watch.c                     decides what each watch sends, and when
 *
 * The state machine keeps the recent history, and a watch reads the events after the last revision that it sent. So no
 * events are buffered for a slow client, and any node can resume a watch of another. A watch that has caught up waits in an
 * index of ranges (server/machine/etcd/watcher_index.h), and reads nothing until a key in its range changes. */
#ifndef RAFTD_API_ETCD_WATCH_H
#define RAFTD_API_ETCD_WATCH_H

#include "api/etcd/internal.h"
#include "server/machine/etcd/events.h"

enum { GATEWAY_STREAM_WATCHES_MAX = 100000 };

struct gateway_stream;
struct gateway_watch;

struct gateway_stream_transport {
    /* Sends a response. If `may_fragment` is true, the client accepts a large response in fragments. */
    void (*send)(struct gateway_stream *stream, const struct etcd_watch_response *response, bool may_fragment);
    /* Sends `response` with the events of a large revision, and takes ownership of the cursor. Returns false and sends
     * nothing if they exceed the largest possible message. */
    bool (*send_large)(struct gateway_stream *stream, const struct etcd_watch_response *response,
                       struct etcd_event_cursor *cursor, bool may_fragment);
    /* Ends the call. `error` is NULL for a normal end, which happens only with `single_watch`. */
    void (*end)(struct gateway_stream *stream, const struct gateway_error *error);
    bool single_watch; /* The stream has one watch, and ends with it. */
};

/* A stream of watches: the state of its call. */
struct gateway_stream {
    struct gateway *gateway;
    struct gateway_call *call;
    const struct gateway_stream_transport *transport;
    const struct access_principal *principal; /* Borrowed from the transport, where it follows the token file. */
    bool has_token;
    size_t fragment_bytes; /* gRPC only: larger responses are fragmented if the client allows it. */
    size_t large_bytes;    /* A revision whose events take more memory goes to `send_large`. */

    struct gateway_stream *next; /* In the gateway's list, once it has a watch. */
    struct gateway_stream *previous;
    struct gateway_watch *watches; /* Owned. */
    size_t count;                  /* The number of watches. */
    uint64_t begun_ms;             /* When the stream got its first watch. */
    int64_t next_id;
    bool has_client_ids;        /* The client has chosen a watch ID itself. */
    unsigned progress_requests; /* Progress requests to serve once all watches are up to date. */
    uint64_t progress_revision; /* Responses to progress requests wait for this revision. */
};

/* Makes a new stream the state of the call, which frees it and its watches when it ends. */
struct gateway_stream *gateway_stream_create(struct gateway_call *call, const struct gateway_stream_transport *transport);
/* Creates a watch. May call transport->end before it returns. */
void gateway_stream_create_watch(struct gateway_stream *stream, const struct etcd_watch_create *create);
/* Cancels a watch. Ignores an unknown ID. */
void gateway_stream_cancel_watch(struct gateway_stream *stream, int64_t id);
void gateway_stream_request_progress(struct gateway_stream *stream);

#endif
