/* The placeholders in the texts of the table.
 *
 * {--NAME} is an option as the operator writes it. {VALUE} is about the node of the finding, or about all nodes if it has
 * none. {TARGET.VALUE} is about the nodes that find_targets returns. */
#include "api/routes/doctor/advice.h"

#include "server/access/certificate_identity.h"
#include "server/base/min_max.h"
#include "server/base/shell_word.h"
#include "server/base/text.h"
#include "server/machine/registry.h"
#include "server/members/urls.h"
#include "server/options/option_value.h"
#include "server/options/options_table.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static constexpr unsigned DEFAULT_PORT = 8001;

enum platform advice_find_platform(const struct checkup *checkup) {
    if (checkup->service.manager == SERVICE_HELM) {
        return HELM;
    }
    if (checkup->has_etcd_options) {
        return ETCD;
    }
    return checkup->service.manager == SERVICE_COMPOSE ? COMPOSE : checkup->service.has_bundle ? BUNDLE : PLAIN;
}

/* -- Options -- */

/* Returns the option of this name if the operator sets it by its variable, or else nullptr. The chart owns a few more
 * options than docker-compose.yml, but no row for Helm names them. */
static const struct option *find_variable_option(const char *name) {
    static const char *const fixed[] = {"id",       "listen",   "advertise", "client-url",   "data-dir", "cluster",
                                        "join",     "discover", "expect",    "learner",      "restore",  "insecure",
                                        "tls-cert", "tls-key",  "tls-ca",    "tls-optional", "dry-run"};
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++) {
        if (strcmp(name, fixed[i]) == 0) {
            return nullptr;
        }
    }
    for (const struct option *option = options_table; option < options_table + options_count; option++) {
        if (strcmp(name, option->name) == 0) {
            return option;
        }
    }
    return nullptr;
}

struct checkup_flag checkup_name_flag(const struct checkup *checkup, const char *name) {
    const enum platform platform = advice_find_platform(checkup);
    struct checkup_flag flag;
    char counterpart[COMMAND_LINE_VARIABLE_SIZE];
    const struct option *option = nullptr;
    if (platform == ETCD) {
        option = options_find_counterpart(name, strlen(name), counterpart);
    } else if ((platform & IMAGES) != 0) {
        option = find_variable_option(name);
        command_line_variable("RAFTD", name, counterpart);
    }
    if (option != nullptr) {
        snprintf(flag.text, sizeof flag.text, "%s%s%s", platform == HELM ? "env." : "", counterpart,
                 option->kind == OPTION_SWITCH ? "=true" : "");
    } else {
        snprintf(flag.text, sizeof flag.text, "--%s", name);
    }
    return flag;
}

/* -- Targets -- */

struct targets {
    size_t count;
    raft_node_id ids[CHECKUP_NODES_MAX]; /* The first is 0 for all nodes. */
};

/* Prefers a node of another cluster, then one that this node has found in a cluster. */
static raft_node_id find_another(const struct checkup *checkup) {
    for (size_t i = 0; i < checkup->count; i++) {
        if (checkup_is_elsewhere(checkup, &checkup->nodes[i])) {
            return checkup->nodes[i].id;
        }
    }
    const raft_node_id member = checkup_find(checkup, checkup->self)->wait.member;
    return member != 0 ? member : checkup->self == 1 ? 2 : 1;
}

static struct targets find_targets(const struct checkup *checkup, const struct checkup_finding *found, const char *name) {
    const struct {
        const char *name;
        raft_node_id id;
    } singles[] = {{"", found->node},
                   {"subject", checkup_find_subject(checkup, found)->id},
                   {"all", 0},
                   {"self", checkup->self},
                   {"other", found->facts.other},
                   {"survivor", checkup_find_survivor(checkup)},
                   {"another", find_another(checkup)},
                   {"vacant", checkup_find_vacant_id(checkup)}};
    for (size_t i = 0; i < sizeof singles / sizeof singles[0]; i++) {
        if (strcmp(name, singles[i].name) == 0) {
            return (struct targets){1, {singles[i].id}};
        }
    }
    struct targets targets = {};
    if (strcmp(name, "silent") == 0) {
        for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
            if (checkup_is_silent_voter(node)) {
                targets.ids[targets.count++] = node->id;
            }
        }
    } else {
        assert(strcmp(name, "listed") == 0);
        targets.count = found->facts.listed_count;
        memcpy(targets.ids, found->facts.listed, sizeof targets.ids);
    }
    return targets;
}

