/* The connections there are, by slot: their deadlines, who has hung up, and which one goes when there are too many.
 *
 * The library's own time-out counts activity, so that a client who sends a byte now and then lives for ever, and it does
 * not watch suspended connections at all. Here every step has an absolute deadline, and every descriptor is in an epoll set
 * of ours that only tells of hang-ups. A connection is ended by shutdown(2): the library sees the end of it and cleans up.
 */
#ifndef RAFTD_API_CONNECTIONS_H
#define RAFTD_API_CONNECTIONS_H

#include "api/http/capacity.h"
#include "api/http/response_cache.h"
#include "api/http/header_list.h"
#include "api/limits/lingering.h"
#include "api/http/request.h"
#include "server/access/certificate_identity.h"

#include <sys/types.h>

enum {
    CONNECTIONS_HEAD_MS = 10000, /* From being accepted, or the first line of a request, to a complete head. */
    CONNECTIONS_PEER_IDLE_MS =
        180000, /* Between requests of peers, at least: longer than libcurl keeps a connection for reuse. */
    CONNECTIONS_BYTES_MS = 30000,    /* For a body to come in or an answer to go out, and */
    CONNECTIONS_BYTES_PER_S = 65536, /* a second more for each so many bytes. */
    CONNECTIONS_FAREWELL_MS = 1000,  /* For the answer to a client that has closed its side. */
    CONNECTIONS_DRAIN_MS = 250,      /* When no more are taken: for a request that is on its way. */
    CONNECTIONS_WRITER_MS = 100,     /* A client that pauses for this long no longer counts as writing. */
    CONNECTIONS_FRESH_MS = 1000,     /* A connection or request that is younger may be a probe. */
    CONNECTIONS_SLOT_BITS = 20
};

struct answer;

/* The HTTP/2 stream that carries a request, in the place of libmicrohttpd (api/grpc/http_stream.c). No callback frees the
 * request. */
struct connection_transport {
    void *context;
    struct header_list fields;
    enum listener_kind listener;
    struct account_client *client;          /* Borrowed from the HTTP/2 connection; pays until connections_set_client. */
    gnutls_session_t session;               /* Borrowed from the HTTP/2 connection; NULL: it has no TLS. */
    struct certificate_identity *certified; /* Borrowed from the HTTP/2 connection, so that it is verified once. */
    /* Sends the response, and takes ownership of its body or source. */
    void (*respond)(void *context, const struct request *request, const struct answer *answer, const struct fields *fields);
    void (*resume)(void *context);        /* Reads on from a body that had no bytes available, or had to wait. */
    void (*reset)(void *context);         /* Ends the stream in whatever state it is. */
    bool (*admit_lasting)(void *context); /* Returns false if the request may not stay open as a stream or a lock. */
};

struct connection_queue {
    struct connection *first;
    struct connection *last;
    size_t count;
};

/* An HTTP/1 connection, or one request of an HTTP/2 connection. */
struct connection {
    struct connections *all;
    struct connection_queue *queue; /* The queue that `previous` and `next` link; NULL: none. */
    struct connection *previous;
    struct connection *next;
    struct MHD_Connection *mhd;                   /* NULL: HTTP/2. */
    const struct connection_transport *transport; /* NULL: HTTP/1. */
    int descriptor;
    enum listener_kind listener;
    size_t slot;
    uint64_t deadline_ms;
    uint64_t quiet_since_ms; /* Since its last answer, or since it was accepted. */
    uint64_t write_ms;       /* When a client's last changing request by HTTP/1 began; 0: there was none. */
    bool busy;               /* A request has begun and is not yet answered to the last byte. */
    bool used;               /* It has had a request. */
    bool draining;           /* No more are taken, and on this one a request may be on its way. */
    bool may_be_rejected;    /* A policy may end its TLS handshake with an alert. */
    bool suspended;
    unsigned asked;                /* While it is held: so many times the library has asked for its answer; 0: it is not. */
    unsigned status;               /* Of the answer that a held one gets when the library asks again, */
    struct MHD_Response *response; /* and that answer, owned; NULL: none yet. */
    bool hung_up;                  /* Its client has closed its side. */
    bool closing;                  /* Shut down by us; the library has still to notice. */
    size_t unread_bytes;           /* With the system at the last look; 0: the library has read on since. */
    bool unread;                   /* Its last request was answered before all of it was read: it may still be sending. */
    bool peer;                     /* Has spoken as one, */
    uint64_t peer_id;              /* last as this one, if it said so, */
    bool kept;                     /* and before that, too. */
    struct tls_handshake handshake;
    struct certificate_identity certified;
    ssize_t (*stream)(struct request *request, char *buffer, size_t capacity); /* NULL: the answer has an end. */
    struct response_cache kept_answer;
    struct MHD_Response *last_response; /* One reference is owned; NULL: none. Never sent again: see replace_response. */
    struct request request;
};

/* What requests have to be told: that their client has hung up, that the time given to them is over (false: the connection
 * must be closed), that the framing of their body cannot be read. */
struct connections_events {
    void (*hung_up)(struct request *request);
    bool (*due)(struct request *request);
    void (*refuse_framing)(struct request *request);
};

