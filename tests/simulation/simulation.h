/* The deterministic simulator: a whole cluster in one process, from one seed. The nodes are raftd's own, node.c and all
 * below it; network, disk and clocks are those of tests/unit/server/cluster.h, the stored bytes go through the real record
 * code (disk.c).
 *
 * Model. The seed draws a configuration (draw.c): how many nodes, their time-outs, how often they take snapshots, which
 * machine, which faults happen and how often. Then come steps. In each, faults begin and end (faults.c), clients ask
 * (clients.c), operators change the cluster (operators.c), and a little time passes, in which everything happens that is
 * due. After each turn of each node, and for each write and answer, the invariants are looked at (cluster_truth.h). After
 * the last step all faults end: the cluster must get to work, come to rest and be of one mind (ending.c). Then what clients
 * were told must fit the one committed history (answers.c) and be linearizable (tests/support/linear).
 *
 * Random numbers. Each kind of decision draws from a stream of its own: a fault that is switched off changes no other
 * draw, and fewer steps are the beginning of more. Same seed and options: the same trace, byte for byte.
 *
 * Each seed runs in a process of its own (main.c); how that ends is the exit code below. */
#ifndef TESTS_SIMULATION_SIMULATION_H
#define TESTS_SIMULATION_SIMULATION_H

#include "tests/unit/server/cluster_members.h"
#include "tests/support/linear/linear.h"
#include "tests/unit/server/cluster_truth.h"

/* Exit codes. A crash is a signal, a failed assertion of the product's or a sanitizer's word; safety, a broken invariant or
 * an answer that fits no history; liveness, a cluster that does not come to rest or to agreement. */
enum simulation_end {
    SIMULATION_CLEAN = 0,
    SIMULATION_USAGE = 2,
    SIMULATION_CRASH = 3,
    SIMULATION_SAFETY = 4,
    SIMULATION_LIVENESS = 5
};

enum {
    STEPS_DEFAULT = 400,
    PLANTED_STEP = 10,
    CLIENTS_MAX = 8,
    KEYS_MAX = 4,
    WATCHERS_MAX = 4,
    TROUBLES_MAX = 64,
    BATCH_MAX = 12,      /* Commands in one request, ... */
    BATCH_SHORT_MAX = 3, /* ... in most seeds. */
    HOLDERS = 3,
    VALUE_FIRST = 10 /* Below: values of commands that are sent at the end. */
};

/* What can be switched off by name (--without). */
enum fault {
    FAULT_LOSS,        /* Messages vanish, ... */
    FAULT_DUPLICATION, /* ... requests arrive twice, ... */
    FAULT_DELAY,       /* ... some late, after others. */
    FAULT_PARTITION,
    FAULT_ONE_WAY,
    FAULT_REFUSAL,    /* Connections are refused. */
    FAULT_BREAK,      /* Connections break when the request is over. */
    FAULT_FIREWALL,   /* Calls are dropped in one direction; responses pass. */
    FAULT_NO_CONNECT, /* Only new connections are dropped. */
    FAULT_WRONG_URL,  /* A URL leads to another node. */
    FAULT_NEW_LEADER, /* Who has just been elected crashes, or some do not hear of it. */
    FAULT_DEPOSE,     /* A leader is cut off, another is elected, and what was on its way to the first comes then. */
    FAULT_HANDOVER,   /* Who has told another one to stand hears nobody. */
    FAULT_RESTORE,    /* While somebody gets a snapshot: disks stand still, it dies, the leader changes. */
    FAULT_COLD,       /* After a start reads take long, and the node may be cut off meanwhile. */
    FAULT_HINT,       /* Connections close, and a node takes the other for dead. */
    FAULT_STOP,       /* A node is told to end, and comes back. */
    FAULT_CRASH,      /* Loses what was not synced, and comes back. */
    FAULT_SLOW_DISK,
    FAULT_STALL, /* Writes, reads or jobs of a disk stand still. */
    FAULT_FULL_DISK,
    FAULT_PAUSE, /* A process stands still. */
    FAULT_DRIFT, /* Clocks go at other speeds. */
    FAULT_WIPE,  /* Disks are lost. */
    FAULT_MOVE,  /* Nodes come back at another URL. */
    FAULT_MEMBERS,
    FAULT_TRANSFER,
    FAULT_SNAPSHOT,     /* Asked for. Those that are due are taken all the same. */
    FAULT_EXTREMES,     /* Not of the world but of what the cluster is: quick messages, short logs, long requests. */
    FAULT_CANCEL,       /* Clients give up waiting. */
    FAULT_WATCH,        /* Clients watch queries, and go from node to node. */
    FAULT_LEVELS,       /* The machine has time, and some begin with an older program (holders.c, levels.c). */
    FAULT_QUOTA,        /* Nodes have small, different quotas on the size of the state (quota.c). */
    FAULT_RETRIES,      /* Nodes have small, different budgets for retries (retries.h). */
    FAULT_STREAM,       /* Clients hold copies of keys, and move between nodes (copies.h). */
    FAULT_RESERVATIONS, /* Nodes have names, and members are added before they run (reservations.c). */
    FAULT_BUSY,         /* Calls of the state machine take several steps (busy.c). */
    FAULT_STAMPS,       /* The state machine of FAULT_LEVELS uses stamps. */
    FAULT_VERSIONS,     /* It has a version, which changes at restarts (versions.c). */
    FAULT_PROGRAM,      /* A service's program exits, hangs, breaks the protocol or cannot start (service/program.c). */
    FAULT_CLOCKS,       /* The time of day jumps on the nodes of a service (service/timers.c), or of FAULT_HISTORY. */
    FAULT_TOKENS,       /* Requests with tokens, which are issued and revoked, and files that change (access/access.h). */
    FAULT_HISTORY,      /* Authors revert and purge keys, and nodes have small budgets for that (history/history.h). */
    FAULT_WAITERS,      /* Clients wait in the queues of keys (contenders.h). */
    FAULT_COUNT
};

