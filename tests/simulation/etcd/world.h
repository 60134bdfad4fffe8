/* Declarations that the files of this folder share. See etcd.h. */
#ifndef TESTS_SIMULATION_ETCD_WORLD_H
#define TESTS_SIMULATION_ETCD_WORLD_H

#include "etcd.h"
#include "user_model.h"

struct access_principal;
struct api;
struct etcd_request;
struct rpc;

/* The gateway of one node. */
struct server {
    struct api *api;   /* Owned; NULL until a client or a turn needs it, and while the node is down. */
    struct rpc *calls; /* The calls that the gateway has not ended, or whose messages it still holds. */
    int64_t served;    /* The highest revision in a response since the node started. */
    int64_t promised;  /* The revision that the node served before a clean stop, and must start with. */
};

enum outcome {
    OUTCOME_OPEN,    /* The request is pending, or may take effect at any time. */
    OUTCOME_DONE,    /* The client has its result. */
    OUTCOME_REJECTED /* The client got an error that promises "no effect". */
};

/* A request of a client. */
struct invocation {
    size_t number;
    enum method method;
    struct bytes request; /* Kept by the model. */
    size_t at;            /* The node that received it. */
    uint64_t sent_ms;
    struct model_caller caller;
    raft_index applied;   /* The applied index of its node when it was sent. */
    raft_index committed; /* The cluster's commit index when it was sent. */
    raft_index completed; /* Writes only: the cluster's commit index when its result was read. */
    int64_t served;       /* `served` of its node when it was sent. */
    int64_t floor;        /* The higher of `served` and `promised`. */
    enum outcome outcome;
    int64_t hashed_revision; /* HashKV only: the revision of its response. */
    int64_t hash;            /* HashKV only: the hash in its response. */
    bool matched;            /* A log entry is attributed to it. */
    bool conflicting;        /* A transaction that may write a key twice, and may be rejected for that. */
};

/* A committed log entry. */
struct record {
    enum method method;   /* METHOD_COUNT unless the entry is a write. */
    struct bytes request; /* Kept by the model. */
    struct model_result result;
    int64_t path_number;                 /* A putexpiring's lease ID, a deleteprefix's count, or a revoke's outcome. */
    uint32_t level;                      /* The cluster's feature level. */
    const struct invocation *invocation; /* The request that the entry is attributed to, or NULL. */
    struct model_caller caller;
    struct user_model users; /* After the entry. */
};

struct expiry {
    struct model_lease lease;
    uint64_t at_ms; /* The simulator's time of the commit. */
};

struct ledger {
    struct record *records; /* Owned; by log index, like the model's states. */
    size_t record_capacity;
    struct expiry *expiries; /* Owned. */
    size_t expiry_count;
    size_t expiry_capacity;
    void *id_source; /* Owned; a real state that only generates lease IDs, because the log does not record them. */
};

struct world {
    struct simulation *simulation;
    struct cluster *cluster;
    void (*check_turn)(void *truth, const struct member *member); /* The hook that checks the invariants of Raft. */
    struct server servers[CLUSTER_MAX];
    struct model model;
    struct ledger ledger;
    struct invocation **invocations; /* Owned, and so is each item. */
    size_t invocation_count;
    size_t invocation_capacity;
    int64_t last_lease_id;         /* The last ID that a client chose. */
    const struct members *members; /* The members at the end, when clients only finish their work; NULL before. */
    struct client *path_attempt;   /* The pending command of path_client.c, or NULL. The cluster owns it. */
    size_t denied_index;           /* The log index of the last command that its scope denied. */
    bool has_users;                /* Only the clients of kv_clients.c and user_clients.c run. */
    struct kv_clients *kv_clients;
    struct watch_clients *watch_clients;
    struct lock_clients *lock_clients;
};

/* -- world.c -- */

static inline uint64_t world_pick(struct world *world, uint64_t bound) {
    return draw(world->simulation, STREAM_CLIENTS, bound);
}
/* Returns true once in `times` calls, on average. */
static inline bool world_chance(struct world *world, uint64_t times) {
    return world_pick(world, times) == 0;
}
/* Returns a node that can accept a call now, or CLUSTER_MAX. */
size_t world_pick_node(struct world *world);
/* Returns a revision near the newest or the compacted one. It may be compacted, or in the future. */
int64_t world_pick_revision(struct world *world);
/* Returns the ID of a lease, which usually exists. */
int64_t world_pick_lease(struct world *world);
/* Returns a TTL that is likely to end within the run. */
int64_t world_pick_ttl(struct world *world);
/* Returns one of the keys that clients write. The keys of locks and elections sort before all of them. */
struct bytes world_pick_key(struct world *world);
/* Returns the end of a range that begins at `key`; it is empty for a single key. */
struct bytes world_pick_end(struct world *world, struct bytes key);
/* Returns true if the faults are over and the node is not a member, so that its clients must move. */
bool world_must_leave(const struct world *world, size_t at);

