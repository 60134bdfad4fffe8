#include "api/grpc/outcome.h"

#include <string.h>

static bool has_prefix(const char *text, const char *prefix) {
    return text != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Returns true if the status leaves the outcome open. Only listed statuses do, so a new error is safe by default. */
static bool is_outcome_open(struct grpc_status status) {
    switch (status.code) {
    case GRPC_OK:
    case GRPC_CANCELLED:
    case GRPC_UNKNOWN:
    case GRPC_DEADLINE_EXCEEDED:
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
