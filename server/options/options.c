#include "server/options/options.h"

#include "server/base/command_line.h"
#include "server/base/duration.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/registry.h"
#include "server/members/urls.h"
#include "server/options/memory_limit.h"
#include "server/options/mistakes.h"
#include "server/options/option_value.h"
#include "server/options/options_table.h"
#include "server/options/plain_links.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The value that was given for one row of the table. */
struct given {
    char *text; /* Owned; NULL: the default. */
    bool by_environment;
};

/* -- One value -- */

/* Formats the option's name as the user has given it: as a flag or as a variable. */
static void name_option(const struct option *option, const struct given *given, char out_name[COMMAND_LINE_VARIABLE_SIZE]) {
    if (given->by_environment) {
        command_line_variable("RAFTD", option->name, out_name);
    } else {
        snprintf(out_name, COMMAND_LINE_VARIABLE_SIZE, "--%s", option->name);
    }
}

static bool fail_value(const struct option *option, const struct given *given, struct options_message *out_message,
                       const char *expected) {
    char name[COMMAND_LINE_VARIABLE_SIZE];
    name_option(option, given, name);
    return fail(out_message, "%s: '%.200s' is not %s", name, given->text, expected);
}

static bool read_number(const struct option *option, const struct given *given, uint64_t *out_number,
                        struct options_message *out_message) {
    char expected[128];
    bool valid;
    if (option->kind == OPTION_DURATION) {
        *out_number = duration_parse(given->text, strlen(given->text), option->maximum);
        valid = *out_number > 0;
        snprintf(expected, sizeof expected, "a duration like 250ms, 1s or 1m, from %" PRIu64 "ms to %" PRIu64 "m",
                 option->minimum, option->maximum / 60000);
    } else if (option->kind == OPTION_SIZE) {
        valid = option_value_size(given->text, option->maximum, out_number);
        snprintf(expected, sizeof expected, "a size like 65536, 64KiB or 1MiB, from %" PRIu64 " to %" PRIu64 " bytes",
                 option->minimum, option->maximum);
    } else {
        valid = option_value_number(given->text, option->maximum, out_number);
        snprintf(expected, sizeof expected, "a number from %" PRIu64 " to %" PRIu64, option->minimum, option->maximum);
    }
    return (valid && *out_number >= option->minimum) || fail_value(option, given, out_message, expected);
}

static bool read_value(const struct option *option, const struct given *given, struct options *options,
                       struct options_message *out_message) {
    void *field = (char *)options + option->offset;
    const char *text = given->text;
    uint64_t number = 0;
    char why[512];
    switch (option->kind) {
    case OPTION_NUMBER:
    case OPTION_SIZE:
        return read_number(option, given, field, out_message);
    case OPTION_DURATION:
        if (!read_number(option, given, &number, out_message)) {
            return false;
        }
        *(uint32_t *)field = (uint32_t)number;
        return true;
    case OPTION_ADDRESS:
        return option_value_host_port(text, 0, field) ||
               fail_value(option, given, out_message,
                          "HOST:PORT, like 127.0.0.1:8001 or [::1]:8001, with a port from 0 to 65535");
    case OPTION_URL:
        return members_url_read(text, strlen(text), field) ||
               fail_value(option, given, out_message, "a URL like http://node1:8001 (no path)");
    case OPTION_PATH:
    case OPTION_WORD:
        *(char **)field = memory_text(text, strlen(text));
        return true;
    case OPTION_CLUSTER:
        if (!members_parse_list(text, field, why, sizeof why)) {
            return fail(out_message, "%s: %s", given->by_environment ? "RAFTD_CLUSTER" : "--cluster", why);
        }
        return true;
    case OPTION_MACHINE:
        if (strchr(text, '/') != NULL || strncmp(text, MACHINE_EXEC_PREFIX, strlen(MACHINE_EXEC_PREFIX)) == 0 ||
            machine_is_shipped_library(text)) {
            options->machine_path = memory_text(text, strlen(text));
            return true;
        }
        options->machine = machine_by_name(text);
        return options->machine != NULL ||
               fail_value(
                   option, given, out_message,
                   "a state machine: hashmap, register, etcd, sqlite, a library like ./mine.so, or a program like exec:./mine");
    case OPTION_LOG_LEVEL:
        return diagnostics_level_parse(text, field) ||
               fail_value(option, given, out_message, "debug, info, warning or error");
    case OPTION_LOG_FORMAT:
        options->log_json = strcmp(text, "json") == 0;
        return options->log_json || strcmp(text, "text") == 0 || fail_value(option, given, out_message, "text or json");
    case OPTION_SWITCH:
        return command_line_switch(text, field) || fail_value(option, given, out_message, "true, 1, false or 0");
    case OPTION_LIST:
        *(char ***)field = option_value_list(text);
        return true;
    }
    return false;
}

