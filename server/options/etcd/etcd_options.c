#include "server/options/etcd/etcd_options.h"

#include "server/base/command_line.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/machine/registry.h"
#include "server/options/etcd/counterparts.h"
#include "server/options/etcd/urls.h"
#include "server/options/memory_limit.h"
#include "server/options/option_value.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    MIB = 1024 * 1024,
    QUOTA_DEFAULT_MIB = 2048,
    REQUEST_BYTES_MAX = 47 * MIB, /* In base64 it fits into the largest --max-command-bytes. */
    FRAMING_BYTES_MIN = 1024,     /* Bounds of the allowance for the JSON around the base64 of a write. */
    FRAMING_BYTES_MAX = 64 * 1024,
    HEARTBEAT_MIN_MS = 10,
    ELECTION_HEARTBEATS_MIN = 5,
    ELECTION_MAX_MS = 50000
};

/* Options that raftd has a flag for become arguments, so that its own defaults and checks apply. The others are stored in
 * `preset`. */
struct translation {
    struct etcd_settings *settings;
    const char *const *environment;
    struct options preset;
    char **arguments;     /* Owned. */
    uint64_t write_bytes; /* --max-request-bytes; 0: not given. */
};

static void add_argument(struct translation *translation, const char *name, const char *value, const char *suffix) {
    const size_t size = strlen(name) + strlen(value) + strlen(suffix) + sizeof "--=";
    char *argument = memory_alloc(size);
    snprintf(argument, size, "--%s=%s%s", name, value, suffix);
    translation->arguments = option_value_list_add(translation->arguments, argument);
    free(argument);
}

static void add_number(struct translation *translation, const char *name, int64_t number, const char *unit) {
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, number);
    add_argument(translation, name, text, unit);
}

static char *copy_or_null(const char *text) {
    return text != NULL ? memory_text(text, strlen(text)) : NULL;
}

/* Returns the flag's number within the bounds, and logs a warning if that changes it. */
static int64_t clamp_number(struct etcd_settings *settings, const char *name, int64_t minimum, int64_t maximum) {
    const int64_t given = etcd_settings_number(settings, name);
    int64_t number = given < minimum ? minimum : given;
    number = number > maximum ? maximum : number;
    if (number != given) {
        etcd_settings_note(settings, DIAGNOSTICS_WARNING,
                           "%s is %" PRId64 " instead of %" PRId64 ", which is raftd's limit",
                           etcd_settings_label(settings, name).text, number, given);
    }
    return number;
}

/* -- The rows of the table that need no rule -- */

static bool apply_row(struct translation *translation, const struct etcd_flag *flag, const char *value) {
    struct etcd_settings *settings = translation->settings;
    const bool is_default = flag->initial != NULL && strcmp(value, flag->initial) == 0;
    void *field = (char *)&translation->preset + flag->offset;
    switch (flag->use) {
    case ETCD_USE_IGNORE:
    case ETCD_USE_WARN:
        etcd_settings_note(settings, flag->use == ETCD_USE_WARN && !is_default ? DIAGNOSTICS_WARNING : DIAGNOSTICS_INFO,
                           "%s is ignored: %s", etcd_settings_label(settings, flag->name).text, flag->text);
        break;
    case ETCD_USE_REJECT:
        if (!is_default) {
            return etcd_settings_reject(settings, flag->name, "%s", flag->text);
        }
        etcd_settings_note(settings, DIAGNOSTICS_INFO, "%s is ignored: it is %s",
                           etcd_settings_label(settings, flag->name).text, value);
        break;
    case ETCD_USE_TEXT:
        *(char **)field = copy_or_null(value);
        break;
    case ETCD_USE_SWITCH:
        *(bool *)field = strcmp(value, "true") == 0;
        break;
    case ETCD_USE_LIST:
        *(char ***)field = option_value_list(value);
        return (*(char ***)field)[0] != NULL || etcd_settings_reject(settings, flag->name, "the list has no items");
    case ETCD_USE_RULE:
        break;
    }
    return true;
}

/* etcd generates a certificate only if it was given none. */
static void drop_unused_auto_tls(struct etcd_settings *settings, const char *name, const char *certificate) {
    if (etcd_settings_given(settings, name) != NULL && etcd_settings_given(settings, certificate) != NULL) {
        etcd_settings_note(settings, DIAGNOSTICS_INFO, "%s is ignored: a certificate is given",
                           etcd_settings_label(settings, name).text);
        etcd_settings_unset(settings, etcd_flag_find(name, strlen(name)));
    }
}