const char *fault_name(enum fault fault);

/* Streams of random numbers: one for each fault, and these. */
enum stream { STREAM_CONFIGURATION = FAULT_COUNT, STREAM_TIME, STREAM_NETWORK, STREAM_CLIENTS, STREAM_COUNT };

/* The state machines of a run (--machine). */
enum machines {
    MACHINES_CORE, /* `hashmap`, `register`, or the tests' state machine with leases; the seed chooses. */
    MACHINES_ETCD,
    MACHINES_USERS,   /* etcd with users and roles. */
    MACHINES_CUSTOM,  /* A program or a library that fails, and whose code changes (custom/custom.h). */
    MACHINES_SERVICE, /* A service with random outcomes, and new code at every start (service/service.h). */
    MACHINES_TOKENS,  /* `hashmap` behind the HTTP server, with tokens (access/access.h). */
    MACHINES_HISTORY, /* `hashmap` beside a model of its history (history/history.h). */
    MACHINES_ALL /* Of 16 seeds, six are MACHINES_ETCD, one has tokens, one a history, and two are each of the others. */
};

struct simulation_options {
    enum machines machines;
    uint64_t seed;
    uint64_t steps;
    bool restores; /* Simulates restores from backups instead (restores.c). */
    bool trace;
    enum simulation_end plant; /* Fails so after some steps: for the tests of the program. SIMULATION_CLEAN: it does not. */
    bool without[FAULT_COUNT];
};

static inline bool simulation_has_users(const struct simulation_options *options) {
    return options->machines == MACHINES_USERS || (options->machines == MACHINES_ALL && options->seed % 8 == 5);
}

static inline bool simulation_runs_custom(const struct simulation_options *options) {
    return options->machines == MACHINES_CUSTOM || (options->machines == MACHINES_ALL && options->seed % 8 == 6);
}

static inline bool simulation_runs_service(const struct simulation_options *options) {
    return options->machines == MACHINES_SERVICE || (options->machines == MACHINES_ALL && options->seed % 8 == 4);
}

static inline bool simulation_has_tokens(const struct simulation_options *options) {
    return options->machines == MACHINES_TOKENS || (options->machines == MACHINES_ALL && options->seed % 16 == 2);
}

static inline bool simulation_has_history(const struct simulation_options *options) {
    return options->machines == MACHINES_HISTORY || (options->machines == MACHINES_ALL && options->seed % 16 == 8);
}

static inline bool simulation_runs_etcd(const struct simulation_options *options) {
    return options->machines == MACHINES_ALL ? options->seed % 2 == 1
                                             : options->machines == MACHINES_ETCD || options->machines == MACHINES_USERS;
}

/* What of a disk stands still; the harness's fields `hold_...`. */
enum part { PART_WRITES = 1, PART_READS = 2, PART_JOBS = 4, PART_ENDS = 8, PARTS_ALL = 15, PART_LONG = 16 };

