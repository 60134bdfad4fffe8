#include "api/http/parameters.h"

#include "api/http/request.h"
#include "api/http/retry_age.h"
#include "api/http/write_fields.h"

#include "server/base/duration.h"
#include "server/base/text.h"
#include "server/json/member_name.h"
#include "server/sessions/origin.h"

struct parameter {
    const char *name;
    unsigned bit;
    const char *wanted; /* Describes a valid value, for error messages. */
    bool (*read)(const char *text, size_t size, struct parameters *parameters);
};

/* Values are short; a longer one is malformed. */
enum { VALUE_SIZE_MAX = 32 };

static bool read_number(const char *text, size_t size, uint64_t maximum, uint64_t *out_number) {
    return json_number_uint64((struct json_span){text, size}, maximum, out_number);
}

static bool read_timeout(const char *text, size_t size, struct parameters *parameters) {
    parameters->has_timeout = true;
    parameters->wait.timeout_ms = (uint32_t)duration_parse(text, size, NODE_TIMEOUT_MAX_MS);
    return parameters->wait.timeout_ms > 0;
}

static bool read_wait(const char *text, size_t size, struct parameters *parameters) {
    parameters->poll_ms = (uint32_t)duration_parse(text, size, NODE_TIMEOUT_MAX_MS);
    return parameters->poll_ms > 0;
}

static bool read_forward(const char *text, size_t size, struct parameters *parameters) {
    parameters->wait.forward = text_equals(text, size, "true");
    return parameters->wait.forward || text_equals(text, size, "false");
}

static bool read_trace(const char *text, size_t size, struct parameters *parameters) {
    parameters->trace = text_equals(text, size, "true");
    return parameters->trace || text_equals(text, size, "false");
}

static bool read_steps(const char *text, size_t size, struct parameters *parameters) {
    parameters->steps = text_equals(text, size, "true");
    return parameters->steps || text_equals(text, size, "false");
}

static bool read_pretty(const char *text, size_t size, struct parameters *parameters) {
    parameters->pretty = size == 0 || text_equals(text, size, "true");
    return parameters->pretty || text_equals(text, size, "false");
}

static bool read_consistency(const char *text, size_t size, struct parameters *parameters) {
    parameters->consistency = text_equals(text, size, "stale")   ? NODE_STALE
                              : text_equals(text, size, "lease") ? NODE_LEASE
                                                                 : NODE_LINEARIZABLE;
    return parameters->consistency != NODE_LINEARIZABLE || text_equals(text, size, "linearizable");
}

static bool read_min_index(const char *text, size_t size, struct parameters *parameters) {
    return read_number(text, size, RAFT_NUMBER_MAX, &parameters->min_index);
}

static bool read_unchecked_from(const char *text, size_t size, struct parameters *parameters) {
    return read_number(text, size, RAFT_NUMBER_MAX, &parameters->unchecked_from);
}

static bool read_from(const char *text, size_t size, struct parameters *parameters) {
    return read_number(text, size, RAFT_NUMBER_MAX, &parameters->from);
}

static bool read_limit(const char *text, size_t size, struct parameters *parameters) {
    uint64_t limit;
    if (!read_number(text, size, NODE_LOG_LIMIT_MAX, &limit) || limit == 0) {
        return false;
    }
    parameters->limit = (uint32_t)limit;
    return true;
}

static bool read_session(const char *text, size_t size, struct parameters *parameters) {
    return read_number(text, size, RAFT_NUMBER_MAX, &parameters->session) && parameters->session != 0;
}

static bool read_sequence(const char *text, size_t size, struct parameters *parameters) {
    return read_number(text, size, RAFT_NUMBER_MAX, &parameters->sequence) && parameters->sequence != 0;
}

static const struct parameter rows[] = {
    {"timeout", PARAMETER_TIMEOUT, "a duration such as 250ms, 5s or 1m, above zero and at most 60s", read_timeout},
    {"wait", PARAMETER_WAIT, "a duration such as 250ms, 5s or 1m, above zero and at most 60s", read_wait},
    {"forward", PARAMETER_FORWARD, "true or false", read_forward},
    {"trace", PARAMETER_TRACE, "true or false", read_trace},
    {"steps", PARAMETER_STEPS, "true or false", read_steps},
    {"consistency", PARAMETER_CONSISTENCY, "linearizable, lease or stale", read_consistency},
    {"min_index", PARAMETER_MIN_INDEX, "a number from 0 to 9007199254740991", read_min_index},
    {"from", PARAMETER_FROM, "a number from 0 to 9007199254740991", read_from},
    {"unchecked_from", PARAMETER_UNCHECKED, "a number from 0 to 9007199254740991", read_unchecked_from},
    {"limit", PARAMETER_LIMIT, "a number from 1 to 1000", read_limit},
    {"session", PARAMETER_SESSION, "a number from 1 to 9007199254740991", read_session},
    {"seq", PARAMETER_SESSION, "a number from 1 to 9007199254740991", read_sequence},
    {"pretty", PARAMETER_PRETTY, "true, false or without a value", read_pretty},
    {"for", PARAMETER_TASK, "", NULL},
    {"id", PARAMETER_TASK, "", NULL},
    {"url", PARAMETER_TASK, "", NULL},
    {"role", PARAMETER_TASK, "", NULL},
    {"name", PARAMETER_TASK, "", NULL},
    {"port", PARAMETER_TASK, "", NULL},
    {"q", PARAMETER_QUERY, "", NULL}, /* Any length: taken as it is. */
};
enum { ROW_COUNT = sizeof rows / sizeof rows[0] };

