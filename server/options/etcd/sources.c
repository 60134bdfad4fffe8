#include "server/options/etcd/sources.h"

#include "server/base/command_line.h"
#include "server/base/fail.h"
#include "server/options/etcd/config_file.h"
#include "server/options/etcd/counterparts.h"

#include <string.h>

/* -- Flags -- */

static void reject_unknown_flag(const char *name, size_t size, struct etcd_settings *settings) {
    char counterpart[COMMAND_LINE_VARIABLE_SIZE] = "";
    const bool is_raftd_flag = etcd_counterpart_find(name, size, counterpart);
    fail(&settings->error, "flag provided but not defined: -%.*s; %s%s", (int)(size < 200 ? size : 200), name,
         is_raftd_flag ? "with etcd's options, use " : "see etcd --help", counterpart);
}

static void reject_word(const char *word, struct etcd_settings *settings) {
    if (strcmp(word, "gateway") == 0 || strcmp(word, "grpc-proxy") == 0) {
        fail(&settings->error, "raftd does not have `etcd %s`; run it with etcd's own program", word);
    } else {
        fail(&settings->error, "'%.200s' is not a valid flag; a switch takes its value after an equals sign", word);
    }
}

/* As Go's package `flag` does it: the flags end at `--` or at the first other word, and a value may begin with a dash. */
static enum etcd_result read_flags(const char *const *at, struct etcd_settings *settings) {
    for (; *at != NULL && (*at)[0] == '-' && (*at)[1] != '\0'; at++) {
        if (strcmp(*at, "--") == 0) {
            at++;
            break;
        }
        const char *name = *at + ((*at)[1] == '-' ? 2 : 1);
        if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0) {
            return ETCD_HELP;
        }
        const size_t size = strcspn(name, "=");
        const struct etcd_flag *flag = etcd_flag_find(name, size);
        if (flag == NULL) {
            reject_unknown_flag(name, size, settings);
            return ETCD_WRONG_FLAG;
        }
        const char *value = "true";
        if (name[size] == '=') {
            value = name + size + 1;
        } else if (flag->type != ETCD_FLAG_SWITCH && flag->type != ETCD_FLAG_OBSOLETE) {
            value = *++at;
        }
        if (value == NULL) {
            fail(&settings->error, "flag needs an argument: -%s", flag->name);
            return ETCD_WRONG_FLAG;
        }
        if (!etcd_settings_set(settings, flag, value, ETCD_FROM_FLAG)) {
            return ETCD_WRONG_FLAG;
        }
    }
    if (*at != NULL) {
        reject_word(*at, settings);
        return ETCD_WRONG_SETTING;
    }
    return strcmp(etcd_settings_text(settings, "version"), "true") == 0 ? ETCD_VERSION : ETCD_RUN;
}

/* -- Variables -- */

static bool is_command_line_only(const struct etcd_flag *flag) {
    return strcmp(flag->name, "version") == 0 || strcmp(flag->name, "restore") == 0;
}

/* Returns the flag of the variable whose name is the `size` bytes at `name`, or NULL. */
static const struct etcd_flag *find_variable(const char *name, size_t size) {
    for (size_t i = 0; i < etcd_flag_count; i++) {
        char variable[COMMAND_LINE_VARIABLE_SIZE];
        command_line_variable("ETCD", etcd_flags[i].name, variable);
        if (strlen(variable) == size && memcmp(variable, name, size) == 0) {
            return is_command_line_only(&etcd_flags[i]) ? NULL : &etcd_flags[i];
        }
    }
    return NULL;
}

/* Returns the size of the name in the line NAME=value of a variable of etcd. Returns 0 for any other line, and for an empty
 * value. */
static size_t measure_variable(const char *line) {
    size_t size = strcspn(line, "=");
    return strncmp(line, "ETCD_", 5) == 0 && line[size] == '=' && line[size + 1] != '\0' ? size : 0;
}

static bool read_variables(const char *const *environment, struct etcd_settings *settings) {
    for (const char *const *at = environment; *at != NULL; at++) {
        const size_t size = measure_variable(*at);
        const int shown = size < 200 ? (int)size : 200;
        if (size == 0) {
            continue;
        }
        const struct etcd_flag *flag = find_variable(*at, size);
        if (flag == NULL) { /* The value may be a password, so it is not logged. */
            etcd_settings_note(settings, DIAGNOSTICS_WARNING, "%.*s is ignored: it is not a variable of etcd", shown, *at);
            continue;
        }
        const struct etcd_setting *earlier = &settings->values[flag - etcd_flags];
        if (earlier->text != NULL && earlier->source == ETCD_FROM_FLAG) {
            return fail(&settings->error, "%.*s conflicts with the flag --%s: remove one of them", shown, *at, flag->name);
        }
        if (!etcd_settings_set(settings, flag, *at + size + 1, ETCD_FROM_VARIABLE)) {
            return false;
        }
    }
    return true;
}

/* -- The file -- */

/* Drops the flags that the file replaces, and notes them and the variables. --restore stays, because the file is etcd's. */
static void drop_other_sources(const char *const *environment, struct etcd_settings *settings) {
    static const char reason[] = "is ignored: with a configuration file, only the file counts";
    for (size_t i = 0; i < etcd_flag_count; i++) {
        const struct etcd_flag *flag = &etcd_flags[i];
        if (is_command_line_only(flag) || strcmp(flag->name, "config-file") == 0) {
            continue;
        }
        char variable[COMMAND_LINE_VARIABLE_SIZE];
        command_line_variable("ETCD", flag->name, variable);
        if (command_line_environment(environment, variable) != NULL) {
            etcd_settings_note(settings, DIAGNOSTICS_WARNING, "%s %s", variable, reason);
        }
        if (settings->values[i].text != NULL) {
            etcd_settings_note(settings, DIAGNOSTICS_WARNING, "--%s %s", flag->name, reason);
            etcd_settings_unset(settings, flag);
        }
    }
}

enum etcd_result etcd_sources_read(const char *const *arguments, const char *const *environment,
                                   struct etcd_settings *settings) {
    enum etcd_result result = read_flags(arguments, settings);
    if (result != ETCD_RUN) {
        return result;
    }
    const char *path = etcd_settings_given(settings, "config-file");
    if (path == NULL) {
        path = command_line_environment(environment, "ETCD_CONFIG_FILE");
    }
    if (path != NULL) {
        drop_other_sources(environment, settings);
    }
    bool valid = path != NULL ? etcd_config_file_read(path, settings) : read_variables(environment, settings);
    return valid ? ETCD_RUN : ETCD_WRONG_SETTING;
}
