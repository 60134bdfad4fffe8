/* How a call runs: attempt after attempt until it is done or its time is over. */
#ifndef RAFTCLIENT_CALL_H
#define RAFTCLIENT_CALL_H

#include "api/client/client.h"

/* Marks a read that the library makes for itself, so that the node counts it as neither served nor failed. */
#define CALL_PROBE_HEADER "Raft-Probe: 1"

struct call {
    const char *method;
    const char *path; /* With its query string. */
    const char *body; /* NULL: none. */
    size_t body_size;
    const char *header;           /* One more header line; NULL: none. */
    const char *cluster;          /* Another one, Raft-Cluster; NULL or "": whichever it is. */
    const char *extra_headers[2]; /* Further header lines; each may be NULL. call_run sets the second for a retry. */
    const char *content_type;     /* Header line for the body; NULL: JSON. */
    enum verdict_kind kind;
    bool takes_timeout;       /* The route knows `timeout=`. */
    bool spread;              /* To all nodes in turn. */
    uint32_t attempt_ms;      /* 0: the client's. */
    uint32_t silence_ms;      /* See exchange.h. */
    struct nodes_entry *only; /* Ask no other; NULL: any. */
    bool once;                /* A failed attempt is not repeated. */
    raftclient_sink sink;
    void *sink_context;
    uint64_t deadline_ms;
};

/* When a call that begins now must have ended. */
uint64_t call_deadline(const struct raftclient *client);

/* Empties the answer, for a call that begins. */
void call_begin(struct raftclient *client);
/* Sets the client's problem and refusal from the body of an error, or from the last event of a stream. */
void call_read_problem(struct raftclient *client, const char *body, size_t size);
/* Sets the answer to one of our own making. */
const struct raftclient_answer *call_say(struct raftclient *client, enum raftclient_outcome outcome, const char *code,
                                         const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Runs it to its end and sets the answer, whose attempts are counted on from what they are. */
const struct raftclient_answer *call_run(struct raftclient *client, const struct call *call);

/* Runs call_exchange for the time of one attempt, but not beyond `deadline_ms`. While bytes move, only the call's deadline
 * ends it. Once the name lookups of all nodes have timed out, the attempt gets extra time for its lookup. */
void call_attempt(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms);

/* Sends the request to one node, and records the leader that its response names.
 *
 * The key of /v1/kv/KEY stays in the path, where a proxy's rules see it. A key that proxies would change there is sent as
 * the parameter `key`. If that is rejected, the path is sent, provided that it reaches the node unchanged. */
void call_exchange(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms);

#endif