/* -- Separate ports -- */

/* `prefix` turns the name of a client flag into that of the peer flag. */
static bool check_tls(const struct options_tls *tls, const char *prefix, struct options_message *out_message) {
    if ((tls->cert == NULL) != (tls->key == NULL)) {
        return fail(out_message, "--%scert-file and --%skey-file must be given together", prefix, prefix);
    }
    if ((tls->client_cert == NULL) != (tls->client_key == NULL)) {
        return fail(out_message, "--%sclient-cert-file and --%sclient-key-file must be given together", prefix, prefix);
    }
    return true;
}

static bool has_items(char *const *list) {
    return list != NULL && list[0] != NULL;
}

static bool check_listener(const struct listener *listener, const struct options_ports *ports,
                           struct options_message *out_message) {
    const struct options_tls *tls = listener->kind == LISTENER_PEER ? &ports->peer_tls : &ports->client_tls;
    const char *prefix = listener->kind == LISTENER_PEER ? "peer-" : "";
    if (listener->tls && tls->cert == NULL) {
        return fail(out_message, "https on %s port %u needs --%scert-file and --%skey-file", listener->host, listener->port,
                    prefix, prefix);
    }
    if (listener->tls && tls->client_cert_auth && tls->ca == NULL) {
        return fail(out_message, "--%sclient-cert-auth needs --%strusted-ca-file", prefix, prefix);
    }
    if (listener->tls && tls->ca == NULL &&
        (tls->crl != NULL || has_items(tls->allowed_names) || has_items(tls->allowed_hosts))) {
        return fail(out_message, "lists of allowed or revoked certificates need --%strusted-ca-file", prefix);
    }
    return true;
}

/* Returns false if the settings contradict each other. The message uses the names of etcd's flags. */
static bool check_ports(const struct options *options, struct options_message *out_message) {
    const struct options_ports *ports = &options->ports;
    if (options->tls_cert != NULL || options->tls_key != NULL || options->tls_ca != NULL || options->tls_optional) {
        return fail(out_message, "RAFTD_TLS_* cannot be used with etcd's options: use --cert-file and --peer-cert-file");
    }
    if (ports->tls_version_max != 0 && ports->tls_version_min > ports->tls_version_max) {
        return fail(out_message, "--tls-min-version must not be above --tls-max-version");
    }
    bool valid = check_tls(&ports->client_tls, "", out_message) && check_tls(&ports->peer_tls, "peer-", out_message);
    for (size_t i = 0; i < ports->count && valid; i++) {
        valid = check_listener(&ports->listeners[i], ports, out_message);
    }
    return valid;
}

static void clear_tls(struct options_tls *tls) {
    free(tls->cert);
    free(tls->key);
    free(tls->ca);
    free(tls->crl);
    option_value_free_list(tls->allowed_names);
    option_value_free_list(tls->allowed_hosts);
    free(tls->client_cert);
    free(tls->client_key);
}