/* Something that is wrong for a while. */
struct trouble {
    enum fault fault;
    uint64_t from_ms; /* It begins then, ... */
    bool begun;
    bool resets; /* ... and connections break. Of links. */
    uint64_t until_ms;
    bool (*links)[CLUSTER_MAX];     /* Of links: the harness's field that is set, ... */
    uint8_t receivers[CLUSTER_MAX]; /* ... by sender. */
    size_t member;                  /* Of members. */
    unsigned parts;                 /* Of disks: several enum part. */
};

/* A client: one operation after another. */
enum actor_kind { ACTOR_PLAIN, ACTOR_KEYS, ACTOR_SESSION, ACTOR_KINDS };

struct actor {
    enum actor_kind kind;
    uint64_t session;
    const char *owner; /* The session's owner (server/sessions/origin.h), or NULL. */
    uint64_t sequence;
    size_t operation;       /* The first of those under way, ... */
    size_t operations;      /* ... and how many: more than one is a batch. */
    raft_index seen;        /* The highest index that it was told of. */
    char command[256];      /* of one that is sent again. */
    struct client *attempt; /* NULL: none. */
    uint64_t give_up_ms;
    uint64_t began_ms; /* The command that is sent again. */
    uint64_t used_ms;  /* The session was used then, or later. */
};

/* What one command or query came to, however often it was sent. */
struct actor_operation {
    uint64_t number;                /* Of commands: it stands in their text. */
    struct linear_operation linear; /* `invoked` and `returned` are the harness's moments; LINEAR_NEVER until done. */
    bool stale;                     /* A read that need not be linearizable. */
    bool again;                     /* It was sent more than once. */
    bool rejected;                  /* It has not taken effect: so it was said. */
    bool refused;                   /* The log has a service's refusal, which is the result. */
    bool duplicate;                 /* The answer said that it is an earlier one's. */
    raft_index floor;               /* A read must not be older, a write not go before it. */
    struct raft_entry_id id;        /* As answered. */
    char *result;                   /* Owned; NULL: not done. */
};

/* Who watches a query. */
struct watcher {
    struct simulation *simulation;
    uint32_t key;
    struct member *member;
    unsigned life;
    uint64_t ticket; /* 0: it watches nowhere. */
    bool paused;     /* It has no room. */
    bool has_result; /* It has heard one, and that was */
    struct sessions_hash hash;
    raft_index index; /* this one; of the last state that it heard of. */
    raft_index floor; /* What others had been told when it began to watch. */

    const char *result;   /* The last result, borrowed from its sighting. */
    bool has_begun;       /* The current watch has had its first event. */
    uint64_t acted_ms;    /* The last time at which a watch began, had its first event, or resumed. */
    raft_index confirmed; /* The highest index at which a node has called the result current. */
    raft_index lag_index; /* The applied index at which the result was last found to be outdated. */
    uint64_t lag_ms;      /* The time at which that was first found. */
};

/* A result that was told to one. */
struct sighting {
    uint32_t key;
    struct raft_entry_id id;
    char *result; /* Owned. */
};

/* Who holds the lease of that number, or would like to. */
struct holder {
    struct client *attempt; /* NULL: none. */
    bool renews;            /* What that is. */
    uint64_t ttl_ms;        /* Always the same: a renewal that comes late, after a newer one, then takes no time away. */
    uint64_t asked_until_ms;
    uint64_t token;    /* 0: it does not hold it. */
    uint64_t until_ms; /* It is sure to hold it until then. */
    raft_index known;  /* By this entry. */
};

/* Drawn by draw.c. */
struct plan {
    uint32_t heartbeat_ms;
    uint32_t election_ms;
    bool slow;      /* Time-outs of minutes: sessions and keys expire. */
    bool has_names; /* The nodes have profiles, and the operator makes reservations. */
    size_t founders;
    bool has_budgets;        /* The nodes have small budgets for retries. */
    uint32_t founding_level; /* The newest that all of them know at first. */
    size_t actors;
    size_t keys;
    uint64_t network_ms; /* One way, at most. */
    bool is_distant;     /* Messages take at least half of that, so several chunks of a snapshot are in flight. */
    uint64_t disk_ms;
    uint64_t trouble_ms;        /* Troubles last so long, some a little, some much longer. */
    bool formed;                /* The faults begin when the cluster is formed. */
    uint64_t step_ms;           /* At most. */
    bool long_batches;          /* Requests of up to BATCH_MAX commands; else of a few. */
    uint64_t asks;              /* In 1,000: that an idle client asks, in a step. */
    uint64_t rate[FAULT_COUNT]; /* In 10,000: of messages, steps, or of the seed; 0: never. */
};

