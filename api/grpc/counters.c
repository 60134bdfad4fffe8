#include "api/grpc/counters.h"

#include "server/base/memory.h"

#include <stdlib.h>

void grpc_counters_clear(struct grpc_counters *counters) {
    free(counters->methods);
    *counters = (struct grpc_counters){0};
}

struct grpc_method_counts *grpc_counters_find(struct grpc_counters *counters, const struct grpc_method *method) {
    for (size_t i = 0; i < counters->count; i++) {
        if (counters->methods[i].method == method) {
            return &counters->methods[i];
        }
    }
    counters->methods = memory_grow(counters->methods, &counters->capacity, counters->count + 1, sizeof *counters->methods);
    counters->methods[counters->count] = (struct grpc_method_counts){.method = method};
    return &counters->methods[counters->count++];
}

const char *grpc_code_name(enum grpc_code code) {
    static const char *const names[GRPC_CODE_COUNT] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    return names[code];
}
