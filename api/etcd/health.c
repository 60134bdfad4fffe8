/* grpc.health.v1, for probes and load balancers. As in etcd, any node that responds is SERVING: otherwise a supervisor that
 * restarts unhealthy nodes would kill a cluster that is only waiting for a leader. /health reports whether the node is
 * ready. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/codec/message_table.h"
#include "server/machine/etcd/codec/protobuf.h"

enum { SERVING = 1, SERVICE_UNKNOWN = 3, RESPONSE_BYTES = 2 };

struct health_request {
    struct json_span service; /* Empty for the node as a whole. */
};
static const struct etcd_field fields[] = {ETCD_FIELD(1, health_request, service, ETCD_TEXT)};
static const struct etcd_message schema = ETCD_MESSAGE_OF(health_request, fields);

/* Parses the request. If it is malformed, ends the call and returns false. */
static bool read_service(struct grpc_call *call, struct json_span message, bool *out_known) {
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct health_request request;
    bool read = protobuf_read(&schema, message, &request, &arena, &why);
    *out_known = read && request.service.size == 0;
    etcd_arena_free(&arena);
    if (!read) {
        grpc_end(call, GRPC_INTERNAL, why.text);
    }
    return read;
}

static void send_status(struct grpc_call *call, char status) {
    const char response[RESPONSE_BYTES] = {1 << 3, status}; /* Field 1, a varint. */
    grpc_send(call, memory_copy(response, sizeof response), sizeof response);
}

void gateway_health_check(struct grpc_call *call, const char *bytes, size_t size) {
    bool known;
    if (!read_service(call, (struct json_span){bytes, size}, &known)) {
        return;
    }
    if (known) {
        send_status(call, SERVING);
    }
    grpc_end(call, known ? GRPC_OK : GRPC_NOT_FOUND, known ? NULL : "unknown service");
}

/* The status never changes, so the call stays open until either side ends it. */
void gateway_health_watch(struct grpc_call *call, const char *bytes, size_t size) {
    bool known;
    if (read_service(call, (struct json_span){bytes, size}, &known)) {
        send_status(call, known ? SERVING : SERVICE_UNKNOWN);
    }
}
