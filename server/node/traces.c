#include "server/node/traces.h"

#include "server/base/min_max.h"
#include "server/node/node_metrics.h"
#include "server/node/node_state.h"

/* -- A single trace -- */

static bool has_step(const struct trace *trace, enum trace_step_kind kind, raft_node_id node) {
    for (size_t i = 0; i < trace->count; i++) {
        if (trace->steps[i].kind == kind && trace->steps[i].node == node) {
            return true;
        }
    }
    return false;
}

/* Adds a step unless it is already there: only its first occurrence is recorded. */
static void add_step(struct trace *trace, const struct trace_step *step) {
    if (trace->count < TRACE_STEPS_MAX && !has_step(trace, step->kind, step->node)) {
        trace->steps[trace->count++] = *step;
    }
}

static void record_step(const struct node *node, struct trace *trace, enum trace_step_kind kind, raft_node_id other) {
    add_step(trace, &(struct trace_step){.at_us = node_metrics_now_us(node), .node = other, .kind = kind});
}

static void close_trace(struct traces *traces, struct trace *trace) {
    traces->open -= trace->open ? 1 : 0;
    trace->open = false;
}

/* -- The list of traces -- */

static struct trace *open_trace(struct node *node) {
    struct traces *traces = node->traces;
    struct trace *trace = &traces->list[traces->begun++ % TRACES_MAX];
    close_trace(traces, trace);
    *trace = (struct trace){.open = true, .begun_ms = node->now_ms};
    traces->open++;
    return trace;
}

/* Returns the open trace with `ticket`, or NULL. */
static struct trace *find_by_ticket(const struct node *node, uint64_t ticket) {
    for (size_t i = 0; node->traces->open > 0 && ticket != 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && trace->ticket == ticket) {
            return trace;
        }
    }
    return NULL;
}

static struct trace *find_forward(const struct node *node, uint64_t forward) {
    for (size_t i = 0; node->traces->open > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && trace->forward == forward) {
            return trace;
        }
    }
    return NULL;
}

static struct trace *find_entry(const struct node *node, struct raft_entry_id id) {
    for (size_t i = 0; node->traces->open > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && trace->id.index == id.index && trace->id.term == id.term) {
            return trace;
        }
    }
    return NULL;
}

/* Returns true if the traced entry is in this node's log. */
static bool is_in_log(const struct node *node, const struct trace *trace) {
    return trace->id.index > raft_base(node->core).index && raft_term_at(node->core, trace->id.index) == trace->id.term;
}

/* -- On the node that receives the proposal -- */

void traces_begin(struct node *node, uint64_t ticket, raft_node_id from) {
    if (node_metrics_now_us(node) == 0) {
        return; /* Tracing needs a clock. */
    }
    struct trace *trace = open_trace(node);
    trace->ticket = ticket;
    trace->from = from;
    record_step(node, trace, TRACE_ASKED, from);
}

bool traces_has(const struct node *node, uint64_t ticket) {
    return find_by_ticket(node, ticket) != NULL;
}

void traces_appended(struct node *node, uint64_t ticket, struct raft_entry_id id) {
    struct trace *trace = find_by_ticket(node, ticket);
    if (trace != NULL) {
        trace->id = id;
        record_step(node, trace, TRACE_APPENDED, 0);
    }
}

void traces_forwarding(struct node *node, uint64_t ticket, uint64_t forward) {
    struct trace *trace = find_by_ticket(node, ticket);
    if (trace != NULL) {
        trace->forward = forward;
    }
}

/* Records the leader's response. If this node has recorded steps for the same entry as a follower, they are in a separate
 * trace, and the two are merged. */
void traces_forward_completed(struct node *node, uint64_t forward, raft_node_id leader,
                              const struct message_outcome *outcome) {
    struct trace *trace = find_forward(node, forward);
    if (trace == NULL || !message_outcome_is_recorded(outcome) || outcome->duplicate) {
        return; /* The response to a retry has the entry of the first attempt. */
    }
    record_step(node, trace, TRACE_TOLD, leader);
    struct trace *followed = find_entry(node, outcome->id);
    if (followed == NULL) {
        trace->id = outcome->id;
        return;
    }
    followed->ticket = trace->ticket;
    for (size_t i = 0; i < trace->count; i++) {
        add_step(followed, &trace->steps[i]);
    }
    close_trace(node->traces, trace);
}

void traces_responded(struct node *node, uint64_t ticket) {
    struct trace *trace = find_by_ticket(node, ticket);
    if (trace != NULL) {
        record_step(node, trace, TRACE_ANSWERED, trace->from);
    }
}

/* -- Replication -- */

