/* Counts calls by method and status, and the bytes of their messages. */
#ifndef RAFTD_API_GRPC_COUNTERS_H
#define RAFTD_API_GRPC_COUNTERS_H

#include "api/grpc/call.h"

enum { GRPC_CODE_COUNT = GRPC_UNAUTHENTICATED + 1 };

struct grpc_method_counts {
    const struct grpc_method *method;
    uint64_t started;
    uint64_t handled[GRPC_CODE_COUNT]; /* Ended calls, by their status. */
};

/* Must be zero-initialized. */
struct grpc_counters {
    struct grpc_method_counts *methods; /* Owned; in the order of their first call. */
    size_t count;
    size_t capacity;
    uint64_t sent_bytes;
    uint64_t received_bytes;
};

void grpc_counters_clear(struct grpc_counters *counters);
/* Returns the counts of a method, and adds them if they are missing. The pointer is valid until the next call. */
struct grpc_method_counts *grpc_counters_find(struct grpc_counters *counters, const struct grpc_method *method);

/* Returns gRPC's name of a status code, such as "DeadlineExceeded". */
const char *grpc_code_name(enum grpc_code code);

#endif