struct simulation {
    struct simulation_options options;
    struct plan plan;
    uint64_t streams[STREAM_COUNT];
    struct cluster *cluster;
    struct truth *truth;
    struct world *etcd;    /* Owned; NULL unless the nodes run `etcd`. It then replaces all other clients (etcd/etcd.h). */
    struct copies *copies; /* Owned; NULL if the seed has no streams of keys. */
    uint64_t step;
    struct service *service; /* Owned; NULL unless the nodes run a service. */
    struct access *access;   /* Owned; NULL unless the seed has tokens. */
    bool keeps_versions;     /* FAULT_VERSIONS has ended. */
    uint64_t busy_steps;     /* The steps that have run inside calls of the state machine. */

    uint64_t call_utc_ms[CLUSTER_MAX]; /* Each member's time of day when its last call of the state machine began. */

    struct history_sim *history; /* Owned; NULL unless the seed checks the history of keys. */

    struct contenders *contenders; /* Owned; nullptr if the seed has no writes that wait. */

    bool had_quota; /* A node has had a quota, so leaders may have proposed compactions. */

    struct trouble troubles[TROUBLES_MAX];
    size_t trouble_count;
    uint64_t down_until_ms[CLUSTER_MAX]; /* Of those that do not run. */
    uint64_t died_ms[CLUSTER_MAX];
    size_t deposed;            /* The leader that was cut off last, ... */
    uint64_t deposed_until_ms; /* ... until then. */
    uint64_t transfer_ms;      /* Then leadership is handed over; 0: it is not, ... */
    size_t transfer_to;        /* ... to that one (CLUSTER_MAX: whomever the leader chooses). */
    raft_term led;             /* The newest term that a step has seen led, ... */
    unsigned new_steps;        /* ... and for how many steps that is still new. */
    unsigned moves[CLUSTER_MAX];
    struct members urls;               /* The newest committed configuration, to whose URLs the nodes with names move, */
    raft_index urls_index;             /* and its index. */
    raft_index served[CLUSTER_MAX];    /* The highest index in a response of each node, */
    unsigned served_life[CLUSTER_MAX]; /* and the life of the node that sent it. */
    uint64_t stops_ms[CLUSTER_MAX];    /* It was told to end, and is killed then; 0: it was not. */

    struct actor actors[CLIENTS_MAX];
    struct holder holders[HOLDERS];
    uint64_t next_value;
    raft_index floor;                   /* The highest index that anybody has been told of. */
    struct actor_operation *operations; /* Owned; what the actors did, by operation. */
    size_t operation_count;
    size_t operation_capacity;

    struct watcher watchers[WATCHERS_MAX];
    size_t watcher_count;
    struct sighting *sightings; /* Owned. */
    size_t sighting_count;
    size_t sighting_capacity;
};

static inline uint64_t draw(struct simulation *simulation, unsigned stream, uint64_t bound) {
    return random_next(&simulation->streams[stream]) % bound;
}

/* Whether it happens, at so many in 10,000. The stream goes on either way. */
static inline bool draw_fault(struct simulation *simulation, enum fault fault, uint64_t rate) {
    return draw(simulation, fault, 10000) < rate;
}

static inline bool fault_happens(struct simulation *simulation, enum fault fault) {
    return draw_fault(simulation, fault, simulation->plan.rate[fault]);
}

#define TELL(simulation, ...) CLUSTER_TELL((simulation)->cluster, __VA_ARGS__)

/* -- draw.c -- */
struct simulation *simulation_create(const struct simulation_options *options);
void simulation_destroy(struct simulation *simulation);

/* -- verdict.c -- */
/* Runs one step: faults, clients, and the time after them. */
void simulation_step(struct simulation *simulation);

/* -- busy.c -- */
void busy_draw(struct simulation *simulation);

/* -- faults.c -- */
void faults_begin(struct simulation *simulation); /* Once. */
void faults_step(struct simulation *simulation);
void faults_end(struct simulation *simulation); /* All of them, for good. */
/* Of a member that does not run. */
void faults_blank_disk(struct simulation *simulation, size_t at);
void faults_start(struct simulation *simulation, size_t at);
/* The members of the leader's configuration, when that is settled; else NULL. */
const struct members *faults_settled(struct simulation *simulation);
/* Too many disks may be lost for what some disk says the members are: then nobody can help. */
bool faults_hopeless(struct simulation *simulation);
bool faults_is_lost(const struct cluster *cluster, const struct members_member *member);

