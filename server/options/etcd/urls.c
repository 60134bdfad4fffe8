#include "server/options/etcd/urls.h"

#include "server/base/memory.h"
#include "server/options/option_value.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

enum { URL_SIZE = LISTENER_HOST_SIZE + 24 };

/* Parses SCHEME://HOST:PORT. The port may be 0. */
static bool parse_url(const char *url, struct listener *out_listener) {
    const bool tls = strncmp(url, "https://", 8) == 0;
    if (!tls && strncmp(url, "http://", 7) != 0) {
        return false;
    }
    const char *host = url + (tls ? 8 : 7);
    const char *colon = strrchr(host, ':');
    uint64_t port;
    if (colon == NULL || colon - host >= LISTENER_HOST_SIZE || !option_value_number(colon + 1, UINT16_MAX, &port)) {
        return false;
    }
    char text[URL_SIZE];
    struct options_address address;
    snprintf(text, sizeof text, "%.*s:1", (int)(colon - host), host); /* option_value_address rejects port 0. */
    if (!option_value_address(text, &address)) {
        return false;
    }
    *out_listener = (struct listener){.port = (uint16_t)port, .tls = tls};
    snprintf(out_listener->host, sizeof out_listener->host, "%s", address.host);
    return true;
}

static bool reject_url(struct etcd_settings *settings, const char *name, const char *url) {
    if (strncmp(url, "unix:", 5) == 0 || strncmp(url, "unixs:", 6) == 0) {
        return etcd_settings_reject(settings, name,
                                    "raftd has no Unix sockets: replace %.200s with a URL like http://127.0.0.1:2379", url);
    }
    return etcd_settings_reject_value(settings, name, url, "a URL like http://10.0.0.1:2379, with a port and no path");
}

static bool add_listener(struct etcd_settings *settings, const char *name, const char *url, enum listener_kind kind,
                         struct options_ports *ports) {
    struct listener listener;
    if (!parse_url(url, &listener)) {
        return reject_url(settings, name, url);
    }
    listener.kind = kind;
    for (size_t i = 0; i < ports->count; i++) {
        const struct listener *other = &ports->listeners[i];
        if (other->port == listener.port && other->port != 0 && strcmp(other->host, listener.host) == 0) {
            return (other->kind == kind && other->tls == listener.tls) ||
                   etcd_settings_reject(settings, name, "another URL has the address of %.200s: give each its own port",
                                        url);
        }
    }
    if (ports->count == LISTENERS_MAX) {
        return etcd_settings_reject(settings, name, "a member listens on at most %d URLs", LISTENERS_MAX);
    }
    ports->listeners[ports->count++] = listener;
    return true;
}

static bool add_listeners(struct etcd_settings *settings, const char *name, enum listener_kind kind,
                          struct options_ports *ports) {
    const char *text = etcd_settings_text(settings, name);
    char **urls = option_value_list(text);
    bool valid = urls[0] != NULL || text[0] == '\0' || reject_url(settings, name, text);
    for (char **url = urls; valid && *url != NULL; url++) {
        valid = add_listener(settings, name, *url, kind, ports);
    }
    option_value_free_list(urls);
    return valid;
}

static bool is_open(const struct listener *listener, const struct options_ports *ports) {
    return !listener->tls || ports->client_tls.ca == NULL;
}

/* Without the gateway, etcd's HTTP URLs serve no keys. Here they do, so they must not be more open than the gRPC URLs,
 * which are the listeners so far. */
static bool add_http_listeners(struct etcd_settings *settings, struct options_ports *ports) {
    static const char name[] = "listen-client-http-urls";
    const size_t grpc_count = ports->count;
    if (!add_listeners(settings, name, LISTENER_CLIENT, ports)) {
        return false;
    }
    const bool has_gateway = strcmp(etcd_settings_text(settings, "enable-grpc-gateway"), "true") == 0;
    for (size_t i = grpc_count; i < ports->count && !has_gateway; i++) {
        const struct listener *http = &ports->listeners[i];
        bool is_covered = !is_open(http, ports);
        for (const struct listener *grpc = ports->listeners; grpc < ports->listeners + grpc_count; grpc++) {
            is_covered |= is_open(grpc, ports) && (option_value_loopback(http->host) || option_value_wildcard(grpc->host) ||
                                                   strcmp(grpc->host, http->host) == 0);
        }
        if (!is_covered) {
            return etcd_settings_reject(settings, name,
                                        "port %u would serve all keys without a certificate, despite --enable-grpc-gateway="
                                        "false; move its URL to --listen-metrics-urls",
                                        http->port);
        }
    }
    return true;
}

/* Returns the first listener of that kind. The defaults ensure one for clients and one for peers. */
static const struct listener *find_listener(const struct options_ports *ports, enum listener_kind kind) {
    const struct listener *listener = ports->listeners;
    while (listener->kind != kind) {
        listener++;
    }
    return listener;
}