static bool apply_rows(struct translation *translation) {
    drop_unused_auto_tls(translation->settings, "auto-tls", "cert-file");
    drop_unused_auto_tls(translation->settings, "peer-auto-tls", "peer-cert-file");
    for (size_t i = 0; i < etcd_flag_count; i++) {
        const char *value = translation->settings->values[i].text;
        if (value != NULL && value[0] != '\0' && !apply_row(translation, &etcd_flags[i], value)) {
            return false;
        }
    }
    return true;
}

/* -- Rules -- */

static bool translate_member(struct translation *translation) {
    struct etcd_settings *settings = translation->settings;
    struct options_member *member = &translation->preset.member;
    const char *state = etcd_settings_text(settings, "initial-cluster-state");
    member->existing = strcmp(state, "existing") == 0;
    if (!member->existing && strcmp(state, "new") != 0) {
        return etcd_settings_reject_value(settings, "initial-cluster-state", state, "new or existing");
    }
    const char *keep = command_line_environment(translation->environment, "RAFTD_KEEP_INITIAL_CLUSTER");
    member->keeps_list = keep != NULL && (strcmp(keep, "true") == 0 || strcmp(keep, "1") == 0);
    if (keep != NULL && !member->keeps_list && strcmp(keep, "false") != 0 && strcmp(keep, "0") != 0) {
        return fail(&settings->error, "RAFTD_KEEP_INITIAL_CLUSTER: '%.100s' is not true or false", keep);
    }
    member->name = copy_or_null(etcd_settings_text(settings, "name"));
    member->initial_cluster = copy_or_null(etcd_settings_given(settings, "initial-cluster"));
    member->cluster_token = copy_or_null(etcd_settings_given(settings, "initial-cluster-token"));
    const char *learners =
        etcd_settings_given(settings, "max-learners") != NULL ? "max-learners" : "experimental-max-learners";
    member->learners_max = (uint64_t)clamp_number(settings, learners, 1, RAFT_MEMBERS_MAX);

    const char *data_dir = etcd_settings_given(settings, "data-dir");
    add_argument(translation, "data-dir", data_dir != NULL ? data_dir : member->name, data_dir != NULL ? "" : ".etcd");
    if (etcd_settings_given(settings, "restore") != NULL) {
        add_argument(translation, "restore", etcd_settings_given(settings, "restore"), "");
    }
    if (!etcd_urls_translate(settings, &translation->preset)) {
        return false;
    }
    add_argument(translation, "advertise", translation->preset.advertise_url, "");
    return true;
}

static bool translate_timing(struct translation *translation) {
    struct etcd_settings *settings = translation->settings;
    if (etcd_settings_given(settings, "heartbeat-interval") == NULL &&
        etcd_settings_given(settings, "election-timeout") == NULL) {
        return true;
    }
    const int64_t heartbeat = etcd_settings_number(settings, "heartbeat-interval");
    const int64_t election = etcd_settings_number(settings, "election-timeout");
    if (heartbeat <= 0) {
        return etcd_settings_reject(settings, "heartbeat-interval", "must be above 0");
    }
    if (election / ELECTION_HEARTBEATS_MIN < heartbeat || election > ELECTION_MAX_MS) {
        return etcd_settings_reject(settings, "election-timeout",
                                    "%" PRId64 " must be at least %d times the --heartbeat-interval of %" PRId64
                                    ", and at most %d",
                                    election, ELECTION_HEARTBEATS_MIN, heartbeat, ELECTION_MAX_MS);
    }
    const int64_t election_min = (int64_t)ELECTION_HEARTBEATS_MIN * HEARTBEAT_MIN_MS;
    add_number(translation, "heartbeat", clamp_number(settings, "heartbeat-interval", HEARTBEAT_MIN_MS, INT64_MAX), "ms");
    add_number(translation, "election-timeout", clamp_number(settings, "election-timeout", election_min, INT64_MAX), "ms");
    return true;
}

/* etcd's quota limits a file, and raftd's limits memory. All members hold the same state, so with a quota beyond their
 * memory they would all be killed together. A negative quota is none. */
