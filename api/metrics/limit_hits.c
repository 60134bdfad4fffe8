#include "api/metrics/limit_hits.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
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
    [LIMIT_HEADER_BYTES] = {"header_bytes", "--max-header-bytes", LIMIT_OF_CLIENT,
                            "the URL or the header of a request was too large",
                            "send long queries with POST, send fewer cookies, or raise --max-header-bytes"},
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
    [LIMIT_DISK_SPACE] = {"disk_space", "", LIMIT_OF_SPACE, "a disk was full or not writable, or a node had lost files",
                          "run `raftctl doctor` for the cause"},
    [LIMIT_QUEUE] = {"queue", "--max-queued-commands --max-queued-bytes", LIMIT_OF_NODE, "the queue of commands was full",
                     "send fewer commands at once, check the disks, or raise --max-queued-commands and --max-queued-bytes"},
    [LIMIT_REQUEST_MEMORY] = {"request_memory", "", LIMIT_OF_NODE, "open requests had used up the memory for clients",
                              "send fewer or smaller requests at once, or give the node more memory"},
    [LIMIT_RESPONSE_MEMORY] = {"response_memory", "", LIMIT_OF_NODE, "too many large responses were waiting to be read",
                               "look for clients that read slowly, and request less at once"},
    [LIMIT_WATCHES] = {"watches", "--max-connections", LIMIT_OF_NODE, "too many watches were open",
                       "raise --max-connections, or give the node more memory"},
    [LIMIT_DOWNLOADS] = {"downloads", "", LIMIT_OF_CLIENT, "too many clients were downloading a backup",
                         "download fewer backups at once"},
    [LIMIT_REPORTS] = {"reports", "", LIMIT_OF_CLIENT, "too many clients were requesting a trace or a failover report",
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
    [LIMIT_WORK] = {"work", "", LIMIT_OF_CLIENT, "a request would have visited too many keys in one step",
                    "split the txn, or narrow its ranges"},
    [LIMIT_CANCELLED_CALLS] = {"cancelled_calls", "", LIMIT_OF_CLIENT,
                               "a client cancelled most of its calls before their response, and had to reconnect",
                               "look for a client whose timeout is too short"},
    [LIMIT_HTTP_VERSION] = {"http_version", "--prefer-http2", LIMIT_OF_CLIENT,
                            "a client sent another version of HTTP on an HTTP/1 connection",
                            "for a gRPC client with TLS, start the nodes with --prefer-http2, or offer only h2"},
};

const struct limit_row *limit_row_of(enum limit limit) {
    assert(limit < LIMIT_COUNT && rows[limit].name != NULL);
    return &rows[limit];
}

enum limit limit_find_by_name(const char *name) {
    enum limit limit = LIMIT_COUNT - 1;
    while (limit > LIMIT_NONE && strcmp(rows[limit].name, name) != 0) {
        limit--;
    }
    return limit;
}

void limit_hits_add(struct limit_hits all[LIMIT_COUNT], enum limit limit, uint64_t now_ms,
                    const struct diagnostics *diagnostics) {
    if (limit == LIMIT_NONE) {
        return;
    }
    struct limit_hits *hits = &all[limit];
    hits->count++;
    hits->last_ms = now_ms;
    if (now_ms >= hits->next_log_ms) {
        const struct limit_row *row = limit_row_of(limit);
        hits->next_log_ms = now_ms + LIMIT_HITS_LOG_MS;
        diagnostics_write(diagnostics, row->kind == LIMIT_OF_CLIENT ? DIAGNOSTICS_INFO : DIAGNOSTICS_WARNING, "limits",
                          "%s: %s limit=%s hits=%" PRIu64, row->effect, row->advice, row->name, hits->count);
    }
}

void limit_hits_write_status(const struct limit_hits all[LIMIT_COUNT], uint64_t now_ms, struct json_writer *writer) {
    json_write_member_array_begin(writer, "limits");
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        const struct limit_hits *hits = &all[limit];
        if (hits->count > 0) {
            json_write_object_begin(writer);
            json_write_member_text(writer, "name", limit_row_of(limit)->name);
            json_write_member_text(writer, "option", limit_row_of(limit)->option);
            json_write_member_uint64(writer, "hits", hits->count);
            json_write_member_uint64(writer, "last_hit_ms", now_ms - hits->last_ms);
            json_write_object_end(writer);
        }
    }
    json_write_array_end(writer);
}

void limit_hits_write_metrics(const struct limit_hits all[LIMIT_COUNT], struct exposition *text) {
    static const char *const kinds[] = {[LIMIT_OF_CLIENT] = "client", [LIMIT_OF_NODE] = "node", [LIMIT_OF_SPACE] = "space"};
    /* Labels: limit, kind, option. The kind is `space` for the quota and the disk, and otherwise `client`. See
     * [names of limits](limits.md#names-of-limits). */
    exposition_begin(
        text, "raftd_limit_hits_total", "counter",
        "Requests and connections that a limit has turned away. With kind node, the node was at its capacity.");
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        const struct limit_row *row = limit_row_of(limit);
        char labels[EXPOSITION_LABELS_SIZE];
        (void)snprintf(labels, sizeof labels, "limit=\"%s\",kind=\"%s\",option=\"%s\"", row->name, kinds[row->kind],
                       row->option);
        exposition_number(text, labels, all[limit].count);
    }
}
