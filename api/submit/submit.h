/* The only way from the API to the state machine: api_propose writes, and api_read reads. They check the request and the
 * client's permission, confine it to the client's prefixes, adopt the state, audit and count. A transport only decodes the
 * request and encodes the response. .ci/check-includes rejects any other caller of node_propose and node_query.
 *
 * Both return false with a problem if they reject the request at once. Otherwise they call `done` exactly once, in a later
 * turn, unless the submission is cancelled. Both take over the caller's reference to the body. */
#ifndef RAFTD_API_SUBMIT_H
#define RAFTD_API_SUBMIT_H

#include "api/permission/write_audit.h"
#include "server/node/key_stream.h"

/* The checks that the commands of a write have passed while they were decoded. */
enum api_checked {
    API_UNCHECKED,
    API_VALID,   /* The state machine accepts them. */
    API_ALLOWED, /* They have passed api_check_command. */
    API_INTERNAL /* The API has built them for no client's keys. They are not confined, audited or counted. */
};

struct api_write {
    struct buffer *body;
    struct json_span *commands; /* Inside the body; may be changed. NULL: the body is one command. */
    size_t count;
    enum api_checked checked;
    struct write_source source;
    const struct request *request; /* Supplies the session, the idempotency key and `trace` of one command; may be NULL. */
    const struct problem *rejection; /* Why the decoder rejects `request`, or NULL. A retry still gets its first result. */
    const struct origin *origin;     /* Opens or closes a session; may be NULL. */
    size_t size_max;                 /* The limit of the confined body in bytes; 0: none. */
    uint64_t waited_ms;              /* The time since `request` arrived, which adds to the age of a retry. */
    bool is_batch;                   /* See SUBMISSION_BATCH. */
    bool is_query;                   /* The command changes no key, and needs only the permission to read. */
    bool adopts;                     /* The cluster must first adopt the state. Needs that trait of the state machine. */
    node_propose_done done;          /* Receives a single outcome if the adoption fails. */
    void *context;
};

struct api_read {
    /* Without a body, `done` reads the state itself. Without a span, the body is the query. `wait` is the submission's. */
    struct node_query query;
    const struct machine_keys *keys; /* Read without a query; may be NULL. Their bytes must outlive the read. */
    bool adopts;                     /* As in struct api_write. A state that was never written needs no adoption. */
    enum submission_metrics metrics;
    node_query_done done;
    void *context;
    const struct node_query_watcher *watcher; /* Watches the query, in place of `done`; may be NULL. */
    const struct sessions_hash *known;        /* The result that the watcher has; may be NULL. */
    const struct key_watch *key_watch;        /* Streams keys to `key_watcher`, in place of `done`; may be NULL. */
    const struct key_watcher *key_watcher;
};

bool api_propose(struct submission *submission, struct api_write write, struct problem *out_problem);
bool api_read(struct submission *submission, struct api_read read, struct problem *out_problem);
/* Returns true if a response of `bytes` must wait for memory; the read's `done` is then called again. Call it only in the
 * `done` of a successful read that has read the state itself. The result of a query has already waited. */
bool api_postpone_read(struct submission *submission, size_t bytes);

/* Returns true if api_check_command must wait, because it would call a busy state machine. */
bool api_check_awaits_machine(const struct submission *submission);
/* Returns true if api_propose would accept the command. For a batch whose lines fail one by one. */
bool api_check_command(const struct submission *submission, struct json_span command, struct problem *out_problem);

/* Prepares the request's submission with its client and its parameters, and returns it. */
struct submission *api_prepare_submission(struct request *request);
/* Cancels that submission like node_cancel, and counts the client as gone. Suits request_wait. */
void api_cancel_submission(struct request *request);
/* Cancels a submission like node_withdraw. Returns false if it has taken effect, or still may. */
bool api_withdraw(struct submission *submission);

/* Like node_brief, but a removed node keeps the ID of its cluster, to which its state still belongs. */
void api_brief(const struct api *api, struct node_brief *out_brief);

/* Returns the writer's text as a body with one reference, and empties the writer. */
static inline struct buffer *api_take_body(struct json_writer *writer) {
    size_t size;
    char *text = json_writer_take(writer, &size);
    return buffer_take(text, size);
}

#endif
