#include "api/permission/permission.h"

#include "api/http/user_access.h"
#include "api/permission/key_text.h"
#include "api/permission/operation_check.h"
#include "server/base/memory.h"
#include "server/machine/traits.h"
#include "server/machine/operation.h"
#include "server/machine/registry.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* -- The decision -- */

static void describe_denial(const struct access_principal *principal, const struct machine_keys *keys,
                            struct problem *out_problem) {
    char key[KEY_TEXT_QUOTED_SIZE];
    char end[KEY_TEXT_QUOTED_SIZE];
    key_text_quote((struct json_span){keys->key, keys->key_size}, key);
    key_text_quote((struct json_span){keys->end, keys->end_size}, end);
    bool is_bounded = keys->extent == MACHINE_RANGE && keys->end_size > 0;
    bool is_all = keys->extent == MACHINE_PREFIX && keys->key_size == 0;
    const char *noun = is_all                           ? "all keys"
                       : keys->extent == MACHINE_KEY    ? "the key "
                       : keys->extent == MACHINE_PREFIX ? "all keys with the prefix "
                       : keys->extent == MACHINE_RANGE  ? "all keys from "
                                                        : "the keys of ";
    problem_set(out_problem, PROBLEM_FORBIDDEN, false, "%s%s %s%s%s%s", access_begin_denial(principal),
                keys->written ? "write" : "read", noun, is_all ? "" : key, is_bounded ? " to " : "", is_bounded ? end : "");
    out_problem->cause.by_prefix = true;
}

bool permission_check_keys(const struct api *api, const struct access_principal *principal, const struct machine_keys *keys,
                           struct problem *out_problem) {
    if (principal->prefixes == NULL || prefixes_cover(user_access_ranges(api, principal), keys)) {
        return true;
    }
    if (user_access_check_login(principal, out_problem)) {
        describe_denial(principal, keys, out_problem);
    }
    return false;
}

/* -- Commands and queries -- */

/* Returns true if the state machine can check a MACHINE_GROUP itself. */
static bool can_confine(const struct api *api) {
    return machine_traits_of(api->options.machine)->needs_scope != NULL;
}

struct check {
    const struct api *api;
    const struct access_principal *principal;
    struct problem *problem;
    bool denied;
};

static void check_reported_keys(void *context, const struct machine_keys *keys) {
    struct check *check = context;
    bool deferred = keys->extent == MACHINE_GROUP && can_confine(check->api);
    check->denied =
        check->denied || (!deferred && !permission_check_keys(check->api, check->principal, keys, check->problem));
}

/* Returns true, with the state machine's own error, if a built-in state machine rejects the query. It runs on an empty
 * state, so that the error cannot reveal anything. */
static bool explain_invalid_query(const struct api *api, struct json_span query, struct problem *out_problem) {
    const struct machine *machine = machine_traits_of(api->options.machine)->machine;
    if (machine == NULL) {
        return false;
    }
    struct json_writer why = {0};
    struct operation_reply reply = {.writer = &why};
    void *empty = machine->create();
    bool is_invalid = machine->query(empty, query.data, query.size, operation_output(&reply)) == MACHINE_REFUSED;
    if (is_invalid) {
        problem_set_invalid(out_problem, reply.cause, why.data, why.size);
    }
    machine->destroy(empty);
    json_writer_discard(&why);
    return is_invalid;
}

bool permission_awaits_machine(const struct api *api, const struct access_principal *principal) {
    return node_is_busy(api->node) && api->options.machine->keys != NULL && principal->prefixes != NULL;
}

