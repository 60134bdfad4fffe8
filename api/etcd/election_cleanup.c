#include "api/etcd/election_cleanup.h"

#include "server/machine/etcd/candidate.h"

static void ignore_outcome(void *context, const struct message_outcome *outcomes, size_t count) {
    (void)context;
    (void)outcomes;
    (void)count;
}

/* Proposes the command in `writer`, for which no client waits. The context of `done` is the node. */
static void propose_cleanup(struct node *node, struct json_writer *writer, node_propose_done done) {
    size_t size;
    char *text = json_writer_take(writer, &size);
    const struct json_span command = {text, size};
    const struct node_proposal proposal = {.body = buffer_take(text, size), .commands = &command, .count = 1};
    (void)node_propose(node, &proposal, (struct node_wait){GATEWAY_TIMEOUT_MS, true}, done, node);
    buffer_release(proposal.body);
}

static void on_key_looked_up(void *context, const struct message_outcome *outcomes, size_t count) {
    const struct message_outcome *outcome = &outcomes[count - 1];
    struct json_writer writer = {0};
    if (outcome->problem.code == PROBLEM_NONE && !outcome->omitted &&
        etcd_candidate_write_withdrawal(outcome->result, &writer)) {
        propose_cleanup(context, &writer, ignore_outcome);
    }
}

void gateway_remove_candidate(struct node *node, struct json_span key, int64_t created, bool is_creator) {
    struct json_writer writer = {0};
    etcd_candidate_write_removal(key, created, is_creator, &writer);
    propose_cleanup(node, &writer, ignore_outcome);
}

void gateway_withdraw_candidate(struct node *node, struct json_span key) {
    struct json_writer writer = {0};
    etcd_candidate_write_lookup(key, &writer);
    propose_cleanup(node, &writer, on_key_looked_up);
}

void gateway_revoke_candidate_lease(struct node *node, int64_t lease) {
    struct json_writer writer = {0};
    etcd_request_write(&(struct etcd_request){.call = ETCD_CALL_REVOKE, .lease = {.id = lease}}, &writer);
    propose_cleanup(node, &writer, ignore_outcome);
}
