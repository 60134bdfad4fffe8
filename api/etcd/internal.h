/* Declarations that the files of this module share.
 *
 *     json.c, rpc.c             the transports: JSON over HTTP/1, protobuf over gRPC
 *     machine.c, status.c, ...  the handlers
 *
 * A handler does not depend on the transport: its request and its response are messages of server/machine/etcd. */
#ifndef RAFTD_API_ETCD_INTERNAL_H
#define RAFTD_API_ETCD_INTERNAL_H

#include "api/etcd/gateway.h"
#include "api/grpc/outcome.h"
#include "api/http/answer.h"
#include "api/http/user_access.h"
#include "api/submit/submit.h"
#include "server/base/work.h"
#include "server/machine/etcd/candidate.h"
#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/watcher_index.h"
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/response.h"

struct gateway_call;
struct gateway_candidate;
struct gateway_json_stream;

/* A gRPC status code and its message. */
struct gateway_error {
    unsigned code;
    const char *text;   /* Borrowed. */
    const char *name;   /* The name of a problem, to audit and to count; may be NULL. */
    const char *denial; /* For the audit log: see access_find_denial. Borrowed. */
    enum limit limit;   /* The limit that gateway_fail_error records. */
};

/* The part of the cluster that a method needs. It decides which calls an outage ends (gateway_find_outage). */
enum gateway_needs {
    GATEWAY_NEEDS_LEADER,  /* The leader or the log, unless the request is a serializable read. */
    GATEWAY_NEEDS_MEMBERS, /* This node's configuration, unless the request is linearizable. */
    GATEWAY_NEEDS_USERS,   /* The leader, unless the cluster has never had users. */
    GATEWAY_NEEDS_STATE,   /* Only this node's state. */
    GATEWAY_NEEDS_NOTHING
};

/* One RPC of etcd: a row of the table in methods.c. */
struct gateway_method {
    struct route route;                 /* The JSON route; its path is relative to /v3. */
    struct grpc_method rpc;             /* The gRPC method. */
    const struct etcd_message *request; /* If NULL, the schema of `machine_call`. */
    const struct etcd_message *response;
    /* Handles the call and ends it, at once or later. `message` is a struct of the request schema, and is valid only until
     * the handler returns. */
    void (*handle)(struct gateway_call *call, const void *message);
    enum etcd_call machine_call; /* The state machine call that serves this method. */
    enum gateway_needs needs;
    struct gateway_error rejection; /* The error of gateway_reject and gateway_respond_without_users. */
    bool streams;                   /* The response is a stream; JSON wraps its messages and errors. */
};

/* The operations of a transport. A JSON call has either those for streams or the `respond` ones. All but `send`,
 * `send_result` and `has_space` end the call. */
struct gateway_transport {
    const char *no_leader_text; /* The error message for a timeout without a leader. */
    void (*respond)(struct gateway_call *call, const struct etcd_message *schema, const void *message);
    /* Responds with a result of the state machine, whose header contains only the revision. */
    void (*respond_result)(struct gateway_call *call, struct json_span result);
    void (*fail)(struct gateway_call *call, const struct gateway_error *error);
    /* Streams only: sends one message, whose header the caller has set. */
    void (*send)(struct gateway_call *call, const struct etcd_message *schema, const void *message);
    /* LeaseKeepAlive only: sends a result of the state machine as one message. Returns false if it is malformed. */
    bool (*send_result)(struct gateway_call *call, struct json_span result);
    /* Streams only: returns true if the send buffer has space for another message. */
    bool (*has_space)(struct gateway_call *call);
    /* Streams and gRPC only: ends the call without an error. */
    void (*end)(struct gateway_call *call);
};

/* One call in progress, over either transport. */
struct gateway_call {
    struct api *api;
    const struct gateway_method *method;
    const struct gateway_transport *transport;
    struct request *request;                 /* Borrowed; NULL for a gRPC call. */
    struct grpc_call *rpc;                   /* Borrowed; NULL for a JSON call. */
    struct gateway_json_stream *json_stream; /* NULL unless the response is a JSON stream. */
    struct json_span request_json;           /* The request's text while the handler runs; empty for gRPC. */
    uint64_t begun_ms;                       /* The start of the call, on the API's clock. */
    struct submission pending;
    void (*on_readable)(struct gateway_call *call); /* Continues the call after a read. */
    void (*fallback)(struct gateway_call *call);    /* Responds without a leader if no users are known; may be NULL. */
    /* Locks and elections: continues the call after a command. */
    void (*on_outcome)(struct gateway_call *call, const struct message_outcome *outcome);
    void *state;                                   /* Private to the handler. */
    void (*release)(void *state);                  /* Frees `state` when the call ends; may be NULL. */
    void (*on_drained)(struct gateway_call *call); /* Called when a stream has space again. */
    void (*on_cancel)(struct gateway_call *call);  /* Called on disconnect; defaults to gateway_withdraw. */
    unsigned code;                                 /* The status of a JSON call, for the metrics. */
    bool may_take_effect;                          /* A command of the call has taken effect, or still may. */
    bool handling;                                 /* The handler is running. */
    bool ended;                                    /* The call ended while its handler was running. */
};

