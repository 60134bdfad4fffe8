/* Lease/LeaseKeepAlive over gRPC: each message on the stream renews a lease and gets its own response. */
#include "api/etcd/internal.h"

#include "api/permission/permission.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/codec/protobuf.h"

#include <assert.h>
#include <stdlib.h>

enum { WAITING_MAX = 100000 /* Pending renewals per stream. */ };

struct renewal {
    struct renewal *next; /* In its stream's list. */
    struct renewal *previous;
    struct grpc_call *rpc;
    struct gateway_pending pending;
    struct gateway_adoption adoption;
    struct etcd_lease_request lease;
    uint64_t begun_us;
};

struct renewals {
    struct renewal *first; /* Owned. */
    size_t count;
    bool half_closed; /* The client has finished sending; the last response ends the call. */
};

static void free_renewal(struct renewal *renewal) {
    struct renewals *renewals = renewal->rpc->state;
    LIST_UNLINK(renewals->first, renewal);
    renewals->count--;
    free(renewal);
}

static void free_renewals(struct grpc_call *rpc) {
    struct renewals *renewals = rpc->state;
    for (struct renewal *next, *renewal = renewals->first; renewal != NULL; renewal = next) {
        next = renewal->next;
        if (!node_withdraw(rpc->api->node, renewal->pending.ticket)) {
            rpc->may_take_effect = true;
        }
        free(renewal);
    }
    free(renewals);
}

static void fail_stream(struct grpc_call *rpc, const struct gateway_error *error) {
    free_renewals(rpc);
    rpc->problem = error->name;
    grpc_end(rpc, (enum grpc_code)error->code, error->text);
}

static void fail_problem(struct renewal *renewal, const struct problem *problem) {
    struct grpc_call *rpc = renewal->rpc;
    api_record_limit_of_problem(rpc->api, problem);
    struct gateway_error error = gateway_error_of(problem, &rpc->principal, true);
    free_renewal(renewal); /* Its request is complete, and must not be withdrawn. */
    fail_stream(rpc, &error);
}

static void end_if_finished(struct grpc_call *rpc) {
    const struct renewals *renewals = rpc->state;
    if (renewals->half_closed && renewals->count == 0) {
        free_renewals(rpc);
        grpc_end(rpc, GRPC_OK, NULL);
    }
}

static void on_renewed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct renewal *renewal = context;
    struct grpc_call *rpc = renewal->rpc;
    assert(count == 1);
    gateway_count_commands(rpc->api, renewal->begun_us, outcomes, count);
    if (outcomes[0].problem.code != PROBLEM_NONE) {
        fail_problem(renewal, &outcomes[0].problem);
        return;
    }
    if (outcomes[0].omitted) {
        free_renewal(renewal);
        rpc->may_take_effect = true;
        fail_stream(rpc, &gateway_response_dropped);
        return;
    }
    gateway_rpc_send_result(rpc, ETCD_CALL_KEEPALIVE, outcomes[0].result);
    free_renewal(renewal);
    end_if_finished(rpc);
}

static void on_adopted(void *context, const struct problem *problem, raft_index min_index) {
    (void)min_index; /* The adoption precedes this proposal in the log. */
    struct renewal *renewal = context;
    if (problem->code != PROBLEM_NONE) {
        fail_problem(renewal, problem);
        return;
    }
    struct json_writer writer = {0};
    etcd_request_write(&(struct etcd_request){.call = ETCD_CALL_KEEPALIVE, .lease = renewal->lease}, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    struct buffer *body = buffer_take(text, size);
    struct json_span command = {text, size};
    struct grpc_call *rpc = renewal->rpc;
    struct problem denial;
    if (permission_admit(rpc->api, &rpc->principal, &body, &command, false, &denial)) {
        const struct node_proposal proposal = {.body = body, .commands = &command, .count = 1};
        renewal->pending.ticket = write_audit_propose(rpc->api, gateway_rpc_write_source(rpc), &proposal,
                                                      renewal->pending.wait, on_renewed, renewal);
    } else {
        fail_problem(renewal, &denial);
    }
    buffer_release(body);
}

/* -- The call -- */

void gateway_keepalive_begin(struct grpc_call *rpc) {
    rpc->state = memory_zalloc(sizeof(struct renewals));
}

static void start_renewal(struct grpc_call *rpc, const struct etcd_lease_request *lease) {
    struct renewals *renewals = rpc->state;
    struct renewal *renewal = memory_alloc(sizeof *renewal);
    *renewal = (struct renewal){.rpc = rpc, .lease = *lease, .begun_us = propose_latency_now_us()};
    renewal->pending = (struct gateway_pending){.wait = {gateway_rpc_timeout_ms(rpc), true}};
    renewal->adoption =
        (struct gateway_adoption){.api = rpc->api, .pending = &renewal->pending, .context = renewal, .done = on_adopted};
    LIST_PUSH(renewals->first, renewal);
    renewals->count++;
    gateway_adopt(&renewal->adoption, GATEWAY_WRITE);
}

void gateway_keepalive_message(struct grpc_call *rpc, const char *bytes, size_t size) {
    const struct renewals *renewals = rpc->state;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct etcd_lease_request lease;
    if (!protobuf_read(etcd_request_schema(ETCD_CALL_KEEPALIVE), (struct json_span){bytes, size}, &lease, &arena, &why)) {
        fail_stream(rpc, &(struct gateway_error){.code = GRPC_INTERNAL, .text = why.text});
    } else if (gateway_blocking_outage(rpc->api) != NULL) { /* The lease would expire while its renewal waits here. */
        struct node_brief brief;
        node_brief(rpc->api->node, &brief);
        const char *text = brief.leader == 0 || brief.removed ? GRPC_NO_LEADER : GRPC_CANNOT_SERVE;
        fail_stream(rpc, &(struct gateway_error){.code = GRPC_UNAVAILABLE, .text = text});
    } else if (renewals->count == WAITING_MAX) {
        api_record_limit(rpc->api, LIMIT_RENEWED_LEASES);
        fail_stream(rpc, &(struct gateway_error){.code = GRPC_RESOURCE_EXHAUSTED, .text = "etcdserver: too many requests"});
    } else {
        start_renewal(rpc, &lease);
    }
    etcd_arena_free(&arena);
}

void gateway_keepalive_half_closed(struct grpc_call *rpc) {
    struct renewals *renewals = rpc->state;
    renewals->half_closed = true;
    end_if_finished(rpc);
}

void gateway_keepalive_cancel(struct grpc_call *rpc) {
    free_renewals(rpc);
}
