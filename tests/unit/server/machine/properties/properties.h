/* The properties of every state machine, checked through server/machine/machine.h on random requests:
 *
 * - A snapshot can be written and read after any entry. The copy then gives the same results and the same bytes.
 * - A frozen view keeps its bytes while later entries are applied.
 * - No query changes the state, and neither does a rejected command. Each command is also sent as a query.
 * - A request does the same in each encoding.
 * - The size of the state is equal in each copy, and a command whose `growth` is 0 does not increase it.
 * - A result is JSON, and a rejection has a reason.
 *
 * `apply` also receives the commands that `check` rejects, because an older version may have let them into the log. */
#ifndef RAFTD_TESTS_PROPERTIES_H
#define RAFTD_TESTS_PROPERTIES_H

#include "server/machine/machine.h"
#include "tests/unit/server/machine/properties/generator.h"

/* A state machine under test. All functions but `generate` may be NULL. */
struct subject {
    const struct machine *machine;
    unsigned steps; /* Commands for each seed. */
    void (*generate)(struct generator *generator, bool query, struct sample *sample);
    /* Returns true if a result with the verdict MACHINE_DONE reports that the request failed. */
    bool (*is_error)(struct json_span result);
    /* Returns true if the client receives the same result in each encoding. */
    bool (*is_encodable)(struct json_span request, struct json_span result);
    /* Returns a figure that the state machine derives from its state, and that must be equal in every copy. */
    uint64_t (*measure)(const void *state);
    /* Returns true if a copy may give `result` to the query, although the original, whose state is `state`, gives another.
     */
    bool (*is_excused)(const void *state, struct json_span query, struct json_span result);
};

/* The seed also selects the first feature level, and whether the cluster is raised during the run. */
void check_properties(const struct subject *subject, unsigned seed);

#endif
