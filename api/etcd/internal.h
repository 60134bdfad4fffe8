/* What the files of this room share.
 *
 *     json.c, rpc.c            a call as it came, and its answer as it goes: JSON over HTTP/1, protobuf over gRPC
 *     machine.c, about.c, ...  what it means
 *
 * What a call means does not depend on how it came: it is decided on the messages of server/machine/etcd, and answered with
 * such a message. */
#ifndef RAFTD_API_GATEWAY_INSIDE_H
#define RAFTD_API_GATEWAY_INSIDE_H

#include "api/etcd/gateway.h"
#include "api/grpc/outcome.h"
#include "api/http/answer.h"
#include "server/machine/etcd/watcher_index.h"
#include "server/machine/etcd/range.h"
#include "server/machine/etcd/response.h"

struct gateway_call;
struct gateway_candidate;
struct gateway_json_stream;

/* An error as gRPC has it. */
struct gateway_error {
    unsigned code;
    const char *text; /* Borrowed. */
    const char *name; /* What the audit log calls it; NULL: nothing. */
};

/* One row of the table: an RPC of etcd. */
struct gateway_method {
    struct route route;                 /* Its path is the one below /v3. */
    struct grpc_method rpc;             /* The same by gRPC. */
    const struct etcd_message *request; /* NULL: as the machine has it. */
    const struct etcd_message *response;
    /* Ends the call, at once or later. `message`: a struct of the table `request`, for as long as this runs. */
    void (*handle)(struct gateway_call *call, const void *message);
    enum etcd_call asks;          /* Of gateway_ask_machine. */
    enum tokens_role writer;      /* Likewise: where it is no query, it needs this role. */
    struct gateway_error refusal; /* Of gateway_refuse. */
    bool free;                    /* Who shows a token though nobody is asked for one is answered all the same. */
    bool streams;                 /* In JSON its answers are messages of a stream, {"result":...}, and so are its errors. */
    bool waits;                   /* Its one response may come after any time. */
};

/* How a call came, and how it ends: each of these does that. */
struct gateway_way {
    const char *leaderless; /* What is said when no leader was there for as long as the cluster may take. */
    void (*answer)(struct gateway_call *call, const struct etcd_message *shape, const void *message);
    /* A result of the machine, whose header has the revision alone. */
    void (*answer_result)(struct gateway_call *call, struct json_span result);
    /* Takes the listing over. */
    void (*answer_listing)(struct gateway_call *call, struct etcd_listing *listing, const struct etcd_listing_head *head,
                           bool keys_only);
    void (*fail)(struct gateway_call *call, const struct gateway_error *error);
    /* Of a method whose answer is a stream: one more message, which has its header, and whether there is room for it. */
    void (*tell)(struct gateway_call *call, const struct etcd_message *shape, const void *message);
    bool (*has_room)(struct gateway_call *call);
    /* The stream has said all. */
    void (*end)(struct gateway_call *call);
};

/* The request that a call, a watch or a lease renewal has submitted to the node. Each has at most one at a time. */
struct gateway_pending {
    struct node_wait wait; /* Applies to each request. */
    uint64_t ticket;       /* Identifies the latest request for node_withdraw; 0 if there is none. */
};

/* Something that waits until the machine's state is this cluster's. */
struct gateway_adoption {
    struct api *api;
    struct gateway_pending *pending; /* Borrowed from the owner, which withdraws the request if its client disconnects. */
    void *context;
    /* The log index that a query must have applied. A problem: the state cannot be had. */
    void (*done)(void *context, const struct problem *problem, raft_index min_index);
};

struct gateway_call {
    struct api *api;
    const struct gateway_method *method;
    const struct gateway_way *way;
    struct request *request;         /* Borrowed; NULL: it came by gRPC, */
    struct grpc_call *rpc;           /* as this. */
    struct gateway_json_stream *out; /* Of a stream in JSON. */
    struct access_who who;
    struct json_span sent; /* The JSON that `message` was read from, for as long as the handler runs; else empty. */
    uint64_t begun_us;
    struct gateway_pending pending;
    struct gateway_adoption adoption;
    void *state;                              /* The handler's own. */
    void (*release)(void *state);             /* Of it, when the call ends; NULL: nothing to do. */
    void (*go_on)(struct gateway_call *call); /* A stream has room again. */
    void (*undo)(struct gateway_call *call);  /* The client is gone; NULL: what has not left this node is withdrawn. */
    bool may_take_effect;                     /* A command of the call has taken effect, or still may. */
    bool handling;                            /* The handler runs. */
    bool ended;                               /* It was answered meanwhile. */
};

