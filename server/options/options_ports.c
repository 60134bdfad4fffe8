#include "server/options/options_ports.h"

#include "server/base/fail.h"
#include "server/options/option_value.h"

#include <stdlib.h>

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

bool options_ports_check(const struct options *options, struct options_message *out_message) {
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

void options_ports_clear(struct options_ports *ports) {
    clear_tls(&ports->client_tls);
    clear_tls(&ports->peer_tls);
    option_value_free_list(ports->cipher_suites);
}