bool permission_check_request(const struct api *api, const struct access_principal *principal, struct json_span request,
                              bool is_query, struct problem *out_problem) {
    if (principal->prefixes == NULL) {
        return true;
    }
    if (principal->prefixes->are_operations) {
        return operation_check_request(api->options.machine, principal->prefixes, request, is_query, out_problem);
    }
    if (api->options.machine->keys == NULL) {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false,
                    PREFIXES_DENIED "use the state machine %s, which does not report the keys of a request",
                    machine_skip_service_prefix(api->options.machine->name));
        out_problem->cause.by_prefix = true;
        return false;
    }
    struct check check = {.api = api, .principal = principal, .problem = out_problem};
    const struct machine_keys_output output = {.add = check_reported_keys, .context = &check};
    assert(!permission_awaits_machine(api, principal));
    if (!api->options.machine->keys(request.data, request.size, is_query, output)) {
        if (!is_query || !explain_invalid_query(api, request, out_problem)) {
            problem_set(out_problem, PROBLEM_FORBIDDEN, false,
                        "%ssend this %s: the state machine cannot confine it to certain keys",
                        access_begin_denial(principal), is_query ? "query" : "command");
            out_problem->cause.by_prefix = true;
        }
        return false;
    }
    return !check.denied && (is_query || access_check_role(api->options.tokens, principal, TOKENS_WRITE, out_problem));
}

static bool needs_scope(const struct api *api, struct json_span request, bool is_query) {
    const struct machine_traits *traits = machine_traits_of(api->options.machine);
    return is_query ? traits->read_needs_scope(node_machine_state(api->node), request) : traits->needs_scope(request);
}

bool permission_confine(const struct api *api, const struct access_principal *principal, struct buffer **io_body,
                        struct json_span *io_requests, size_t count, bool are_queries, struct problem *out_problem) {
    if (are_queries && api->options.users != NULL && api->options.users->has_caller(io_requests[0])) {
        return problem_reject(out_problem, PROBLEM_INVALID_COMMAND, "%s", api->options.users->usage);
    }
    if (!principal->is_user && (principal->prefixes == NULL || !can_confine(api))) {
        return true;
    }
    if (!user_access_check_login(principal, out_problem)) {
        return false;
    }
    size_t first = 0;
    while (first < count && !principal->is_user && !needs_scope(api, io_requests[first], are_queries)) {
        first++;
    }
    if (first == count) {
        return true;
    }
    struct json_writer writer = {0};
    size_t added = 0;
    for (size_t i = 0; i < count && added <= api->options.limits.ndjson_bytes_max; i++) {
        size_t begin = writer.size;
        if (principal->is_user) {
            assert(api->options.users != NULL);
            api->options.users->write_with_caller(io_requests[i], json_span_of(principal->name), principal->token.revision,
                                                  &writer);
        } else if (i == first || (i > first && needs_scope(api, io_requests[i], are_queries))) {
            machine_traits_of(api->options.machine)->write_with_scope(io_requests[i], principal->prefixes, &writer);
        } else {
            json_write_bytes(&writer, io_requests[i].data, io_requests[i].size);
        }
        added += writer.size - begin - io_requests[i].size;
        io_requests[i].size = writer.size - begin;
    }
    if (added > api->options.limits.ndjson_bytes_max) {
        json_writer_discard(&writer);
        return problem_reject(out_problem, PROBLEM_TOO_LARGE, "each command %s, which makes this batch too large; split it",
                              principal->is_user ? "carries the user's name" : "with a lease carries the token's prefixes");
    }
    size_t size;
    char *text = json_writer_take(&writer, &size);
    buffer_release(*io_body);
    *io_body = buffer_take(text, size);
    for (size_t i = 0; i < count; text += io_requests[i++].size) {
        io_requests[i].data = text;
    }
    return true;
}

/* -- Requests that stay open -- */

/* The subject of an open request: one block, which the request owns. */
struct held {
    struct machine_keys keys;        /* For recheck_keys; points into `bytes`. */
    struct json_span query;          /* For recheck_query; points into `bytes`. */
    const struct prefixes *prefixes; /* The principal's prefixes when the request began. */
    const struct prefixes *checked;  /* Its prefixes at the last check. */
    char bytes[];
};

static struct held *hold_bytes(struct request *request, struct json_span first, struct json_span second) {
    struct held *held = memory_zalloc(sizeof *held + first.size + second.size);
    held->prefixes = held->checked = request->who.prefixes;
    memory_put(held->bytes, first.data, first.size);
    memory_put(held->bytes + first.size, second.data, second.size);
    free(request->held);
    request->held = held;
    return held;
}

