/* Ranges: the state is read here, when it is known to be new enough. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct wanted {
    struct etcd_range range; /* Its keys lie in `bytes`. */
    char bytes[];
};

static struct json_span copy(struct json_span bytes, char *to) {
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return (struct json_span){to, bytes.size};
}

static enum node_consistency consistency_of(const struct wanted *wanted) {
    return wanted->range.serializable ? NODE_STALE : NODE_LINEARIZABLE;
}

static void found(void *context, const struct node_query_answer *answer) {
    struct gateway_call *call = context;
    const struct wanted *wanted = call->state;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
        return;
    }
    histogram_add(&call->api->http_metrics.query[consistency_of(wanted)], propose_latency_now_us() - call->begun_us);
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    const struct fault *fault = etcd_listing_open(node_machine_state(call->api->node), &wanted->range, &listing, &head);
    if (fault != NULL) {
        gateway_fail(call, fault->code, fault->text);
    } else {
        call->way->answer_listing(call, listing, &head, wanted->range.keys_only);
    }
}

static void go_on(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_call *call = context;
    if (problem->code != PROBLEM_NONE) {
        gateway_fail_problem(call, problem);
        return;
    }
    const struct node_query query = {.consistency = consistency_of(call->state),
                                     .catch_up = NODE_CATCH_UP_REQUIRED,
                                     .min_index = min_index,
                                     .wait = call->pending.wait};
    call->pending.ticket = node_query(call->api->node, &query, found, call);
}

void gateway_range(struct gateway_call *call, const void *message) {
    const struct etcd_range *range = message;
    const struct etcd_request request = {.call = ETCD_CALL_RANGE, .range = *range};
    const char *fault = etcd_request_fault(&request);
    if (fault != NULL) {
        gateway_fail_invalid(call, fault);
        return;
    }
    struct wanted *wanted = memory_alloc(sizeof *wanted + range->key.size + range->range_end.size);
    wanted->range = *range;
    wanted->range.key = copy(range->key, wanted->bytes);
    wanted->range.range_end = copy(range->range_end, wanted->bytes + range->key.size);
    call->state = wanted;
    call->release = free;
    gateway_call_adopt(call, true, go_on);
}