/* Kills a node and starts it again at once. */
void faults_restart(struct simulation *simulation, size_t at);
/* It dies, and comes back after a while. Like faults_restart, this spares a busy node, whose turn is on the stack. */
void faults_kill(struct simulation *simulation, size_t at);

/* -- troubles.c -- */
/* Lasts from now on, for a while. NULL: there are too many. */
struct trouble *troubles_begin(struct simulation *simulation, enum fault fault);
/* What of those has come to its time begins. */
void troubles_begin_due(struct simulation *simulation);
void troubles_tell(struct simulation *simulation, const struct trouble *trouble, const char *what);
/* A cut may reset connections: who hears that takes the other for gone, which lives, and may lead. */
void troubles_break_connections(struct cluster *cluster, size_t from, unsigned receivers);
/* The harness's fields become what the troubles make of them. */
void troubles_apply(struct simulation *simulation);
void troubles_room(struct simulation *simulation, size_t at, bool full);
/* Those whose time is over, or all. */
void troubles_end(struct simulation *simulation, bool all);

/* -- moments.c -- */
/* For a moment, during a transfer, the leader hears nobody. */
void moments_deafen_leader(struct simulation *simulation);
void moments_handed_over(struct simulation *simulation, size_t from);
void moments_started(struct simulation *simulation, size_t at);
void moments_step(struct simulation *simulation);

/* -- clients.c -- */
void clients_step(struct simulation *simulation);
/* Goes on with what is under way; nothing new is begun. True: there is nothing under way. */
bool clients_finish(struct simulation *simulation);

/* -- watchers.c -- */
void watchers_begin(struct simulation *simulation); /* Once. */
void watchers_step(struct simulation *simulation);
/* The cluster is at rest: each must hear the last result. */
void watchers_finish(struct simulation *simulation);
/* Returns true if the key's only watcher is at this member, and has not acted since that time. */
bool watchers_is_steady(const struct simulation *simulation, size_t key, const struct member *member, uint64_t since_ms);
void watchers_free(struct simulation *simulation);
/* What those ask who watch that key. */
void watchers_write_query(const struct simulation *simulation, size_t key, char out_query[64]);

/* -- holders.c -- */
void holders_draw(struct simulation *simulation);
void holders_step(struct simulation *simulation);

/* -- levels.c -- */

/* May give some members an earlier release, which supports at least the level `lowest`. */
void levels_draw(struct simulation *simulation, uint32_t lowest);
/* A member that does not run may get the newest release. */
void levels_upgrade(struct simulation *simulation, size_t at);
void levels_step(struct simulation *simulation);
/* Checks at the end that the cluster began with a level that all its founding members supported. */
void levels_check_beginning(struct simulation *simulation);

/* -- versions.c -- */

void versions_draw(struct simulation *simulation);
/* Starts a node, perhaps with another version of the state machine. */
void versions_start(struct simulation *simulation, size_t at);
/* Acts like the operator in docs/upgrade.md if no member has the state. */
void versions_go_back(struct simulation *simulation);

/* -- quota.c -- */
void quota_step(struct simulation *simulation);
/* Removes all quotas. */
void quota_end(struct simulation *simulation);
/* Checks a failed line of the actor's response, if the quota has rejected it. */
void quota_check_rejection(struct simulation *simulation, const struct actor *actor,
                           const struct actor_operation *operation, size_t line);

/* -- reservations.c -- */
void reservations_draw(struct simulation *simulation);
void reservations_step(struct simulation *simulation);
/* Moves the nodes with names to their committed URLs. */
void reservations_follow(struct simulation *simulation);
/* Returns what the leader still has to change about the member `listed`, which runs as `node`, or NULL. */
const char *reservations_find_unrest(const struct members_member *listed, const struct node *node);

/* -- liveness.c -- */
/* The cluster must be at rest. `command` is a write that may be applied several times. */
void liveness_check(struct simulation *simulation, const char *command);

/* -- operators.c -- */
void operators_step(struct simulation *simulation);

/* -- ending.c -- */
void ending_run(struct simulation *simulation);

/* -- drills.c -- */
/* Runs one drill on a cluster at rest, and ends its fault. */
void drills_run(struct simulation *simulation);

/* -- answers.c -- */
void answers_check(struct simulation *simulation);

/* -- trace.c -- */
void trace_begin(struct simulation *simulation);
/* Prints one line of a run that has no struct simulation. `context` is the cluster. */
void trace_print(void *context, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
