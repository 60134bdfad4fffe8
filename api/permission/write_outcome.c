#include "api/permission/write_outcome.h"

#include "server/machine/etcd/request.h"

#include <string.h>

static const char done[] = "done";
static const char not_found[] = "not_found";
static const char condition_failed[] = "condition_failed";
static const char else_branch[] = "else_branch";

static bool has_member(struct json_span object, const char *name) {
    struct json_span value;
    return json_member(object, name, &value);
}

/* -- hashmap and register. The first member of a result shows the outcome. -- */

static const char *read_operation(struct json_span result) {
    struct json_span name;
    struct json_span value;
    struct json_cursor cursor = json_open(result);
    if (!json_next_member(&cursor, &name, &value)) {
        return done;
    }
    bool is_false = json_type(value) == JSON_FALSE;
    if (is_false && json_string_is(name, "succeeded") && json_member(result, "results", &value)) {
        cursor = json_open(value);
        return json_next_element(&cursor, &value) ? else_branch : condition_failed;
    }
    if (is_false && (json_string_is(name, "swapped") || json_string_is(name, "done"))) {
        return condition_failed;
    }
    bool is_zero = value.size == 1 && value.data[0] == '0';
    return (is_false || is_zero) && (json_string_is(name, "deleted") || json_string_is(name, "found")) ? not_found : done;
}

/* -- etcd. A result omits members that are false or 0. -- */

static bool has_write(const struct etcd_list *branch) {
    const struct etcd_operation *operations = branch->items;
    for (size_t i = 0; i < branch->count; i++) {
        if (operations[i].range == NULL) {
            return true;
        }
    }
    return false;
}

/* The state machine chooses only positive IDs, and writes them as strings. */
static int64_t read_chosen_lease(struct json_span result) {
    struct json_span text;
    uint64_t id = 0;
    if (json_member(result, "ID", &text)) {
        (void)json_number_uint64((struct json_span){text.data + 1, text.size - 2}, INT64_MAX, &id);
    }
    return (int64_t)id;
}

static struct write_outcome read_call(const struct etcd_request *request, struct json_span result) {
    struct write_outcome outcome = {.name = done};
    if (json_member(result, "error", &outcome.error)) {
        outcome.name = "failed";
    } else if (request->call == ETCD_CALL_TXN && !has_member(result, "succeeded")) {
        outcome.name = has_write(&request->txn.failure) ? else_branch : condition_failed;
    } else if (request->call == ETCD_CALL_PUT_EXPIRING) {
        outcome.name = has_member(result, "succeeded") ? done : condition_failed;
        outcome.lease = read_chosen_lease(result);
    } else if (request->call == ETCD_CALL_GRANT && request->lease.id == 0) {
        outcome.lease = read_chosen_lease(result);
    } else if (request->call == ETCD_CALL_DELETE || request->call == ETCD_CALL_DELETE_PREFIX) {
        outcome.name = has_member(result, "deleted") ? done : not_found;
    } else if (request->call == ETCD_CALL_KEEPALIVE) {
        outcome.name = has_member(result, "TTL") ? done : not_found;
    }
    return outcome;
}

struct write_outcome write_outcome_read(const char *machine_name, struct json_span command, struct json_span result) {
    struct write_outcome outcome = {0};
    if (result.size == 0 || json_type(result) != JSON_OBJECT) {
        return outcome;
    }
    if (strcmp(machine_name, "hashmap") == 0 || strcmp(machine_name, "register") == 0) {
        outcome.name = read_operation(result);
    } else if (strcmp(machine_name, "etcd") == 0) {
        struct etcd_arena arena = {0};
        struct etcd_request request;
        struct etcd_why why;
        if (etcd_request_read(command.data, command.size, &request, &arena, &why)) {
            outcome = read_call(&request, result);
        }
        etcd_arena_free(&arena);
    }
    return outcome;
}
