#include "server/machine/plugin/machine_exec.h"

#include "server/base/buffer.h"
#include "server/base/fatal_message.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/machine/plugin/machine_guard.h"
#include "server/machine/operation.h"
#include "server/machine/plugin/program.h"
#include "server/machine/registry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct greeting {
    char name[MACHINE_NAME_SIZE_MAX + 2]; /* As large as its JSON string. */
    uint32_t deadline_ms;
    bool has_time;
    bool has_size;
    bool has_growth;
    bool has_stamp;
};

static char *program_path;
static struct greeting hello; /* The first response to hello. */
static struct machine table;
static const struct machine *opened; /* The table behind its guard. */

/* The state is the program's; of time it is told what it needs, and says when something ends next. */
struct exec_state {
    struct program *program; /* Owned. */
    uint64_t time_ms;
    uint64_t due_ms;
    uint64_t size_bytes; /* The size that the program last reported. */
    char stamp[80];      /* The members that the next "apply" gets for its stamp. */
};

/* -- What it said -- */

static bool is_string(struct json_span answer, const char *member, struct json_span *out_string) {
    return json_member(answer, member, out_string) && json_type(*out_string) == JSON_STRING;
}

/* Says the characters of a string. */
static void say_string(struct machine_output output, struct json_span string) {
    char *text = memory_alloc(string.size);
    output.append(output.context, text, json_string_decode(string, text));
    free(text);
}

/* Reads a number in any notation, rounded up, because many languages write 552 as 552.0. Returns false, and leaves
 * `out_number` unchanged, if there is none. The node logs a wrong value once, and keeps running. */
static bool read_number(struct json_span response, const char *member, uint64_t *out_number) {
    static _Thread_local bool has_warned;
    struct json_span value;
    if (!json_member(response, member, &value) || json_type(value) == JSON_NULL) {
        return false;
    }
    double number = json_type(value) == JSON_NUMBER ? strtod(value.data, NULL) : -1; /* A delimiter follows the value. */
    if (number < 0 && !has_warned) {
        has_warned = true;
        fatal_message_print("raftd: the state machine's %s is ignored: it must be a number, and not negative\n", member);
    } else if (number >= 0 && !json_number_uint64(value, UINT64_MAX, out_number)) {
        *out_number = number >= (double)UINT64_MAX ? UINT64_MAX : (uint64_t)number + ((double)(uint64_t)number < number);
    }
    return number >= 0;
}

/* -- hello -- */

static bool read_name(struct json_span answer, char *out_name, struct program_message *out_message) {
    struct json_span string;
    if (is_string(answer, "name", &string) && string.size <= MACHINE_NAME_SIZE_MAX + 2) {
        size_t size = json_string_decode(string, out_name); /* At most the size without the quotes. */
        out_name[size] = '\0';
        if (strlen(out_name) == size && machine_name_valid(out_name)) {
            return true;
        }
    }
    return fail(out_message, "does not report a name of 1 to %d letters, digits, '.', '_' or '-'", MACHINE_NAME_SIZE_MAX);
}

static bool greet(struct program *program, struct greeting *out_greeting, struct program_message *out_message) {
    struct json_span answer;
    struct json_span question = json_span_of("{\"do\":\"hello\",\"version\":1}");
    uint64_t number;
    if (!program_ask(program, &question, 1, MACHINE_EXEC_LONG_MS, &answer, out_message)) {
        return false;
    }
    if (!read_number(answer, "version", &number)) {
        return fail(out_message, "answers hello without a version");
    }
    if (number != MACHINE_EXEC_VERSION) {
        return fail(out_message, "speaks version %" PRIu64 " of the protocol, this raftd version %d", number,
                    MACHINE_EXEC_VERSION);
    }
    out_greeting->has_time = json_member_true(answer, "time");
    out_greeting->has_size = json_member_true(answer, "size");
    out_greeting->has_growth = json_member_true(answer, "growth");
    out_greeting->has_stamp = json_member_true(answer, "stamp");
    uint64_t ms = MACHINE_EXEC_DEADLINE_MS;
    if (read_number(answer, "deadline_ms", &ms) &&
        (ms < MACHINE_EXEC_DEADLINE_MS_MIN || ms > MACHINE_EXEC_DEADLINE_MS_MAX)) {
        return fail(out_message, "reports a deadline_ms outside %d to %d", MACHINE_EXEC_DEADLINE_MS_MIN,
                    MACHINE_EXEC_DEADLINE_MS_MAX);
    }
    out_greeting->deadline_ms = (uint32_t)ms;
    return read_name(answer, out_greeting->name, out_message);
}

