#include "server/options/etcd/counterparts.h"

#include "server/options/etcd/flag_table.h"
#include "server/options/options_table.h"

#include <string.h>

static const struct {
    const char *raftd;
    const char *etcd; /* NULL: none. */
    bool overrides;   /* The variable of raftd is ignored. */
} counterparts[] = {
    {"id", "--name", true},
    {"listen", "--listen-client-urls", true},
    {"advertise", "--initial-advertise-peer-urls", true},
    {"client-url", "--advertise-client-urls", true},
    {"data-dir", "--data-dir", true},
    {"cluster", "--initial-cluster", true},
    {"join", "--initial-cluster-state=existing", true},
    {"discover", NULL, true},
    {"expect", NULL, true},
    {"learner", NULL, true},
    {"machine", NULL, true},
    {"insecure", NULL, false},
    {"heartbeat", "--heartbeat-interval", false},
    {"tls-cert", "--cert-file", false},
    {"tls-key", "--key-file", false},
    {"tls-ca", "--trusted-ca-file", false},
    {"tls-optional", NULL, false},
    {"allow-host", "--host-whitelist", false},
    {"allow-origin", "--cors", false},
    {"max-command-bytes", "--max-request-bytes", false},
    {"max-state-bytes", "--quota-backend-bytes", false},
};
enum { COUNTERPART_COUNT = sizeof counterparts / sizeof *counterparts };

static bool is_named(const char *candidate, const char *name, size_t size) {
    return strlen(candidate) == size && memcmp(candidate, name, size) == 0;
}

bool etcd_counterpart_find(const char *name, size_t size, char out[COMMAND_LINE_VARIABLE_SIZE]) {
    for (size_t i = 0; i < COUNTERPART_COUNT; i++) {
        if (is_named(counterparts[i].raftd, name, size)) {
            snprintf(out, COMMAND_LINE_VARIABLE_SIZE, "%s", counterparts[i].etcd != NULL ? counterparts[i].etcd : "");
            return out[0] != '\0';
        }
    }
    for (size_t i = 0; i < options_count; i++) {
        if (is_named(options_table[i].name, name, size) && etcd_flag_find(name, size) == NULL) {
            command_line_variable("RAFTD", options_table[i].name, out);
            return true;
        }
    }
    return false;
}

void etcd_counterparts_substitute(char *message, size_t capacity) {
    for (char *at = strstr(message, "--"); at != NULL; at = strstr(at + 2, "--")) {
        const size_t size = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789-");
        char counterpart[COMMAND_LINE_VARIABLE_SIZE];
        if ((at == message || at[-1] == ' ') && etcd_counterpart_find(at + 2, size - 2, counterpart) &&
            strlen(message) - size + strlen(counterpart) < capacity) {
            const size_t new_size = strlen(counterpart);
            memmove(at + new_size, at + size, strlen(at + size) + 1);
            memcpy(at, counterpart, new_size);
        }
    }
}

bool etcd_counterpart_overrides(const char *line) {
    const char *const environment[] = {line, NULL};
    for (size_t i = 0; i < COUNTERPART_COUNT; i++) {
        char variable[COMMAND_LINE_VARIABLE_SIZE];
        command_line_variable("RAFTD", counterparts[i].raftd, variable);
        if (counterparts[i].overrides && command_line_environment(environment, variable) != NULL) {
            return true;
        }
    }
    return false;
}
