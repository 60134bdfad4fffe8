#include "server/machine/operation.h"

#include "server/json/member_name.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* The names are short, and "op" comes first in most texts: comparing them one after the other is quicker
 * than anything cleverer. */
static const char member_names[OPERATION_MEMBERS][sizeof "unless_ttl"] = {
    [OPERATION_OP] = "op",
    [OPERATION_KEY] = "key",
    [OPERATION_VALUE] = "value",
    [OPERATION_UNTYPED] = "untyped",
    [OPERATION_UNLESS_TTL] = "unless_ttl",
    [OPERATION_EXPECTED] = "expected",
    [OPERATION_PREFIX] = "prefix",
    [OPERATION_AFTER] = "after",
    [OPERATION_LIMIT] = "limit",
    [OPERATION_TTL] = "ttl_ms",
    [OPERATION_IF] = "if",
    [OPERATION_THEN] = "then",
    [OPERATION_ELSE] = "else",
    [OPERATION_EQUALS] = "equals",
    [OPERATION_ABSENT] = "absent",
    [OPERATION_MODIFIED] = "modified",
    [OPERATION_META] = "meta",
    [OPERATION_FOLDERS] = "folders",
    [OPERATION_CONTAINS] = "contains",
    [OPERATION_LONGEST] = "longest",
    [OPERATION_BY] = "by",
    [OPERATION_QUIET] = "quiet",
    [OPERATION_ALL] = "all",
    [OPERATION_BEFORE] = "before",
    [OPERATION_BEFORE_MS] = "before_ms",
    [OPERATION_DRY_RUN] = "dry_run",
    [OPERATION_EXCEPT] = "except",
    [OPERATION_KEEP_TTL] = "keep_ttl",
    [OPERATION_COUNT] = "count",
};

enum operation_member operation_find_member(struct json_span name) {
    enum operation_member member = OPERATION_OP;
    while (member < OPERATION_MEMBERS &&
           !(json_string_may_be(name, member_names[member]) && json_string_is(name, member_names[member]))) {
        member++;
    }
    return member;
}

/* Like operation_find_member, but compares a name without escapes as one word. The text ends at `end`. */
static enum operation_member find_member(struct json_span name, const char *end) {
    const struct json_span letters = json_string_inside(name);
    if (letters.size < sizeof(uint64_t) && (size_t)(end - letters.data) >= sizeof(uint64_t)) {
        uint64_t word = json_word_load(letters.data) & ~(UINT64_MAX << 8 * letters.size);
        for (enum operation_member member = OPERATION_OP; member < OPERATION_MEMBERS; member++) {
            if (word == json_word_load(member_names[member])) {
                return member;
            }
        }
    }
    return operation_find_member(name);
}

__attribute__((flatten)) bool operation_read(const char *text, size_t size, struct operation *out_operation) {
    struct json_span object = {.data = text, .size = size};
    if (json_type(object) != JSON_OBJECT) {
        return false;
    }
    *out_operation = (struct operation){.object = object};
    struct json_cursor cursor = json_open(object);
    struct json_span name;
    for (const char *value; (value = json_find_next_value(cursor, &name)) != NULL;) {
        enum operation_member member = find_member(name, text + size);
        cursor.at = json_skip_value(value, cursor.end);
        out_operation->repeated |= out_operation->present & UINT32_C(1) << member;
        out_operation->present |= UINT32_C(1) << member;
        if (member < OPERATION_MEMBERS) {
            out_operation->members[member] = (struct json_span){value, (size_t)(cursor.at - value)};
        }
    }
    return true;
}

bool operation_is(const struct operation *operation, const char *name) {
    const struct json_span op = operation->members[OPERATION_OP];
    return op.size > 1 && json_string_may_be(op, name) && json_string_is(op, name);
}

/* Says `"name" rest`. */
static bool blame(struct machine_output why, enum operation_member member, const char *rest) {
    operation_format(why, "\"%s\" %s", member_names[member], rest);
    return false;
}

bool operation_text(const struct operation *operation, enum operation_member member, struct operation_text *out_text,
                    struct machine_output why) {
    _Static_assert(PAIR_KEY_SIZE_MAX == 4096, "the sentence below names the limit");
    struct json_span literal = operation->members[member];
    if (literal.data == NULL) {
        return blame(why, member, "is missing: it must be a string");
    }
    if (json_type(literal) != JSON_STRING) {
        return blame(why, member, "must be a string");
    }
    out_text->size = literal.size <= OPERATION_LITERAL_SIZE_MAX ? json_string_decode(literal, out_text->bytes) : SIZE_MAX;
    if (out_text->size > PAIR_KEY_SIZE_MAX) {
        out_text->size = 0;
        operation_set_cause(why, (struct cause){.limit = LIMIT_KEY_BYTES});
        return blame(why, member, "must be at most 4096 bytes long");
    }
    return true;
}