/* A process that has said hello; NULL: why not. */
static struct program *begin(const char *path, struct greeting *out_greeting, struct program_message *out_message) {
    struct program *program = program_start(path, out_message);
    if (program != NULL && !greet(program, out_greeting, out_message)) {
        program_end(program);
        return NULL;
    }
    return program;
}

/* -- The machine -- */

/* Its state is lost, or unknown: see the header. Without the orderly end, which would take a snapshot of it. A program that
 * hangs does not see that its input has ended, so it is ended here. */
_Noreturn static void end_node(const struct program *program, const char *doing, const char *what) {
    fatal_message_print("raftd: the state machine %s%s, %s, %s, so this node stops; after a restart it continues from its "
                        "snapshot and log\n",
                        MACHINE_EXEC_PREFIX, program_path, doing, what);
    program_kill(program);
    _exit(MACHINE_EXEC_EXIT);
}

static void *create(void) {
    struct program_message message;
    struct greeting greeting;
    struct program *program = begin(program_path, &greeting, &message);
    if (program != NULL && (strcmp(greeting.name, hello.name) != 0 || greeting.has_time != hello.has_time)) {
        program_end(program);
        fail(&message, "has changed since startup: it now reports the name %s, %s \"time\"", greeting.name,
             greeting.has_time ? "with" : "without");
        program = NULL;
    }
    if (program == NULL) {
        end_node(NULL, "asked for its name", message.text);
    }
    struct exec_state *state = memory_alloc(sizeof *state);
    *state = (struct exec_state){.program = program, .due_ms = UINT64_MAX};
    return state;
}

/* Returns the program's response, or ends the node. */
static struct json_span call_program(struct program *program, const struct json_span *parts, size_t count,
                                     uint32_t timeout_ms, const char *doing) {
    struct json_span response;
    struct program_message message;
    if (!program_ask(program, parts, count, timeout_ms, &response, &message)) {
        end_node(program, doing, message.text);
    }
    return response;
}

static void destroy(void *opaque) {
    struct exec_state *state = opaque;
    if (state != NULL) {
        program_end(state->program);
        free(state);
    }
}

/* {"result":R}, or {"refused":"why"}; anything else is the node's end. */
static enum machine_verdict pass_on(const struct program *program, struct json_span answer, const char *doing,
                                    struct machine_output output) {
    struct json_span value;
    if (is_string(answer, "refused", &value)) {
        say_string(output, value);
        return MACHINE_REFUSED;
    }
    if (!json_member(answer, "result", &value)) {
        end_node(program, doing, "answers neither a result nor a refusal");
    }
    output.append(output.context, value.data, value.size);
    return MACHINE_DONE;
}

/* ,"time_ms":N for a program that has time. */
struct told_time {
    char text[sizeof ",\"time_ms\":18446744073709551615"];
};

static struct told_time tell_time(const struct exec_state *state) {
    struct told_time told = {.text = ""};
    if (hello.has_time) {
        snprintf(told.text, sizeof told.text, ",\"time_ms\":%" PRIu64, state->time_ms);
    }
    return told;
}

/* Reads a response that may have changed the state. Without `due_ms` nothing is due; without a size the last one stays. */
static void read_due_and_size(struct exec_state *state, struct json_span response) {
    if (!hello.has_time || !read_number(response, "due_ms", &state->due_ms)) {
        state->due_ms = UINT64_MAX;
    }
    if (hello.has_size) {
        (void)read_number(response, "size_bytes", &state->size_bytes);
    }
}

