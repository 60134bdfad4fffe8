#include "api/metrics/limit_table.h"

#include <assert.h>
#include <string.h>

static const struct limit_row rows[LIMIT_COUNT] = {
    [LIMIT_COMMAND_BYTES] = {"command_bytes", "--max-command-bytes", LIMIT_OF_CLIENT, "a command or message was too large",
                             "send smaller ones, or raise --max-command-bytes on all nodes"},
    [LIMIT_QUERY_BYTES] = {"query_bytes", "--max-query-bytes", LIMIT_OF_CLIENT, "a query was too large",
                           "send smaller queries, or raise --max-query-bytes"},
    [LIMIT_NDJSON_BYTES] = {"ndjson_bytes", "--max-ndjson-bytes", LIMIT_OF_CLIENT,
                            "a body with many commands was too large",
                            "split the body, or raise --max-ndjson-bytes on all nodes"},
    [LIMIT_NDJSON_COMMANDS] = {"ndjson_commands", "", LIMIT_OF_CLIENT, "a body had too many commands", "split the body"},
    [LIMIT_HEADER_BYTES] = {"header_bytes", "", LIMIT_OF_CLIENT, "the URL or the header of a request was too large",
                            "send long queries with POST, and fewer cookies"},
    [LIMIT_JSON_DEPTH] = {"json_depth", "", LIMIT_OF_CLIENT, "JSON was nested too deeply",
                          "store such a value as a string"},
    [LIMIT_KEY_BYTES] = {"key_bytes", "", LIMIT_OF_CLIENT, "a key was too long", "use shorter keys, such as hashes"},
    [LIMIT_RESULT_BYTES] = {"result_bytes", "", LIMIT_OF_CLIENT, "a result was too large", "read less in one request"},
    [LIMIT_TTL] = {"ttl", "", LIMIT_OF_CLIENT, "a time to live was out of range", "check the unit of the time to live"},
    [LIMIT_LEASE_KEYS] = {"lease_keys", "", LIMIT_OF_CLIENT, "a lease had too many keys",
                          "spread the keys over more leases"},
    [LIMIT_DELETED_KEYS] = {"deleted_keys", "", LIMIT_OF_CLIENT, "a request would have deleted too many keys",
                            "delete the range in parts"},
    [LIMIT_RENEWED_LEASES] = {"renewed_leases", "", LIMIT_OF_CLIENT, "a client renewed too many leases at once",
                              "renew them in parts"},
    [LIMIT_TXN_OPERATIONS] = {"txn_operations", "--max-txn-ops", LIMIT_OF_CLIENT, "a txn had too many operations",
                              "split the txn, or raise --max-txn-ops on all nodes"},
    [LIMIT_HISTORY] = {"history", "", LIMIT_OF_CLIENT, "a client requested a revision or log entry that was compacted",
                       "let the client read the current state, and watch from there"},
    [LIMIT_PARAMETERS] = {"parameters", "", LIMIT_OF_CLIENT, "a timeout, a limit or an idempotency key was out of range",
                          "correct the client; the response states the range"},
    [LIMIT_SNAPSHOT_TIME] = {"snapshot_time", "", LIMIT_OF_CLIENT, "a snapshot was not written in time",
                             "repeat the request with a longer timeout"},
    [LIMIT_SESSIONS] = {"sessions", "", LIMIT_OF_CLIENT, "a session had expired, or never existed",
                        "let the client open a new session"},
    [LIMIT_SQLITE] = {"sqlite", "", LIMIT_OF_CLIENT, "a statement exceeded a limit of SQLite",
                      "use LIMIT, an index or smaller batches"},
    [LIMIT_STATE_BYTES] = {"state_bytes", "--max-state-bytes", LIMIT_OF_SPACE, "the state had reached its quota",
                           "delete data, or raise --max-state-bytes on all nodes"},
    [LIMIT_DISK_SPACE] = {"disk_space", "", LIMIT_OF_SPACE, "a disk had no space for a command", "free or add disk space"},
    [LIMIT_QUEUE] = {"queue", "--max-queued-commands --max-queued-bytes", LIMIT_OF_NODE, "the queue of commands was full",
                     "send fewer commands at once, check the disks, or raise --max-queued-commands and --max-queued-bytes"},
    [LIMIT_REQUEST_MEMORY] = {"request_memory", "", LIMIT_OF_NODE, "too many large requests were arriving",
                              "send fewer large requests at once, or give the node more memory if it has less than 2 GiB"},
    [LIMIT_RESPONSE_MEMORY] = {"response_memory", "", LIMIT_OF_NODE, "too many large responses were waiting to be read",
                               "look for clients that read slowly, and request less at once"},
    [LIMIT_WATCHES] = {"watches", "--max-connections", LIMIT_OF_NODE, "too many watches were open",
                       "raise --max-connections"},
    [LIMIT_DOWNLOADS] = {"downloads", "", LIMIT_OF_CLIENT, "too many clients were downloading a backup",
                         "download fewer backups at once"},
    [LIMIT_REPORTS] = {"reports", "", LIMIT_OF_CLIENT,
                       "too many clients were requesting a diagnosis, a trace or a failover report",
                       "request fewer of them at once"},
    [LIMIT_REDIRECTS] = {"redirects", "", LIMIT_OF_CLIENT, "too many redirects were waiting for the leader's URL",
                         "check that this node reaches the leader"},
    [LIMIT_CONNECTIONS] = {"connections", "--max-connections", LIMIT_OF_NODE,
                           "all connections were busy, and one was closed",
                           "raise --max-connections, and allow three file descriptors for each (LimitNOFILE=, ulimit -n)"},
    [LIMIT_IDLE_CONNECTIONS] =
        {"idle_connections", "--max-connections", LIMIT_OF_CLIENT, "an idle connection was closed to admit a new one",
         "raise --max-connections, and allow three file descriptors for each (LimitNOFILE=, ulimit -n)"},
    [LIMIT_FILE_DESCRIPTORS] = {"file_descriptors", "", LIMIT_OF_NODE, "no file descriptor was left to accept a connection",
                                "allow more file descriptors (LimitNOFILE=, ulimit -n)"},
    [LIMIT_HEADER_TIME] = {"header_time", "", LIMIT_OF_CLIENT, "a client took too long for its handshake or header",
                           "look for clients that hang, and check their network"},
    [LIMIT_BODY_TIME] = {"body_time", "", LIMIT_OF_CLIENT, "a client took too long to send its request",
                         "check the client and its network"},
    [LIMIT_READ_TIME] = {"read_time", "", LIMIT_OF_CLIENT, "a client took too long to read a response or a watch",
                         "look for clients that hang, or request less at once"},
    [LIMIT_OPEN_CALLS] = {"open_calls", "--max-connections", LIMIT_OF_NODE, "too many calls were open",
                          "raise --max-connections, which allows four calls for each connection"},
    [LIMIT_STREAM_WATCHES] = {"stream_watches", "", LIMIT_OF_CLIENT, "a stream had too many watches",
                              "cancel unused watches, or watch a prefix"},
    [LIMIT_PING_TIME] = {"ping_time", "", LIMIT_OF_CLIENT, "a client did not respond to a ping",
                         "check the client and its network"},
    [LIMIT_PINGS] = {"pings", "", LIMIT_OF_CLIENT, "a client sent too many pings", "raise the client's keepalive interval"},
    [LIMIT_ANONYMOUS_CALLS] = {"anonymous_calls", "", LIMIT_OF_CLIENT, "too many calls without a token were open",
                               "look for clients without a valid token, and for probes that hang"},
    [LIMIT_ANONYMOUS_BYTES] = {"anonymous_bytes", "", LIMIT_OF_CLIENT,
                               "a client without a token sent too much, or read too little",
                               "look for clients without a valid token"},
    [LIMIT_MEMBERS] = {"members", "", LIMIT_OF_CLIENT, "a change would have made too many members or learners",
                       "remove members first, or make the change in smaller steps"},
    [LIMIT_CATCH_UP] = {"catch_up", "", LIMIT_OF_CLIENT, "a new member did not catch up",
                        "check the new node and its network, and add it again"},
};

