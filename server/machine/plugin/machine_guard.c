#include "server/machine/plugin/machine_guard.h"

#include "server/base/memory.h"
#include "server/json/json.h"
#include "server/json/utf8.h"
#include "server/machine/operation.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The table behind the guard; the guard's functions, which have no other way to it, look here. */
static const struct machine *inner;
static struct machine guard;

/* -- What a machine says, held back until it is looked at -- */

struct said {
    char *bytes; /* Owned. */
    size_t size;
    size_t capacity;
    bool too_much;  /* What went beyond MACHINE_RESULT_BYTES_MAX is not here. */
    bool hit_limit; /* `sqlite` has marked its error as a limit, with an empty chunk at the address of the context. */
};

static bool append(void *context, const void *bytes, size_t size) {
    struct said *said = context;
    said->hit_limit = said->hit_limit || bytes == context;
    if (said->too_much || size > MACHINE_RESULT_BYTES_MAX - said->size) {
        said->too_much = true;
        return true;
    }
    if (size > said->capacity - said->size) {
        said->capacity = 2 * said->capacity + size + 64;
        said->bytes = memory_realloc(said->bytes, said->capacity);
    }
    if (size > 0) {
        memcpy(said->bytes + said->size, bytes, size);
        said->size += size;
    }
    return true;
}

/* What is wrong with a result; NULL: it is one. */
static const char *fault_of(const struct said *said) {
    struct json_span value;
    if (said->too_much) {
        return "with more than 16777216 bytes";
    }
    return said->size > 0 && json_scan(said->bytes, said->size, &value, NULL) ? NULL : "with bytes that are no JSON";
}
_Static_assert(MACHINE_RESULT_BYTES_MAX == 16777216, "fault_of says so");

static bool is_text(const struct said *said) {
    for (size_t i = 0; i < said->size; i++) {
        if ((unsigned char)said->bytes[i] < 0x20) {
            return false;
        }
    }
    return !said->too_much && said->size > 0 && json_is_utf8((struct json_span){said->bytes, said->size});
}

static enum machine_verdict refuse(const struct said *said, struct machine_output why) {
    operation_set_cause(why, (struct cause){.limit = said->hit_limit ? LIMIT_SQLITE : LIMIT_NONE});
    if (is_text(said)) {
        why.append(why.context, said->bytes, said->size);
    } else {
        operation_format(why, "the machine %s does not say why", inner->name);
    }
    return MACHINE_REFUSED;
}

/* -- The guard: one function for each of the table's that answers something -- */

static enum machine_verdict check(const char *command, size_t size, struct machine_output why) {
    struct said said = {0};
    enum machine_verdict verdict = inner->check(command, size, (struct machine_output){append, &said});
    verdict = verdict == MACHINE_DONE ? verdict : refuse(&said, why);
    free(said.bytes);
    return verdict;
}

/* What is stored or hashed is replaced where it is no result. */
static void pass_result(const struct said *said, struct machine_output result) {
    const char *fault = fault_of(said);
    if (fault == NULL) {
        result.append(result.context, said->bytes, said->size);
    } else {
        operation_set_cause(result, (struct cause){.limit = said->too_much ? LIMIT_RESULT_BYTES : LIMIT_NONE});
        operation_format(result, "{\"raftd_error\":\"the machine %s answered %s\"}", inner->name, fault);
    }
}

static enum machine_verdict apply(void *state, uint64_t index, const char *command, size_t size,
                                  struct machine_output result) {
    struct said said = {0};
    enum machine_verdict verdict = inner->apply(state, index, command, size, (struct machine_output){append, &said});
    if (verdict == MACHINE_REFUSED) {
        refuse(&said, result);
    } else if (verdict != MACHINE_DONE) {
        operation_format(result, "{\"raftd_error\":\"the machine %s answered with the verdict %d, which is none\"}",
                         inner->name, (int)verdict);
        verdict = MACHINE_DONE;
    } else {
        pass_result(&said, result);
    }
    free(said.bytes);
    return verdict;
}

static enum machine_verdict query(const void *state, const char *text, size_t size, struct machine_output result) {
    struct said said = {0};
    enum machine_verdict verdict = inner->query(state, text, size, (struct machine_output){append, &said});
    if (verdict != MACHINE_DONE) {
        verdict = refuse(&said, result);
    } else if (fault_of(&said) == NULL) {
        result.append(result.context, said.bytes, said.size);
    } else {
        operation_set_cause(result, (struct cause){.limit = said.too_much ? LIMIT_RESULT_BYTES : LIMIT_NONE});
        operation_format(result, "the machine %s answered %s", inner->name, fault_of(&said));
        verdict = MACHINE_REFUSED;
    }
    free(said.bytes);
    return verdict;
}

/* Whether the file takes what the machine writes. */
struct watched_output {
    struct machine_output output;
    bool refused;
};

static bool append_watched(void *context, const void *bytes, size_t size) {
    struct watched_output *watched = context;
    watched->refused = !watched->output.append(watched->output.context, bytes, size) || watched->refused;
    return !watched->refused;
}

/* A snapshot that is not whole must not count, and nobody but the machine knows what is missing. */
static bool write_snapshot(const void *frozen, struct machine_output snapshot) {
    struct watched_output watched = {.output = snapshot};
    bool written = inner->write(frozen, (struct machine_output){append_watched, &watched});
    return written && !watched.refused;
}

static bool restore(void *state, struct machine_input snapshot, struct machine_output why) {
    struct said said = {0};
    bool restored = inner->restore(state, snapshot, (struct machine_output){append, &said});
    if (!restored) {
        refuse(&said, why);
    }
    free(said.bytes);
    return restored;
}

static void expire(void *state, uint64_t index, struct machine_output result) {
    struct said said = {0};
    inner->expire(state, index, (struct machine_output){append, &said});
    pass_result(&said, result);
    free(said.bytes);
}

/* What answers no bytes goes through as it is. */
const struct machine *machine_guard(const struct machine *machine) {
    assert(inner == NULL);
    inner = machine;
    guard = *machine;
    guard.check = machine->check != NULL ? check : NULL;
    guard.apply = apply;
    guard.query = query;
    guard.write = write_snapshot;
    guard.restore = restore;
    guard.expire = machine->expire != NULL ? expire : NULL;
    return &guard;
}

bool machine_guard_taken(void) {
    return inner != NULL;
}