/* The state of this module; lives as long as the api. */
struct gateway {
    struct api *api;
    struct gateway_stream *streams;        /* Watch streams; each is owned by its request or call. */
    struct gateway_stream *closed_streams; /* Owned; streams whose call has ended. */
    struct etcd_watcher_index watchers;    /* The key ranges that watches wait on. */
    struct gateway_candidate *candidates;  /* Waiting candidates and observers; each is owned by its call. */
    struct etcd_candidate_index elections; /* Finds the candidates and observers that a write affects. */
    struct password_queue *passwords;      /* Owned. */
    struct cow_tree digests;               /* Digests of correct passwords, by a login's source and connection. */
    uint64_t next_progress_ms;             /* When idle watches are next checked for progress notifications. */
    uint64_t served_revision;              /* The highest revision in a response. */
    uint64_t progress_due;                 /* The lowest revision that a progress request waits for, or 0. */
    size_t range_message_bytes;            /* The size of a batch of a range's pairs; 0: the default. */
};

/* The reason why watches and waiting calls end. */
struct gateway_ending {
    const struct node_outage *outage; /* NULL: the node is stopping. */
    struct gateway_error error;
    uint64_t slice; /* The value of `work_done` when this turn began. */
};

/* Returns true if a watch stream or a waiting call that began at `begun_ms` must end in this turn. */
static inline bool gateway_ending_applies(const struct gateway *gateway, const struct gateway_ending *ending,
                                          uint64_t begun_ms) {
    enum { END_WORK = 512 /* Units of work to end a call, and to close its connection. */ };
    bool applies = !work_slice_is_over(ending->slice) &&
                   (ending->outage == NULL || gateway->api->now_ms >= node_outage_stream_end_ms(ending->outage, begun_ms));
    work_count(applies ? END_WORK : 0, 0);
    return applies;
}

/* -- Methods -- */

static inline const struct gateway_method *gateway_method_of(const struct route *route) {
    return (const struct gateway_method *)(const void *)route; /* `route` is the first member. */
}

static inline const struct gateway_method *gateway_method_of_rpc(const struct grpc_method *rpc) {
    return (const struct gateway_method *)(const void *)((const char *)rpc - offsetof(struct gateway_method, rpc));
}
static inline const struct etcd_message *gateway_request_schema(const struct gateway_method *method) {
    return method->request != NULL ? method->request : etcd_request_schema(method->machine_call);
}

/* -- call.c: common to all calls -- */

/* Runs the handler. Returns true if the call has ended and is freed, false if it ends later. */
bool gateway_call_begin(struct gateway_call *call, const void *message);
/* Ends a call whose client has disconnected. */
void gateway_call_cancel(struct gateway_call *call);
/* Frees the call, or defers that until its handler returns. Transports call this after they have responded. */
void gateway_call_end(struct gateway_call *call);

/* Ends the call with the error. If the call may take effect, replaces an error that promises "no effect" with one that
 * leaves the outcome open. */
void gateway_fail_error(struct gateway_call *call, const struct gateway_error *error);
/* Withdraws the call's pending request, and records whether it may still take effect. */
void gateway_withdraw(struct gateway_call *call);
void gateway_fail(struct gateway_call *call, unsigned code, const char *text);
/* Ends the call with an error of the state machine. */
void gateway_fail_machine(struct gateway_call *call, const struct etcd_error *error);
void gateway_fail_problem(struct gateway_call *call, const struct problem *problem);
/* Rejects a request that is invalid in any state. */
void gateway_fail_invalid(struct gateway_call *call, const char *text);
/* Responds with `message` after setting its first member, the header. A `revision` of 0 is omitted. */
void gateway_respond(struct gateway_call *call, uint64_t revision, void *message);

