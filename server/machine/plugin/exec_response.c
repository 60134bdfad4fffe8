#include "server/machine/plugin/exec_response.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"

#include <stdlib.h>

struct exec_response exec_response_parse(struct json_span object, const char *expected) {
    struct exec_response response = {0};
    struct json_cursor cursor = json_open(object);
    struct json_span name;
    struct json_span value;
    while (json_next_member(&cursor, &name, &value)) {
        if (json_string_is(name, expected)) {
            response.value = value;
        } else if (json_string_is(name, "size_bytes")) {
            response.size_bytes = value;
        } else if (json_string_is(name, "digest")) {
            response.digest = json_type(value) != JSON_NULL ? value : (struct json_span){0};
        } else if (json_string_is(name, "due_ms")) {
            response.due_ms = value;
        } else if (json_string_is(name, "refused")) {
            response.refused = json_type(value) == JSON_STRING ? value : (struct json_span){0};
        } else if (json_string_is(name, "done")) {
            response.is_done = json_type(value) == JSON_TRUE;
        }
    }
    return response;
}

void exec_response_write_reason(const struct exec_response *response, struct machine_output output) {
    char *text = memory_alloc(response->refused.size);
    output.append(output.context, text, json_string_decode(response->refused, text));
    free(text);
}

bool exec_response_read_number(struct json_span value, const char *name, uint64_t *out_number) {
    static _Thread_local bool has_warned;
    if (value.size == 0 || json_type(value) == JSON_NULL) {
        return false;
    }
    if (json_number_uint64(value, UINT64_MAX, out_number)) {
        return true;
    }
    double number = json_type(value) == JSON_NUMBER ? strtod(value.data, NULL) : -1; /* A delimiter follows the value. */
    if (number >= 0) {
        *out_number = number >= (double)UINT64_MAX ? UINT64_MAX : (uint64_t)number + ((double)(uint64_t)number < number);
    } else if (!has_warned) {
        has_warned = true;
        fatal_message_print("raftd: the state machine's %s is ignored: it must be a number, and not negative\n", name);
    }
    return number >= 0;
}
