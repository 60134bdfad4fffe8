/* The types that the files of --machine service share. */
#ifndef TESTS_SIMULATION_SERVICE_PARTS_H
#define TESTS_SIMULATION_SERVICE_PARTS_H

#include "service.h"

enum {
    RENEWED_KEYS = 2, /* The first keys, which a client renews. */
    RANDOM_KEYS = 6,  /* The first keys, which every handler may change. The clients' keys follow. */
    SERVICE_KEYS = RANDOM_KEYS + KEYS_MAX
};

/* A value is a number above 0. A missing key has 0. */
#define UNSEEN UINT64_MAX

/* The keys in ascending order, and their JSON. */
extern const struct service_key {
    const char *name;
    const char *literal;
} service_keys[SERVICE_KEYS];

/* A program's knowledge of the state. Each member may be UNSEEN. */
struct view {
    uint64_t values[SERVICE_KEYS];
    uint64_t count;
};

struct key_effect {
    bool deletes;
    uint64_t value; /* 0: no put. */
    enum { TTL_KEEP, TTL_SET, TTL_CANCEL } ttl;
    uint64_t ttl_ms;
};

/* One run of a handler. Its outcome names its position in `runs`. */
struct handler_run {
    bool is_query;
    raft_index index; /* The index that the node has announced for a command, or has applied for a query. */
    uint64_t request_hash;
    struct view seen;
    struct key_effect effects[SERVICE_KEYS];
    char *outcome; /* Owned, in the form of service_model_apply. NULL for a query. */
};

/* The habits of one version of the author's code. Each process has a new one. */
struct code {
    uint64_t reads_max;
    uint64_t change_percent;
    uint64_t refusal_percent;
    uint64_t padding_max; /* Bytes in a result. */
};

struct model_key {
    uint64_t value;
    raft_index modified;
    uint64_t expires_ms; /* 0: never. */
};

struct service {
    struct simulation *simulation;
    bool is_calm;                          /* The faults have ended: handlers neither refuse nor draw a TTL. */
    uint64_t broken_until_ms[CLUSTER_MAX]; /* The member's program cannot start before this time. */
    uint64_t failures;                     /* The calls that have failed. */
    bool has_hung;                         /* A handler has used all its time, which is costly to simulate. */
    raft_index drained_index;              /* The leader had no key with a TTL at this index; 0 if that is unknown. */
    struct handler_run *runs;              /* Owned. */
    size_t run_count;
    size_t run_capacity;

    struct model_key keys[SERVICE_KEYS];
    raft_index changed_index;
    raft_term expired_term; /* The term of the last entry that has expired keys. */
    uint64_t expired_ms;    /* The latest time at which a key of that term's expiries fell due. */
};

static inline uint64_t service_draw(const struct service *service, uint64_t bound) {
    return draw(service->simulation, FAULT_PROGRAM, bound);
}

/* Returns a TTL of a few steps. It is limited, because the leader records the time at short intervals while one runs. */
static inline uint64_t service_draw_ttl_ms(const struct service *service) {
    const struct plan *plan = &service->simulation->plan;
    return service_draw(service, plan->slow ? CLUSTER_TIME_LOG_MS : 8 * plan->step_ms);
}

/* -- program.c -- */
const struct service_driver *program_create_driver(struct service *service);

/* -- handlers.c -- */
/* Returns the position of the key with this JSON, or SERVICE_KEYS. */
size_t handlers_find_key(struct json_span literal);
/* Returns the key that the request's handler must read, or SERVICE_KEYS. */
size_t handlers_find_target(struct json_span request);
/* Each records a run, and writes its outcome. A command also makes its changes in `view`. */
void handlers_run_command(struct service *service, const struct code *code, struct json_span command, raft_index index,
                          struct view *view, struct json_writer *writer);
void handlers_run_query(struct service *service, struct json_span query, raft_index index, const struct view *view,
                        struct json_writer *writer);
/* Writes the result of a query that finds this value. */
void handlers_write_value(uint64_t value, struct json_writer *writer);

#endif
