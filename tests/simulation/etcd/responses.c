/* Checks the result of one request against the model.
 *
 * A write must equal a log entry that was committed after the request was sent and before its result was read. A read must
 * see a state of that interval. This makes the history linearizable in the order of the log. A serializable read may see an
 * earlier state, but none older than a revision that its node has served. */
#include "world.h"

/* The result that a client received. */
struct observation {
    const struct model_error *error;
    int64_t revision;
    struct bytes body; /* The response without its header. */
};

int64_t responses_revision(struct bytes response) {
    return wire_int(wire_bytes(response, RESPONSE_HEADER), HEADER_REVISION);
}

static bool is_observed(const struct model_result *result, const struct observation *seen) {
    return result->error == seen->error && result->revision == seen->revision &&
           bytes_equal(wire_view(&result->body), seen->body);
}

static _Noreturn void report_mismatch(const struct invocation *invocation, const struct observation *seen,
                                      const struct model_result *closest) {
    ck_abort_msg("call %zu at node %zu got revision %" PRId64 " %.120s, but the model has revision %" PRId64 " %.120s",
                 invocation->number, invocation->at + 1, seen->revision,
                 seen->error != NULL ? seen->error->text : wire_format(seen->body), closest->revision,
                 closest->error != NULL ? closest->error->text : wire_format(wire_view(&closest->body)));
}

/* An entry that names no caller fits the calls of all users. If another call has taken such an entry, and may have caused
 * the free one at `index` instead, moves that call there and returns its former entry. Otherwise returns NULL. */
static struct record *exchange_entry(struct world *world, const struct invocation *invocation, size_t index) {
    struct record *records = world->ledger.records;
    const size_t earlier = ledger_find_equal_entry(world, index);
    if (earlier <= invocation->committed || !ledger_may_have_sent(world, invocation, earlier)) {
        return NULL;
    }
    records[index].invocation = records[earlier].invocation;
    records[earlier].invocation = NULL;
    return &records[earlier];
}

/* Takes the earliest entry that fits, which leaves the most choice for equal requests. */
static void check_write(struct world *world, struct invocation *invocation, const struct observation *seen) {
    const struct record *closest = NULL;
    for (size_t index = invocation->committed + 1; index < world->model.state_count; index++) {
        struct record *record = &world->ledger.records[index];
        if (record->invocation != NULL || record->method != invocation->method ||
            !bytes_equal(record->request, invocation->request)) {
            continue;
        }
        if (!ledger_may_have_sent(world, invocation, index) &&
            (!is_observed(&record->result, seen) || (record = exchange_entry(world, invocation, index)) == NULL)) {
            continue;
        }
        if (is_observed(&record->result, seen)) {
            record->invocation = invocation;
            invocation->matched = true;
            invocation->completed = world->model.state_count - 1;
            return;
        }
        closest = record;
    }
    ck_assert_msg(closest != NULL, "call %zu has a result, but no permitted entry was committed for it",
                  invocation->number);
    report_mismatch(invocation, seen, &closest->result);
}

/* Returns true for a serializable range, and for a transaction that has such ranges and no other operations. */
static bool is_serializable(const struct invocation *invocation) {
    if (invocation->method != METHOD_TXN) {
        return invocation->method == METHOD_RANGE && wire_int(invocation->request, RANGE_SERIALIZABLE) != 0;
    }
    bool has_range = false;
    for (unsigned branch = TXN_SUCCESS; branch <= TXN_FAILURE; branch++) {
        struct bytes rest = invocation->request;
        for (struct bytes operation; wire_next(&rest, branch, &operation);) {
            if (wire_int(wire_bytes(operation, OP_RANGE), RANGE_SERIALIZABLE) == 0) {
                return false;
            }
            has_range = true;
        }
    }
    return has_range;
}

/* A read in slices is admitted when it begins. A compaction can end it later, after its user has lost the permission. */
static bool is_admitted(const struct world *world, const struct invocation *invocation, const struct observation *seen,
                        size_t index) {
    const bool may_have_begun_earlier = seen->error != NULL && seen->error->code == CODE_OUT_OF_RANGE;
    for (size_t begun = invocation->applied; may_have_begun_earlier && begun < index; begun++) {
        if (user_clients_is_permitted(world, invocation, begun)) {
            return true;
        }
    }
    return user_clients_is_permitted(world, invocation, index);
}

static void check_read(struct world *world, const struct invocation *invocation, const struct observation *seen) {
    const struct model *model = &world->model;
    bool stale = is_serializable(invocation);
    size_t first = stale ? 0 : invocation->committed;
    struct model_result closest = {0};
    ck_assert_msg(seen->error != NULL || seen->revision >= model->states[first].revision,
                  "call %zu reads revision %" PRId64 ", but %" PRId64 " was committed before it began", invocation->number,
                  seen->revision, model->states[first].revision);
    for (size_t index = model->state_count; index-- > first && model->states[index].revision >= invocation->floor;) {
        if (seen->error == NULL && model->states[index].revision != seen->revision) {
            continue;
        }
        if (!is_admitted(world, invocation, seen, index)) {
            static const struct model_error denied = {CODE_PERMISSION_DENIED, "permission denied"};
            closest.error = &denied;
            continue;
        }
        free(closest.body.data);
        closest = model_read(model, &model->states[index], invocation->method, invocation->request);
        if (is_observed(&closest, seen)) {
            free(closest.body.data);
            return;
        }
    }
    report_mismatch(invocation, seen, &closest);
}

