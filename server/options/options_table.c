#include "server/options/options_table.h"

#include "server/machine/registry.h"

#include <string.h>

#define FIELD(name) offsetof(struct options, name)
#define GIB         (UINT64_C(1) << 30)

/* In the order of --help; help.c names the first option of each group. */
const struct option options_table[] = {
    {"id", "N", "1", "--name", true, OPTION_NUMBER, FIELD(id), 1, RAFT_NUMBER_MAX,
     "this node's number, unique in the cluster"},
    {"listen", "HOST:PORT", "127.0.0.1:8001", "--listen-client-urls", true, OPTION_ADDRESS, FIELD(listen), 0, 0,
     "the address to listen on; one port serves clients, other nodes and the web page; port 0 takes a free one"},
    {"advertise", "URL", NULL, "--initial-advertise-peer-urls", true, OPTION_URL, FIELD(advertise_url), 0, 0,
     "where other nodes reach this node (its URL in --cluster, else the address of --listen)"},
    {"client-url", "URL", NULL, "--advertise-client-urls", true, OPTION_URL, FIELD(client_url), 0, 0,
     "where clients and browsers reach this node (the same as --advertise)"},
    {"data-dir", "FOLDER", "./raftd-data", "--data-dir", true, OPTION_PATH, FIELD(data_dir), 0, 0,
     "where this node keeps its data; created if it does not exist"},
    {"machine", "NAME", "hashmap", "", true, OPTION_MACHINE, FIELD(machine), 0, 0,
     "the state machine: hashmap, register, etcd, sqlite, a library such as ./mine.so, or 'exec:PROGRAM ARGUMENT...'"},
    {"dry-run", NULL, NULL, "", false, OPTION_SWITCH, FIELD(dry_run), 0, 0,
     "check the options, the state machine and any backup, print the state machine's name, and exit; changes nothing"},
    {"cluster", "ID=URL,...", NULL, "--initial-cluster", true, OPTION_CLUSTER, FIELD(cluster), 0, 0,
     "all nodes that create the cluster, the same list on each (this node alone)"},
    {"join", "URL", NULL, "--initial-cluster-state=existing", true, OPTION_URL, FIELD(join_url), 0, 0,
     "with an empty data directory: join the cluster of the node at this URL"},
    {"discover", "HOST:PORT", NULL, "", true, OPTION_WORD, FIELD(discover), 0, 0,
     "for identical nodes: create or join a cluster with the nodes behind this DNS name; needs no --id or --advertise"},
    {"expect", "N", NULL, "", true, OPTION_NUMBER, FIELD(expect), 1, RAFT_MEMBERS_MAX,
     "with --discover: how many nodes create the cluster, the same number on each"},
    {"learner", NULL, NULL, "", true, OPTION_SWITCH, FIELD(learner), 0, 0, "with --join: receive the log, but do not vote"},
    {"replace", NULL, NULL, NULL, false, OPTION_SWITCH, FIELD(replace), 0, 0,
     "with an empty data directory: take the place of the member with this ID, whose data is lost"},
    {"restore", "FILE", NULL, "--restore", false, OPTION_PATH, FIELD(restore_file), 0, 0,
     "with an empty data directory: create a cluster from this backup, unless the other nodes already have one"},
    {"heartbeat", "TIME", "100ms", "--heartbeat-interval", false, OPTION_DURATION, FIELD(heartbeat_ms), 10, 60000,
     "time between two heartbeats of the leader"},
    {"election-timeout", "TIME", "1s", "--election-timeout", false, OPTION_DURATION, FIELD(election_timeout_ms), 50, 600000,
     "start an election after this long without a leader, plus a random delay of up to as much; at least twice --heartbeat"},
    {"snapshot-entries", "N", "100000", NULL, false, OPTION_NUMBER, FIELD(snapshot_entries), 1, 1000000000,
     "take a snapshot, and compact the log, after this many entries"},
    {"backup-dir", "FOLDER", NULL, NULL, false, OPTION_PATH, FIELD(backup_dir), 0, 0,
     "while this node leads, write backups into this directory; set it on every node"},
    {"backup-every", "TIME", "1h", NULL, false, OPTION_DURATION, FIELD(backup_every_ms), 1000, 2592000000,
     "how often to write a backup, if anything has changed"},
    {"backup-keep", "N", "24", NULL, false, OPTION_NUMBER, FIELD(backup_keep), 1, 1000000,
     "how many backups of this cluster to keep"},
    {"log-level", "LEVEL", "info", "--log-level", false, OPTION_LOG_LEVEL, FIELD(log_level), 0, 0,
     "debug, info, warning or error"},
    {"log-format", "FORMAT", "text", "--log-format", false, OPTION_LOG_FORMAT, FIELD(log_json), 0, 0, "text or json"},
    {"token-file", "FILE", NULL, NULL, false, OPTION_PATH, FIELD(token_file), 0, 0,
     "require tokens; each line is `role token [name]`, with the role metrics, read, write, admin or peer; reloaded on change"},
    {"tokens-optional", NULL, NULL, NULL, false, OPTION_SWITCH, FIELD(tokens_optional), 0, 0,
     "while enabling tokens on a running cluster: accept requests without one"},
    {"audit-log", "FILE", NULL, NULL, false, OPTION_PATH, FIELD(audit_log), 0, 0,
     "append a JSON line for each request that needs the role admin, and for each denied request; - is standard output"},
    {"audit-writes", NULL, NULL, NULL, false, OPTION_SWITCH, FIELD(audit_writes), 0, 0,
     "also add a line to --audit-log for each write: the client, the keys and the index, never the value"},
    {"insecure", NULL, NULL, "", false, OPTION_SWITCH, FIELD(insecure), 0, 0,
     "beyond loopback, call other nodes without TLS; without --token-file, also give full access to anyone who reaches the port"},
    {"allow-host", "NAME,...", NULL, "--host-whitelist", false, OPTION_LIST, FIELD(allow_hosts), 0, 0,
     "additional host names that clients may use for this node"},
    {"allow-origin", "ORIGIN,...", NULL, "--cors", false, OPTION_LIST, FIELD(allow_origins), 0, 0,
     "web sites whose pages may use this node, such as http://app:3000"},
    {"tls-cert", "FILE", NULL, "--cert-file", false, OPTION_PATH, FIELD(tls_cert), 0, 0,
     "serve https with this PEM certificate and its chain; reloaded when it changes"},
    {"tls-key", "FILE", NULL, "--key-file", false, OPTION_PATH, FIELD(tls_key), 0, 0,
     "the PEM key of the certificate; reloaded when it changes"},
    {"tls-ca", "FILE", NULL, "--trusted-ca-file", false, OPTION_PATH, FIELD(tls_ca), 0, 0,
     "the PEM certificate of the CA that signs the nodes' certificates; each of those must have the SAN URI:raftd://node/ID"},
    {"tls-optional", NULL, NULL, "", false, OPTION_SWITCH, FIELD(tls_optional), 0, 0,
     "while enabling TLS on a running cluster: also accept plain HTTP, and with --insecure, connect to other nodes over http, too"},
    {"prefer-http2", NULL, NULL, NULL, false, OPTION_SWITCH, FIELD(prefer_http2), 0, 0,
     "with TLS: select HTTP/2, which gRPC needs, if a client or proxy offers both h2 and http/1.1"},
    {"max-command-bytes", "SIZE", "1MiB", "--max-request-bytes", false, OPTION_SIZE, FIELD(limits.command_bytes_max), 1024,
     GIB / 16,
     "maximum size of a command; with --machine etcd it also limits writes over gRPC, and the default is 2112KiB"},
    {"max-txn-ops", "N", "128", "--max-txn-ops", false, OPTION_NUMBER, FIELD(limits.txn_operations_max), 1,
     MACHINE_TXN_OPERATIONS_MAX, "with --machine etcd: maximum number of operations in a txn"},
    {"max-state-bytes", "SIZE", NULL, "--quota-backend-bytes", false, OPTION_SIZE, FIELD(limits.state_bytes_max), 0,
     65536 * GIB,
     "maximum size of the state (the quota); commands that would grow it further get HTTP 507; 0 means no limit (about 40% of the memory)"},
    {"history-bytes", "SIZE", NULL, "", false, OPTION_SIZE, FIELD(limits.history_bytes), 0, GIB / 4,
     "with --machine hashmap: memory for the history of keys; the leader's value applies, and 0 keeps no history (16MiB; less if a member has under 512MiB)"},
    {"nodes-per-host", "N", "1", NULL, false, OPTION_NUMBER, FIELD(nodes_per_host), 1, 1000,
     "how many nodes share this machine's memory; the default quota and the other memory budgets follow from one share"},
    {"max-query-bytes", "SIZE", "64KiB", NULL, false, OPTION_SIZE, FIELD(limits.query_bytes_max), 1024, GIB / 16,
     "maximum size of a query"},
    {"max-ndjson-bytes", "SIZE", "64MiB", NULL, false, OPTION_SIZE, FIELD(limits.ndjson_bytes_max), 1024, GIB,
     "maximum size of an NDJSON batch of commands; the default is lower on a node with little memory"},
    {"max-header-bytes", "SIZE", NULL, NULL, false, OPTION_SIZE, FIELD(limits.header_bytes_max), 4096, 65536,
     "maximum size of the URL and headers of an HTTP/1 request; a lower limit speeds up small requests (about 24KiB)"},
    {"max-connections", "N", "1024", NULL, false, OPTION_NUMBER, FIELD(limits.connections_max), 1, 1000000,
     "maximum number of concurrent client connections; with --machine etcd the default is up to 10000"},
    {"idle-timeout", "TIME", "75s", NULL, false, OPTION_DURATION, FIELD(limits.idle_timeout_ms), 1000, 86400000,
     "close client connections that are idle for this long; must exceed the idle timeout of your load balancer"},
    {"max-queued-bytes", "SIZE", "128MiB", NULL, false, OPTION_SIZE, FIELD(limits.queued_bytes_max), 1024, 64 * GIB,
     "maximum total size of the commands awaiting a response; further commands get HTTP 429; the default is lower on a node with little memory"},
    {"max-queued-commands", "N", "100000", NULL, false, OPTION_NUMBER, FIELD(limits.queued_commands_max), 1, 10000000,
     "maximum number of commands awaiting a response; further commands get HTTP 429"},
    {"cache-bytes", "SIZE", "1MiB", NULL, false, OPTION_SIZE, FIELD(cache_bytes), 0, 64 * GIB,
     "memory for caching recent log entries; grows up to 32 times as large while a follower is behind"},
};

