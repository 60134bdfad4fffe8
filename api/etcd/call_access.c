#include "api/etcd/call_access.h"

#include "api/permission/permission.h"
#include "server/machine/etcd/scope.h"

/* The transport's principal follows the token file, whereas the call's is a copy from its start. */
static const struct access_principal *find_principal(const struct gateway_call *call) {
    return call->rpc != NULL ? &call->rpc->principal : &call->request->who;
}

bool gateway_allows_range(const struct gateway_call *call, struct json_span key, struct json_span range_end, bool written,
                          struct problem *out_problem) {
    const struct machine_keys keys = etcd_keys_of_range(key, range_end, written);
    return permission_check_keys(find_principal(call), &keys, out_problem);
}

bool gateway_check_range(struct gateway_call *call, struct json_span key, struct json_span range_end, bool written) {
    struct problem problem;
    if (gateway_allows_range(call, key, range_end, written, &problem)) {
        return true;
    }
    call->principal = *find_principal(call);
    gateway_fail_problem(call, &problem);
    return false;
}

void gateway_rpc_audit_denial(const struct grpc_call *rpc, const struct problem *problem) {
    if (rpc->api->options.audit == NULL) {
        return;
    }
    struct audit_request line = {.method = "POST",
                                 .target = rpc->method->path,
                                 .status = problem_status(problem->code),
                                 .code = problem_name(problem->code),
                                 .detail = problem->detail,
                                 .who = rpc->principal.name,
                                 .role = access_role_name(&rpc->principal)};
    auditing_write(rpc->api, grpc_call_socket(rpc), &line);
}

struct write_source gateway_rpc_write_source(const struct grpc_call *rpc) {
    int descriptor = rpc->api->options.audit_writes ? grpc_call_socket(rpc) : -1; /* A simulated call has no socket. */
    return (struct write_source){&rpc->principal, descriptor, "POST", "", rpc->method->path};
}

struct write_source gateway_write_source(const struct gateway_call *call) {
    return call->rpc != NULL ? gateway_rpc_write_source(call->rpc) : write_source_of(call->request);
}
