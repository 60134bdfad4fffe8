/* Builds the outcome of a command from the effects of a service, or from the table of sessions. */
#ifndef RAFTD_OUTCOMES_H
#define RAFTD_OUTCOMES_H

#include "server/machine/service/effects.h"
#include "server/node/node.h"

/* Returns the result. For a refusal, it sets the problem, and returns the object "refusal", which may be absent. */
struct json_span outcomes_read_effects(const struct effects *effects, struct problem *out_problem);
/* Completes the outcome of the entry `outcome->id`, whose effects are applied, and remembers it for retries. */
void outcomes_record(struct sessions *sessions, const struct sessions_origin *origin, const struct effects *effects,
                     struct message_outcome *outcome);

/* Returns the outcome of a retry. It borrows from `first`. */
struct message_outcome outcomes_of_duplicate(const struct sessions_answer *first);

#endif
