/* Decides which status may end a call whose command has taken effect, or still may. Clients take most errors as proof that
 * nothing happened, and send the request again. gRPC and the JSON gateway both pass such a status through here. */
#ifndef RAFTD_API_GRPC_OUTCOME_H
#define RAFTD_API_GRPC_OUTCOME_H

#include "api/grpc/call.h"

/* The errors of etcd that code decides on. They are compared by address, so use these constants and not their texts. */
extern const char GRPC_NO_LEADER[], GRPC_SERVER_STOPPED[], GRPC_TIMED_OUT[], GRPC_LEADER_FAILED[];

/* Unlike GRPC_NO_LEADER, this text lets etcd's Go client resume a watch. */
#define GRPC_CANNOT_SERVE     "etcdserver: this member cannot serve now"
#define GRPC_RESPONSE_DROPPED "etcdserver: it is done, but there is no room for the answer"

struct grpc_status {
    enum grpc_code code;
    const char *text; /* Borrowed; may be NULL. */
};

/* Returns `status` if it leaves the outcome open, and otherwise a status that does. */
struct grpc_status grpc_leave_outcome_open(struct grpc_status status);
/* Returns the status with which a gRPC call ends: `status`, unless a client could apply a write twice after it, or would
 * give up by mistake. The text is valid until the next call. */
struct grpc_status grpc_choose_status(const struct grpc_call *call, struct grpc_status status);

#endif