/* Finds the first IPv4 address of this machine that is not loopback, or else "localhost". */
static void find_machine_address(char out_host[LISTENER_HOST_SIZE]) {
    struct ifaddrs *interfaces;
    snprintf(out_host, LISTENER_HOST_SIZE, "localhost");
    if (getifaddrs(&interfaces) != 0) {
        return;
    }
    for (const struct ifaddrs *at = interfaces; at != NULL; at = at->ifa_next) {
        if (at->ifa_addr != NULL && at->ifa_addr->sa_family == AF_INET &&
            (at->ifa_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP) {
            struct sockaddr_in address;
            memcpy(&address, at->ifa_addr, sizeof address);
            inet_ntop(AF_INET, &address.sin_addr, out_host, LISTENER_HOST_SIZE);
            break;
        }
    }
    freeifaddrs(interfaces);
}

/* Returns the URL of a listener, which the caller frees. A wildcard address is replaced with the host of `peer`, unless
 * that is NULL or loopback, or else with this machine's address. */
static char *derive_url(struct listener listener, const struct listener *peer) {
    if (option_value_wildcard(listener.host) && peer != NULL && !option_value_loopback(peer->host)) {
        memcpy(listener.host, peer->host, sizeof listener.host);
    } else if (option_value_wildcard(listener.host)) {
        find_machine_address(listener.host);
    }
    const bool ipv6 = strchr(listener.host, ':') != NULL;
    char url[URL_SIZE];
    snprintf(url, sizeof url, "%s://%s%s%s:%u", listener.tls ? "https" : "http", ipv6 ? "[" : "", listener.host,
             ipv6 ? "]" : "", listener.port);
    return memory_text(url, strlen(url));
}

/* Validates a list of advertised URLs, and copies the first of them. */
static bool check_advertised(struct etcd_settings *settings, const char *name, const char *text,
                             char out_first[MEMBERS_URL_SIZE]) {
    char **urls = option_value_list(text);
    bool valid = urls[0] != NULL || reject_url(settings, name, text);
    for (char **url = urls; valid && *url != NULL; url++) {
        struct listener parsed;
        valid = (parse_url(*url, &parsed) && members_url_valid(*url, strlen(*url))) || reject_url(settings, name, *url);
    }
    if (valid) {
        snprintf(out_first, MEMBERS_URL_SIZE, "%s", urls[0]);
    }
    option_value_free_list(urls);
    return valid;
}

static char *copy_text(const struct etcd_settings *settings, const char *name) {
    const char *text = etcd_settings_text(settings, name);
    return memory_text(text, strlen(text));
}

/* etcd's sample files have the default list. As in etcd, it counts as not given if the member has another name. */
static void drop_default_cluster(struct etcd_settings *settings, struct options_member *member) {
    static const char name[] = "initial-cluster";
    if (member->initial_cluster != NULL && strcmp(member->initial_cluster, "default=http://localhost:2380") == 0 &&
        strcmp(member->name, "default") != 0) {
        etcd_settings_unset(settings, etcd_flag_find(name, strlen(name)));
        free(member->initial_cluster);
        member->initial_cluster = NULL;
    }
}

static void warn_of_unused_peer_urls(struct etcd_settings *settings, const char *name, const char *text) {
    char **urls = option_value_list(text);
    const char *first = urls[0];
    for (char **url = urls; *url != NULL; url++) {
        first = strcmp(*url, first) < 0 ? *url : first;
    }
    if (urls[0] != NULL && urls[1] != NULL) {
        etcd_settings_note(settings, DIAGNOSTICS_WARNING,
                           "%s: the others call this member only at %.200s, the first in alphabetical order",
                           etcd_settings_label(settings, name).text, first);
    }
    option_value_free_list(urls);
}

/* As in etcd, a member that listens on all addresses advertises the machine's. An initial cluster lists the default. */
static bool translate_peer_urls(struct etcd_settings *settings, struct options *options) {
    static const char name[] = "initial-advertise-peer-urls";
    const struct listener *listener = find_listener(&options->ports, LISTENER_PEER);
    const bool derived = etcd_settings_given(settings, name) == NULL && listener->port != 0 &&
                         etcd_settings_given(settings, "initial-cluster") == NULL && option_value_wildcard(listener->host);
    options->member.peer_urls = derived ? derive_url(*listener, NULL) : copy_text(settings, name);
    warn_of_unused_peer_urls(settings, name, options->member.peer_urls);
    return check_advertised(settings, name, options->member.peer_urls, options->advertise_url);
}

/* Patroni's compose file leaves this flag to a script in its image, so it is derived where etcd would demand it. */
static bool translate_client_urls(struct etcd_settings *settings, struct options *options) {
    static const char name[] = "advertise-client-urls";
    const struct listener *listener = find_listener(&options->ports, LISTENER_CLIENT);
    struct listener peer;
    const bool derived =
        etcd_settings_given(settings, name) == NULL && listener->port != 0 && parse_url(options->advertise_url, &peer);
    options->member.client_urls = derived ? derive_url(*listener, &peer) : copy_text(settings, name);
    return check_advertised(settings, name, options->member.client_urls, options->client_url);
}

bool etcd_urls_translate(struct etcd_settings *settings, struct options *options) {
    drop_default_cluster(settings, &options->member);
    return add_listeners(settings, "listen-client-urls", LISTENER_CLIENT, &options->ports) &&
           add_http_listeners(settings, &options->ports) &&
           add_listeners(settings, "listen-peer-urls", LISTENER_PEER, &options->ports) &&
           add_listeners(settings, "listen-metrics-urls", LISTENER_METRICS, &options->ports) &&
           translate_peer_urls(settings, options) && translate_client_urls(settings, options);
}
