#include "api/client/verdict.h"

#include "api/client/tls_failure.h"

#include <string.h>

static void copy_string(struct json_span object, const char *name, char *out, size_t capacity) {
    size_t size = json_member_text(object, name, out, capacity);
    for (size_t i = 0; i < size && i < capacity - 1; i++) {
        out[i] = (unsigned char)out[i] < ' ' ? ' ' : out[i];
    }
}

struct json_span verdict_read_problem(const char *body, size_t size, struct verdict_problem *out_problem) {
    struct verdict_problem problem = {.code = ""};
    struct json_span object, value, refusal = {0};
    if (json_scan_message(body, size, &object, NULL) && json_type(object) == JSON_OBJECT) {
        copy_string(object, "code", problem.code, sizeof problem.code);
        copy_string(object, "detail", problem.detail, sizeof problem.detail);
        if (json_member(object, "outcome", &value) && json_type(value) == JSON_STRING) {
            problem.outcome_rejected = json_string_is(value, "rejected");
            problem.outcome_unknown = json_string_is(value, "unknown");
        }
        json_member_uint64(object, "first_index", UINT64_MAX, &problem.first_index);
        problem.recorded = json_member(object, "recorded", &value) && json_type(value) == JSON_TRUE;
        problem.is_limited_to_operations =
            json_member(object, "reason", &value) && json_string_is(value, "limited_to_operations");
        if (json_member(object, "refusal", &value) && json_type(value) == JSON_OBJECT) {
            refusal = value;
        }
    }
    *out_problem = problem;
    return refusal;
}

static bool is(const struct verdict_problem *problem, const char *const *codes) {
    for (; *codes != NULL; codes++) {
        if (strcmp(problem->code, *codes) == 0) {
            return true;
        }
    }
    return false;
}

/* Passes by itself, here or at another node. */
static bool passes(const struct exchange_answer *answer, const struct verdict_problem *problem, bool doubtful) {
    static const char *const codes[] = {"overloaded",      "not_leader",    "no_leader",
                                        "leadership_lost", "shutting_down", "timeout",
                                        "not_ready",       "storage_full",  NULL};
    if (problem->code[0] == '\0') { /* Somebody between us and the node. */
        return answer->status == 408 || answer->status == 429 || answer->status >= 500;
    }
    /* A change that is under way may be the very one that an earlier attempt began. */
    return is(problem, codes) || (doubtful && strcmp(problem->code, "change_in_progress") == 0);
}

static struct verdict of_answer(const struct exchange_answer *answer, const struct verdict_problem *problem,
                                enum verdict_kind kind, bool doubtful) {
    static const char *const here_only[] = {"wrong_cluster", "wrong_host", NULL};
    struct verdict verdict = {.next = VERDICT_FINAL};
    if (answer->status >= 200 && answer->status < 300) {
        return (struct verdict){.next = VERDICT_DONE};
    }
    if (kind != VERDICT_READ) {
        /* Who refuses without a word about the outcome has not understood it; who fails without one may have begun. */
        bool silent = !problem->outcome_rejected && !problem->outcome_unknown;
        verdict.took_effect_perhaps =
            problem->outcome_unknown || (silent && (answer->status >= 500 || answer->status == 408));
    }
    verdict.node_failed = problem->code[0] == '\0' && answer->status >= 500;
    if (verdict.took_effect_perhaps && kind == VERDICT_PLAIN) {
        verdict.next = VERDICT_FINAL;
    } else if (is(problem, here_only)) {
        verdict.next = VERDICT_NOT_HERE;
    } else if (passes(answer, problem, doubtful)) {
        verdict.next = VERDICT_LATER;
    }
    return verdict;
}

struct verdict verdict_of(const struct exchange_answer *answer, const struct verdict_problem *problem,
                          enum verdict_kind kind, bool doubtful) {
    switch (answer->end) {
    case EXCHANGE_ANSWERED:
        return of_answer(answer, problem, kind, doubtful);
    case EXCHANGE_REFUSED:
        return (struct verdict){.next = tls_failure_is_local(answer->distrust) ? VERDICT_FINAL : VERDICT_NOT_HERE};
    case EXCHANGE_NOT_SENT:
        return (struct verdict){.next = VERDICT_ELSEWHERE, .node_failed = true};
    case EXCHANGE_BROKEN:
        return (struct verdict){.next = kind == VERDICT_PLAIN ? VERDICT_FINAL : VERDICT_ELSEWHERE,
                                .took_effect_perhaps = kind != VERDICT_READ,
                                .node_failed = true};
    case EXCHANGE_ENOUGH:
        break;
    }
    return (struct verdict){.next = VERDICT_FINAL};
}
