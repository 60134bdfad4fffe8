/* The statuses that may end a call of the simulator. Its requests are valid, so any other status is a bug. */
#include "world.h"

#define ONLY(method) (1U << (method))

enum {
    ANY = ONLY(METHOD_COUNT) - 1,
    WRITING_KEYS = ONLY(METHOD_PUT) | ONLY(METHOD_DELETE) | ONLY(METHOD_TXN) | ONLY(METHOD_PROCLAIM),
    ACQUIRING = ONLY(METHOD_LOCK) | ONLY(METHOD_CAMPAIGN),
    READING = ONLY(METHOD_RANGE) | ONLY(METHOD_LEASES) | ONLY(METHOD_STATUS) | ONLY(METHOD_HASH) | ONLY(METHOD_WATCH) |
              ONLY(METHOD_LEADER) | ONLY(METHOD_OBSERVE) | ONLY(METHOD_RANGE_STREAM),
    MODELLED = ANY & ~(ACQUIRING | ONLY(METHOD_UNLOCK) | ONLY(METHOD_PROCLAIM) | ONLY(METHOD_RESIGN) | ONLY(METHOD_STATUS) |
                       ONLY(METHOD_KEEPALIVE) | ONLY(METHOD_WATCH) | ONLY(METHOD_OBSERVE))
};

/* The errors that the model does not predict. See "Did a failed call take effect?" in docs/etcd-reference.md. */
static const struct known_error {
    int code;
    const char *prefix;
    unsigned methods;
    enum outcome outcome;
} known_errors[] = {
    {CODE_UNKNOWN, "the connection broke", ANY, OUTCOME_OPEN},
    {CODE_UNKNOWN, "context deadline exceeded", ANY, OUTCOME_OPEN},
    {CODE_UNKNOWN, "etcdserver: request timed out", WRITING_KEYS, OUTCOME_OPEN},
    {CODE_UNKNOWN, "etcdserver: server stopped", WRITING_KEYS, OUTCOME_OPEN},
    {CODE_UNAVAILABLE, "etcdserver: request timed out", ANY & ~WRITING_KEYS, OUTCOME_OPEN},
    {CODE_UNAVAILABLE, "etcdserver: server stopped", ANY & ~WRITING_KEYS, OUTCOME_OPEN},
    /* Clients repeat a write after these. */
    {CODE_DEADLINE_EXCEEDED, "context deadline exceeded", ANY, OUTCOME_REJECTED},
    {CODE_UNAVAILABLE, "etcdserver: request timed out", WRITING_KEYS, OUTCOME_REJECTED},
    {CODE_UNAVAILABLE, "etcdserver: server stopped", WRITING_KEYS, OUTCOME_REJECTED},
    {CODE_UNKNOWN, "etcdserver: it is done, but there is no room for the answer", ANY & ~READING, OUTCOME_OPEN},
    {CODE_UNAVAILABLE, "the call was refused", ANY, OUTCOME_REJECTED},
    {CODE_UNAVAILABLE, "etcdserver: no leader", ANY, OUTCOME_REJECTED},
    {CODE_UNAVAILABLE, "etcdserver: this member cannot serve now", ANY, OUTCOME_REJECTED},
    {CODE_UNAVAILABLE, "etcdserver: too many requests", ANY, OUTCOME_REJECTED},
    {CODE_RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded", ANY, OUTCOME_REJECTED},
    /* A state that only /v1 has written must be adopted first, which needs the disk. Clients reopen a stream on this code.
     */
    {CODE_UNAVAILABLE, "etcdserver: mvcc: database space exceeded", ONLY(METHOD_WATCH), OUTCOME_REJECTED},
    {CODE_INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request", ONLY(METHOD_TXN), OUTCOME_REJECTED},
    /* lock_clients.c checks the reasons for these. */
    {CODE_UNKNOWN, "mutex: session is expired", ACQUIRING, OUTCOME_OPEN},
    {CODE_UNKNOWN, "etcdserver: requested lease not found", ACQUIRING | ONLY(METHOD_PROCLAIM), OUTCOME_OPEN},
    {CODE_UNKNOWN, "election: not leader", ONLY(METHOD_PROCLAIM), OUTCOME_OPEN},
};

static const struct known_error *find_error(enum method method, const struct rpc_status *status) {
    for (size_t i = 0; i < sizeof known_errors / sizeof *known_errors; i++) {
        const struct known_error *known = &known_errors[i];
        if ((known->methods & ONLY(method)) != 0 && known->code == status->code &&
            strncmp(status->text, known->prefix, strlen(known->prefix)) == 0) {
            return known;
        }
    }
    return NULL;
}

bool statuses_is_denial(const struct rpc_status *status) {
    return (status->code == CODE_INVALID_ARGUMENT && strcmp(status->text, "etcdserver: user name is empty") == 0) ||
           (status->code == CODE_FAILED_PRECONDITION && strcmp(status->text, "etcdserver: user name not found") == 0) ||
           (status->code == CODE_UNAUTHENTICATED && strcmp(status->text, "etcdserver: invalid auth token") == 0) ||
           (status->code == CODE_PERMISSION_DENIED && strcmp(status->text, "etcdserver: permission denied") == 0);
}

bool statuses_is_allowed(enum method method, const struct rpc_status *status) {
    if (status->code == CODE_OK) { /* No client closes its side of a stream. */
        return method != METHOD_KEEPALIVE && method != METHOD_WATCH && method != METHOD_OBSERVE;
    }
    if (model_find_error(status->code, status->text) != NULL) {
        return (MODELLED & ONLY(method)) != 0;
    }
    return find_error(method, status) != NULL;
}

enum outcome statuses_classify(enum method method, const struct rpc_status *status) {
    if (statuses_is_denial(status)) { /* It concerns only one of the renewals on a stream. */
        return method == METHOD_KEEPALIVE ? OUTCOME_OPEN : OUTCOME_REJECTED;
    }
    const struct known_error *known = find_error(method, status);
    ck_assert_ptr_nonnull(known);
    return known->outcome;
}
