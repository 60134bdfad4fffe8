/* The notices between a node and the leader about a write that waits for its condition (server/node/waiter.h). A
 * MESSAGE_WAITERS carries an array of these notices. Each may arrive twice, and none affects the replicated state. */
#ifndef RAFTD_WAIT_NOTICE_H
#define RAFTD_WAIT_NOTICE_H

#include "server/common/problem.h"
#include "server/machine/key_condition.h"

enum wait_notice_type {
    /* To the leader: */
    WAIT_NOTICE_JOIN,
    WAIT_NOTICE_DONE,  /* The write has taken effect. */
    WAIT_NOTICE_LEAVE, /* It has not, and may return to its place. */
    /* From the leader: */
    WAIT_NOTICE_GRANT, /* Propose the write now. */
    WAIT_NOTICE_OVER,  /* The wait has ended without a grant. */
    WAIT_NOTICE_TYPES
};

struct wait_notice {
    enum wait_notice_type type;
    uint64_t waiter; /* Unique at the node that has the write. */

    /* Only for a join: */
    uint64_t command_hash;
    uint64_t wait_ms;
    struct key_condition condition;
    char *key_bytes; /* Owned after wait_notice_read; `condition.key` points here. */
};

void wait_notice_write(const struct wait_notice *notice, struct json_writer *writer);
/* Returns false with a bad_request if the notice at `position` of its array is malformed. Otherwise the caller frees
 * `key_bytes`. `out_problem` may be nullptr. */
bool wait_notice_read(struct json_span object, size_t position, struct wait_notice *out_notice,
                      struct problem *out_problem);
/* Returns true if wait_notice_read accepts each element of the array. */
bool wait_notice_check_all(struct json_span array, struct problem *out_problem);

#endif
