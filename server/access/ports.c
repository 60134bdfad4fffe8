#include "server/access/ports.h"

#include <stdio.h>
#include <string.h>

/* Returns true for `root` and for the paths below it. */
static bool is_within(const char *path, size_t size, const char *root) {
    size_t root_size = strlen(root);
    return size >= root_size && memcmp(path, root, root_size) == 0 && (size == root_size || path[root_size] == '/');
}

static bool is_for_monitoring(const char *path, size_t size) {
    static const char *const roots[] = {"/metrics", "/health", "/healthz", "/livez", "/readyz"};
    for (size_t i = 0; i < sizeof roots / sizeof roots[0]; i++) {
        if (is_within(path, size, roots[i])) {
            return true;
        }
    }
    return false;
}

const char *ports_check_path(enum listener_kind kind, const char *path, size_t size) {
    switch (kind) {
    case LISTENER_ALL:
        break;
    case LISTENER_CLIENT:
        return is_within(path, size, "/raft") ? "this is the port for clients; members use the peer URL" : NULL;
    case LISTENER_PEER:
        return is_within(path, size, "/raft") ? NULL : "this is the port for other members; clients use the client URL";
    case LISTENER_METRICS:
        return is_for_monitoring(path, size) ? NULL : "this port serves only /metrics, /health, /livez and /readyz";
    }
    return NULL;
}

bool ports_is_open(const struct listener *listener, const struct tls *tls, bool has_tokens) {
    bool has_data = listener->kind == LISTENER_CLIENT || listener->kind == LISTENER_PEER;
    bool needs_certificate = listener->tls && tls_files(tls)->authority != NULL;
    return has_data && !listener->is_local && !needs_certificate && !has_tokens;
}

void ports_format_url(const struct listener *listener, char out_url[PORTS_URL_SIZE]) {
    bool is_ipv6 = strchr(listener->host, ':') != NULL;
    snprintf(out_url, PORTS_URL_SIZE, "%s://%s%s%s:%u", listener->tls ? "https" : "http", is_ipv6 ? "[" : "",
             listener->host, is_ipv6 ? "]" : "", listener->port);
}

void ports_log(const struct listener *listener, bool is_open, const struct diagnostics *diagnostics) {
    static const char *const users[] = {[LISTENER_ALL] = "clients and peers",
                                        [LISTENER_CLIENT] = "clients",
                                        [LISTENER_PEER] = "peers",
                                        [LISTENER_METRICS] = "metrics and probes"};
    char url[PORTS_URL_SIZE];
    ports_format_url(listener, url);
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "raftd", "serving %s on %s", users[listener->kind], url);
    if (is_open) {
        diagnostics_write(
            diagnostics, DIAGNOSTICS_WARNING, "raftd",
            "%s is open: %sanyone who reaches it can read and change all data, without a token or certificate. "
            "Use https with --%strusted-ca-file, or, without etcd's users, set RAFTD_TOKEN_FILE",
            url, listener->kind == LISTENER_PEER ? "" : "unless the cluster has authentication enabled, ",
            listener->kind == LISTENER_PEER ? "peer-" : "");
    }
}

bool ports_find_local_url(const struct listener *listeners, size_t count, char out_url[PORTS_URL_SIZE]) {
    out_url[0] = '\0';
    for (const struct listener *at = listeners; at < listeners + count; at++) {
        if (at->kind != LISTENER_ALL && at->kind != LISTENER_PEER) {
            continue;
        }
        if (!at->is_local) {
            out_url[0] = '\0';
            break;
        }
        ports_format_url(at, out_url);
    }
    return out_url[0] != '\0';
}