static bool append_to_reply(void *context, const void *bytes, size_t size) {
    const struct operation_reply *reply = context;
    json_write_bytes(reply->writer, bytes, size);
    return true;
}

struct machine_output operation_output(struct operation_reply *reply) {
    return (struct machine_output){.append = append_to_reply, .context = reply};
}

void operation_set_cause(struct machine_output output, struct cause cause) {
    if (output.append == append_to_reply) {
        ((struct operation_reply *)output.context)->cause = cause;
    }
}

void operation_move(struct machine_output output, struct json_writer *writer) {
    const struct operation_reply *reply = output.append == append_to_reply ? output.context : NULL;
    if (writer->size > OPERATION_LARGE_BYTES && reply != NULL && reply->writer->size == 0) {
        const struct json_writer empty = *reply->writer;
        *reply->writer = *writer;
        *writer = empty;
    } else {
        output.append(output.context, writer->data, writer->size);
    }
    json_writer_discard(writer);
}

static bool append_nowhere(void *context, const void *bytes, size_t size) {
    (void)context;
    (void)bytes;
    (void)size;
    return true;
}

struct machine_output operation_nowhere(void) {
    return (struct machine_output){.append = append_nowhere};
}

void operation_say(struct machine_output output, const char *text) {
    output.append(output.context, text, strlen(text)); /* Results cannot fail: machine.h. */
}

void operation_say_value(struct machine_output output, struct json_span value) {
    output.append(output.context, value.data, value.size);
}

void operation_write_last(struct machine_output output, const char *head, struct json_span value) {
    operation_say(output, head);
    operation_say_value(output, value);
    operation_say(output, "}");
}

void operation_format(struct machine_output output, const char *format, ...) {
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    output.append(output.context, text, size < (int)sizeof text ? (size_t)size : sizeof text - 1);
}

enum machine_verdict operation_refuse(struct machine_output why, const char *sentence) {
    operation_say(why, sentence);
    return MACHINE_REFUSED;
}

/* -- Members that would be ignored -- */

_Static_assert(OPERATION_MEMBERS < 32, "a set of members has 32 bits, one of them for unknown members");

/* Returns true for a member of another form that is null, as serializers write an unset field of a struct. In a
 * comparison, null would have a meaning. */
static bool is_unset(enum operation_member member, struct json_span value) {
    constexpr uint32_t meaningful =
        FORM_MEMBER(EXPECTED) | FORM_MEMBER(EQUALS) | FORM_MEMBER(MODIFIED) | UINT32_C(1) << OPERATION_MEMBERS;
    return json_type(value) == JSON_NULL && (meaningful & UINT32_C(1) << member) == 0;
}

enum machine_verdict form_check(const struct form *form, const struct operation *operation, struct machine_output why) {
    if ((operation->present & ~form->members) == 0 && operation->repeated == 0) {
        return MACHINE_DONE;
    }
    struct json_cursor cursor = json_open(operation->object);
    for (struct json_span name, value; json_next_member(&cursor, &name, &value);) {
        const enum operation_member member = operation_find_member(name);
        if ((form->members & UINT32_C(1) << member) == 0 && !member_name_is_note(name) && !is_unset(member, value)) {
            operation_format(why, "%s has no \"%.*s\". ", form->name, MEMBER_NAME_ARGUMENTS(name));
            return operation_refuse(why, form->usage);
        }
        if (member < OPERATION_MEMBERS && (operation->repeated & UINT32_C(1) << member) != 0) {
            (void)blame(why, member, "appears twice: send one");
            return MACHINE_REFUSED;
        }
    }
    return MACHINE_DONE;
}

/* The first member of a result shows the outcome. */
static const char *name_outcome(struct json_span result) {
    struct json_span name;
    struct json_span value;
    struct json_cursor cursor = json_open(result);
    if (!json_next_member(&cursor, &name, &value)) {
        return "done";
    }
    bool is_false = json_type(value) == JSON_FALSE;
    if (is_false && json_string_is(name, "succeeded") && json_member(result, "results", &value)) {
        cursor = json_open(value);
        return json_next_element(&cursor, &value) ? "else_branch" : "condition_failed";
    }
    if (is_false && (json_string_is(name, "swapped") || json_string_is(name, "done"))) {
        return "condition_failed";
    }
    bool is_zero = value.size == 1 && value.data[0] == '0';
    return (is_false || is_zero) && (json_string_is(name, "deleted") || json_string_is(name, "found")) ? "not_found"
                                                                                                       : "done";
}

struct machine_outcome operation_read_outcome(struct json_span command, struct json_span result) {
    (void)command;
    return (struct machine_outcome){.name = name_outcome(result)};
}
