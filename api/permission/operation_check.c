#include "api/permission/operation_check.h"

#include "api/permission/key_text.h"
#include "server/base/memory.h"
#include "server/machine/traits.h"

#include <stdlib.h>
#include <strings.h>

/* Returns true if a program could take this name of a member for "op". Some parsers ignore case, or end a name at a NUL.
 * `scratch` has space for the literal. */
static bool resembles_op(struct json_span literal, char *scratch) {
    scratch[json_string_decode(literal, scratch)] = '\0';
    return strcasecmp(scratch, "op") == 0;
}

/* Decodes the name of the request's operation into `scratch`, which has space for the request. Returns false if there is
 * none, or if parsers could disagree on it: of two members with one name, some take the first and others the last. */
static bool decode_operation(struct json_span request, char *scratch, struct json_span *out_name) {
    if (json_type(request) != JSON_OBJECT) {
        return false;
    }
    struct json_span operation = {0};
    struct json_span name;
    struct json_span value;
    for (struct json_cursor cursor = json_open(request); json_next_member(&cursor, &name, &value);) {
        if (operation.size == 0 && json_span_is(name, "\"op\"")) {
            operation = value;
        } else if (resembles_op(name, scratch)) {
            return false;
        }
    }
    if (operation.size == 0 || json_type(operation) != JSON_STRING) {
        return false;
    }
    *out_name = (struct json_span){scratch, json_string_decode(operation, scratch)};
    return true;
}

/* `name` is NULL if the request names no single operation. */
static void describe_denial(const struct json_span *name, bool is_query, bool is_service, struct problem *out_problem) {
    const char *kind = is_query ? "query" : "command";
    const char *reason = is_service ? "" : ": the state machine is not a service";
    if (name != NULL) {
        char quoted[KEY_TEXT_QUOTED_SIZE];
        key_text_quote(*name, quoted);
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, OPERATIONS_DENIED "call the %s %s%s", kind, quoted, reason);
    } else {
        problem_set(out_problem, PROBLEM_FORBIDDEN, false, OPERATIONS_DENIED "send this %s%s", kind,
                    is_service ? ": it must have exactly one \"op\", with a string, and no other spelling of that name"
                               : reason);
    }
    out_problem->cause.by_prefix = true;
}

bool operation_check_request(const struct machine *machine, const struct prefixes *operations, struct json_span request,
                             bool is_query, struct problem *out_problem) {
    const bool is_service = machine_traits_of(machine)->is_service;
    char *scratch = memory_alloc(request.size);
    struct json_span name;
    const bool has_name = decode_operation(request, scratch, &name);
    const bool is_allowed = is_service && has_name && prefixes_allow_operation(operations, name, is_query);
    if (!is_allowed) {
        describe_denial(has_name ? &name : NULL, is_query, is_service, out_problem);
    }
    free(scratch);
    return is_allowed;
}
