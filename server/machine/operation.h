/* Commands and queries of the shipped machines taken apart: one JSON object whose member "op" says what to do. Members that
 * a machine does not know are ignored here, and of duplicate members the last counts. But see form_check. */
#ifndef RAFTD_MACHINE_OPERATION_H
#define RAFTD_MACHINE_OPERATION_H

#include "server/base/cause.h"
#include "server/json/span.h"
#include "server/machine/traits.h"
#include "server/machine/btree/pair.h"

#include <stdbool.h>
#include <stddef.h>

/* A name is searched in this order, so those of frequent writes come first. */
enum operation_member {
    OPERATION_OP,
    OPERATION_KEY,
    OPERATION_VALUE,
    OPERATION_UNTYPED,
    OPERATION_UNLESS_TTL,
    OPERATION_EXPECTED,
    OPERATION_PREFIX,
    OPERATION_AFTER,
    OPERATION_LIMIT,
    OPERATION_TTL,
    OPERATION_IF,
    OPERATION_THEN,
    OPERATION_ELSE,
    OPERATION_EQUALS,
    OPERATION_ABSENT,
    OPERATION_MODIFIED,
    OPERATION_META,
    OPERATION_FOLDERS,
    OPERATION_CONTAINS,
    OPERATION_LONGEST,
    OPERATION_BY,
    OPERATION_QUIET,
    OPERATION_ALL,
    OPERATION_BEFORE,
    OPERATION_BEFORE_MS,
    OPERATION_DRY_RUN,
    OPERATION_EXCEPT,
    OPERATION_KEEP_TTL,
    OPERATION_COUNT,
    OPERATION_MEMBERS /* How many there are. */
};

/* The members as spans of the text; `data` NULL where the member is left out. */
struct operation {
    struct json_span members[OPERATION_MEMBERS];
    uint32_t present;        /* Has bit N if member N occurs, and bit OPERATION_MEMBERS if any other member does. */
    uint32_t repeated;       /* Like `present`, for the members that occur twice. */
    struct json_span object; /* The whole text. */
};

/* A string member decoded, in a place of its own: longest key, however it is escaped. */
enum {
    OPERATION_ESCAPE_SIZE = 6, /* \u0041: the most bytes of a literal that one byte of the text takes. */
    OPERATION_LITERAL_SIZE_MAX = OPERATION_ESCAPE_SIZE * PAIR_KEY_SIZE_MAX + 2
};
struct operation_text {
    size_t size;
    char bytes[OPERATION_LITERAL_SIZE_MAX];
};

/* Takes apart `text`, which a scan has accepted. False: no object. */
bool operation_read(const char *text, size_t size, struct operation *out_operation);

/* Returns the member with the name in this string literal, or OPERATION_MEMBERS. */
enum operation_member operation_find_member(struct json_span name);

static inline bool operation_has(const struct operation *operation, enum operation_member member) {
    return operation->members[member].data != NULL;
}
/* Like operation_has, but false for null, which serializers write for an unset field. */
static inline bool operation_is_set(const struct operation *operation, enum operation_member member) {
    return operation_has(operation, member) && json_type(operation->members[member]) != JSON_NULL;
}
/* True when "op" is the string `name`. */
bool operation_is(const struct operation *operation, const char *name);

/* Decodes a string member of at most PAIR_KEY_SIZE_MAX bytes. False: left out, no string or too long; `why` holds the
 * sentence. */
bool operation_text(const struct operation *operation, enum operation_member member, struct operation_text *out_text,
                    struct machine_output why);

/* A result above this size is large: its memory matters more than the time to allocate it. */
enum { OPERATION_LARGE_BYTES = 2 * 1024 * 1024 };

/* Receives a result or an error message, and the cause that a built-in state machine reports with it. */
struct operation_reply {
    struct json_writer *writer; /* Borrowed. */
    struct cause cause;
};

/* Returns an output that appends to the reply. */
struct machine_output operation_output(struct operation_reply *reply);
/* Sets the cause if `output` is a reply's. The cause is no part of the result, so it is neither hashed nor stored. */
void operation_set_cause(struct machine_output output, struct cause cause);

/* An output for sentences that nobody reads. */
struct machine_output operation_nowhere(void);
/* Appends a NUL-terminated text to an output. */
void operation_say(struct machine_output output, const char *text);
/* Appends a value's bytes. */
void operation_say_value(struct machine_output output, struct json_span value);
/* Appends `head`, such as {"value":, then `value` and a closing brace. */
void operation_write_last(struct machine_output output, const char *head, struct json_span value);
/* Appends formatted text, cut to 255 bytes. */
__attribute__((format(printf, 2, 3))) void operation_format(struct machine_output output, const char *format, ...);
/* Appends the writer's text, and resets the writer. An empty reply takes over the buffer of a large text. */
void operation_move(struct machine_output output, struct json_writer *writer);
/* Says why and answers MACHINE_REFUSED. */
enum machine_verdict operation_refuse(struct machine_output why, const char *sentence);

/* The errors for a request that was sent to the wrong path. Not for `apply`, whose results must stay as they are. */
#define OPERATION_IS_QUERY   "this is a query, not a command: send it to /v1/query (raftctl query)"
#define OPERATION_IS_COMMAND "this is a command, not a query: send it to /v1/propose (raftctl propose)"

#define FORM_MEMBER(name) (UINT32_C(1) << OPERATION_##name)

/* The members of one command, query or condition. */
struct form {
    const char *name;
    uint32_t members;  /* A set of FORM_MEMBER. */
    const char *usage; /* Shows the members. An error ends with it, and must fit in 255 bytes. */
};

/* Rejects a member that is not in the form, unless it is a note: a lock with "ttl" would never expire, and a delete with
 * "expected" would delete any value. Also rejects a member that occurs twice. Returns MACHINE_REFUSED with the error in
 * `why`. For `check` and `query` only: `apply` must ignore such members, because logs of earlier versions contain them. */
enum machine_verdict form_check(const struct form *form, const struct operation *operation, struct machine_output why);

/* Implements the trait `read_outcome` for `hashmap` and `register`. */
struct machine_outcome operation_read_outcome(struct json_span command, struct json_span result);

#endif
