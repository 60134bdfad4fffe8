/* A write with the parameter wait. It is proposed once its condition holds, and no earlier write waits for its key
 * (server/node/waiter.h). */
#ifndef RAFTD_API_WAITING_WRITE_H
#define RAFTD_API_WAITING_WRITE_H

#include "api/http/request.h"
#include "api/submit/submit.h"
#include "server/machine/key_condition.h"

struct write_condition {
    struct key_condition awaited; /* The key is copied. A value must lie in the write's body. */
    /* Returns true if the result of the applied command shows that its condition has failed. */
    bool (*has_failed)(const struct request *request, struct json_span command, const struct message_outcome *outcome);
};

/* Returns true if the write is valid, and the client may read and write the key. Only such a write may wait, and
 * api_propose rejects any other. */
bool waiting_write_check(struct request *request, const struct api_write *write, const struct write_condition *condition);

/* Makes the request wait, and later passes its one command to api_propose. Calls `write.done` once, also with a rejection,
 * unless the client leaves. Takes over the caller's reference to the body. */
void waiting_write_begin(struct request *request, struct api_write write, const struct write_condition *condition);

#endif
