#include "server/options/warnings.h"

#include "server/base/text.h"
#include "server/options/option_value.h"

#include <regex.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define SCHEME    "[a-z][a-z0-9+.-]*://"
#define AUTHORITY "([a-z0-9_][a-z0-9_.-]*|\\[[0-9a-f:.]+\\])(:[0-9]{1,5})?"
#define PATH      "([/?#]([^0-9].*)?)?" /* Not the /8 of a network. */

/* Variables that are no options and no mistakes: those that clients and `raftd etcd` read, and those that Kubernetes and
 * Docker's links derive from a service whose name begins with raftd. */
static const char other_variables[] = "^RAFTD_(TOKEN=|URLS=|KEEP_INITIAL_CLUSTER=|([^=]*_)?(SERVICE_(HOST|PORT)|"
                                      "PORT=(tcp|udp|sctp)://|PORT_[0-9]+_|NAME=/|ENV_))";

static bool matches(const char *pattern, const char *text) {
    regex_t regex;
    if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0) {
        return true; /* Without memory, there is no warning. */
    }
    const bool found = regexec(&regex, text, 0, NULL, 0) == 0;
    regfree(&regex);
    return found;
}

/* A warning must begin with the name of the setting, which the doctor shows. */
__attribute__((format(printf, 2, 3))) static void add_warning(struct options *options, const char *format, ...) {
    char text[OPTIONS_MESSAGE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (options->member.name != NULL) {
        options_substitute_counterparts(text, sizeof text);
    }
    options->warnings = option_value_list_add(options->warnings, text);
}

static void check_list(struct options *options, char *const *list, const char *name, const char *pattern,
                       const char *form) {
    for (; *list != NULL; list++) {
        if (!matches(pattern, *list)) {
            add_warning(options, "%s: '%.80s' never matches; list each %s, with commas and without wildcards or quotes",
                        name, *list, form);
        }
    }
}

static bool has_outer_space(const char *path) {
    return path[0] != '\0' && (strchr(" \t", path[0]) != NULL || strchr(" \t", path[strlen(path) - 1]) != NULL);
}

void options_check_value(struct options *options, const struct option *option, const char *name) {
    const void *field = (const char *)options + option->offset;
    const char *path = option->kind == OPTION_PATH ? *(char *const *)field : "";
    char root[sizeof "/"]; /* getcwd fails for any other directory. */
    if (strspn(path, "\"'~$") > 0) {
        add_warning(options,
                    "%s: the path %.80s begins with a literal %c, so it is relative to the working directory; give an "
                    "absolute path without quotes, and move existing files there",
                    name, path, path[0]);
    } else if (has_outer_space(path)) {
        add_warning(options,
                    "%s: the path '%.80s' begins or ends with white space, which is a part of its name; remove that, and "
                    "move existing files",
                    name, path);
    } else if (field == &options->backup_dir && path[0] != '/' && getcwd(root, sizeof root) != NULL) {
        add_warning(options, "%s: %.80s is relative to /; with compose, BACKUPS_MOUNT names a directory of the host", name,
                    path);
    } else if (field == &options->allow_origins) {
        check_list(options, options->allow_origins, name, "^(null|file://|app://[.-]|" SCHEME AUTHORITY "/?)$",
                   "origin as SCHEME://HOST[:PORT]");
    } else if (field == &options->allow_hosts) {
        check_list(options, options->allow_hosts, name, "^((" SCHEME ")?" AUTHORITY PATH "|[0-9a-f:]+)$", "host name");
    }
}

void options_check_variable(struct options *options, const char *line) {
    const size_t prefix = strlen("RAFTD_");
    const size_t size = strcspn(line, "=");
    if (strncmp(line, "RAFTD_", prefix) != 0 || strlen(line) <= size + 1) {
        return;
    }
    char variables[OPTIONS_MAX][COMMAND_LINE_VARIABLE_SIZE];
    const char *names[OPTIONS_MAX] = {NULL};
    for (size_t i = 0; i < options_count; i++) {
        command_line_variable("RAFTD", options_table[i].name, variables[i]);
        if (text_equals(line, size, variables[i])) {
            return;
        }
        names[i] = variables[i] + prefix;
    }
    if (text_equals(line, size, "RAFTD_TOKEN") && options->token_file == NULL) {
        add_warning(options, "RAFTD_TOKEN is for clients, and does not protect this node; set RAFTD_TOKEN_FILE");
    } else if (!matches(other_variables, line)) {
        const char *nearest = command_line_nearest(line + prefix, size - prefix, names, options_count, (size - prefix) / 2);
        add_warning(options, "%.*s is not an option, and is ignored; %s%s", (int)size, line,
                    nearest != NULL ? "the nearest one is RAFTD_" : "see raftd --help", nearest != NULL ? nearest : "");
    }
}