/* -- Options that depend on each other -- */

static const struct given *given_for(const struct given *given, const char *name) {
    for (size_t i = 0; i < options_count; i++) {
        if (strcmp(options_table[i].name, name) == 0) {
            return &given[i];
        }
    }
    assert(false);
    return NULL;
}

static void url_of_address(const struct options_address *address, bool tls, char out[MEMBERS_URL_SIZE]) {
    bool ipv6 = strchr(address->host, ':') != NULL;
    const char *scheme = tls ? "https" : "http";
    /* A host that does not fit leaves no valid URL, which the caller checks. */
    int size = snprintf(out, MEMBERS_URL_SIZE, ipv6 ? "%s://[%s]:%u" : "%s://%s:%u", scheme, address->host, address->port);
    if (size < 0 || size >= MEMBERS_URL_SIZE) {
        out[0] = '\0';
    }
}

/* Validates --discover. This node's ID and URL may be determined later (server/bootstrap/discover_self.h). */
static bool settle_discover(const struct given *given, struct options *options, struct options_message *out_message) {
    struct options_address address;
    if (given_for(given, "expect")->text == NULL) {
        return fail(out_message, "--discover needs --expect: how many nodes create the cluster");
    }
    char url[MEMBERS_URL_SIZE] = "";
    if (option_value_address(options->discover, &address)) {
        url_of_address(&address, false, url);
    }
    if (!members_url_valid(url, strlen(url))) {
        return fail(out_message, "--discover: '%.200s' is not HOST:PORT, like raftd:8001", options->discover);
    }
    if (given_for(given, "cluster")->text != NULL || options->join_url[0] != '\0' || options->replace ||
        options->restore_file != NULL) {
        return fail(out_message, "--discover cannot be used with --cluster, --join, --replace or --restore");
    }
    if (options->tls_cert != NULL) {
        return fail(out_message,
                    "--discover cannot be used with --tls-cert: a certificate names the node's id and address");
    }
    if (options->advertise_url[0] == '\0' && host_is_loopback(options->listen.host)) {
        return fail(out_message, "--discover: other nodes cannot reach --listen %s: listen on 0.0.0.0, or add --advertise",
                    options->listen.host);
    }
    if (given_for(given, "id")->text == NULL) {
        options->id = 0;
    }
    options->allow_hosts = option_value_list_add(options->allow_hosts, address.host);
    return true;
}

/* Formats this node's URL from its listen address, with `port`. */
static void derive_url(const struct options *options, uint16_t port, char out_url[MEMBERS_URL_SIZE]) {
    struct options_address address = options->listen;
    address.port = port;
    /* While the cluster changes over, a node keeps the URL that the others know until it is given another one. */
    url_of_address(&address, options->tls_cert != nullptr && !options->tls_optional, out_url);
}

/* Returns false if the system is to choose the port, but other options need it in advance. */
static bool check_free_port(const struct given *given, const struct options *options, struct options_message *out_message) {
    static const char *const conflicts[] = {"cluster", "join", "discover", "advertise"};
    if (!options_need_free_port(options)) {
        return true;
    }
    for (size_t i = 0; i < sizeof conflicts / sizeof conflicts[0]; i++) {
        if (given_for(given, conflicts[i])->text != nullptr) {
            return fail(out_message, OPTIONS_FREE_PORT_RULE ", so it cannot be used with --%s: choose a port",
                        conflicts[i]);
        }
    }
    return !option_value_wildcard(options->listen.host) ||
           fail(out_message, "--listen with port 0 needs an address that the node can advertise, like 127.0.0.1:0, not %s",
                options->listen.host);
}

/* Sets this node's URL from --advertise, from --cluster, or else from the listen address. If the first two are both given,
 * they must agree. */
