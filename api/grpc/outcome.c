#include "api/grpc/outcome.h"

#include <stdio.h>
#include <string.h>

const char GRPC_NO_LEADER[] = "etcdserver: no leader";
const char GRPC_SERVER_STOPPED[] = "etcdserver: server stopped";
const char GRPC_TIMED_OUT[] = "etcdserver: request timed out";
const char GRPC_LEADER_FAILED[] = "etcdserver: request timed out, possibly due to previous leader failure";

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
        return status.text == GRPC_TIMED_OUT || status.text == GRPC_LEADER_FAILED || status.text == GRPC_SERVER_STOPPED;
    default:
        return false;
    }
}

struct grpc_status grpc_leave_outcome_open(struct grpc_status status) {
    if (is_outcome_open(status)) {
        return status;
    }
    /* Both replacements leave the outcome open. Clients match only etcd's texts, so any other text can stay. */
    if (status.text == NULL || strncmp(status.text, "etcdserver: ", strlen("etcdserver: ")) != 0) {
        return (struct grpc_status){GRPC_UNKNOWN, status.text};
    }
    return (struct grpc_status){GRPC_UNAVAILABLE, status.text == GRPC_NO_LEADER ? GRPC_LEADER_FAILED : GRPC_TIMED_OUT};
}

/* etcd's Go client turns a login's error with one of etcd's texts into one without a code, and then closes its watches.
 * With any other text, it tries again after UNAVAILABLE. A client that requires a leader wants them closed without one. */
static struct grpc_status restate_login_status(const struct grpc_call *call, struct grpc_status status) {
    static _Thread_local char text[2 * PROBLEM_DETAIL_SIZE];
    if (status.code != GRPC_UNAVAILABLE || status.text == NULL ||
        (call->requires_leader && status.text == GRPC_NO_LEADER)) {
        return status;
    }
    (void)snprintf(text, sizeof text, "%s; try the login again", status.text);
    return (struct grpc_status){GRPC_UNAVAILABLE, text};
}

struct grpc_status grpc_choose_status(const struct grpc_call *call, struct grpc_status status) {
    if (call->method != NULL && call->method->logs_in) {
        return restate_login_status(call, status);
    }
    if (call->method == NULL || !call->may_take_effect) {
        return status;
    }
    /* The text of the denial makes a client log in and repeat its waiting Lock or Campaign, which finds its key again. */
    if (call->long_lived && call->principal.must_log_in) {
        return (struct grpc_status){GRPC_UNKNOWN, status.text};
    }
    status = grpc_leave_outcome_open(status);
    /* jetcd 0.5.8 to 0.8.4 repeats any call after UNAVAILABLE. Other clients do not, and expect etcd's code. */
    if (status.code == GRPC_UNAVAILABLE && call->from_java && call->method->at_most_once) {
        status.code = GRPC_UNKNOWN;
    }
    return status;
}
