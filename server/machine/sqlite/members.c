#include "members.h"

#include "server/json/member_name.h"
#include "server/json/span.h"

#include <string.h>

struct members members_find(struct json_span object) {
    struct members members = {.object = object};
    if (json_type(object) != JSON_OBJECT) {
        return members;
    }
    struct json_span literal, value;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &literal, &value);) {
        const struct json_span name = json_string_inside(literal);
        members.count++;
        if (json_span_is(name, "sql")) {
            members.sql = value;
        } else if (json_span_is(name, "args")) {
            members.args = value;
        } else if (json_span_is(name, "batch")) {
            members.batch = value;
        } else if (json_span_is(name, "script")) {
            members.script = value;
        }
    }
    return members;
}

bool members_is_script(const struct members *members) {
    return members->script.size > 0 && members->sql.size == 0 && members->batch.size == 0;
}

/* Returns true for an empty member of another kind of request. Some clients send all members of a structure. */
static bool is_unset(struct json_span name, struct json_span value) {
    struct json_span element;
    bool is_empty = json_type(value) == JSON_NULL || json_span_is(value, "\"\"");
    if (json_type(value) == JSON_ARRAY) {
        struct json_cursor cursor = json_open(value);
        is_empty = !json_next_element(&cursor, &element);
    }
    return is_empty && (json_span_is(name, "sql") || json_span_is(name, "args") || json_span_is(name, "batch") ||
                        json_span_is(name, "script"));
}

static bool reject_member(struct json_span name, const char *reason, struct text *why) {
    text_format(why, "the member \"%.*s\" %s", member_name_quoted_size(name.data, name.size), name.data, reason);
    return false;
}

static const char *describe_members(const char *kind) {
    if (strcmp(kind, "sql") == 0) {
        return "would have no effect: a statement has only \"sql\" and \"args\". Remove it, or move it into \"note\"";
    }
    if (strcmp(kind, "blob") == 0) {
        return "would have no effect: a blob is {\"blob\":\"hexadecimal digits\"}";
    }
    return "would have no effect beside \"batch\" or \"script\". Remove it, or move it into \"note\"";
}

/* Checks the names in `object`. */
static bool check_names(struct json_span object, const char *kind, struct text *why) {
    struct json_span used = {}, arguments = {}, literal, value;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &literal, &value);) {
        const struct json_span name = json_string_inside(literal);
        const bool is_arguments = strcmp(kind, "sql") == 0 && json_span_is(name, "args");
        if (is_arguments || json_span_is(name, kind)) {
            struct json_span *slot = is_arguments ? &arguments : &used;
            if (slot->data != nullptr) {
                return reject_member(name, "appears twice: send one", why);
            }
            *slot = value;
        } else if (!member_name_is_note(literal) && !is_unset(name, value)) {
            return reject_member(name, describe_members(kind), why);
        }
    }
    return true;
}

/* Returns true if the request has exactly the members of its kind, so that their names need no second pass. */
static bool is_plain(const struct members *members, const char *kind) {
    return members->count == (strcmp(kind, "sql") == 0 && members->args.size > 0 ? 2 : 1);
}

bool members_check(const struct members *members, const char *kind, struct text *why) {
    const struct json_span arguments = members->args;
    struct json_span argument;
    if (!is_plain(members, kind) && !check_names(members->object, kind, why)) {
        return false;
    }
    if (arguments.size == 0 || json_type(arguments) != JSON_ARRAY ||
        memchr(arguments.data, '{', arguments.size) == nullptr) {
        return true;
    }
    for (struct json_cursor cursor = json_open(arguments); json_next_element(&cursor, &argument);) {
        if (json_type(argument) == JSON_OBJECT && !check_names(argument, "blob", why)) {
            return false;
        }
    }
    return true;
}