/* Kept for the api's life. */
struct gateway {
    struct api *api;
    struct gateway_stream *streams;  /* Of watches; each belongs to its request or call. */
    struct etcd_interests interests; /* What they wait for. */
    struct gateway_candidate
        *candidates;                 /* Calls that wait for a lock or an office, or watch who has it; each has its own, */
    struct etcd_interests elections; /* and waits here. */
    uint64_t next_progress_ms;       /* Watches that are quiet are looked at again then. */
    uint64_t leaderless_ms;          /* Since when no leader is known; 0: one is. */
    uint64_t served_revision;        /* The highest revision in a response. */
    bool progress_deferred;          /* Some stream's progress request waits for the state to catch up. */
};

/* -- gateway.c -- */

static inline const struct gateway_method *gateway_method_of(const struct route *route) {
    return (const struct gateway_method *)(const void *)route; /* It comes first. */
}

static inline const struct gateway_method *gateway_method_of_rpc(const struct grpc_method *rpc) {
    return (const struct gateway_method *)(const void *)((const char *)rpc - offsetof(struct gateway_method, rpc));
}
static inline const struct etcd_message *gateway_request_shape(const struct gateway_method *method) {
    return method->request != NULL ? method->request : etcd_request_shape(method->asks);
}

/* -- call.c: what all calls have -- */

/* Calls the handler. False: the call goes on, and ends later. */
bool gateway_call_begin(struct gateway_call *call, const void *message);
/* The client is gone. */
void gateway_call_undo(struct gateway_call *call);
/* Of the ways: the call is answered, and nothing of it is left. */
void gateway_call_end(struct gateway_call *call);

/* Ends the call with the error, unless that would promise "no effect" of a call that may take effect. */
void gateway_fail_error(struct gateway_call *call, const struct gateway_error *error);
/* Withdraws the call's pending request, and records whether it may still take effect. */
void gateway_withdraw(struct gateway_call *call);
void gateway_fail(struct gateway_call *call, unsigned code, const char *text);
void gateway_fail_problem(struct gateway_call *call, const struct problem *problem);
/* The message says what cannot be done, whatever the state is. */
void gateway_fail_invalid(struct gateway_call *call, const char *text);
/* The answer starts with the header, which has this revision; 0: none. */
void gateway_answer(struct gateway_call *call, uint64_t revision, void *message);

/* This node cannot tell what the cluster knows, and will not soon: it was removed, or has known no leader for so long that
 * another node is the better choice. Over HTTP it closes the connection, so that clients go on to another one: many repeat
 * a request at the node that has answered it with an error. */
bool gateway_is_lost(const struct api *api);
/* Likewise for a request that was waiting when the node got lost, and ends with this problem: it will never take effect. */
bool gateway_leaves_to_others(const struct api *api, const struct problem *problem);

/* What the header of a machine's result says. */
uint64_t gateway_result_revision(struct json_span result);
/* Returns the header of a response, and records its revision as served. */
struct etcd_header gateway_header(const struct api *api, uint64_t revision);
/* Returns the revision of the state here, or of a newer write that this node has responded to. */
uint64_t gateway_revision(const struct api *api);
/* False: a token is shown, and this node knows none. etcd refuses that, and its clients begin anew without. */
bool gateway_token_is_expected(const struct api *api, bool has_token);

/* -- error.c -- */

extern const struct gateway_error gateway_no_room;
/* The machine's {"error":TEXT,"code":N}. False: it is no error. `text` is for the decoded sentence. */
bool gateway_read_error(struct json_span result, char text[PROBLEM_DETAIL_SIZE], struct gateway_error *out_error);
/* Returns the error for a request that has taken effect, or still may (api/grpc/outcome.h). */
struct gateway_error gateway_leave_outcome_open(struct gateway_error error);
/* The same of a problem. `who` asked; `has_token`: showed one. */
struct gateway_error gateway_error_of(const struct problem *problem, const struct access_who *who, bool has_token);

/* -- adoption.c -- */

/* Calls `done` when the machine's state is this cluster's, perhaps at once. Who only `reads` leaves a state alone to which
 * nothing was ever written: the log has no entry of them. */
void gateway_adopt(struct gateway_adoption *adoption, bool reads);
/* Like gateway_adopt, with the call's own adoption and pending request. The context of `done` is the call. */
void gateway_call_adopt(struct gateway_call *call, bool reads,
                        void (*done)(void *context, const struct problem *problem, raft_index min_index));

