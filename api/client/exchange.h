/* One request to one node and its answer, or how far it came. No change is ever sent twice by itself: libcurl would repeat
 * a request whose reused connection dies, so bodies are given to it in a way that it cannot begin again with, and what has
 * none goes out on a new connection. A GET changes nothing and may be repeated. */
#ifndef RAFTCLIENT_EXCHANGE_H
#define RAFTCLIENT_EXCHANGE_H

#include "api/client/raftclient.h"
#include "api/client/sockets.h"

#include <curl/curl.h>
#include <stdatomic.h>

#define EXCHANGE_BEARER "Authorization: Bearer "

/* What all requests of a client share. */
struct exchange_setting {
    CURLM *multi; /* Keeps connections for later. */
    CURL *easy;
    struct sockets sockets;
    uint32_t connect_ms;
    size_t answer_max;
    char *authorization; /* Owned header line; NULL: none. */
    char *tls_ca;        /* Owned; NULL: the system's. */
    char *tls_cert;
    char *tls_key;
    atomic_bool stopped;
    bool awaits_response; /* An exchange is in progress, and its response has not begun. */
};

struct exchange_request {
    const char *method;
    const char *url; /* Whole. */
    const char *body;
    size_t body_size;
    const char *headers[4];   /* More header lines; NULL or "": none. */
    const char *content_type; /* Header line for the body; NULL: JSON. */
    uint64_t deadline_ms;     /* Of the clock. */
    /* Whenever bytes move, the exchange gets its full time again, but only up to this time. 0: it gets no more time. */
    uint64_t moving_deadline_ms;
    uint32_t silence_ms;  /* 0: only the deadlines apply. Otherwise they cover only the response's head. */
    raftclient_sink sink; /* Where the body of a 200 goes; NULL: it is kept. */
    void *sink_context;
};

enum exchange_end {
    EXCHANGE_ANSWERED,
    EXCHANGE_NOT_SENT, /* No byte of it has left. */
    EXCHANGE_BROKEN,   /* It left, and no whole answer came. */
    EXCHANGE_REFUSED,  /* A certificate is unusable or untrusted, or a proxy would change the key. It had no effect. */
    EXCHANGE_ENOUGH    /* The sink wanted no more. */
};

/* The certificate problem because of which an exchange has failed. */
enum exchange_distrust {
    EXCHANGE_NO_DISTRUST,
    EXCHANGE_EXPIRED,         /* The server's certificate, or its authority's, has expired. */
    EXCHANGE_WRONG_HOST,      /* The server's certificate is for another host. */
    EXCHANGE_NO_CERTIFICATE,  /* The server has rejected the handshake of a client without a certificate. */
    EXCHANGE_KEY_USAGE,       /* The server's or the client's certificate is not for signatures. */
    EXCHANGE_OWN_FILES,       /* The client's certificate or key cannot be loaded. */
    EXCHANGE_OWN_AUTHORITIES, /* The client's certificate authorities cannot be loaded. */
    EXCHANGE_NO_AUTHORITY     /* The server's certificate cannot be verified. */
};

enum { EXCHANGE_CLUSTER_SIZE = 96 };

struct exchange_answer {
    enum exchange_end end;
    enum exchange_distrust distrust;
    char why[CURL_ERROR_SIZE + 64];      /* A sentence, when it is not answered. */
    bool lookup_timed_out;               /* The time ran out before the host name was resolved. */
    unsigned status;                     /* 0: no head came. */
    uint64_t node, leader, index;        /* Headers; 0: none. */
    bool has_leader;                     /* There was a Raft-Leader. */
    char cluster[EXCHANGE_CLUSTER_SIZE]; /* The line Raft-Cluster, to be sent back; "": none. */
    uint32_t retry_after_ms;
    uint64_t etag; /* The number in the ETag; 0: none. */
    bool is_json;  /* The Content-Type is application/json. */
    bool sunk;     /* Bytes went to the sink. */
    uint64_t total;
    char *body; /* Owned, NUL-terminated; kept from one exchange to the next. */
    size_t body_size, body_capacity;
};

/* True when libcurl can be used. `token` and files may be NULL. */
bool exchange_open(struct exchange_setting *setting, const struct raftclient_options *options);
void exchange_close(struct exchange_setting *setting);
/* Replaces the token of later requests. `token` is copied, and may be NULL. */
void exchange_set_token(struct exchange_setting *setting, const char *token);

/* Blocks until one of its ends. `answer` is zero at first and reused. */
void exchange_run(struct exchange_setting *setting, const struct exchange_request *request, struct exchange_answer *answer);

/* Aborts if libcurl has returned NULL for lack of memory. */
void exchange_check_memory(const void *made);

/* From any thread. */
void exchange_stop(struct exchange_setting *setting);
/* Waits, until `until_ms` or until stopped. */
void exchange_sleep(struct exchange_setting *setting, uint64_t until_ms);

#endif
