#include "api/etcd/election_commands.h"

#include "api/etcd/call_access.h"
#include "api/permission/permission.h"
#include "server/machine/etcd/etcd.h"

void gateway_propose_request(struct gateway_call *call, const struct etcd_request *request, node_propose_done done,
                             void *context) {
    struct node *node = call->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    if (brief.cluster_id[0] == '\0') {
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
        return;
    }
    struct json_writer writer = {0};
    bool adopts = !etcd_belongs_to(node_machine_state(node), brief.cluster_id);
    if (adopts) {
        etcd_write_adoption(brief.cluster_id, &writer);
        writer.need_comma = false;
    }
    size_t first = writer.size;
    etcd_request_write(request, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    struct buffer *body = buffer_take(text, size);
    struct json_span both[] = {{text, first}, {text + first, size - first}};
    struct json_span *commands = adopts ? both : both + 1;
    size_t count = adopts ? 2 : 1;
    struct problem problem;
    if (permission_check_request(call->api, &call->principal, both[1], false, &problem) &&
        permission_confine(call->api, &call->principal, &body, commands, count, &problem)) {
        const struct node_proposal proposal = {.body = body, .commands = commands, .count = count};
        call->pending.ticket =
            write_audit_propose(call->api, gateway_write_source(call), &proposal, call->pending.wait, done, context);
    } else {
        gateway_fail_problem(call, &problem);
    }
    buffer_release(body);
}

void gateway_propose_if(struct gateway_call *call, struct json_span key, int64_t created, struct etcd_operation operation,
                        node_propose_done done, void *context) {
    struct etcd_compare compare = {.target = ETCD_CREATE, .key = key, .create_revision = created};
    const struct etcd_request request = {
        .call = ETCD_CALL_TXN,
        .txn = {.compare = {.items = &compare, .count = 1}, .success = {.items = &operation, .count = 1}}};
    gateway_propose_request(call, &request, done, context);
}

bool gateway_check_outcome(struct gateway_call *call, const struct message_outcome *outcome) {
    char text[PROBLEM_DETAIL_SIZE];
    struct gateway_error error;
    if (outcome->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcome->problem);
        return false;
    }
    if (!outcome->omitted && gateway_read_error(outcome->result, text, &error)) {
        gateway_fail(call, GRPC_UNKNOWN, error.text);
        return false;
    }
    call->may_take_effect = true; /* A later step may fail, but the lease or the key stays. */
    return true;
}