static bool settle_advertise(const struct given *given, struct options *options, struct options_message *out_message) {
    bool listed = given_for(given, "cluster")->text != NULL;
    bool joins = options->join_url[0] != '\0';
    if (listed && joins) {
        return fail(out_message, "--join and --cluster cannot be used together: a node either joins a cluster or creates "
                                 "one");
    }
    if (joins && given_for(given, "id")->text == NULL) {
        return fail(out_message, "--join needs --id: a number that no other node of the cluster has");
    }
    if (options->learner && !joins) {
        return fail(out_message, "--learner needs --join");
    }
    const bool named = options->member.name != NULL;                          /* Its cluster is not known yet. */
    if (options->replace && !joins && options->cluster.count < 2 && !named) { /* It would found a cluster of one. */
        return fail(out_message, "--replace needs --cluster or --join: where the cluster is");
    }
    options->has_list = listed;
    if (listed) {
        if (given_for(given, "id")->text == NULL) {
            if (options->cluster.count > 1) {
                return fail(out_message, "--cluster lists several nodes: --id must say which of them this one is");
            }
            options->id = options->cluster.list[0].id;
        }
        const struct members_member *self = members_find(&options->cluster, options->id);
        if (self == NULL) {
            return fail(out_message,
                        "--id %" PRIu64
                        " is not in the list of --cluster; a new node of a running cluster needs --join instead",
                        options->id);
        }
        if (options->advertise_url[0] != '\0' && strcmp(options->advertise_url, self->url) != 0) {
            return fail(out_message, "--advertise %s is not what --cluster lists for node %" PRIu64 ", %s",
                        options->advertise_url, options->id, self->url);
        }
        memcpy(options->advertise_url, self->url, sizeof self->url);
        return true;
    }
    if (options->advertise_url[0] == '\0') {
        if (option_value_wildcard(options->listen.host)) {
            return fail(out_message,
                        "--listen %s is not an address that other nodes can reach: add --advertise (or --cluster)",
                        options->listen.host);
        }
        /* Until options_set_port, the longest port stands in for port 0, so that the final URL is valid too. */
        derive_url(options, options->listen.port != 0 ? options->listen.port : UINT16_MAX, options->advertise_url);
        if (!members_url_valid(options->advertise_url, strlen(options->advertise_url))) {
            return fail(out_message, "--listen %s is not an address that other nodes can reach: add --advertise",
                        options->listen.host);
        }
    }
    if (joins) {
        return strcmp(options->join_url, options->advertise_url) != 0 ||
               fail(out_message, "--join %s is this node itself: give the URL of another one", options->join_url);
    }
    struct members_member self = {.id = options->id, .voter = true};
    memcpy(self.url, options->advertise_url, sizeof self.url);
    bool added = members_add(&options->cluster, &self);
    assert(added);
    (void)added;
    return true;
}

/* Validates the options for TLS. Peers and clients share one port, so either both use TLS or neither does. */
static bool settle_tls(const struct options *options, struct options_message *out_message) {
    bool tls = options->tls_cert != NULL;
    if (tls != (options->tls_key != NULL) || (options->tls_ca != NULL && !tls)) {
        return fail(out_message, "--tls-cert and --tls-key must be given together, and --tls-ca needs both");
    }
    if (options->tls_optional) {
        return tls || fail(out_message, "--tls-optional needs --tls-cert");
    }
    const char *scheme = tls ? "https://" : "http://";
    const char *wrong = NULL;
    if (options->advertise_url[0] != '\0' && strncmp(options->advertise_url, scheme, strlen(scheme)) != 0) {
        wrong = options->advertise_url;
    }
    if (options->join_url[0] != '\0' && strncmp(options->join_url, scheme, strlen(scheme)) != 0) {
        wrong = options->join_url;
    }
    for (size_t i = 0; i < options->cluster.count; i++) {
        const char *url = options->cluster.list[i].url;
        wrong = strncmp(url, scheme, strlen(scheme)) == 0 ? wrong : url;
    }
    return wrong == NULL || fail(out_message, "%s: node URLs must begin with %s when --tls-cert is %sgiven", wrong, scheme,
                                 tls ? "" : "not ");
}

