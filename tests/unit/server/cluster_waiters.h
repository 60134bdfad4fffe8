/* Clients of a cluster under test that wait in the queue of a key (server/node/waiter.h). */
#ifndef RAFTD_TESTS_SERVER_CLUSTER_WAITERS_H
#define RAFTD_TESTS_SERVER_CLUSTER_WAITERS_H

#include "cluster.h"

#include "server/node/waiter.h"

struct waiter {
    struct member *member;
    unsigned life;
    struct node_waiter *handle; /* nullptr once it has left. */
    char key[16];
    char command[80]; /* Creates the key, unless it exists. */
    uint64_t joined_ms;
    uint64_t decided_ms;
    bool is_decided;
    struct problem problem;
};

struct waiter_options {
    const char *key;
    unsigned value;               /* The value in the command. */
    enum key_condition_kind kind; /* By default, the key must be absent. */
    uint64_t modified;
    const char *equals;
    const struct origin *origin;
    uint32_t wait_ms;    /* 0: the longest. */
    uint32_t timeout_ms; /* 0: the default. */
    bool stay;           /* forward=false */
};

static inline void waiter_on_decided(void *context, const struct problem *problem) {
    struct waiter *waiter = context;
    ck_assert_msg(waiter->handle != nullptr, "a waiter is called back after it has left, or before it has joined");
    ck_assert_msg(!waiter->is_decided, "a waiter is called back twice");
    ck_assert_msg(!problem->outcome_unknown, "a wait has an unknown outcome: %s", problem->detail);
    waiter->is_decided = true;
    waiter->problem = *problem;
    waiter->decided_ms = waiter->member->cluster->now_ms;
    waiter->member->cluster->moments++;
}

/* `waiter` must outlive its wait, which ends with its node at the latest. */
static inline void waiter_join(struct waiter *waiter, struct member *member, struct waiter_options options) {
    *waiter = (struct waiter){.member = member, .life = member->life, .joined_ms = member->cluster->now_ms};
    snprintf(waiter->key, sizeof waiter->key, "%s", options.key);
    snprintf(waiter->command, sizeof waiter->command, "{\"op\":\"cas\",\"key\":\"%s\",\"value\":%u}", options.key,
             options.value);
    const struct node_waiting_write write = {
        .condition = {.key = json_span_of(waiter->key),
                      .kind = options.kind,
                      .modified = options.modified,
                      .value = options.equals != nullptr ? json_span_of(options.equals) : (struct json_span){}},
        .command = json_span_of(waiter->command),
        .origin = options.origin,
        .wait_ms = options.wait_ms != 0 ? options.wait_ms : NODE_TIMEOUT_MAX_MS,
        .wait = {options.timeout_ms != 0 ? options.timeout_ms : NODE_TIMEOUT_DEFAULT_MS, !options.stay}};
    waiter->handle = node_join_queue(member->node, &write, waiter_on_decided, waiter);
}

static inline bool waiter_is_granted(const struct waiter *waiter) {
    return waiter->is_decided && waiter->problem.code == PROBLEM_NONE;
}

/* Returns true if its node has ended, and so has freed it. */
static inline bool waiter_is_lost(const struct waiter *waiter) {
    return waiter->member->node == nullptr || waiter->member->life != waiter->life;
}

static inline void waiter_leave(struct waiter *waiter, bool has_taken_effect) {
    node_leave_queue(waiter->member->node, waiter->handle, has_taken_effect);
    waiter->handle = nullptr;
}

/* Returns true if the client's command was a waiter's, and has created the key. */
static inline bool client_has_swapped(const struct client *client) {
    return client->lines[0].text != nullptr && strcmp(client->lines[0].text, "{\"swapped\":true}") == 0;
}

#endif