/* -- Values -- */

/* The word that a placeholder is a part of. */
struct word {
    struct service_command value;
    bool is_argument; /* It has a user's text or a URL, so a shell may need quotes. */
};

[[gnu::format(printf, 2, 3)]] static void append(struct word *word, const char *format, ...) {
    const size_t size = strlen(word->value.text);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(word->value.text + size, sizeof word->value.text - size, format, arguments);
    va_end(arguments);
}

static void append_command(struct word *word, struct service_command command) {
    append(word, "%s", command.text);
    word->value.form = MAX(word->value.form, command.form);
}

static void append_quoted(struct word *word, const char *before, const char *argument) {
    char quoted[SHELL_WORD_SIZE(SERVICE_COMMAND_SIZE)];
    shell_word(argument, quoted, sizeof quoted);
    append(word, "%s%s", before, quoted);
}

/* Returns the URL at which the caller of the doctor reaches a node, or else its peer URL. */
static const char *find_client_url(const struct checkup *checkup, const struct checkup_node *node) {
    return node->id == checkup->self ? checkup->client_url : node->client_url[0] != '\0' ? node->client_url : node->url;
}

static bool append_action(const struct checkup *checkup, const struct targets *targets, const char *name,
                          struct word *word) {
    static const char *const names[] = {
        [SERVICE_STATUS] = "status",   [SERVICE_START] = "start",      [SERVICE_RESTART] = "restart",
        [SERVICE_STOP] = "stop",       [SERVICE_DISABLE] = "disable",  [SERVICE_LOG] = "log",
        [SERVICE_REPLACE] = "replace", [SERVICE_REBUILD] = "rebuild",  [SERVICE_RECOVER] = "recover",
        [SERVICE_BACK_UP] = "back_up", [SERVICE_SHOW_SPACE] = "space", [SERVICE_SHOW_INODES] = "inodes"};
    for (enum service_action action = 0; action < sizeof names / sizeof names[0]; action++) {
        if (strcmp(name, names[action]) != 0) {
            continue;
        }
        const raft_node_id id = targets->ids[0];
        struct service_command command = service_format_command(&checkup->service, action, id, id == checkup->self);
        for (size_t i = 1; i < targets->count; i++) {
            service_include_node(&checkup->service, targets->ids[i], &command);
        }
        append_command(word, command);
        if (checkup->has_etcd_options && checkup->service.manager == SERVICE_NONE && action == SERVICE_STATUS) {
            append(word, ",etcd"); /* The program may be installed under this name. */
        }
        return true;
    }
    return false;
}

/* The values that need only the IDs of the nodes. */
static bool append_by_id(const struct checkup *checkup, const struct targets *targets, const char *name,
                         struct word *word) {
    const struct service *service = &checkup->service;
    const raft_node_id id = targets->ids[0];
    if (strcmp(name, "node") == 0) {
        for (size_t i = 0; i < targets->count; i++) {
            append(word, "%snode %s", i > 0 ? ", " : "", checkup_label(checkup, targets->ids[i]).text);
        }
    } else if (strcmp(name, "id") == 0) {
        append(word, "%" PRIu64, id);
    } else if (strcmp(name, "hex_id") == 0) {
        append(word, "%" PRIx64, id);
    } else if (strcmp(name, "raftd") == 0 || strcmp(name, "raftctl") == 0 || strcmp(name, "getent") == 0) {
        append_command(word, service_format_exec(service, id, name));
    } else if (strcmp(name, "addition") == 0) {
        append_command(word, service_format_addition(service, id));
    } else if (strcmp(name, "pod") == 0) {
        append(word, "%s-%" PRIu64, service->helm.stateful_set, id - 1);
    } else if (strcmp(name, "join_url") == 0) {
        append_quoted(word, "", checkup_join_url(checkup, id));
    } else {
        return append_action(checkup, targets, name, word);
    }
    return true;
}