static void settle_command_bytes(const struct given *given, struct options *options) {
    const uint64_t wanted = options->machine != NULL ? machine_traits_of(options->machine)->command_bytes_default : 0;
    uint64_t room = MIN(options->limits.ndjson_bytes_max, options->limits.queued_bytes_max);
    if (wanted > 0 && given_for(given, "max-command-bytes")->text == NULL && options->limits.command_bytes_max < room) {
        options->limits.command_bytes_max = MIN(wanted, room);
    }
    options->limits.rpc_write_bytes_max =
        given_for(given, "max-command-bytes")->text != NULL ? options->limits.command_bytes_max : 0;
}

/* With the defaults, the requests in progress take up to 2 GiB (docs/capacity.md). Where there is less memory,
 * the system would end the process first. */
static void settle_memory(const struct given *given, struct options *options) {
    const uint64_t machine = memory_limit_machine_bytes();
    const uint64_t limit = memory_limit_share_bytes(memory_limit_bytes(""), machine, options->nodes_per_host,
                                                    host_is_loopback(options->listen.host));
    const uint64_t queued = MAX(MIN(limit, machine) / 16, options->limits.command_bytes_max);
    const uint64_t body = 2 * queued;
    if (given_for(given, "max-queued-bytes")->text == NULL && options->limits.queued_bytes_max > queued) {
        options->limits.queued_bytes_max = queued;
    }
    if (given_for(given, "max-ndjson-bytes")->text == NULL && options->limits.ndjson_bytes_max > body) {
        options->limits.ndjson_bytes_max = body;
    }
    if (given_for(given, "max-state-bytes")->text == nullptr) {
        options->limits.state_bytes_max = memory_limit_state_bytes(limit, machine);
    }
    if (options->machine != NULL && machine_traits_of(options->machine)->has_many_clients &&
        given_for(given, "max-connections")->text == NULL) {
        options->limits.connections_max = memory_limit_etcd_connections(limit, machine);
    }
    options->limits.has_history_bytes = given_for(given, "history-bytes")->text != nullptr;
    options->limits.retry_bytes = memory_limit_retry_bytes(limit, machine);
    options->limits.account_bytes = memory_limit_account_bytes(limit, machine, options->limits.ndjson_bytes_max);
    options->limits.spare_bytes = memory_limit_spare_bytes(limit, machine, options->limits.account_bytes);
}

static bool settle(const struct given *given, struct options *options, struct options_message *out_message) {
    settle_command_bytes(given, options);
    settle_memory(given, options);
    if (options->dry_run && options_follow_etcd(options)) {
        return fail(out_message, "RAFTD_DRY_RUN cannot be used with etcd's options");
    }
    if (options->discover == NULL && given_for(given, "expect")->text != NULL) {
        return fail(out_message, "--expect needs --discover");
    }
    if (!check_free_port(given, options, out_message) ||
        !(options->discover != NULL ? settle_discover : settle_advertise)(given, options, out_message)) {
        return false;
    }
    if (!plain_links_check(options, out_message)) {
        return false;
    }
    if (options->ports.count > 0 ? !check_ports(options, out_message) : !settle_tls(options, out_message)) {
        return false;
    }
    if (options->backup_dir == NULL &&
        (given_for(given, "backup-every")->text != NULL || given_for(given, "backup-keep")->text != NULL)) {
        return fail(out_message, "--backup-every and --backup-keep need --backup-dir");
    }
    if (options->client_url[0] == '\0' && !options_need_free_port(options)) {
        memcpy(options->client_url, options->advertise_url, sizeof options->client_url);
    }
    if (options->election_timeout_ms < 2 * options->heartbeat_ms) {
        return fail(out_message, "--election-timeout %" PRIu32 "ms must be at least two heartbeats of %" PRIu32 "ms",
                    options->election_timeout_ms, options->heartbeat_ms);
    }
    if (options->limits.command_bytes_max > options->limits.ndjson_bytes_max ||
        options->limits.command_bytes_max > options->limits.queued_bytes_max) {
        return fail(out_message, "--max-command-bytes must not be above --max-ndjson-bytes and --max-queued-bytes");
    }
    if (options->audit_writes && options->audit_log == NULL) {
        return fail(out_message, "--audit-writes needs --audit-log");
    }
    if (options->tokens_optional && options->token_file == NULL) {
        return fail(out_message, "--tokens-optional needs --token-file");
    }
    if (!options->insecure && !options->ports.open && options->token_file == NULL &&
        !host_is_loopback(options->listen.host)) {
        return fail(out_message,
                    "--listen %s can be reached from other machines: add --token-file, or --insecure if "
                    "everybody who reaches the port may use this node",
                    options->listen.host);
    }
    return true;
}

