/* The state that the files of this folder share. */
#ifndef TESTS_SIMULATION_ACCESS_PARTS_H
#define TESTS_SIMULATION_ACCESS_PARTS_H

#include "access.h"

#include "server/node/node_tokens.h"
#include "server/revocation/revoker.h"

constexpr size_t FILE_TOKENS = 5; /* The first is the operator's, and never leaves a file. */
constexpr size_t SECRETS_MAX = 24;
constexpr size_t EXCHANGES_MAX = 8;

/* The form in which a file has a token. */
enum line { LINE_ABSENT, LINE_ADMIN, LINE_WRITE, LINE_COUNT };

/* A token that the clients know. */
struct secret {
    char text[80];
    struct token_hash hash;
    struct token_hash lines[LINE_COUNT]; /* The hashes of a file token's lines. */
    bool is_issued;
    uint64_t outlived_ms; /* The earliest time at which an issued token's lifetime can be over; UINT64_MAX: never. */
};

struct token_file {
    enum line lines[FILE_TOKENS];
    bool is_empty;
};

/* A machine, and the server that its node runs. */
struct host {
    struct token_file file;
    bool has_changed;         /* The node has not loaded `file` yet. */
    struct token_file loaded; /* The last file that was loaded with this disk, and was not empty. */
    char incarnation[STORAGE_INCARNATION_SIZE + 1];
    /* The lines that have left this disk's file and not returned. The element LINE_ABSENT stands for the token. */
    bool dropped[FILE_TOKENS][LINE_COUNT];
    char *ledger; /* Owned; the stored ledger, or nullptr. */
    size_t ledger_size;

    struct api *api;        /* Owned; nullptr while the node is down. */
    struct revoker revoker; /* Its tokens are owned. It stays until the next start, because it must outlive the node. */
    uint64_t checked_generation;
};

enum exchange_kind {
    EXCHANGE_WRITE,
    EXCHANGE_READ,
    EXCHANGE_STALE_READ,
    EXCHANGE_WATCH,
    EXCHANGE_QUERY_WATCH,
    EXCHANGE_LOG,
    EXCHANGE_ISSUE,
    EXCHANGE_REVOKE,
    EXCHANGE_BACKUP,
    EXCHANGE_REMOVAL
};

/* A request and its response. */
struct exchange {
    enum exchange_kind kind;
    size_t at;
    size_t secret;
    uint64_t number;      /* The value of a write, or the name of a new token. */
    unsigned lines;       /* A bit for each `enum line` that the node's file has had for the token since the request. */
    raft_index committed; /* The cluster's commit index when it was sent. */
    raft_index applied;   /* The node's applied index at that time. */
    uint64_t sent_ms;
    uint64_t sent_utc_ms; /* By the node's clock. */
    uint64_t ttl_ms;      /* The lifetime of a new token; 0: unlimited. */
    uint64_t give_up_ms;

    int descriptor; /* -1 after the end. */
    char *response; /* Owned, with a NUL; nullptr before the first byte and after the end. */
    size_t size;
    size_t capacity;
    size_t scanned; /* The bytes of `response` that were checked. */
    unsigned status;
};

/* The history of a hash in the committed log. */
struct token_history {
    struct token_hash hash;
    raft_index issued;
    uint64_t expires_ms;
    raft_index final; /* The first revocation by the API; 0: none. */
    struct {
        char incarnation[STORAGE_INCARNATION_SIZE + 1];
        raft_index index;
    } * revocations; /* Owned; those of members that are not withdrawn. */
    size_t revocation_count;
    size_t revocation_capacity;
    raft_index *flips; /* Owned; the indexes at which it became revoked, valid, revoked and so on. */
    size_t flip_count;
    size_t flip_capacity;
};

struct access {
    struct simulation *simulation;
    struct cluster *cluster;
    void (*check_turn)(void *context, const struct member *member);
    struct host hosts[CLUSTER_MAX];
    struct token_file newest;
    size_t returned;      /* The token that has left all files and returned to them; 0: none. */
    uint64_t copy_rarity; /* A host gets the newest file in one of so many steps. */

    struct secret secrets[SECRETS_MAX]; /* The tokens of the files come first. */
    size_t secret_count;
    struct exchange *exchanges; /* Owned; all that were sent. */
    size_t exchange_count;
    size_t exchange_capacity;
    size_t open[EXCHANGES_MAX]; /* The positions of those that have not ended. */
    size_t open_count;

    struct token_history *histories; /* Owned. */
    size_t history_count;
    size_t history_capacity;
    raft_index modelled; /* The last entry that the histories include. */
    raft_index *written; /* Owned; for each value, the first committed entry that has it, or 0. */
    size_t written_count;
    size_t written_capacity;
    char removed[CLUSTER_MAX][STORAGE_INCARNATION_SIZE + 1]; /* The last disk of each node that was removed. */
    char listed[CLUSTER_MAX][STORAGE_INCARNATION_SIZE + 1];  /* Its disk in the last configuration; "": no member. */
};

static inline uint64_t access_pick(struct access *access, uint64_t bound) {
    return draw(access->simulation, FAULT_TOKENS, bound);
}

/* -- servers.c -- */

/* Gives the servers the simulated clocks and random numbers; nullptr restores the real ones. */
void servers_set_running(struct access *access);
/* Starts the server if necessary, and lets it handle what is due. `has_input` also makes it read its connections. */
void servers_run(struct access *access, size_t at, bool has_input);
/* Returns the client's end of a new connection, on which `request` has been sent. */
int servers_connect(struct access *access, size_t at, const char *request);

/* -- files.c -- */

void files_create(struct access *access);
/* Loads the host's file, and starts to follow it. */
void files_start(struct access *access, size_t at);
/* Loads a changed file, runs the revoker, and stores its ledger. */
void files_turn(struct access *access, size_t at);
/* Frees what files_start has made. The node must have ended. */
void files_close(struct access *access, size_t at);
void files_step(struct access *access);
/* Fills the files that are empty. The outdated ones stay. */
void files_end_faults(struct access *access);
/* Changes a token's line, and gives every host the newest file. */
void files_set_everywhere(struct access *access, size_t token, enum line line);
/* Returns the way in which the committed log still differs from the members' files, or nullptr. */
const char *files_find_unrest(struct access *access, const struct members *members);

/* -- clients.c -- */

void access_clients_step(struct access *access);
/* Sends a request, and returns its position in `exchanges`. */
size_t access_clients_send(struct access *access, enum exchange_kind kind, size_t at, size_t secret);
/* Reads and checks what has arrived. Ends the requests that are complete or overdue. */
void access_clients_receive(struct access *access);

/* -- model.c -- */

/* Adds the newly committed entries to the histories, and checks the tokens that sent them. */
void access_model_advance(struct access *access);
/* Returns the history of a hash, which is empty if the log lacks it. It is borrowed until the next call. */
struct token_history *access_model_find(struct access *access, const struct token_hash *hash);
/* Returns true if the hash is revoked at some index from `first` on. */
bool access_model_was_revoked(struct access *access, const struct token_hash *hash, raft_index first);
/* Returns true if the request's token, or each line that its node had for it, is revoked from `index` until now. */
bool access_model_denies(struct access *access, const struct exchange *exchange, raft_index index);
/* Compares a node's table with the histories. */
void access_model_check_table(struct access *access, size_t at);
void access_model_free(struct access *access);

#endif