static bool recheck_keys(const struct request *request, struct problem *out_problem) {
    const struct held *held = request->held;
    return permission_check_keys(request->api, &request->who, &held->keys, out_problem);
}

bool permission_hold_keys(struct request *request, const struct machine_keys *keys, struct problem *out_problem) {
    if (request->api->options.tokens != NULL || request->api->options.users != NULL) {
        struct held *held = hold_bytes(request, (struct json_span){keys->key, keys->key_size},
                                       (struct json_span){keys->end, keys->end_size});
        held->keys = *keys;
        held->keys.key = held->bytes;
        held->keys.end = held->bytes + keys->key_size;
        request->recheck = recheck_keys;
    }
    return permission_check_keys(request->api, &request->who, keys, out_problem);
}

#define PREFIXES_CHANGED "the token's prefixes have changed; send the query again"

static bool recheck_query(const struct request *request, struct problem *out_problem) {
    struct held *held = request->held;
    const struct prefixes *prefixes = request->who.prefixes;
    if (prefixes != NULL && prefixes != held->prefixes && can_confine(request->api) &&
        needs_scope(request->api, held->query, false)) {
        return problem_reject(out_problem, PROBLEM_FORBIDDEN, PREFIXES_CHANGED);
    }
    if (permission_awaits_machine(request->api, &request->who)) { /* Clients repeat a watch after this error. */
        return prefixes == held->checked || problem_reject(out_problem, PROBLEM_OVERLOADED, PREFIXES_CHANGED);
    }
    held->checked = prefixes;
    return permission_check_request(request->api, &request->who, held->query, true, out_problem);
}

bool permission_hold_query(struct request *request, struct json_span query, struct problem *out_problem) {
    if (request->api->options.tokens != NULL || request->api->options.users != NULL) {
        struct held *held = hold_bytes(request, query, (struct json_span){0});
        held->query = (struct json_span){held->bytes, query.size};
        request->recheck = recheck_query;
    }
    return permission_check_request(request->api, &request->who, query, true, out_problem);
}

/* -- Status -- */

static void hide_hashes(char *json, size_t size) {
    static const char member[] = "\"state_hash\":{";
    const char *end = json + size;
    char *at = json;
    while ((at = memmem(at, (size_t)(end - at), member, strlen(member))) != NULL) {
        at += strlen(member) - 1;
        const char *last = memchr(at, '}', (size_t)(end - at));
        if (last != NULL && last - at >= 3) {
            memset(at, ' ', (size_t)(last - at) + 1);
            memcpy(at, (const char[]){'n', 'u', 'l', 'l'}, 4);
        }
    }
}

/* Removes the members that begin with `member`. Returns the new size. `json` must be valid. */
static size_t remove_strings(char *json, size_t size, const char *member) {
    const char *end = json + size;
    char *at = json;
    while ((at = memmem(at, (size_t)(end - at), member, strlen(member))) != NULL) {
        const char *rest = at + strlen(member);
        while (*rest != '"') {
            rest += *rest == '\\' ? 2 : 1;
        }
        rest++;
        memmove(at, rest, (size_t)(end - rest));
        end -= rest - at;
    }
    return (size_t)(end - json);
}

void permission_remove_secrets(struct json_writer *writer, size_t begin) {
    writer->size = begin + remove_strings(writer->data + begin, writer->size - begin, ",\"machine_error\":\"");
    writer->size = begin + remove_strings(writer->data + begin, writer->size - begin, ",\"timer_error\":\"");
    writer->size = begin + remove_strings(writer->data + begin, writer->size - begin, ",\"last_message\":\"");
    hide_hashes(writer->data + begin, writer->size - begin);
}

void permission_redact_status(const struct access_principal *principal, struct json_writer *writer, size_t begin) {
    if (principal->prefixes != NULL) {
        permission_remove_secrets(writer, begin);
    }
}