/* -- Gathering -- */

static enum command_line_form choose_form(enum option_kind kind, const char *text) {
    switch (kind) {
    case OPTION_PATH:
        return COMMAND_LINE_PATH;
    case OPTION_MACHINE:
        return option_value_machine_form(text);
    case OPTION_CLUSTER:
    case OPTION_LIST:
        return COMMAND_LINE_LIST;
    case OPTION_LOG_LEVEL:
    case OPTION_LOG_FORMAT:
        return COMMAND_LINE_KEYWORD;
    default:
        return COMMAND_LINE_WORD;
    }
}

/* Records a value; a list grows by it. Returns false if nothing is left of a value that is no list. */
static bool give(struct given *given, const struct option *option, const char *text, bool by_environment) {
    char *value = command_line_copy_value(text, choose_form(option->kind, text));
    if (value[0] == '\0' && option->kind != OPTION_LIST) {
        free(value);
        return false;
    }
    if (option->kind == OPTION_LIST && given->text != NULL && given->by_environment == by_environment) {
        size_t size = strlen(given->text) + 1 + strlen(value) + 1;
        char *joined = memory_alloc(size);
        snprintf(joined, size, "%s,%s", given->text, value);
        free(value);
        value = joined;
    }
    free(given->text);
    *given = (struct given){.text = value, .by_environment = by_environment};
    return true;
}

static enum options_end gather_arguments(const char *const *arguments, struct given *given,
                                         struct options_message *out_message) {
    for (const char *const *at = arguments; *at != NULL; at++) {
        if (command_line_is_help(*at)) {
            return strcmp(*at, "-h") == 0 ? OPTIONS_SUMMARY : OPTIONS_HELP;
        }
        if (strcmp(*at, "--version") == 0) {
            return OPTIONS_VERSION;
        }
        const char *value;
        size_t row = command_line_find(*at, options_table, sizeof *options_table, options_count, &value);
        if (row == options_count) {
            fail(out_message, "%s '%.200s'; see raftd --help", (*at)[0] == '-' ? "unknown option" : "unexpected argument",
                 *at);
            return OPTIONS_WRONG;
        }
        if (value == NULL && options_table[row].kind == OPTION_SWITCH) {
            value = "true";
        }
        if (value == NULL && at[1] != NULL && strncmp(at[1], "--", 2) != 0) {
            value = *++at;
        }
        if (value == NULL || value[0] == '\0' || !give(&given[row], &options_table[row], value, false)) {
            fail(out_message, "--%s needs a value", options_table[row].name);
            return OPTIONS_WRONG;
        }
    }
    return OPTIONS_RUN;
}

static void gather_environment(const char *const *environment, struct given *given) {
    for (size_t i = 0; i < options_count; i++) {
        char name[COMMAND_LINE_VARIABLE_SIZE];
        command_line_variable("RAFTD", options_table[i].name, name);
        const char *value = command_line_environment(environment, name);
        if (given[i].text == NULL && value != NULL) {
            (void)give(&given[i], &options_table[i], value, true); /* A blank variable counts as unset. */
        }
    }
}