static bool translate_quota(struct translation *translation) {
    static const char name[] = "quota-backend-bytes";
    struct etcd_settings *settings = translation->settings;
    const int64_t given = etcd_settings_number(settings, name);
    if (command_line_environment(translation->environment, "RAFTD_MAX_STATE_BYTES") != NULL) {
        if (given != 0) {
            etcd_settings_note(settings, DIAGNOSTICS_INFO, "%s is ignored: RAFTD_MAX_STATE_BYTES is set",
                               etcd_settings_label(settings, name).text);
        }
        return true;
    }
    const int64_t wanted = given != 0 ? given : (int64_t)QUOTA_DEFAULT_MIB * MIB;
    const int64_t fitting = (int64_t)memory_limit_state_bytes(memory_limit_bytes(""), memory_limit_machine_bytes());
    if (wanted > 0 && (wanted <= fitting || fitting == 0)) {
        add_number(translation, "max-state-bytes", wanted, "");
    } else if (given != 0) {
        add_number(translation, "max-state-bytes", fitting, ""); /* Unlike the default, it is never extended. */
        etcd_settings_note(settings, DIAGNOSTICS_WARNING,
                           "%s is lowered to %" PRId64 " MiB, because raftd holds the state in memory; add memory, or set "
                           "RAFTD_MAX_STATE_BYTES",
                           etcd_settings_label(settings, name).text, fitting / MIB);
    }
    return true;
}

static bool translate_request_limits(struct translation *translation) {
    struct etcd_settings *settings = translation->settings;
    if (etcd_settings_given(settings, "max-txn-ops") != NULL) {
        add_number(translation, "max-txn-ops", clamp_number(settings, "max-txn-ops", 1, MACHINE_TXN_OPERATIONS_MAX), "");
    }
    if (etcd_settings_given(settings, "max-request-bytes") == NULL) {
        return true;
    }
    if (etcd_settings_number(settings, "max-request-bytes") <= 0) {
        return etcd_settings_reject(settings, "max-request-bytes", "must be above 0");
    }
    const int64_t bytes = clamp_number(settings, "max-request-bytes", 1, REQUEST_BYTES_MAX);
    translation->write_bytes = (uint64_t)bytes;
    const int64_t framing =
        bytes / 8 < FRAMING_BYTES_MAX - FRAMING_BYTES_MIN ? FRAMING_BYTES_MIN + bytes / 8 : FRAMING_BYTES_MAX;
    add_number(translation, "max-command-bytes", (bytes + 2) / 3 * 4 + framing, "");
    return true;
}

static bool translate_tls_version(struct etcd_settings *settings, const char *name, unsigned *out_version) {
    const char *text = etcd_settings_given(settings, name);
    if (text == NULL) {
        return true;
    }
    *out_version = strcmp(text, "TLS1.3") == 0 ? 13 : 12;
    return *out_version == 13 || strcmp(text, "TLS1.2") == 0 ||
           etcd_settings_reject(settings, name, "'%.200s' is not TLS1.2 or TLS1.3", text);
}

/* Passes the items of a list on, except `*`. Returns true if the list has `*`, or no item. */
static bool translate_allow_list(struct translation *translation, const char *name, const char *raftd_name) {
    char **items = option_value_list(etcd_settings_text(translation->settings, name));
    bool all = items[0] == NULL;
    for (char **item = items; *item != NULL; item++) {
        if (strcmp(*item, "*") == 0) {
            all = true;
        } else {
            add_argument(translation, raftd_name, *item, "");
        }
    }
    option_value_free_list(items);
    return all;
}

static bool translate_access(struct translation *translation) {
    struct etcd_settings *settings = translation->settings;
    struct options_ports *ports = &translation->preset.ports;
    if (translate_allow_list(translation, "cors", "allow-origin") && etcd_settings_given(settings, "cors") != NULL) {
        etcd_settings_note(settings, DIAGNOSTICS_WARNING,
                           "%s: '*' is ignored, so that no foreign web page can use this member; list the sites instead",
                           etcd_settings_label(settings, "cors").text);
    }
    ports->open = translate_allow_list(translation, "host-whitelist", "allow-host");
    add_argument(translation, "insecure", "true", "");
    return translate_tls_version(settings, "tls-min-version", &ports->tls_version_min) &&
           translate_tls_version(settings, "tls-max-version", &ports->tls_version_max);
}

