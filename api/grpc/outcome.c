#include "api/grpc/outcome.h"

#include <string.h>

static bool has_prefix(const char *text, const char *prefix) {
    return text != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Returns true if the status leaves the outcome open. Only listed statuses do, so a new error is safe by default.
 * CANCELLED and DEADLINE_EXCEEDED do not: etcd's Go client repeats any call after them unless its own timer has fired,
 * which the server cannot know. */
static bool is_outcome_open(struct grpc_status status) {
    switch (status.code) {
    case GRPC_OK:
    case GRPC_UNKNOWN:
    case GRPC_INTERNAL:
        return true;
    case GRPC_UNAVAILABLE: /* etcd, too, returns these after it has proposed a command. */
        return has_prefix(status.text, GRPC_TIMED_OUT) || has_prefix(status.text, "etcdserver: server stopped");
    default:
        return false;
    }
}

struct grpc_status grpc_leave_outcome_open(struct grpc_status status) {
    if (is_outcome_open(status)) {
        return status;
    }
    if (!has_prefix(status.text, "etcdserver: ")) { /* No client matches this text, and it names the cause. */
        return (struct grpc_status){GRPC_UNKNOWN, status.text};
    }
    bool leaderless = has_prefix(status.text, "etcdserver: no leader");
    return (struct grpc_status){GRPC_UNAVAILABLE, leaderless ? GRPC_LEADER_FAILED : GRPC_TIMED_OUT};
}

struct grpc_status grpc_choose_status(const struct grpc_call *call, struct grpc_status status) {
    if (!call->may_take_effect) {
        return status;
    }
    status = grpc_leave_outcome_open(status);
    /* jetcd 0.5.8 to 0.8.4 repeats any call after UNAVAILABLE. Other clients do not, and expect etcd's code. */
    if (status.code == GRPC_UNAVAILABLE && call->from_java && call->method->at_most_once) {
        status.code = GRPC_UNKNOWN;
    }
    return status;
}