/* -- machine.c -- */

/* Calls that the machine answers. */
void gateway_ask_machine(struct gateway_call *call, const void *message);
/* Counts the ends of commands that were asked for then, and how long it took when the first one is done. */
void gateway_count(struct api *api, uint64_t begun_us, const struct message_outcome *outcomes, size_t count);

/* -- range.c -- */

void gateway_range(struct gateway_call *call, const void *message);

/* -- rpc.c -- */

/* Of most methods. */
void gateway_rpc_message(struct grpc_call *rpc, const char *bytes, size_t size);
void gateway_rpc_cancel(struct grpc_call *rpc);
void gateway_rpc_drained(struct grpc_call *rpc);
uint32_t gateway_rpc_timeout_ms(const struct grpc_call *rpc);
void gateway_rpc_send(struct grpc_call *rpc, const struct etcd_message *shape, const void *message);
void gateway_rpc_send_result(struct grpc_call *rpc, enum etcd_call asked, struct json_span result);

/* -- json_error.c -- */

void gateway_json_fail(struct request *request, const struct gateway_error *error);
void gateway_json_problem(struct request *request, const struct problem *problem);
void gateway_json_stream_error(const struct gateway_error *error, struct json_writer *writer);

/* -- json.c -- */

/* The handler of most routes. */
void gateway_json_handle(struct request *request);
/* A result of the machine, with its header made whole. */
void gateway_json_result(const struct api *api, struct json_span result, struct json_writer *writer);
/* A body of JSON; empties the writer. */
void gateway_json_answer(struct request *request, struct json_writer *writer);

/* -- text.c -- */

/* The first JSON value in the text, as etcd reads one: what follows it does not count. `*out_size` is how far it goes; with
 * nothing but white space the value is `{}` and the size 0. False: the text stops being JSON; `why` says where, in the
 * words of Go's encoding/json. */
bool gateway_scan(const char *text, size_t size, struct json_span *out_value, size_t *out_size,
                  char why[PROBLEM_DETAIL_SIZE]);

/* -- Streams -- */

void gateway_keepalive(struct request *request);
void gateway_keepalive_begin(struct grpc_call *rpc);
void gateway_keepalive_message(struct grpc_call *rpc, const char *bytes, size_t size);
void gateway_keepalive_half_closed(struct grpc_call *rpc);
void gateway_keepalive_cancel(struct grpc_call *rpc);

void gateway_watch(struct request *request);
void gateway_watch_begin(struct grpc_call *call);
void gateway_watch_message(struct grpc_call *call, const char *bytes, size_t size);
void gateway_watch_drained(struct grpc_call *call);
void gateway_watch_cancel(struct grpc_call *call);
/* `end`: all watches are told so; NULL: they go on. */
void gateway_watches_turn(struct gateway *gateway, const struct gateway_error *end);

/* -- health.c -- */

void gateway_health_check(struct grpc_call *call, const char *bytes, size_t size);
void gateway_health_watch(struct grpc_call *call, const char *bytes, size_t size);

/* -- about.c: what is told without the machine -- */

void gateway_version(struct request *request);
void gateway_health(struct request *request);
void gateway_status(struct gateway_call *call, const void *message);
/* What raftd does not have. */
void gateway_refuse(struct gateway_call *call, const void *message);

/* -- cluster.c -- */

void gateway_members(struct gateway_call *call, const void *message);
void gateway_remove_member(struct gateway_call *call, const void *message);
void gateway_update_member(struct gateway_call *call, const void *message);
void gateway_promote_member(struct gateway_call *call, const void *message);

/* -- maintenance.c -- */

void gateway_alarm(struct gateway_call *call, const void *message);
void gateway_defragment(struct gateway_call *call, const void *message);
void gateway_move_leader(struct gateway_call *call, const void *message);
void gateway_hash(struct gateway_call *call, const void *message);
void gateway_hash_kv(struct gateway_call *call, const void *message);

/* -- snapshot.c -- */

void gateway_snapshot(struct gateway_call *call, const void *message);

/* -- auth.c: who has which token -- */

void gateway_authenticate(struct gateway_call *call, const void *message);
void gateway_auth_status(struct gateway_call *call, const void *message);
/* Lists that are empty, and changes to nothing, where nobody is asked for a token; the others are refused. */
void gateway_answer_auth(struct gateway_call *call, const void *message);
void gateway_refuse_auth(struct gateway_call *call, const void *message);

#endif