struct connections {
    struct api *api;
    const struct connections_events *events;
    int hang_ups;              /* Our epoll descriptor. */
    struct connection **slots; /* Owned array of owned connections; NULL: free. */
    size_t slot_count;
    size_t next_slot; /* Where the search for a free slot continues. */
    /* The candidates for eviction, quietest first. One that is being served stays in `idle` until a search passes it. */
    struct connection_queue idle;
    struct connection_queue served;
    struct connection_queue locks; /* Requests that may wait for a lock or an election. */
    struct capacity capacity;
    enum listener_kind *expected; /* Owned; the arguments of connections_expect, by descriptor. */
    size_t expected_capacity;
    size_t open;
    size_t multiplexed; /* The share of `open` that are requests by HTTP/2. */
    size_t peers;       /* The share of `open` that belong to other nodes. */
    size_t closing;
    size_t busy;
    size_t draining;
    size_t suspended;
    size_t held;
    size_t postponed;           /* Evictions that wait until the library has read a request. */
    struct lingering lingering; /* Those that are none any more, but for their clients. */
    bool woken;                 /* Some have more to do since the library ran last: it must run again at once. */
    bool ending;                /* The server accepts no more requests, not even those that have arrived. */
    uint64_t next_sweep_ms;
    uint64_t next_allowance_ms;
    uint64_t next_look_ms; /* For those that are stuck: */
    size_t suspects;       /* at the last look so many may have been, */
    size_t answered;       /* and so many answers were being written, or have begun since. */
    uint64_t next_ticket;
    unsigned vain; /* The library's last so many rounds called nobody. */
};

/* NULL: its client speaks without TLS. */
gnutls_session_t connections_session(const struct connection *connection);

/* False: no epoll descriptor is to be had. */
bool connections_open(struct connections *connections, struct api *api, const struct connections_events *events);
void connections_close(struct connections *connections);

/* Records the kind of listener for connections_add, which libmicrohttpd calls later and with only the descriptor. */
void connections_expect(struct connections *connections, int descriptor, enum listener_kind listener);
/* Makes room for a new connection, whose socket is `descriptor`. Beyond capacity_limit, closes the connection that has been
 * idle longest, or the one with the oldest request if far too many are busy. Never closes a peer's, or a stream. If the
 * idle one has an unread request or is in its TLS handshake, postpones the choice while memory allows. */
void connections_make_room(struct connections *connections, int descriptor);
/* Closes the connections whose eviction was postponed. Call it when the library has run. */
void connections_evict_postponed(struct connections *connections);
/* Adds a connection that was accepted. */
struct connection *connections_add(struct connections *connections, struct MHD_Connection *mhd, int descriptor);
/* Adds a request by HTTP/2, which counts toward the same limit. `descriptor` stays the transport's. */
struct connection *connections_add_multiplexed(struct connections *connections,
                                               const struct connection_transport *transport, int descriptor);
/* Lets connections take the memory that is free beside the whole account, and at least half as much as the account has. */
void connections_update_allowance(struct connections *connections);
/* Closes idle connections while their buffers help to fill more than half of the account. The other half lets a body
 * double its buffer. Responses do not count, because they can wait. Keeps the reserve unless the account is overdrawn. Call
 * it before account_settle. */
void connections_free_memory(struct connections *connections);
/* Makes `client` pay for the request. */
void connections_set_client(struct connection *connection, struct account_client *client);
/* Records that the connection was accepted, or has ended a request, so that it is evicted last. */
void connections_mark_quiet(struct connection *connection);
/* Records that the request may wait for a lock or an election. */
void connections_mark_lock(struct connection *connection);
void connections_remove(struct connection *connection);
/* Keeps a socket that the caller is about to close, so that its client can read the last response or TLS alert. */
void connections_linger(struct connections *connections, int descriptor);

/* The client has closed its side. It may be gone, or have said all it wanted and read on (`nc -N`): an answer that comes
 * soon is still sent to whoever sent a command or a query. */
void connections_hang_up(struct connection *connection);

void connections_set_deadline(struct connection *connection, uint64_t milliseconds);
/* How long so many bytes may take to go one way or the other. */
uint64_t connections_time_for(uint64_t bytes);
/* The same for something of its client to arrive. */
void connections_await(struct connection *connection, uint64_t milliseconds);
/* The same for so many bytes to go one way or the other. */
void connections_set_deadline_bytes(struct connection *connection, uint64_t bytes);
/* The deadline of `bytes` becomes that of `more` bytes. */
void connections_add_time(struct connection *connection, uint64_t bytes, uint64_t more);
void connections_set_no_deadline(struct connection *connection);

/* The library leaves it alone until http_resume. */
void connections_suspend(struct connection *connection);

/* Ends one now. */
void connections_shut(struct connection *connection);

/* Closes those that are late, but for streams, which are told. */
void connections_sweep(struct connections *connections);
/* The library may be ready for ever for one on which nothing goes on: it reads the extension of a chunk only as a whole,
 * and does not notice when its buffer is full. Such requests are refused here. While hands are shaken for TLS, it does not
 * notice that there is nothing to read. To be called when it has run. */
void connections_end_stuck(struct connections *connections);
/* Tells requests of clients that have gone. */
void connections_collect_hang_ups(struct connections *connections);
/* A request has begun. */
void connections_begin(struct connection *connection);
/* No more connections are taken: closes those on which nobody asks anything. One that is new, or on which bytes have
 * arrived, has CONNECTIONS_DRAIN_MS for its request to begin. */
void connections_close_idle(struct connections *connections);
/* Closes the connections of clients that are between two requests. */
void connections_close_idle_clients(struct connections *connections);
/* Returns true if a client has sent a changing request on an open connection, and has not paused since. */
bool connections_has_writers(const struct connections *connections, uint64_t now_ms);

/* Drops the creator's reference to `response`, unless the connection has taken it over. */
static inline void connections_release_response(const struct connection *connection, struct MHD_Response *response) {
    if (response != connection->last_response) {
        response_cache_release(&connection->kept_answer, response);
    }
}

#endif