static void append_address(const struct checkup *checkup, const struct checkup_node *node, const char *name,
                           struct word *word) {
    assert(node != nullptr);
    const struct url url = url_split_string(node->url);
    if (strcmp(name, "doctor") == 0) {
        append_command(word, service_format_exec(&checkup->service, node->id, "raftd doctor"));
        if ((advice_find_platform(checkup) & IMAGES) == 0) {
            append_quoted(word, " ", find_client_url(checkup, node));
        }
        return;
    }
    if (strcmp(name, "scheme") == 0) {
        append(word, "%.*s", (int)url.scheme.size, url.scheme.data);
        return;
    }
    word->is_argument = true;
    if (strcmp(name, "host") == 0) {
        char host[MEMBERS_URL_SIZE];
        certificate_read_host(node->url, host, sizeof host);
        append(word, "%s", host);
    } else if (strcmp(name, "authority") == 0) {
        append(word, "%.*s", (int)url.authority.size, url.authority.data);
    } else if (strcmp(name, "client_url") == 0) {
        append(word, "%s", find_client_url(checkup, node));
    } else {
        assert(strcmp(name, "url") == 0);
        append(word, "%s", node->url);
    }
}

/* Appends " --OPTION VALUE" with this node's value, or with a word to fill in if the caller may not see it. */
static void append_setting(struct word *word, const char *option, const char *value, const char *stand_in) {
    append_quoted(word, option, value != nullptr ? value : stand_in);
    word->value.form = value != nullptr ? word->value.form : SERVICE_TEMPLATE;
}

static void append_token_file(const struct checkup *checkup, struct word *word) {
    if (checkup->has_token_file) {
        append_setting(word, " --token-file ", checkup->token_file, "FILE");
    }
}

static const char *find_machine_option(const struct checkup *checkup) {
    const struct checkup_node *self = checkup_find(checkup, checkup->self);
    /* A service may have the name of a built-in state machine. */
    return machine_find_option(self->is_service ? MACHINE_SERVICE_PREFIX : self->machine);
}

/* Appends the command that starts the node of a task at the URL of its facts. */
static void append_new_node(const struct checkup *checkup, const struct checkup_finding *task, struct word *word) {
    const struct checkup_facts *facts = &task->facts;
    const struct url url = url_split_string(facts->url);
    const bool is_local = url_is_loopback(facts->url);
    struct options_address address;
    if (!option_value_address(url.authority.data, &address)) {
        address.port = text_equals(url.scheme.data, url.scheme.size, "https") ? 443 : 80;
    }
    append(word, "raftd --id %" PRIu64 " --listen %s:%u", task->node, is_local ? "127.0.0.1" : "0.0.0.0", address.port);
    append_quoted(word, " --advertise ", facts->url);
    if (is_local) {
        append(word, " --data-dir raftd-data-%" PRIu64, task->node);
    } else {
        append(word, " --data-dir /var/lib/raftd");
    }
    append_quoted(word, " --join ", facts->other != 0 ? checkup_find(checkup, facts->other)->url : "URL");
    word->value.form = facts->other != 0 ? word->value.form : SERVICE_TEMPLATE;
    if (checkup->has_machine_path) {
        append_setting(word, " --machine ", checkup->machine_path, "MACHINE");
    } else {
        append(word, "%s", find_machine_option(checkup));
    }
    append_token_file(checkup, word);
    append(word, "%s%s", (facts->flags & INSECURE) != 0 ? " --insecure" : "",
           (facts->flags & LEARNER) != 0 ? " --learner" : "");
}

/* Appends "NAME (OPTIONS): EFFECT", with the options as the operator writes them. */
static void append_limit(const struct checkup *checkup, const struct limit_row *row, struct word *word) {
    append(word, "%s (", row->name);
    char name[COMMAND_LINE_VARIABLE_SIZE];
    int size = 0;
    for (const char *at = row->option; sscanf(at, " --%40s%n", name, &size) == 1; at += size) {
        append(word, "%s%s", at == row->option ? "" : " ", checkup_name_flag(checkup, name).text);
    }
    append(word, "): %s", row->effect);
}

struct next_node {
    raft_node_id id;
    unsigned port;     /* On loopback, each node needs its own. */
    uint64_t replicas; /* The next odd number of pods that keeps all members. It also adds removed pods back. */
};

static struct next_node find_next_node(const struct checkup *checkup) {
    struct next_node next = {1, DEFAULT_PORT, checkup_voters(checkup).all + 1};
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        struct options_address address;
        if (node->id < members_id_of(0)) { /* Skips generated IDs. */
            next.id = MAX(next.id, node->id + 1);
        }
        if (option_value_address(url_split_string(node->url).authority.data, &address) && address.port < UINT16_MAX) {
            next.port = MAX(next.port, address.port + 1U);
        }
        next.replicas = MAX(next.replicas, node->id);
    }
    /* A removed ID does not join by itself, and its node may still listen on one of the following ports. */
    if (checkup->highest_removed_id >= next.id) {
        next.port = (unsigned)MIN(next.port + checkup->highest_removed_id + 1 - next.id, UINT16_MAX);
        next.id = checkup->highest_removed_id + 1;
    }
    next.replicas |= 1;
    return next;
}