/* Returns true if the call waits for the leader or for the log. `message` is NULL for a stream of requests. */
bool gateway_needs_cluster(const struct api *api, const struct gateway_method *method, const void *message);
/* Returns the outage that keeps this node from serving a new call, or NULL. The JSON transport then closes the connection
 * to make the client fail over: after an error response, many clients retry at the same node. */
const struct node_outage *gateway_find_outage(const struct api *api, const struct gateway_method *method,
                                              const void *message, bool is_json);
/* Closes the connection of a waiting JSON call and ends the call, if the node has an outage now and `problem` is an
 * unavailability after which the call can never take effect. Returns true if it has done so. */
bool gateway_disconnect(struct gateway_call *call, const struct problem *problem);

/* Returns true while a restored cluster rejects writes because a member has not joined. */
bool gateway_awaits_members(const struct api *api);
/* Returns the revision in the header of a state machine result, or 0. */
uint64_t gateway_result_revision(struct json_span result);
/* Returns the header of a response, and records its revision as served. */
struct etcd_header gateway_header(const struct api *api, uint64_t revision);
/* Returns the revision of the state here, or of a newer write that this node has responded to. The incomplete state
 * of a new member counts as 0, which a header omits. */
uint64_t gateway_revision(const struct api *api);

/* Returns true if the client may access this range of keys by the present token file. */
bool gateway_allows_range(const struct gateway_call *call, struct json_span key, struct json_span range_end, bool written,
                          struct problem *out_problem);
/* Audits the denial of one message of a stream that continues. */
void gateway_rpc_audit_denial(const struct grpc_call *rpc, const struct problem *problem);

/* Returns the request as a command or query. The caller owns the reference. */
struct buffer *gateway_encode_request(const struct etcd_request *request);
/* Writes the text of a JSON request as a command or query. */
void gateway_wrap_request(enum etcd_call machine_call, struct json_span text, struct json_writer *writer);
/* Adds what all writes of the call have in common. The commands must be valid. */
struct api_write gateway_describe_write(const struct gateway_call *call, struct api_write write);
/* Calls api_propose, and fails the call if that rejects the write. */
void gateway_propose(struct gateway_call *call, struct api_write write);
/* Calls api_read, and fails the call if that rejects the read. The context of `read.done` is the call. */
void gateway_query(struct gateway_call *call, struct api_read read);
/* Calls `on_readable` once this node's state is as recent as `read` requires. Fails the call on any problem. */
void gateway_read(struct gateway_call *call, struct api_read read, void (*on_readable)(struct gateway_call *call));
/* Calls `respond` once this node can serve a stale read, or the wait has failed. A new member waits at most `limit_ms`. */
void gateway_await_state(struct gateway_call *call, uint32_t limit_ms, void (*respond)(struct gateway_call *call));
/* As gateway_await_state, but only a new member of an existing cluster waits, briefly, for the revision of the header. */
void gateway_await_revision(struct gateway_call *call, void (*respond)(struct gateway_call *call));

/* -- error.c -- */

extern const struct gateway_error gateway_response_dropped;
/* The error for a result that is no response to its call. The command may have taken effect. */
extern const struct gateway_error gateway_malformed_result;
/* The error for a watch or an observer that the account of memory rejects. etcd's clients resume after it. */
extern const struct gateway_error gateway_no_watch_memory;
struct gateway_error gateway_error_of_machine(const struct etcd_error *error);
/* Parses the state machine's {"error":TEXT,"code":N}. Returns false if `result` is not an error. `text` receives the
 * decoded message, which `out_error` borrows. */
bool gateway_read_error(struct json_span result, char text[PROBLEM_DETAIL_SIZE], struct gateway_error *out_error);
/* Returns the error for a request that has taken effect, or still may (api/grpc/outcome.h). */
struct gateway_error gateway_leave_outcome_open(struct gateway_error error);
/* Returns the etcd error for a problem. */
struct gateway_error gateway_error_of(const struct problem *problem, const struct access_principal *principal);

/* -- machine.c -- */

/* Handles a call by passing it to the state machine. */
void gateway_call_machine(struct gateway_call *call, const void *message);

/* -- range.c -- */

/* Handles Range and RangeStream. */
void gateway_range(struct gateway_call *call, const void *message);

/* The listing of a call that may take several turns. Zero-initialise before use. */
struct gateway_listing {
    struct etcd_listing *pairs;   /* Owned; NULL until it is opened. */
    struct node_state_hold *hold; /* Keeps it valid if a snapshot replaces the state; NULL during the first turn. */
    struct etcd_listing_head head;
    struct charge sort_charge; /* The part of its own memory that was reserved for a long sort. */
};
/* Opens the listing, or continues to prepare it, in a callback of gateway_read. Returns true if it is ready. Otherwise the
 * call has failed or yielded. */
