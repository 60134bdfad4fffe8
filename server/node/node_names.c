/* The names of events, RPCs, trace steps and roles. They have their own file so that callers need not link the node. */
#include "server/node/node.h"

const char *event_kind_name(enum event_kind kind) {
    static const char *const names[] = {
        [EVENT_STARTED] = "started",       [EVENT_PRE_CANDIDATE] = "pre_candidate",
        [EVENT_CANDIDATE] = "candidate",   [EVENT_LEADER] = "leader",
        [EVENT_FOLLOWS] = "follows",       [EVENT_NO_LEADER] = "no_leader",
        [EVENT_MEMBERS] = "members",       [EVENT_SNAPSHOT] = "snapshot",
        [EVENT_DISK_FULL] = "disk_full",   [EVENT_DISK_STALLED] = "disk_stalled",
        [EVENT_DISK_WELL] = "disk_well",   [EVENT_DIVERGED] = "diverged",
        [EVENT_MENDED] = "mended",         [EVENT_REMOVED] = "removed",
        [EVENT_SILENT] = "silent",         [EVENT_ANSWERS] = "answers",
        [EVENT_TAKES_OVER] = "takes_over",
    };
    return names[kind];
}

const char *node_metrics_rpc_name(size_t rpc) {
    return rpc == NODE_METRICS_HEARTBEAT ? "heartbeat" : message_kind_name((enum message_kind)rpc);
}

const char *trace_step_name(enum trace_step_kind kind) {
    static const char *const names[] = {
        [TRACE_ASKED] = "asked",     [TRACE_PASSED_ON] = "passed_on", [TRACE_APPENDED] = "appended",
        [TRACE_SENT] = "sent",       [TRACE_RECEIVED] = "received",   [TRACE_WRITING] = "writing",
        [TRACE_STORED] = "stored",   [TRACE_CONFIRMED] = "confirmed", [TRACE_COMMITTED] = "committed",
        [TRACE_APPLIED] = "applied", [TRACE_TOLD] = "told",           [TRACE_ANSWERED] = "answered",
        [TRACE_CUT] = "cut",         [TRACE_COVERED] = "covered",
    };
    return names[kind];
}

const char *node_role_name(enum node_role role) {
    static const char *const names[] = {
        [NODE_LEADER] = "leader",       [NODE_FOLLOWER] = "follower",
        [NODE_CANDIDATE] = "candidate", [NODE_PRE_CANDIDATE] = "pre_candidate",
        [NODE_LEARNER] = "learner",     [NODE_WAITING] = "waiting",
        [NODE_REMOVED] = "removed",
    };
    return names[role];
}