static void format_stamp(void *opaque, const struct machine_stamp *stamp) {
    struct exec_state *state = opaque;
    size_t size = (size_t)snprintf(state->stamp, sizeof state->stamp, ",\"utc_ms\":%" PRIu64 ",\"seed\":\"", stamp->utc_ms);
    for (size_t i = 0; i < MACHINE_SEED_BYTES; i++) { /* Each byte overwrites the closing quote of the previous one. */
        snprintf(state->stamp + size + (2 * i), sizeof state->stamp - size - (2 * i), "%02x\"", stamp->seed[i]);
    }
}

static enum machine_verdict apply(void *opaque, uint64_t index, const char *command, size_t size,
                                  struct machine_output result) {
    struct exec_state *state = opaque;
    char head[96 + sizeof state->stamp], doing[64];
    int head_size = snprintf(head, sizeof head, "{\"do\":\"apply\",\"index\":%" PRIu64 "%s%s,\"command\":", index,
                             tell_time(state).text, state->stamp);
    state->stamp[0] = '\0';
    const struct json_span pieces[] = {{head, (size_t)head_size}, {command, size}, json_span_of("}")};
    snprintf(doing, sizeof doing, "applying the command at index %" PRIu64, index);
    struct json_span answer = call_program(state->program, pieces, 3, hello.deadline_ms, doing);
    enum machine_verdict verdict = pass_on(state->program, answer, doing, result);
    if (verdict == MACHINE_DONE) {
        read_due_and_size(state, answer);
    }
    return verdict;
}

static enum machine_verdict query(const void *opaque, const char *text, size_t size, struct machine_output result) {
    static const char doing[] = "answering a query";
    const struct exec_state *state = opaque;
    struct told_time time = tell_time(state);
    const struct json_span pieces[] = {json_span_of("{\"do\":\"query\""),
                                       json_span_of(time.text),
                                       json_span_of(",\"query\":"),
                                       {text, size},
                                       json_span_of("}")};
    struct json_span answer = call_program(state->program, pieces, 5, hello.deadline_ms, doing);
    return pass_on(state->program, answer, doing, result);
}

/* -- Time -- */

static void advance(void *opaque, uint64_t time_ms) {
    struct exec_state *state = opaque;
    state->time_ms = time_ms;
}

static uint64_t due(const void *opaque) {
    const struct exec_state *state = opaque;
    return state->due_ms;
}

static void expire(void *opaque, uint64_t index, struct machine_output result) {
    struct exec_state *state = opaque;
    char question[96], doing[64];
    snprintf(question, sizeof question, "{\"do\":\"expire\",\"index\":%" PRIu64 "%s}", index, tell_time(state).text);
    const struct json_span piece = json_span_of(question);
    struct json_span value;
    snprintf(doing, sizeof doing, "running expire at index %" PRIu64, index);
    struct json_span answer = call_program(state->program, &piece, 1, hello.deadline_ms, doing);
    if (!json_member(answer, "result", &value)) {
        end_node(state->program, doing, "answers without a result");
    }
    result.append(result.context, value.data, value.size);
    read_due_and_size(state, answer);
}

/* -- The quota -- */

static uint64_t get_size(const void *opaque) {
    const struct exec_state *state = opaque;
    return state->size_bytes;
}

static uint64_t request_growth(const void *opaque, const char *command, size_t size) {
    static const char doing[] = "estimating the growth of a command";
    const struct exec_state *state = opaque;
    const struct json_span parts[] = {json_span_of("{\"do\":\"growth\",\"command\":"), {command, size}, json_span_of("}")};
    uint64_t bytes;
    struct json_span response = call_program(state->program, parts, 3, hello.deadline_ms, doing);
    /* A command for which the program has no estimate counts as growing. */
    return read_number(response, "growth_bytes", &bytes) ? bytes : size;
}

/* -- Snapshots: the JSON value as the program wrote it -- */

