#include "server/node/outcomes.h"

#include "server/base/memory.h"

#include <stdlib.h>

struct json_span outcomes_read_effects(const struct effects *effects, struct problem *out_problem) {
    if (effects->refused.size == 0) {
        return effects->result;
    }
    char *text = memory_alloc(effects->refused.size);
    const size_t size = json_string_decode(effects->refused, text);
    for (size_t i = 0; i < size; i++) { /* A detail is one line. */
        if ((unsigned char)text[i] < ' ') {
            text[i] = ' ';
        }
    }
    problem_set_invalid(out_problem, (struct cause){0}, text, size);
    out_problem->is_deliberate = effects->refusal.size > 0;
    free(text);
    return effects->refusal;
}

void outcomes_record(struct sessions *sessions, const struct sessions_origin *origin, const struct effects *effects,
                     struct message_outcome *outcome) {
    outcome->result = outcomes_read_effects(effects, &outcome->problem);
    if (outcome->problem.code == PROBLEM_NONE) {
        sessions_end(sessions, origin, effects->command, outcome->id, false, outcome->result);
        return;
    }
    struct json_writer reason = {0};
    effects_write(&(struct effects){.refused = effects->refused, .refusal = effects->refusal}, &reason);
    sessions_end_refusal(sessions, origin, effects->command, outcome->id, (struct json_span){reason.data, reason.size});
    json_writer_discard(&reason);
    outcome->problem.is_recorded = true;
}

struct message_outcome outcomes_of_duplicate(const struct sessions_answer *first) {
    struct message_outcome outcome = {
        .id = first->id, .result = first->result, .duplicate = true, .omitted = first->omitted};
    if (first->is_refusal) {
        struct effects effects;
        if (!effects_parse(first->result, &effects) || effects.refused.size == 0) {
            effects = (struct effects){.refused = json_span_of("\"the command was refused, and the reason was not kept\"")};
        }
        outcome.result = outcomes_read_effects(&effects, &outcome.problem);
        outcome.problem.is_recorded = true;
    }
    return outcome;
}