static bool translate_log(struct translation *translation) {
    static const char *const levels[][2] = {{"debug", "debug"}, {"info", "info"},    {"warn", "warning"},
                                            {"error", "error"}, {"dpanic", "error"}, {"panic", "error"},
                                            {"fatal", "error"}};
    struct etcd_settings *settings = translation->settings;
    const char *format = etcd_settings_given(settings, "log-format");
    if (format != NULL && strcmp(format, "json") != 0 && strcmp(format, "console") != 0) {
        return etcd_settings_reject(settings, "log-format", "'%.200s' is not json or console", format);
    }
    if (format != NULL) {
        add_argument(translation, "log-format", strcmp(format, "json") == 0 ? "json" : "text", "");
    }
    const bool debug = strcmp(etcd_settings_text(settings, "debug"), "true") == 0;
    const char *level = debug ? "debug" : etcd_settings_given(settings, "log-level");
    for (size_t i = 0; level != NULL && i < sizeof levels / sizeof *levels; i++) {
        if (strcasecmp(level, levels[i][0]) == 0) {
            add_argument(translation, "log-level", levels[i][1], "");
            return true;
        }
    }
    return level == NULL ||
           etcd_settings_reject(settings, "log-level", "'%.200s' is not debug, info, warn, error, panic or fatal", level);
}

/* Returns the one output that gets the log, which the caller frees, or NULL for standard error. */
static char *choose_log_output(struct etcd_settings *settings) {
    const char *name = etcd_settings_given(settings, "log-output") != NULL ? "log-output" : "log-outputs";
    char **outputs = option_value_list(etcd_settings_text(settings, name));
    const char *chosen = outputs[0];
    for (char **output = outputs; *output != NULL; output++) {
        if (strcmp(*output, "stderr") == 0 || strcmp(*output, "default") == 0 || strcmp(*output, "systemd/journal") == 0) {
            chosen = NULL;
        }
    }
    if (outputs[0] != NULL && outputs[1] != NULL) {
        etcd_settings_note(settings, DIAGNOSTICS_WARNING, "%s: raftd logs to one output, %.200s; the others are ignored",
                           etcd_settings_label(settings, name).text, chosen != NULL ? chosen : "stderr");
    }
    char *copy = copy_or_null(chosen);
    option_value_free_list(outputs);
    return copy;
}

/* -- raftd's own variables -- */

/* Returns the variables of raftd that apply, as a list that the caller frees. */
static char **filter_environment(const struct translation *translation) {
    char **kept = option_value_list("");
    for (const char *const *at = translation->environment; *at != NULL; at++) {
        if (etcd_counterpart_overrides(*at)) {
            etcd_settings_note(translation->settings, DIAGNOSTICS_INFO, "%.*s is ignored: etcd's options decide that",
                               (int)strcspn(*at, "="), *at);
        } else if (strncmp(*at, "RAFTD_", 6) == 0) {
            kept = option_value_list_add(kept, *at);
        }
    }
    return kept;
}

static bool translate(struct translation *translation, struct options *out_options) {
    add_argument(translation, "machine", "etcd", "");
    if (!apply_rows(translation) || !translate_member(translation) || !translate_timing(translation) ||
        !translate_quota(translation) || !translate_request_limits(translation) || !translate_access(translation) ||
        !translate_log(translation)) {
        return false;
    }
    char **environment = filter_environment(translation);
    const bool valid =
        options_read_onto(&translation->preset, (const char *const *)translation->arguments,
                          (const char *const *)environment, out_options, &translation->settings->error) == OPTIONS_RUN;
    option_value_free_list(environment);
    if (!valid) {
        etcd_counterparts_substitute(translation->settings->error.text, sizeof translation->settings->error.text);
    } else if (translation->write_bytes != 0) {
        out_options->limits.rpc_write_bytes_max = translation->write_bytes;
    }
    return valid;
}

enum etcd_result etcd_options_read(const char *const *arguments, const char *const *environment,
                                   struct etcd_options *out_options) {
    *out_options = (struct etcd_options){0};
    enum etcd_result result = etcd_sources_read(arguments, environment, &out_options->settings);
    if (result != ETCD_RUN) {
        return result;
    }
    struct translation translation = {.settings = &out_options->settings, .environment = environment};
    const bool valid = translate(&translation, &out_options->options);
    options_clear(&translation.preset);
    option_value_free_list(translation.arguments);
    out_options->log_output = choose_log_output(&out_options->settings);
    if (valid) {
        return ETCD_RUN;
    }
    return out_options->settings.wrong_flag ? ETCD_WRONG_FLAG : ETCD_WRONG_SETTING;
}

void etcd_options_clear(struct etcd_options *options) {
    options_clear(&options->options);
    free(options->log_output);
    options->log_output = NULL;
    etcd_settings_clear(&options->settings);
}