void traces_sent(struct node *node, raft_node_id to, struct message_request *request, uint64_t context) {
    request->traced_count = 0;
    if (node->traces->open == 0) {
        return;
    }
    struct trace *forwarded = request->kind == MESSAGE_PROPOSE ? find_forward(node, context) : NULL;
    if (forwarded != NULL) {
        request->traced[request->traced_count++] = 1; /* A traced command is forwarded alone. */
        record_step(node, forwarded, TRACE_PASSED_ON, to);
    }
    const struct raft_append_entries *append = &request->raft.append_entries;
    for (size_t i = 0; request->kind == MESSAGE_APPEND_ENTRIES && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        raft_index index = trace->id.index;
        if (trace->open && index > append->prev.index && index - append->prev.index <= append->entry_count &&
            is_in_log(node, trace)) {
            request->traced[request->traced_count++] = index;
            record_step(node, trace, TRACE_SENT, to);
        }
    }
}

void traces_received(struct node *node, const struct message_request *request) {
    const struct raft_append_entries *append = &request->raft.append_entries;
    for (size_t i = 0; i < request->traced_count; i++) {
        raft_index index = request->traced[i];
        if (request->kind != MESSAGE_APPEND_ENTRIES || index <= append->prev.index ||
            index - append->prev.index > append->entry_count || node_metrics_now_us(node) == 0) {
            continue;
        }
        struct raft_entry_id id = append->entries[index - append->prev.index - 1].id;
        struct trace *trace = find_entry(node, id);
        if (trace == NULL) {
            trace = open_trace(node);
            trace->id = id;
        }
        record_step(node, trace, TRACE_RECEIVED, request->address.from);
    }
}

void traces_writing(struct node *node, const struct storage_write *write, uint64_t number) {
    for (size_t i = 0; node->traces->open > 0 && write->entry_count > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        raft_index first = write->entries[0].id.index;
        if (trace->open && trace->write == 0 && trace->id.index >= first && trace->id.index - first < write->entry_count &&
            is_in_log(node, trace)) {
            trace->write = number;
            record_step(node, trace, TRACE_WRITING, 0);
        }
    }
}

void traces_written(struct node *node, uint64_t number) {
    for (size_t i = 0; node->traces->open > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && trace->write != 0 && trace->write <= number) {
            record_step(node, trace, TRACE_STORED, 0);
        }
    }
}

void traces_confirmed(struct node *node, raft_node_id from, raft_index match_index) {
    for (size_t i = 0; node->traces->open > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && has_step(trace, TRACE_SENT, from) && trace->id.index <= match_index && is_in_log(node, trace)) {
            record_step(node, trace, TRACE_CONFIRMED, from);
        }
    }
}

static void poll_trace(struct node *node, struct trace *trace) {
    raft_index index = trace->id.index;
    if (has_step(trace, TRACE_APPLIED, 0) || index == 0) {
        return;
    }
    if (index <= raft_base(node->core).index) {
        record_step(node, trace, TRACE_COVERED, 0);
        close_trace(node->traces, trace);
    } else if (!is_in_log(node, trace)) {
        if (trace->write != 0) { /* Otherwise the entry has not arrived yet. */
            record_step(node, trace, TRACE_CUT, 0);
            close_trace(node->traces, trace);
        }
    } else if (raft_commit_index(node->core) >= index) {
        record_step(node, trace, TRACE_COMMITTED, 0);
        if (node->applier.applied.index >= index) {
            record_step(node, trace, TRACE_APPLIED, 0);
        }
    }
}

void traces_poll(struct node *node) {
    for (size_t i = 0; node->traces->open > 0 && i < TRACES_MAX; i++) {
        struct trace *trace = &node->traces->list[i];
        if (trace->open && node->now_ms - trace->begun_ms >= TRACES_OPEN_MS) {
            close_trace(node->traces, trace);
        } else if (trace->open) {
            poll_trace(node, trace);
        }
    }
}

/* -- The node's interface -- */

void node_trace(struct node *node, uint64_t ticket) {
    traces_begin(node, ticket, 0);
}

bool node_trace_read(const struct node *node, raft_index index, struct trace *out_trace) {
    const struct traces *traces = node->traces;
    uint64_t kept = MIN(traces->begun, TRACES_MAX);
    for (uint64_t i = 1; i <= kept; i++) {
        const struct trace *trace = &traces->list[(traces->begun - i) % TRACES_MAX];
        if (index == 0 || trace->id.index != index) {
            continue;
        }
        *out_trace = *trace;
        for (size_t from = 1; from < trace->count; from++) {
            struct trace_step step = trace->steps[from];
            size_t to = from;
            for (; to > 0 && out_trace->steps[to - 1].at_us > step.at_us; to--) {
                out_trace->steps[to] = out_trace->steps[to - 1];
            }
            out_trace->steps[to] = step;
        }
        return true;
    }
    return false;
}