bool gateway_prepare_listing(struct gateway_call *call, struct gateway_listing *listing, const struct etcd_range *range);
/* Calls the callback of gateway_read again, after the other reads and the event loop have had their turn. */
void gateway_yield(struct gateway_call *call, struct gateway_listing *listing);
void gateway_close_listing(struct gateway_listing *listing);

/* -- rpc.c -- */

/* The gRPC callbacks of most methods. */
void gateway_rpc_message(struct grpc_call *rpc, const char *bytes, size_t size);
void gateway_rpc_cancel(struct grpc_call *rpc);
void gateway_rpc_drained(struct grpc_call *rpc);
/* A message that is encoded chunk by chunk while it is sent. Protobuf merges concatenated encodings into one message. */
struct gateway_chunks {
    struct protobuf_writer writer; /* The current chunk. */
    size_t sent;                   /* Bytes of that chunk that have been sent. */
    size_t left;                   /* Bytes of the message that have not been sent. */
    struct charge charge;          /* The buffer of `writer`. */
    void (*write_next)(void *context, struct protobuf_writer *writer);
};
/* The `read` of a grpc_source whose context begins with a struct gateway_chunks. */
size_t gateway_read_chunks(void *context, char *bytes, size_t capacity);
/* Creates the call, and makes it the state of `rpc`. */
struct gateway_call *gateway_rpc_create_call(struct grpc_call *rpc);

/* -- error.c: JSON -- */

void gateway_json_fail(struct request *request, const struct gateway_error *error);
void gateway_json_problem(struct request *request, const struct problem *problem);
void gateway_json_stream_error(const struct gateway_error *error, struct json_writer *writer);

/* -- json.c -- */

/* The handler of most routes. */
void gateway_json_handle(struct request *request);
struct gateway_call *gateway_json_create_call(struct request *request);
/* Parses the first message of `io_text`, whose JSON is `out_value`, and leaves the rest there. */
bool gateway_json_read(const struct etcd_message *schema, struct json_span *io_text, struct json_span *out_value,
                       void *out_message, struct etcd_arena *arena, struct etcd_why *out_why);
/* Cancels the call that is the state of the request. */
void gateway_json_cancel(struct request *request);
/* Writes a result of the state machine with a complete header. */
void gateway_json_result(const struct api *api, struct json_span result, struct json_writer *writer);
/* Responds with the JSON in `writer`, and empties it. */
void gateway_json_respond(struct request *request, struct json_writer *writer);

/* -- json_stream.c -- */

/* Suspends the request of a JSON call, and gives the call the transport for streams. The response headers are sent with the
 * first message. If too many streams are open, fails the call and returns false. */
bool gateway_json_stream_open(struct gateway_call *call);

/* The text of a message that is too large to write at once. */
struct gateway_json_source {
    void *context;
    bool (*write)(void *context, struct json_writer *writer); /* Appends some text. Returns false after the last. */
    void (*close)(void *context);
};
/* Sends a message that is written while the client reads it. The stream has no space until then, so only one such message
 * can be in progress. */
void gateway_json_stream_send_source(struct gateway_call *call, const struct gateway_json_source *source);

/* -- json_syntax.c -- */

/* Finds the first JSON value in `text` and, like etcd, ignores what follows it. `*out_size` is the number of bytes
 * consumed. Text with only white space yields `{}` and size 0. Returns false on a syntax error, which `why` describes in
 * the words of Go's encoding/json. */
bool gateway_scan_json(const char *text, size_t size, struct json_span *out_value, size_t *out_size,
                       char why[PROBLEM_DETAIL_SIZE]);

/* -- Streams -- */

void gateway_keepalive(struct request *request);
void gateway_keepalive_begin(struct grpc_call *rpc);
void gateway_keepalive_message(struct grpc_call *rpc, const char *bytes, size_t size);
void gateway_keepalive_half_closed(struct grpc_call *rpc);

void gateway_watch(struct request *request);
void gateway_watch_begin(struct grpc_call *call);
void gateway_watch_message(struct grpc_call *call, const char *bytes, size_t size);
/* Advances the watches whose keys have changed. First ends the streams to which `ending` applies, unless it is NULL. */
void gateway_watches_turn(struct gateway *gateway, const struct gateway_ending *ending);
/* Frees the closed streams for one slice of work. Returns true if none is left. */
bool gateway_watches_collect(struct gateway *gateway);
/* Ends the streams that have a watch outside their token's present prefixes. */
void gateway_watches_recheck(struct gateway *gateway);