static bool read_all(const struct given *given, struct options *options, struct options_message *out_message) {
    for (size_t i = 0; i < options_count; i++) {
        struct given value = given[i];
        if (value.text == NULL) {
            value.text = (char *)options_table[i].initial;
        }
        if (value.text == NULL && options_table[i].kind == OPTION_LIST) {
            value.text = "";
        }
        if (value.text != NULL && !read_value(&options_table[i], &value, options, out_message)) {
            return false;
        }
        char name[COMMAND_LINE_VARIABLE_SIZE];
        name_option(&options_table[i], &value, name);
        /* What etcd accepts as the value of its own flag must keep working. */
        const bool is_checked = value.by_environment || (given[i].text != nullptr && !options_follow_etcd(options));
        if (is_checked && !options_check_value(options, &options_table[i], name, out_message)) {
            return false;
        }
    }
    return settle(given, options, out_message);
}

enum options_end options_read(const char *const *arguments, const char *const *environment, struct options *out_options,
                              struct options_message *out_message) {
    return options_read_onto(&(struct options){0}, arguments, environment, out_options, out_message);
}

enum options_end options_read_onto(struct options *preset, const char *const *arguments, const char *const *environment,
                                   struct options *out_options, struct options_message *out_message) {
    struct given given[OPTIONS_MAX] = {0};
    enum options_end end = gather_arguments(arguments, given, out_message);
    if (end == OPTIONS_RUN) {
        gather_environment(environment, given);
        struct options options = *preset;
        *preset = (struct options){0};
        if (options_check_environment(environment, out_message) && read_all(given, &options, out_message) &&
            options_check_token(&options, environment, out_message)) {
            *out_options = options;
        } else {
            options_clear(&options);
            end = OPTIONS_WRONG;
        }
    }
    for (size_t i = 0; i < options_count; i++) {
        free(given[i].text);
    }
    return end;
}

enum options_end options_read_few(const char *usage, const char *const *arguments, const struct command_line_option *few,
                                  size_t count, const char **out_word, struct options_message *out_message) {
    const char *wrong = command_line_read(arguments, few, count, out_word);
    if (wrong != NULL && !command_line_is_help(wrong)) {
        fail(out_message, "%.*s: unexpected '%.200s'; usage: raftd %s", (int)strcspn(usage, " "), usage, wrong, usage);
        return OPTIONS_WRONG;
    }
    return wrong == NULL ? OPTIONS_RUN : OPTIONS_HELP;
}

void options_set_port(struct options *options, uint16_t port) {
    assert(options_need_free_port(options) && options->cluster.count == 1);
    options->listen.port = port;
    derive_url(options, port, options->advertise_url);
    memcpy(options->cluster.list[0].url, options->advertise_url, MEMBERS_URL_SIZE);
    if (options->client_url[0] == '\0') {
        memcpy(options->client_url, options->advertise_url, MEMBERS_URL_SIZE);
    }
}

void options_clear(struct options *options) {
    clear_tls(&options->ports.client_tls);
    clear_tls(&options->ports.peer_tls);
    option_value_free_list(options->ports.cipher_suites);
    free(options->member.name);
    free(options->member.peer_urls);
    free(options->member.client_urls);
    free(options->member.initial_cluster);
    free(options->member.cluster_token);
    free(options->machine_path);
    for (size_t i = 0; i < options_count; i++) {
        void *field = (char *)options + options_table[i].offset;
        if (options_table[i].kind == OPTION_PATH || options_table[i].kind == OPTION_WORD) {
            free(*(char **)field);
        } else if (options_table[i].kind == OPTION_LIST) {
            option_value_free_list(*(char ***)field);
        }
    }
    *options = (struct options){0};
}
