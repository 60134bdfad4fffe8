/* Turns queued commands of a service into consecutive log entries, by running their handlers. It does not use the node, so
 * turns may run during the handlers. */
#ifndef RAFTD_SERVICE_BATCH_H
#define RAFTD_SERVICE_BATCH_H

#include "server/machine/service/runner.h"
#include "server/sessions/origin.h"

struct service_batch_line {
    struct origin origin;
    bool needs_handler; /* It is neither a retry, nor opens or closes a session. */
    size_t end;         /* The end of its key and data in `text`, once it is prepared. */
};

/* Set the first five members, and zero the others. */
struct service_batch {
    struct draft *draft;
    raft_index first_index;
    uint64_t time_ms;
    uint64_t quota_bytes; /* A draft of this size must not grow. */

    struct service_batch_line *lines; /* Owned. */
    size_t count;
    size_t capacity;
    struct json_span *commands; /* Owned; one for each line. */
    size_t command_capacity;

    size_t prepared;    /* The number of lines, from the first on, that have their entry. */
    bool exceeds_quota; /* The next line would grow a full state. The draft has its changes, and perhaps later ones. */
    struct json_writer text;
};

void service_batch_clear(struct service_batch *batch);
/* Adds a line. The bytes of the origin and the command are borrowed. */
void service_batch_add(struct service_batch *batch, const struct origin *origin, struct json_span command,
                       bool needs_handler);
/* Adds the line of a command that has no client, with its outcome. All earlier lines must be prepared. */
void service_batch_add_prepared(struct service_batch *batch, struct json_span command, struct effects *effects);
/* Returns true if the draft is at the quota, so that handlers run one at a time. */
static inline bool service_batch_is_full(const struct service_batch *batch) {
    return batch->draft->bytes >= batch->quota_bytes;
}
/* Prepares lines in order, and adds their effects to the draft. It stops early after about 20 ms, at the quota, or if the
 * program fails. */
void service_batch_prepare(struct service_batch *batch, struct runner *runner);
/* Appends the prepared entries, of which there is at least one. Returns false if the core accepts no proposals. */
bool service_batch_append(const struct service_batch *batch, struct raft *core);

#endif