static const struct parameter *find(const struct target_pair *pair, unsigned known) {
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if ((rows[i].bit & known) != 0 && target_is(pair->name, pair->name_size, rows[i].name)) {
            return &rows[i];
        }
    }
    return NULL;
}

/* Returns true for a parameter of the client's own, such as the one with which jQuery bypasses caches. */
static bool is_note(const struct target_pair *pair) {
    return pair->name_size > 0 && pair->name[0] == '_';
}

bool parameters_include(unsigned known, const struct target_pair *pair) {
    return find(pair, known) != NULL || is_note(pair);
}

static bool read_pair(const struct parameter *row, const struct target_pair *pair, struct parameters *parameters) {
    if (row->bit == PARAMETER_TASK) {
        return true;
    }
    if (row->read == NULL) {
        parameters->has_query = true;
        parameters->query = pair->value;
        parameters->query_size = pair->value_size;
        return true;
    }
    char text[3 * VALUE_SIZE_MAX];
    if (pair->value_size > sizeof text) {
        return false;
    }
    size_t size = target_decode(pair->value, pair->value_size, text);
    return size <= VALUE_SIZE_MAX && row->read(text, size, parameters);
}

bool parameters_parse(const struct target *target, unsigned known, struct parameters *out_parameters,
                      struct problem *out_problem) {
    struct parameters parameters = {
        .wait = {(known & PARAMETER_PATIENT) != 0 ? NODE_TIMEOUT_MAX_MS : NODE_TIMEOUT_DEFAULT_MS, true},
        .consistency = NODE_LINEARIZABLE,
        .limit = NODE_LOG_LIMIT_DEFAULT,
    };
    unsigned seen = 0;
    const char *at = target->query;
    struct target_pair pair;
    while (target_next_pair(&at, target->query + target->query_size, &pair)) {
        const struct parameter *row = find(&pair, known);
        if (row == NULL) {
            parameters.has_unknown |= (known & PARAMETER_KEYS) == 0 && !is_note(&pair);
            continue;
        }
        unsigned bit = 1U << (unsigned)(row - rows);
        if ((seen & bit) != 0) {
            return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "the parameter %s is given twice", row->name);
        }
        seen |= bit;
        if (!read_pair(row, &pair, &parameters)) {
            problem_set(out_problem, PROBLEM_BAD_REQUEST, false, "the parameter %s must be %s", row->name, row->wanted);
            bool has_limit = (row->bit & (PARAMETER_TIMEOUT | PARAMETER_WAIT | PARAMETER_LIMIT)) != 0;
            out_problem->cause.limit = has_limit ? LIMIT_PARAMETERS : LIMIT_NONE;
            return false;
        }
    }
    *out_parameters = parameters;
    return true;
}

static bool reject_unknown(const struct route *route, const struct target_pair *pair, struct problem *out_problem) {
    char names[PROBLEM_DETAIL_SIZE] = "";
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if ((rows[i].bit & route->parameters) != 0) {
            text_append(names, sizeof names, "%s%s", names[0] != '\0' ? ", " : "", rows[i].name);
        }
    }
    return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "unknown parameter %.*s: %s %s takes %s",
                          member_name_quoted_size(pair->name, pair->name_size), pair->name, route->method, route->path,
                          names[0] != '\0' ? names : "none");
}

bool parameters_check_unknown(const struct request *request, struct problem *out_problem) {
    if (!request->parameters.has_unknown || !request->v1) {
        return true;
    }
    const struct target *target = &request->target;
    const char *at = target->query;
    for (struct target_pair pair; target_next_pair(&at, target->query + target->query_size, &pair);) {
        if (!parameters_include(request->route->parameters, &pair)) {
            return reject_unknown(request->route, &pair, out_problem);
        }
    }
    return true;
}

bool once_check(const struct request *request, struct problem *out_problem) {
    const struct parameters *parameters = &request->parameters;
    unsigned keys = request->head.idempotency_key.count;
    if ((request->route->parameters & PARAMETER_SESSION) == 0) { /* A read is idempotent without a key. */
        return keys == 0 || !write_fields_apply(request) ||
               problem_reject(out_problem, PROBLEM_BAD_REQUEST, ONCE_KEY_MISPLACED);
    }
    bool in_session = parameters->session != 0;
    if (in_session != (parameters->sequence != 0)) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "the parameters session and seq go together: one of them is missing");
    }
    if ((keys > 0 || in_session) && request->route->body == ROUTE_COMMAND && head_is_ndjson(&request->head)) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "sessions and idempotency keys are for one command, and an NDJSON body has many");
    }
    if (!retry_age_check(&request->head, out_problem)) {
        return false;
    }
    if (keys == 0) {
        return true;
    }
    if (in_session) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "send either Idempotency-Key or a session, not both");
    }
    if (keys > 1) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "Idempotency-Key is given twice");
    }
    if (!origin_is_key(request->head.idempotency_key.text, request->head.idempotency_key.size)) {
        problem_set(out_problem, PROBLEM_BAD_REQUEST, false, "Idempotency-Key must be 1 to 128 printable ASCII characters");
        out_problem->cause.limit = LIMIT_PARAMETERS;
        return false;
    }
    return true;
}

struct buffer *once_origin(const struct request *request, struct buffer *body, struct json_span *inout_command,
                           struct origin *out_origin) {
    const struct head_value *key = &request->head.idempotency_key;
    if (key->count > 0) {
        struct buffer *buffer = origin_with_key(key->text, key->size, inout_command, out_origin);
        out_origin->age_ms = retry_age_read(&request->head);
        return buffer;
    }
    *out_origin = origin_plain();
    out_origin->session = request->parameters.session;
    out_origin->sequence = request->parameters.sequence;
    return buffer_retain(body);
}