/* The hash of a revision must be the same on every node. */
static void check_hash(const struct world *world, struct invocation *invocation, const struct observation *seen) {
    invocation->hash = wire_int(seen->body, HASHED_HASH);
    invocation->hashed_revision = seen->revision;
    for (size_t i = 0; i < world->invocation_count; i++) {
        const struct invocation *other = world->invocations[i];
        ck_assert_msg(other->method != METHOD_HASH || other->hashed_revision != seen->revision ||
                          other->hash == invocation->hash,
                      "calls %zu and %zu get different hashes of revision %" PRId64, other->number, invocation->number,
                      seen->revision);
    }
}

static void check_observation(struct world *world, struct invocation *invocation, const struct observation *seen) {
    invocation->outcome = OUTCOME_DONE;
    if (model_is_write(invocation->method, invocation->request)) {
        check_write(world, invocation, seen);
    } else if (invocation->method == METHOD_HASH) {
        check_hash(world, invocation, seen);
    } else if (invocation->method != METHOD_STATUS) {
        check_read(world, invocation, seen);
    }
}

static void check_header(const struct world *world, const struct invocation *invocation, int64_t revision) {
    /* Status responds even if a node that has just started cannot read its log in time. */
    int64_t floor = invocation->method == METHOD_STATUS ? invocation->served : invocation->floor;
    ck_assert_msg(revision >= floor, "node %zu has served revision %" PRId64 ", and goes back to %" PRId64 " in call %zu",
                  invocation->at + 1, floor, revision, invocation->number);
    ck_assert_msg((revision >= 1 || invocation->method == METHOD_STATUS) &&
                      revision <= model_latest(&world->model)->revision,
                  "call %zu reports revision %" PRId64 ", which is not committed", invocation->number, revision);
}

void responses_check(struct world *world, struct invocation *invocation, struct bytes response) {
    struct observation seen = {.revision = responses_revision(response), .body = response};
    struct bytes header;
    ck_assert_msg(wire_next(&seen.body, RESPONSE_HEADER, &header), "call %zu gets no header", invocation->number);
    check_header(world, invocation, seen.revision);
    if (invocation->method >= METHOD_LOCK && invocation->method <= METHOD_RESIGN) {
        invocation->outcome = OUTCOME_DONE; /* lock_clients.c checks the rest. */
    } else {
        check_observation(world, invocation, &seen);
    }
}

/* -- Calls with one response -- */

void unary_begin(struct world *world, struct unary *unary, size_t at, enum method method, struct wire *request) {
    *unary = (struct unary){.rpc = rpc_open(world, at, method), .streamed = method == METHOD_RANGE_STREAM};
    unary->invocation = rpc_send(unary->rpc, request);
}

static void check_status(struct world *world, struct unary *unary, const struct rpc_status *status) {
    struct invocation *invocation = unary->invocation;
    const struct model_error *error = model_find_error(status->code, status->text);
    if (status->code == CODE_OK) {
        ck_assert_msg(unary->response.data != NULL, "call %zu succeeds without a response", invocation->number);
        responses_check(world, invocation, unary->response);
    } else if (error != NULL) {
        check_observation(world, invocation, &(struct observation){.error = error});
    } else {
        ck_assert_msg(invocation->conflicting || strstr(status->text, "duplicate key") == NULL,
                      "call %zu is a valid transaction, but is rejected", invocation->number);
        invocation->outcome = statuses_classify(invocation->method, status);
        if (statuses_is_denial(status)) {
            user_clients_check_denial(world, invocation);
        }
    }
    snprintf(unary->error, sizeof unary->error, "%s", status->text);
}

/* Merges the messages of RangeStream into the response that Range would send. The last one has the header. */
static void merge_message(struct world *world, struct unary *unary, struct bytes message) {
    struct bytes rest = wire_bytes(message, STREAMED_RANGE);
    struct bytes header = wire_bytes(rest, RESPONSE_HEADER);
    struct wire merged = {0};
    if (header.data != NULL) {
        (void)wire_next(&rest, RESPONSE_HEADER, &header);
        wire_put_bytes(&merged, RESPONSE_HEADER, header);
    }
    wire_append(&merged, unary->pairs);
    wire_append(&merged, rest);
    *(header.data != NULL ? &unary->response : &unary->pairs) = model_keep(&world->model, wire_view(&merged));
    free(merged.data);
}

bool unary_poll(struct world *world, struct unary *unary) {
    if (unary->rpc == NULL) {
        return false;
    }
    for (struct bytes message; rpc_receive(unary->rpc, &message);) {
        ck_assert_msg(unary->response.data == NULL, "call %zu gets two responses", unary->invocation->number);
        if (unary->streamed) {
            merge_message(world, unary, message);
        } else {
            unary->response = model_keep(&world->model, message);
        }
    }
    const struct rpc_status *status = rpc_status(unary->rpc);
    if (status != NULL) {
        check_status(world, unary, status);
    } else if (!world_must_leave(world, rpc_node(unary->rpc)) &&
               !draw_fault(world->simulation, FAULT_CANCEL, world->simulation->plan.rate[FAULT_CANCEL] / 8)) {
        return false;
    }
    rpc_close(unary->rpc);
    unary->rpc = NULL;
    return true;
}