static void *freeze(void *opaque) {
    static const char doing[] = "asked for its snapshot";
    const struct exec_state *state = opaque;
    struct json_span question = json_span_of("{\"do\":\"snapshot\"}"), value;
    struct json_span answer = call_program(state->program, &question, 1, MACHINE_EXEC_LONG_MS, doing);
    if (!json_member(answer, "snapshot", &value)) {
        end_node(state->program, doing, "answers without a snapshot");
    }
    return buffer_copy(value.data, value.size);
}

static bool write_frozen(const void *frozen, struct machine_output snapshot) {
    const struct buffer *value = frozen;
    return snapshot.append(snapshot.context, value->data, value->size);
}

static void release(void *state, void *frozen) {
    (void)state;
    buffer_release(frozen);
}

/* Only a refusal is a verdict on the snapshot: a program that failed says nothing about it. */
static bool ask_to_restore(struct exec_state *state, struct json_span value, struct machine_output why) {
    static const char doing[] = "restoring a snapshot";
    const struct json_span pieces[] = {json_span_of("{\"do\":\"restore\",\"snapshot\":"), value, json_span_of("}")};
    struct json_span said;
    struct json_span answer = call_program(state->program, pieces, 3, MACHINE_EXEC_LONG_MS, doing);
    if (is_string(answer, "refused", &said)) {
        say_string(why, said);
        return false;
    }
    if (!json_member(answer, "restored", &said) || json_type(said) != JSON_TRUE) {
        end_node(state->program, doing, "answers with neither \"restored\":true nor \"refused\"");
    }
    read_due_and_size(state, answer);
    return true;
}

static bool restore(void *state, struct machine_input snapshot, struct machine_output why) {
    enum { PIECE = 64 * 1024 };
    struct json_writer text = {0};
    char *piece = memory_alloc(PIECE);
    for (size_t got; (got = snapshot.read(snapshot.context, piece, PIECE)) > 0;) {
        json_write_bytes(&text, piece, got);
    }
    free(piece);
    struct json_span value;
    bool restored =
        text.size > 0 && text.size <= PROGRAM_FRAME_BYTES_MAX && json_scan_message(text.data, text.size, &value, NULL);
    if (restored) {
        restored = ask_to_restore(state, value, why);
    } else {
        operation_say(why, "it is not valid JSON");
    }
    json_writer_discard(&text);
    return restored;
}

void machine_exec_look(const void *opaque) {
    const struct exec_state *state = opaque;
    struct program_message message;
    if (program_has_ended(state->program, &message)) {
        end_node(state->program, "while idle", message.text);
    }
}

const struct machine *machine_exec_open(const char *path, struct machine_exec_message *out_message) {
    struct program_message message;
    struct greeting greeting;
    if (opened != NULL && strcmp(path, program_path) == 0) {
        return opened;
    }
    if (machine_guard_taken()) {
        fail(out_message, "%s%s: this process already runs another state machine, and can run only one",
             MACHINE_EXEC_PREFIX, path);
        return NULL;
    }
    struct program *program = begin(path, &greeting, &message);
    bool good = program != NULL;
    program_end(program);
    if (good && machine_by_name(greeting.name) != NULL) {
        good = fail(&message, "calls itself %s, which is the name of a built-in state machine", greeting.name);
    }
    if (!good) {
        fail(out_message, "%s%s %s", MACHINE_EXEC_PREFIX, path, message.text);
        return NULL;
    }
    program_path = memory_text(path, strlen(path));
    hello = greeting;
    table = (struct machine){
        .abi_version = MACHINE_ABI_VERSION,
        .table_size = sizeof table,
        .name = hello.name,
        .create = create,
        .destroy = destroy,
        .apply = apply,
        .query = query,
        .freeze = freeze,
        .write = write_frozen,
        .release = release,
        .restore = restore,
        .advance = hello.has_time ? advance : NULL,
        .due = hello.has_time ? due : NULL,
        .expire = hello.has_time ? expire : NULL,
        .size = hello.has_size ? get_size : NULL,
        .growth = greeting.has_growth ? request_growth : NULL,
        .stamp = greeting.has_stamp ? format_stamp : NULL,
    };
    opened = machine_guard(&table);
    return opened;
}