/* The errors that report a limit. The first row whose code matches, and whose text is part of the error, applies. Code that
 * records a hit itself must not send one of these. */
static const struct {
    const char *text;
    enum problem_code code;
    enum limit limit;
} errors[] = {
    {"too many commands are queued on", PROBLEM_OVERLOADED, LIMIT_QUEUE},
    {"too many large bodies", PROBLEM_OVERLOADED, LIMIT_REQUEST_MEMORY},
    {"--max-state-bytes", PROBLEM_STORAGE_FULL, LIMIT_STATE_BYTES},
    {"", PROBLEM_STORAGE_FULL, LIMIT_DISK_SPACE},
    {"", PROBLEM_COMPACTED, LIMIT_HISTORY},
    {"", PROBLEM_SESSION_EXPIRED, LIMIT_SESSIONS},
    {"", PROBLEM_CATCH_UP_FAILED, LIMIT_CATCH_UP},
    {"the snapshot is not written yet", PROBLEM_TIMEOUT, LIMIT_SNAPSHOT_TIME},
    {"nest deeper than", PROBLEM_BAD_JSON, LIMIT_JSON_DEPTH},
    {"above zero and at most 60s", PROBLEM_BAD_REQUEST, LIMIT_PARAMETERS},
    {"a number from 1 to 1000", PROBLEM_BAD_REQUEST, LIMIT_PARAMETERS},
    {"Idempotency-Key must be 1 to", PROBLEM_BAD_REQUEST, LIMIT_PARAMETERS},
    {"may list at most 100 ETags", PROBLEM_BAD_REQUEST, LIMIT_PARAMETERS},
    {"a cluster has at most", PROBLEM_BAD_REQUEST, LIMIT_MEMBERS},
    {"during the change there would be more than", PROBLEM_CONFLICT, LIMIT_MEMBERS},
    {"must be at most 4096 bytes long", PROBLEM_INVALID_COMMAND, LIMIT_KEY_BYTES},
    {"bytes long, but has", PROBLEM_INVALID_COMMAND, LIMIT_KEY_BYTES},
    {"the txn would read or answer more than", PROBLEM_INVALID_COMMAND, LIMIT_RESULT_BYTES},
    {"with more than 16777216 bytes", PROBLEM_INVALID_COMMAND, LIMIT_RESULT_BYTES},
    {"milliseconds from 1 to 3153600000000", PROBLEM_INVALID_COMMAND, LIMIT_TTL},
    {"bytes: use LIMIT", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"it takes more than", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"more than 1000 arguments", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"more than 1000 statements", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"an argument is too large", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"sql is a text of at most", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"string or blob too big", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"database or disk is full", PROBLEM_INVALID_COMMAND, LIMIT_SQLITE},
    {"etcdserver: a key may have at most", PROBLEM_NONE, LIMIT_KEY_BYTES},
    {"etcdserver: a lease may have at most", PROBLEM_NONE, LIMIT_LEASE_KEYS},
    {"etcdserver: one request may delete at most", PROBLEM_NONE, LIMIT_DELETED_KEYS},
    {"etcdserver: too many operations in txn request", PROBLEM_NONE, LIMIT_TXN_OPERATIONS},
    {"etcdserver: a stream may have at most", PROBLEM_NONE, LIMIT_STREAM_WATCHES},
    {"etcdserver: too large lease TTL", PROBLEM_NONE, LIMIT_TTL},
    {"etcdserver: the answer would be too large", PROBLEM_NONE, LIMIT_RESULT_BYTES},
    {"etcdserver: mvcc: required revision has been compacted", PROBLEM_NONE, LIMIT_HISTORY},
    {"exceeded max", PROBLEM_NONE, LIMIT_JSON_DEPTH},
};

const struct limit_row *limit_row_of(enum limit limit) {
    assert(limit < LIMIT_COUNT && rows[limit].name != NULL);
    return &rows[limit];
}

enum limit limit_find_by_name(const char *name) {
    enum limit limit = LIMIT_NONE + 1;
    while (limit < LIMIT_COUNT && strcmp(rows[limit].name, name) != 0) {
        limit++;
    }
    return limit;
}

enum limit limit_find_by_error(enum problem_code code, const char *text) {
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (errors[i].code == code && strstr(text, errors[i].text) != NULL) {
            return errors[i].limit;
        }
    }
    /* A command for the state machine `etcd` that comes through raftd's own API is rejected with etcd's text. */
    return code == PROBLEM_INVALID_COMMAND ? limit_find_by_error(PROBLEM_NONE, text) : LIMIT_COUNT;
}
