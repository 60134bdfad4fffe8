/* The limits that turn a client away (docs/limits.md). api/metrics/limit_hits.h records when that happens. */
#ifndef RAFTD_API_LIMIT_TABLE_H
#define RAFTD_API_LIMIT_TABLE_H

#include "server/common/problem.h"

enum limit {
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
    LIMIT_COUNT
};

enum limit_kind {
    LIMIT_OF_CLIENT, /* One client can cause a hit, so the node may be healthy. */
    LIMIT_OF_NODE,   /* The node is at its capacity, and turns away clients that did nothing wrong. */
    LIMIT_OF_SPACE   /* The doctor measures the space itself, and has a finding of its own for it. */
};

struct limit_row {
    const char *name;   /* Stable, for programs. */
    const char *option; /* The options that change the limit; empty if it is fixed. */
    enum limit_kind kind;
    const char *effect; /* A clause about one hit. */
    const char *advice; /* An imperative, which names the options. */
};

const struct limit_row *limit_row_of(enum limit limit);
/* Returns the limit with this name, or LIMIT_COUNT if there is none. */
enum limit limit_find_by_name(const char *name);

/* Returns the limit that an error reports, or LIMIT_COUNT if it reports none. State machines and other nodes report their
 * limits only as text. `code` is PROBLEM_NONE for an error of etcd's API. */
enum limit limit_find_by_error(enum problem_code code, const char *text);

#endif
