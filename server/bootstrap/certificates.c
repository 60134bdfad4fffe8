#include "server/bootstrap/certificates.h"

#include "server/base/fail.h"

static bool has_https(const struct options_ports *ports, bool for_peers) {
    for (size_t i = 0; i < ports->count; i++) {
        if (ports->listeners[i].tls && (ports->listeners[i].kind == LISTENER_PEER) == for_peers) {
            return true;
        }
    }
    return false;
}

static const char *const *list_or_null(char *const *list) {
    return list != NULL && list[0] != NULL ? (const char *const *)list : NULL;
}

/* As in etcd, an authority alone makes certificates mandatory, with or without client-cert-auth. */
static bool fill_policy(struct tls_policy *policy, const struct options_ports *ports, const struct options_tls *settings,
                        struct tls_message *out_message) {
    policy->version_min = ports->tls_version_min;
    policy->version_max = ports->tls_version_max;
    policy->requires_certificate = settings->ca != NULL;
    policy->allowed_names = list_or_null(settings->allowed_names);
    policy->allowed_hosts = list_or_null(settings->allowed_hosts);
    struct tls_message why;
    return tls_policy_set_suites(policy, list_or_null(ports->cipher_suites), &why) ||
           fail(out_message, "--cipher-suites: %.400s", why.text);
}

static bool set_policy(struct tls *tls, struct tls_policy *policy, const struct options_tls *settings,
                       struct tls_message *out_message) {
    tls_set_policy(tls, policy);
    return tls_policy_is_usable(tls) ||
           fail(out_message, "--cipher-suites: none of them fits the key in %s", settings->key);
}

static struct tls *open_by_host(const char *certificate, const char *key, const struct options_tls *settings,
                                struct tls_message *out_message) {
    const struct tls_files files = {
        .certificate = certificate, .key = key, .authority = settings->ca, .crl = settings->crl, .by_host = true};
    return tls_open(&files, &(struct tls_owner){0}, out_message);
}

static bool open_for_ports(struct certificates *certificates, const struct options_ports *ports,
                           struct tls_message *out_message) {
    const struct options_tls *client = &ports->client_tls;
    const struct options_tls *peer = &ports->peer_tls;
    struct tls **list = certificates->list;
    if (has_https(ports, false)) {
        list[TLS_MAIN] = open_by_host(client->cert, client->key, client, out_message);
        if (list[TLS_MAIN] == NULL || !fill_policy(&certificates->client_policy, ports, client, out_message) ||
            !set_policy(list[TLS_MAIN], &certificates->client_policy, client, out_message)) {
            return false;
        }
    }
    if ((peer->cert != NULL || peer->client_cert != NULL) &&
        !fill_policy(&certificates->peer_policy, ports, peer, out_message)) {
        return false;
    }
    if (peer->cert != NULL) { /* Even without https here, because other members may have it. */
        list[TLS_PEER] = open_by_host(peer->cert, peer->key, peer, out_message);
        if (list[TLS_PEER] == NULL || !set_policy(list[TLS_PEER], &certificates->peer_policy, peer, out_message)) {
            return false;
        }
    }
    if (peer->client_cert != NULL) {
        list[TLS_PEER_CLIENT] = open_by_host(peer->client_cert, peer->client_key, peer, out_message);
        if (list[TLS_PEER_CLIENT] == NULL) {
            return false;
        }
        tls_set_policy(list[TLS_PEER_CLIENT], &certificates->peer_policy);
    }
    return true;
}

bool certificates_open(struct certificates *certificates, const struct options *options, bool is_alone,
                       const struct diagnostics *diagnostics, struct tls_message *out_message) {
    if (options->ports.count > 0) {
        certificates->client_policy.diagnostics = diagnostics;
        certificates->peer_policy.diagnostics = diagnostics;
        return open_for_ports(certificates, &options->ports, out_message);
    }
    if (options->tls_cert == NULL) {
        return true;
    }
    const struct tls_files files = {
        .certificate = options->tls_cert, .key = options->tls_key, .authority = options->tls_ca};
    struct tls *tls = tls_open(&files, &(struct tls_owner){.id = options->id, .alone = is_alone}, out_message);
    if (tls != NULL && options->tls_optional) {
        tls_make_optional(tls);
    }
    certificates->list[TLS_MAIN] = tls;
    return tls != NULL;
}

void certificates_close(struct certificates *certificates) {
    for (size_t i = 0; i < TLS_USES; i++) {
        tls_close(certificates->list[i]);
        certificates->list[i] = NULL;
    }
}

const struct tls_files *certificates_for_requests(const struct certificates *certificates, const struct options *options) {
    struct tls *const *list = certificates->list;
    const struct tls *tls = options->ports.count == 0       ? list[TLS_MAIN]
                            : list[TLS_PEER_CLIENT] != NULL ? list[TLS_PEER_CLIENT]
                                                            : list[TLS_PEER];
    return tls != NULL ? tls_files(tls) : NULL;
}