/* -- transport.c -- */

struct rpc_status {
    int code;
    const char *text;
};

/* Runs a turn of the gateway of a node that is up, and enforces the deadlines of its calls. */
void transport_turn(struct world *world, size_t at);
void transport_stop_node(struct world *world, size_t at, bool clean);
/* Begins a call at a node that is up. Draws its deadline, and how slowly its client reads. */
struct rpc *rpc_open(struct world *world, size_t at, enum method method);
/* Returns the node of the call. */
size_t rpc_node(const struct rpc *rpc);
/* Returns true if the call is open, and its node is not paused. */
bool rpc_can_send(const struct rpc *rpc);
/* Sends a message, and empties `request`. Returns its record, which the world owns. */
struct invocation *rpc_send(struct rpc *rpc, struct wire *request);
/* Reads a message, which is valid until the next read. Returns false if there is none, or the client is slow. */
bool rpc_receive(struct rpc *rpc, struct bytes *out_message);
/* Returns the status once the call has ended and all its messages are read; otherwise NULL. */
const struct rpc_status *rpc_status(const struct rpc *rpc);
/* Frees the call, and cancels it if it is open. The node may notice that later. Does nothing if `rpc` is NULL. */
void rpc_close(struct rpc *rpc);

/* -- statuses.c -- */

/* Returns true if a valid call of this method may end with the status. */
bool statuses_is_allowed(enum method method, const struct rpc_status *status);
/* Returns the outcome of the pending requests of a call that ended with an allowed error that the model does not know. */
enum outcome statuses_classify(enum method method, const struct rpc_status *status);
bool statuses_is_denial(const struct rpc_status *status);

/* -- ledger.c -- */

void ledger_init(struct world *world);
void ledger_free(struct world *world);
/* Applies the newly committed entries to the model. */
void ledger_advance(struct world *world);
/* Returns true if the entry at `index` has the credentials of the request, or neither has nor needs any. */
bool ledger_may_have_sent(const struct world *world, const struct invocation *invocation, size_t index);
/* Returns an earlier entry with the same request and result, whose call may have caused the entry at `index` instead.
 * Returns 0 if there is none. */
size_t ledger_find_equal_entry(const struct world *world, size_t index);
/* Checks that each write in the log has a request that was not rejected, and that no lease ended early. */
void ledger_check(struct world *world);

/* -- responses.c -- */

/* A call with one request and one response. */
struct unary {
    struct rpc *rpc; /* NULL if no call is in progress. */
    struct invocation *invocation;
    struct bytes response; /* Kept by the model; `data` is NULL if there is none. */
    char error[128];       /* The text of the status. */
    bool streamed;         /* The call is RangeStream, whose messages are merged into `response`. */
    struct bytes pairs;    /* The messages of RangeStream before the last one; kept by the model. */
};

/* Begins a call, and empties `request`. */
void unary_begin(struct world *world, struct unary *unary, size_t at, enum method method, struct wire *request);
/* Returns true if the call has just ended. Checks its result, except for the calls of lock_clients.c that write. */
bool unary_poll(struct world *world, struct unary *unary);
/* Checks a successful response against the model. */
void responses_check(struct world *world, struct invocation *invocation, struct bytes response);
int64_t responses_revision(struct bytes response);

/* -- Clients. A `step` returns true if the clients have no work left, which matters only at the end. -- */

void kv_clients_create(struct world *world);
void kv_clients_destroy(struct world *world);
bool kv_clients_step(struct world *world);

void path_client_step(struct world *world);
bool path_client_has_sent(const struct etcd_request *request);
/* Applies a command of that client to the model. Returns `path_number` of its record. */
int64_t path_client_apply(struct world *world, const struct etcd_request *request);

void user_clients_step(struct world *world);
/* Draws the credentials of a call: none, a certificate, or a token that may have ended. */
struct model_caller user_clients_log_in(struct world *world, struct access_principal *out_principal);
/* Returns true if the request has its permission in the state after the entry at `index`. */
bool user_clients_is_permitted(const struct world *world, const struct invocation *invocation, size_t index);
void user_clients_check_denial(const struct world *world, const struct invocation *invocation);
void user_clients_check_state(const struct world *world, const struct applier *applier);

void watch_clients_create(struct world *world);
void watch_clients_destroy(struct world *world);
/* `revision` is the revision that all watches must reach at the end. */
bool watch_clients_step(struct world *world, int64_t revision);
/* Returns the revision at which some watch would resume, or 0. */
int64_t watch_clients_pick_resume_revision(struct world *world);

void lock_clients_create(struct world *world);
void lock_clients_destroy(struct world *world);
bool lock_clients_step(struct world *world);
/* Returns true if the gateway wrote this entry for a lock or an election. Checks that a request accounts for it. */
bool lock_clients_check_entry(struct world *world, size_t index);

#endif
