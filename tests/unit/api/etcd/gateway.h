/* Runs the API on a fake node with the state machine `etcd`. Every response has the header HEADER(revision). */
#ifndef RAFTD_TESTS_ETCD_GATEWAY_H
#define RAFTD_TESTS_ETCD_GATEWAY_H

#include "api/etcd/gateway.h"
#include "server/machine/registry.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#define HEADER_IDS       "\"cluster_id\":\"4822678189205111\",\"member_id\":\"1\""
#define HEADER(revision) "\"header\":{" HEADER_IDS ",\"revision\":\"" revision "\",\"raft_term\":\"7\"}"

static inline struct harness *gateway_create(void) {
    struct harness *harness = harness_create();
    api_select_machine(&harness->options, machine_etcd());
    harness->node->machine = machine_etcd();
    harness->node->machine_state = machine_etcd()->create();
    return harness;
}

static inline struct harness *gateway_begin(void) {
    struct harness *harness = gateway_create();
    harness_start(harness);
    return harness;
}

static inline void gateway_end(struct harness *harness) {
    void *state = harness->node->machine_state;
    harness_end(harness);
    machine_etcd()->destroy(state);
}

static inline void check_post(struct harness *harness, const char *path, const char *body, unsigned status,
                              const char *expected) {
    struct reply reply = post(harness, path, body);
    check_reply(&reply, status, expected);
}

#endif
