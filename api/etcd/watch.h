/* Watches: what changes in a range, one message after the other, for as long as the reader likes.
 *
 *     watch_json.c, watch_rpc.c   a stream: how its client asks, and how messages go to it
 *     watch.c                     what each of its watches says, and when
 *
 * The machine keeps what was changed lately; a watch asks it for what came after the last revision it has told of. So
 * nothing is kept for a reader who is slow, and any node can go on where another one ended. One that has caught up waits in
 * an index of ranges (server/machine/etcd/watcher_index.h), and asks nothing until something in its range has changed. */
#ifndef RAFTD_API_GATEWAY_WATCH_H
#define RAFTD_API_GATEWAY_WATCH_H

#include "api/etcd/internal.h"

struct gateway_stream;
struct gateway_watch;

struct gateway_stream_way {
    /* `in_parts`: where the message is large, its client takes it in several. */
    void (*send)(struct gateway_stream *stream, const struct etcd_watch_response *response, bool in_parts);
    /* False: nothing is asked until gateway_stream_go_on. */
    bool (*has_room)(const struct gateway_stream *stream);
    /* Ends the stream, which is gone then. `error` NULL: it has said all. */
    void (*end)(struct gateway_stream *stream, const struct gateway_error *error);
    bool single; /* It ends with its watch. */
};

/* Zero-initialise to begin, and fill in the first part. */
struct gateway_stream {
    struct gateway *gateway;
    const struct gateway_stream_way *way;
    const struct access_who *who; /* Borrowed. */
    bool has_token;
    uint32_t timeout_ms; /* For a cluster without a leader, when a watch begins. */

    struct gateway_stream *next; /* In the gateway's list, once it has a watch. */
    struct gateway_stream *previous;
    struct gateway_watch *watches; /* Owned. */
    size_t count;                  /* Of them. */
    int64_t next_id;
    bool named;                 /* Its client has chosen a number itself. */
    unsigned progress;          /* So many messages about it are wanted as soon as all watches are up to date. */
    uint64_t progress_revision; /* Responses to progress requests wait for this revision. */
};

/* May end in way->end at once. */
void gateway_stream_watch(struct gateway_stream *stream, const struct etcd_watch_create *create);
/* Cancels one of its watches; one that there is not is passed over. */
void gateway_stream_cancel(struct gateway_stream *stream, int64_t id);
void gateway_stream_want_progress(struct gateway_stream *stream);
/* There is room again. */
void gateway_stream_go_on(struct gateway_stream *stream);
/* Its watches are gone, and nobody knows it any more. */
void gateway_stream_clear(struct gateway_stream *stream);

#endif