const size_t options_count = sizeof options_table / sizeof *options_table;
_Static_assert(sizeof options_table / sizeof *options_table <= OPTIONS_MAX, "raise OPTIONS_MAX");

const struct option *options_find_counterpart(const char *name, size_t size, char out[COMMAND_LINE_VARIABLE_SIZE]) {
    for (const struct option *option = options_table; option < options_table + options_count; option++) {
        if (strlen(option->name) == size && memcmp(option->name, name, size) == 0) {
            command_line_variable("RAFTD", option->name, out);
            if (option->etcd_flag != NULL) {
                snprintf(out, COMMAND_LINE_VARIABLE_SIZE, "%s", option->etcd_flag);
            }
            return out[0] != '\0' ? option : NULL;
        }
    }
    return NULL;
}

void options_substitute_counterparts(char *message, size_t capacity) {
    for (char *at = strstr(message, "--"); at != NULL; at = strstr(at + 2, "--")) {
        const size_t size = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789-");
        char counterpart[COMMAND_LINE_VARIABLE_SIZE];
        if ((at == message || at[-1] == ' ') && options_find_counterpart(at + 2, size - 2, counterpart) != NULL &&
            strlen(message) - size + strlen(counterpart) < capacity) {
            const size_t new_size = strlen(counterpart);
            memmove(at + new_size, at + size, strlen(at + size) + 1);
            memcpy(at, counterpart, new_size);
        }
    }
}
