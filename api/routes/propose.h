/* POST /v1/propose: one command, or one a line (NDJSON). */
#ifndef RAFTD_API_PROPOSE_H
#define RAFTD_API_PROPOSE_H

#include "api/http/request.h"

struct write_condition;

void propose_handle(struct request *request);

/* The form in which a route returns the result of its command. */
struct propose_format {
    /* Responds once the command is applied. The result may be omitted. */
    void (*respond)(struct request *request, const struct message_outcome *outcome);
};

/* Checks and proposes one command, with the request's parameters and Idempotency-Key, and responds to every failure.
 * `command` lies in `body`, of which the caller's reference is released. `format` must outlive the request. The command
 * first waits for `condition`, unless that is nullptr. */
void propose_command(struct request *request, struct buffer *body, struct json_span command,
                     const struct write_condition *condition, const struct propose_format *format);

#define PROPOSE_NO_OFFSET SIZE_MAX

/* Rejects a request whose body yields no valid command. If its session has applied its seq, responds with that result
 * instead. `offset` is where the body stops being JSON, or PROPOSE_NO_OFFSET. */
void propose_reject(struct request *request, const struct problem *problem, size_t offset,
                    const struct propose_format *format);

#endif
