/* The inside of a client, which its files share. */
#ifndef RAFTCLIENT_CLIENT_H
#define RAFTCLIENT_CLIENT_H

#include "api/client/exchange.h"
#include "api/client/nodes.h"
#include "api/client/sse.h"
#include "api/client/verdict.h"

struct raftclient {
    struct raftclient_options options; /* Defaults filled in; its texts are kept in `setting`. */
    uint32_t timeout_ms;               /* Of a call. */
    struct exchange_setting setting;
    struct exchange_answer exchange; /* The last one; its body is what the answer shows. */
    char *last_body;                 /* Owned: of the answer before, which may be an argument of the call under way. */
    struct nodes nodes;
    uint64_t random;                     /* State of clock_draw. */
    bool answered;                       /* Some node has answered. */
    bool learnt;                         /* Of the other nodes. */
    uint64_t learn_after_ms;             /* Not sooner, since it failed lately. */
    uint64_t session;                    /* 0: none is open. */
    char cluster[EXCHANGE_CLUSTER_SIZE]; /* Of whom the members were learnt; sent back: at one of their URLs another may be.
                                          */
    char session_cluster[EXCHANGE_CLUSTER_SIZE]; /* The header line that says in which cluster; "": it was not told. */
    uint64_t sequence;                           /* The last one used in it. */
    struct raftclient_answer answer;
    struct verdict_problem problem; /* What `code` and `detail` of the answer point into. */
    char *refusal;                  /* Owned. A service's refusal of the last call, as JSON, or NULL. */
    char node_url[RAFTCLIENT_URL_MAX + 1];
    /* Called when a node has rejected an attempt that the call will repeat later. May be NULL. */
    void (*on_retry)(struct raftclient *client);
    bool has_fixed_attempts;   /* An attempt ends on time even while bytes move. */
    uint32_t watch_silence_ms; /* A watch leaves a node that is silent for this long. 0: RAFTCLIENT_SILENCE_MS. */
    const char *login; /* Borrowed. NAME:PASSWORD, to fetch a token when a node rejects the current one. May be NULL. */
};

/* Returns the client that has returned a response. */
static inline const struct raftclient *client_of(const struct raftclient_answer *answer) {
    return (const struct raftclient *)((const char *)answer - offsetof(struct raftclient, answer));
}

/* Returns the problem behind a response that a client has returned. */
static inline const struct verdict_problem *client_problem_of(const struct raftclient_answer *answer) {
    return &client_of(answer)->problem;
}

/* Parses the body of a response to a command or query, and sets its members. The result points into the body. Returns
 * false, and changes nothing, if the body is invalid. */
bool reading_result(struct raftclient_answer *answer);

/* Returns the ID of the session that a response has opened, or 0 if the body is invalid. */
uint64_t reading_session(const char *body, size_t size);

/* Returns true if `key` is valid as an idempotency key. */
bool propose_is_key(const char *key);

/* Like raftclient_propose_keyed, but the command waits up to `wait_ms` at the leader for its condition. The call's timeout
 * and `attempt_ms` include the wait. An `attempt_ms` of 0 stands for the client's. */
const struct raftclient_answer *propose_waiting(struct raftclient *client, const char *key, const char *command,
                                                uint32_t wait_ms, uint32_t attempt_ms);

/* Closes the session, if there is one and a node responds within RAFTCLIENT_CLOSE_MS. */
void propose_close(struct raftclient *client);

/* Like raftclient_call, but returns after the first attempt, and marks the request as a probe. */
const struct raftclient_answer *client_call_once(struct raftclient *client, const struct raftclient_request *request);

/* Follows the stream of /v1/kv at `path`, and continues on another node when one fails. Passes every event except `end` to
 * `on_key_event`. Returns as raftclient_watch does. */
const struct raftclient_answer *watch_keys(struct raftclient *client, const char *path, sse_on_event on_key_event,
                                           void *context);

#endif
