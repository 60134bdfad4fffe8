/* grpc.health.v1: what probes and load balancers ask. As with etcd a node that answers is SERVING: whoever restarts those
 * that are not would end a cluster that waits for its leader. Whether it can serve is told by /health. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/codec/message_table.h"
#include "server/machine/etcd/codec/protobuf.h"

enum { SERVING = 1, SERVICE_UNKNOWN = 3, ANSWER_BYTES = 2 };

struct health_request {
    struct json_span service; /* Empty: the node. */
};
static const struct etcd_field fields[] = {ETCD_FIELD(1, health_request, service, ETCD_TEXT)};
static const struct etcd_message shape = ETCD_MESSAGE_OF(health_request, fields);

/* False: it is no message, and the call has ended. */
static bool read_service(struct grpc_call *call, struct json_span message, bool *out_known) {
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct health_request request;
    bool read = protobuf_read(&shape, message, &request, &arena, &why);
    *out_known = read && request.service.size == 0;
    etcd_arena_free(&arena);
    if (!read) {
        grpc_end(call, GRPC_INTERNAL, why.text);
    }
    return read;
}

static void say(struct grpc_call *call, char status) {
    const char answer[ANSWER_BYTES] = {1 << 3, status}; /* Field 1, a number. */
    grpc_send(call, memory_copy(answer, sizeof answer), sizeof answer);
}

void gateway_health_check(struct grpc_call *call, const char *bytes, size_t size) {
    bool known;
    if (!read_service(call, (struct json_span){bytes, size}, &known)) {
        return;
    }
    if (known) {
        say(call, SERVING);
    }
    grpc_end(call, known ? GRPC_OK : GRPC_NOT_FOUND, known ? NULL : "unknown service");
}

/* It never changes, so the call stays open until either side ends it. */
void gateway_health_watch(struct grpc_call *call, const char *bytes, size_t size) {
    bool known;
    if (read_service(call, (struct json_span){bytes, size}, &known)) {
        say(call, known ? SERVING : SERVICE_UNKNOWN);
    }
}