/* -- health.c -- */

void gateway_health(struct request *request);
void gateway_livez(struct request *request);
void gateway_health_check(struct grpc_call *call, const char *bytes, size_t size);
void gateway_health_watch(struct grpc_call *call, const char *bytes, size_t size);

/* -- status.c: calls that do not need the state machine -- */

void gateway_version(struct request *request);
void gateway_status(struct gateway_call *call, const void *message);
/* Rejects a call that raftd does not support, with the method's `rejection`. */
void gateway_reject(struct gateway_call *call, const void *message);

/* -- cluster.c -- */

void gateway_members(struct gateway_call *call, const void *message);
/* Returns false for a member that was added as a voter, even while it has no vote yet. */
static inline bool gateway_is_learner(const struct members_member *member) {
    return members_is_learner(member) && !member->wants_vote;
}
void gateway_add_member(struct gateway_call *call, const void *message);
void gateway_remove_member(struct gateway_call *call, const void *message);
void gateway_update_member(struct gateway_call *call, const void *message);
void gateway_promote_member(struct gateway_call *call, const void *message);

/* -- maintenance.c -- */

/* Lists the alarms of all members, and returns their number. */
size_t gateway_list_alarms(const struct api *api, struct etcd_alarm out_alarms[RAFT_MEMBERS_MAX]);
void gateway_alarm(struct gateway_call *call, const void *message);
void gateway_defragment(struct gateway_call *call, const void *message);
void gateway_move_leader(struct gateway_call *call, const void *message);
void gateway_downgrade(struct gateway_call *call, const void *message);
void gateway_hash(struct gateway_call *call, const void *message);
void gateway_hash_kv(struct gateway_call *call, const void *message);

/* -- election.c -- */

void gateway_lock(struct gateway_call *call, const void *message);
void gateway_unlock(struct gateway_call *call, const void *message);
void gateway_campaign(struct gateway_call *call, const void *message);
void gateway_proclaim(struct gateway_call *call, const void *message);
void gateway_resign(struct gateway_call *call, const void *message);
void gateway_leader(struct gateway_call *call, const void *message);
/* Streams the changes of an election's leader. */
void gateway_observe(struct gateway_call *call, const void *message);

/* Checks the candidates and observers whose keys have changed. First fails those to which `ending` applies, unless
 * it is NULL. */
void gateway_elections_turn(struct gateway *gateway, const struct gateway_ending *ending);
/* Fails the waiting calls and observers whose keys lie outside their token's present prefixes. */
void gateway_elections_recheck(struct gateway *gateway);

/* -- methods.c, metrics.c -- */

/* The lookup functions of gateway_api (api/http/extension_api.h). */
bool gateway_owns(const char *path, size_t size);
const struct route *gateway_find_route(const char *method, const char *path, size_t size, char out_allow[ROUTE_ALLOW_SIZE]);
const struct grpc_method *gateway_find_method(const char *path, size_t size);

/* Writes etcd's series for /metrics (metrics.c). */
void gateway_write_metrics(const struct api *api, const struct node_status *status, struct exposition *text);

/* -- snapshot.c -- */

void gateway_snapshot(struct gateway_call *call, const void *message);

/* -- auth.c -- */

/* Responds to an Auth call as if there were no users and roles, or rejects it with a hint at the token file. */
void gateway_respond_without_users(struct gateway_call *call);
void gateway_authenticate_by_token_file(struct gateway_call *call, const void *message);
/* Ends Authenticate with the error for a wrong name or password. */
void gateway_reject_login(struct gateway_call *call);

/* -- users.c -- */

/* Like gateway_request_schema, but a node that allows no users ignores the fields of the calls that manage them. */
static inline const struct etcd_message *gateway_choose_schema(const struct api *api, const struct gateway_method *method) {
    const bool ignores = method->machine_call >= ETCD_CALL_AUTH_STATUS && !api->options.supports_users;
    return ignores ? etcd_request_schema(ETCD_CALL_AUTH_STATUS) : gateway_request_schema(method);
}
void gateway_authenticate(struct gateway_call *call, const void *message);
/* Handles all other Auth calls. */
void gateway_manage_users(struct gateway_call *call, const void *message);

#endif
