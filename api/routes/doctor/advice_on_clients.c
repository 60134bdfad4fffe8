/* The advice on failing clients, and on limits. */
#include "api/routes/doctor/advice.h"

#define GIVE_TOKEN    "give the clients a token that raftctl token list shows; an expired or revoked one is missing there"
#define GIVE_PASSWORD "give the clients the name and the current password of a user"
#define IN_AUDIT_LOG  "; the audit log has their addresses"
/* The chart's values would make the sentence too long. */
#define NAME_VARIABLES .on = COMPOSE, .problem = "{node} has hit the limit {limit}"
#define THREE_EACH     "raise {--max-connections}, and allow three file descriptors for each "

static const struct advice_row rows[] = {
    /* -- Failing clients -- */

    {FOR(finding_clients_failing), .cause = 401},
    {.with = HAS_TOKENS, .without = HAS_AUDIT_LOG, .words = GIVE_TOKEN},
    {.with = HAS_TOKENS | HAS_AUDIT_LOG, .words = GIVE_TOKEN IN_AUDIT_LOG},
    {.without = HAS_TOKENS | HAS_AUDIT_LOG, .words = GIVE_PASSWORD},
    {.with = HAS_AUDIT_LOG, .without = HAS_TOKENS, .words = GIVE_PASSWORD IN_AUDIT_LOG},

    {FOR(finding_clients_failing), .cause = 422},
    {.with = HAS_CULPRIT,
     .words = "fix {text} or its requests: the response has the error, and the log of {other.node} any traceback"},
    {.with = RUNS_SERVICE,
     .without = HAS_CULPRIT,
     .words = "fix the handler or the request: the response has the error; to reject on purpose, throw Refused"},
    {.without = RUNS_SERVICE | HAS_CULPRIT,
     .words = "if the application does not expect these errors, correct its commands; the response has the details"},

    {FOR(finding_clients_failing), .cause = 499},
    {FOR(finding_clients_failing), .cause = 504},
    {.words = "raise the clients' timeout, or look for a slow disk, a slow network or too much load"},

    {FOR(finding_clients_failing)},
    {.cause = 403,
     .with = HAS_TOKENS,
     .words = "give the clients a token with the role or the prefixes that they need; the response names what is missing"},
    {.cause = 403, .without = HAS_TOKENS, .words = "give the clients' user a role with the permissions that they need"},
    {.cause = 404, .words = "let the clients keep their leases alive, and grant a new one when it has expired"},
    {.cause = 413, .words = "send smaller requests, or raise the limit that the response names"},
    {.cause = 421, .words = "correct the clients' URL, or allow its host name; the response names the option"},
    {.cause = 429, .words = "send fewer requests at once, or raise the limit that the nodes have hit"},
    {.on = MACHINES | COMPOSE,
     .cause = 503,
     .words = "correct the other findings first; give the clients the URLs of all nodes"},
    {.on = HELM, .cause = 503, .words = "correct the other findings first; let the clients use the Service"},
    {.cause = 507, .words = "delete data, or raise the quota; if a disk is full, free or add space"},

    {FOR(finding_clients_failing)},
    {.words = "correct the client; the response that it gets has the details"},

    /* -- Limits -- */

    {FOR(finding_limit_hit), .cause = LIMIT_CONNECTIONS},
    {FOR(finding_limit_hit), .cause = LIMIT_IDLE_CONNECTIONS},
    {.on = MACHINES | COMPOSE, .words = THREE_EACH "(LimitNOFILE=, ulimit -n)"},
    {.on = HELM, .words = THREE_EACH "(in the container runtime)"},
    {INSTALL_OPTIONS},
    {NAME_VARIABLES},

    {FOR(finding_limit_hit), .on = HELM},
    {.cause = LIMIT_FILE_DESCRIPTORS, .words = "allow more file descriptors (in the container runtime)"},
    {.cause = LIMIT_HTTP_VERSION, .words = "for a gRPC client with TLS, set {--prefer-http2}, or offer only h2"},

    {FOR(finding_limit_hit), .with = HAS_OPTION},
    {.cause = LIMIT_COMMAND_BYTES, .words = "send smaller ones, or raise {--max-command-bytes} on all nodes"},
    {.cause = LIMIT_QUERY_BYTES, .words = "send smaller queries, or raise {--max-query-bytes}"},
    {.cause = LIMIT_NDJSON_BYTES, .words = "split the body, or raise {--max-ndjson-bytes} on all nodes"},
    {.cause = LIMIT_HEADER_BYTES,
     .words = "send long queries with POST, send fewer cookies, or raise {--max-header-bytes}"},
    {.cause = LIMIT_TXN_OPERATIONS, .words = "split the txn, or raise {--max-txn-ops} on all nodes"},
    {.cause = LIMIT_QUEUE,
     .words = "send fewer commands at once, check the disks, or raise {--max-queued-commands} and {--max-queued-bytes}"},
    {.cause = LIMIT_WATCHES, .words = "raise {--max-connections}, or give the node more memory"},
    {.cause = LIMIT_OPEN_CALLS, .words = "raise {--max-connections}, which allows four calls for each connection"},
    {.cause = LIMIT_HTTP_VERSION,
     .words = "for a gRPC client with TLS, start the nodes with {--prefer-http2}, or offer only h2"},
    {INSTALL_OPTIONS},
    {NAME_VARIABLES},

    /* A fixed limit has the same cure everywhere: the one that the node logs. */
    {FOR(finding_limit_hit)},
    {.words = "{text}"},

    {FOR(finding_few_descriptors)},
    {.on = MACHINES | COMPOSE, .words = "raise its limit (LimitNOFILE= or ulimit -n), or allow fewer connections"},
    {.on = HELM, .words = "raise its limit (in the container runtime), or allow fewer connections"},

    {FOR(finding_state_full), .on = HELM},
    {FOR(finding_state_nearly_full), .on = HELM},
    {.condition = "unless you delete data",
     .command = "{upgrade} --set resources.limits.memory=SIZE",
     .remark = "also raise {--max-state-bytes} if it is set"},

    {FOR(finding_state_full)},
    {FOR(finding_state_nearly_full)},
    {.words = "delete data; or give each node more memory, and restart it with a higher {--max-state-bytes}"},
    {INSTALL_OPTIONS},

    {FOR(finding_idempotency_keys_dropped)},
    {.words = "let busy clients use sessions, or add memory to members with less than 2 GiB"},
};

const struct advice_part advice_on_clients = {rows, sizeof rows / sizeof rows[0]};