/* The values that are about no particular node. */
static bool append_general(const struct checkup *checkup, const struct checkup_finding *found, const char *name,
                           struct word *word) {
    const struct service *service = &checkup->service;
    if (name[0] == '-') {
        append(word, "%s", checkup_name_flag(checkup, name + 2).text);
    } else if (strcmp(name, "text") == 0 || strcmp(name, "argument") == 0) {
        append(word, "%s", found->facts.text);
        word->is_argument |= strcmp(name, "argument") == 0;
    } else if (strcmp(name, "given_url") == 0) {
        append(word, "%s", found->facts.url);
        word->is_argument = true;
    } else if (strcmp(name, "number") == 0) {
        append(word, "%" PRIu64, found->facts.number);
    } else if (strcmp(name, "evidence") == 0) {
        append(word, "%s", found->evidence);
    } else if (strcmp(name, "limit") == 0) {
        append_limit(checkup, limit_row_of(found->facts.cause), word);
    } else if (strcmp(name, "curl") == 0) {
        append(word, "curl%s", checkup->has_caller_token ? " -H \"Authorization: Bearer $TOKEN\"" : "");
    } else if (strcmp(name, "kubectl") == 0) {
        append(word, "kubectl -n %s", service->helm.namespace);
    } else if (strcmp(name, "stateful_set") == 0) {
        append(word, "%s", service->helm.stateful_set);
    } else if (strcmp(name, "upgrade") == 0) {
        append_command(word, service_format_upgrade(service, ""));
    } else if (strcmp(name, "resize") == 0) {
        append_command(word, service_format_resize(service, found->facts.number));
    } else if (strcmp(name, "next_id") == 0) {
        append(word, "%" PRIu64, find_next_node(checkup).id);
    } else if (strcmp(name, "next_port") == 0) {
        append(word, "%u", find_next_node(checkup).port);
    } else if (strcmp(name, "replicas") == 0) {
        append(word, "%" PRIu64, find_next_node(checkup).replicas);
    } else if (strcmp(name, "with_machine") == 0) {
        append(word, "%s", find_machine_option(checkup));
    } else if (strcmp(name, "with_token_file") == 0) {
        append_token_file(checkup, word);
    } else if (strcmp(name, "new_node") == 0) {
        append_new_node(checkup, found, word);
    } else {
        return false;
    }
    return true;
}

/* -- Texts -- */

static void append_value(const struct checkup *checkup, const struct checkup_finding *found, char *placeholder,
                         struct word *word) {
    if (append_general(checkup, found, placeholder, word)) {
        return;
    }
    char *dot = strchr(placeholder, '.');
    const char *name = dot != nullptr ? dot + 1 : placeholder;
    if (dot != nullptr) {
        *dot = '\0';
    }
    const struct targets targets = find_targets(checkup, found, dot != nullptr ? placeholder : "");
    if (!append_by_id(checkup, &targets, name, word)) {
        append_address(checkup, checkup_find(checkup, targets.ids[0]), name, word);
    }
}

struct service_command advice_expand(const struct checkup *checkup, const struct checkup_finding *found,
                                     const char *pattern) {
    struct word all = {};
    for (const char *at = pattern; *at != '\0';) {
        struct word word = {};
        for (const char *end = at + strcspn(at, " ,;"); at < end; at++) {
            if (*at != '{') {
                append(&word, "%c", *at);
                continue;
            }
            char placeholder[COMMAND_LINE_VARIABLE_SIZE];
            snprintf(placeholder, sizeof placeholder, "%.*s", (int)strcspn(at + 1, "}"), at + 1);
            at += strlen(placeholder) + 1;
            append_value(checkup, found, placeholder, &word);
        }
        if (word.is_argument) {
            append_quoted(&all, "", word.value.text);
        } else {
            append_command(&all, word.value);
        }
        const size_t gap = strspn(at, " ,;");
        append(&all, "%.*s", (int)gap, at);
        at += gap;
    }
    if (strlen(all.value.text) + 1 == sizeof all.value.text) { /* It was cut off. */
        all.value.form = MAX(all.value.form, SERVICE_TEMPLATE);
    }
    return all.value;
}
