/* Reads from the result of a built-in state machine whether a command has taken effect, for the audit log. */
#ifndef RAFTD_API_WRITE_OUTCOME_H
#define RAFTD_API_WRITE_OUTCOME_H

#include "server/json/json.h"

struct write_outcome {
    const char *name;       /* As in docs/tokens.md, a string literal. NULL for other state machines. */
    struct json_span error; /* For "failed": etcd's error, a JSON string in the result. */
    int64_t lease;          /* The lease whose ID the state machine has chosen for the command; 0: none. */
};

/* `command` was applied, and has returned `result`. */
struct write_outcome write_outcome_read(const char *machine_name, struct json_span command, struct json_span result);

#endif
