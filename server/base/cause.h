/* The cause of an error, as a value. The code that detects the error sets it, so that no caller has to read the message. */
#ifndef RAFTD_BASE_CAUSE_H
#define RAFTD_BASE_CAUSE_H

#include <stdbool.h>

/* The limits that turn a client away (docs/limits.md). Nodes exchange these numbers, so a new limit goes at the end. */
enum limit {
    LIMIT_NONE,
    LIMIT_COMMAND_BYTES,
    LIMIT_QUERY_BYTES,
    LIMIT_NDJSON_BYTES,
    LIMIT_NDJSON_COMMANDS,
    LIMIT_HEADER_BYTES,
    LIMIT_JSON_DEPTH,
    LIMIT_KEY_BYTES,
    LIMIT_RESULT_BYTES,
    LIMIT_TTL,
    LIMIT_LEASE_KEYS,
    LIMIT_DELETED_KEYS,
    LIMIT_RENEWED_LEASES,
    LIMIT_TXN_OPERATIONS,
    LIMIT_HISTORY,
    LIMIT_PARAMETERS,
    LIMIT_SNAPSHOT_TIME,
    LIMIT_SESSIONS,
    LIMIT_SQLITE,
    LIMIT_STATE_BYTES,
    LIMIT_DISK_SPACE,
    LIMIT_QUEUE,
    LIMIT_REQUEST_MEMORY,
    LIMIT_RESPONSE_MEMORY,
    LIMIT_WATCHES,
    LIMIT_DOWNLOADS,
    LIMIT_REPORTS,
    LIMIT_REDIRECTS,
    LIMIT_CONNECTIONS,
    LIMIT_IDLE_CONNECTIONS,
    LIMIT_FILE_DESCRIPTORS,
    LIMIT_HEADER_TIME,
    LIMIT_BODY_TIME,
    LIMIT_READ_TIME,
    LIMIT_OPEN_CALLS,
    LIMIT_STREAM_WATCHES,
    LIMIT_PING_TIME,
    LIMIT_PINGS,
    LIMIT_ANONYMOUS_CALLS,
    LIMIT_ANONYMOUS_BYTES,
    LIMIT_MEMBERS,
    LIMIT_CATCH_UP,
    LIMIT_WORK,
    LIMIT_CANCELLED_CALLS,
    LIMIT_HTTP_VERSION,
    LIMIT_COUNT
};

struct cause {
    enum limit limit; /* The limit that the request has hit. */
    bool by_prefix;   /* The token is limited to prefixes, and the request reaches beyond them. */
};

#endif
