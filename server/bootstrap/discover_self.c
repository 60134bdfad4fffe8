#include "server/bootstrap/discover_self.h"

#include "server/base/fail.h"
#include "server/bootstrap/lookup.h"

#include "server/base/now.h"
#include "server/base/told_to_end.h"
#include "storage/file.h"
#include "storage/identity.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum { LOOK_MS = 100 };

uint64_t discover_self_stored_id(const char *data_dir) {
    struct storage_identity identity;
    struct storage_message ignored;
    int directory = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool known = directory >= 0 && identity_read(directory, &identity, &ignored) == STORAGE_OK;
    file_close(directory);
    return known ? identity.node_id : 0;
}

static bool find_id(const char *data_dir, uint64_t *out_id, struct storage_message *out_message) {
    uint64_t random = 0;
    const uint64_t stored_id = discover_self_stored_id(data_dir);
    if (stored_id == 0 && getrandom(&random, sizeof random, 0) != (ssize_t)sizeof random) {
        return fail(out_message, "no random bytes for an id: choose one with --id");
    }
    *out_id = stored_id != 0 ? stored_id : members_id_of(random);
    return true;
}

/* A node that listens on 0.0.0.0 has no address of IPv6 to be called at; one that listens on a single address has that. */
static bool is_listened_on(const struct sockaddr *address, const char *listen) {
    struct in_addr ipv4;
    struct in6_addr ipv6;
    if (inet_pton(AF_INET, listen, &ipv4) == 1) {
        const struct sockaddr_in *own = (const struct sockaddr_in *)(const void *)address;
        return address->sa_family == AF_INET && (ipv4.s_addr == htonl(INADDR_ANY) || own->sin_addr.s_addr == ipv4.s_addr);
    }
    if (inet_pton(AF_INET6, listen, &ipv6) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&ipv6)) {
        const struct sockaddr_in6 *own = (const struct sockaddr_in6 *)(const void *)address;
        return address->sa_family == AF_INET6 && IN6_ARE_ADDR_EQUAL(&own->sin6_addr, &ipv6);
    }
    return true; /* :: takes IPv4 as well, and what a name stands for is not known here. */
}

/* The URL of an interface's address, as lookups write them; empty: none that others could call. */
static void url_of(const struct ifaddrs *interface, const struct options_address *listen, char out_url[MEMBERS_URL_SIZE]) {
    char host[NI_MAXHOST];
    out_url[0] = '\0';
    if (interface->ifa_addr == NULL || (interface->ifa_flags & IFF_UP) == 0 || (interface->ifa_flags & IFF_LOOPBACK) != 0) {
        return;
    }
    int family = interface->ifa_addr->sa_family;
    unsigned port = listen->port;
    socklen_t size = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    if ((family == AF_INET || family == AF_INET6) && is_listened_on(interface->ifa_addr, listen->host) &&
        getnameinfo(interface->ifa_addr, size, host, sizeof host, NULL, 0, NI_NUMERICHOST) == 0 &&
        strchr(host, '%') == NULL && strlen(host) < 64) {
        snprintf(out_url, MEMBERS_URL_SIZE, family == AF_INET6 ? "http://[%s]:%u" : "http://%s:%u", host, port);
    }
}

static bool is_found(const struct lookup_found *found, const char *url) {
    for (size_t i = 0; i < found->count; i++) {
        if (strcmp(found->urls[i], url) == 0) {
            return true;
        }
    }
    return false;
}

/* An address of this machine that is among those found; `found` NULL: the first there is. */
static bool find_url(const struct lookup_found *found, const struct options_address *listen,
                     char out_url[MEMBERS_URL_SIZE]) {
    struct ifaddrs *list;
    bool any = false;
    if (getifaddrs(&list) != 0) {
        return false;
    }
    for (const struct ifaddrs *at = list; at != NULL && !any; at = at->ifa_next) {
        url_of(at, listen, out_url);
        any = out_url[0] != '\0' && (found == NULL || is_found(found, out_url));
    }
    freeifaddrs(list);
    return any;
}

/* Looks up on another thread: a name server that is silent holds a look-up for longer than there is time. */
static bool find_named(const struct options *options, char out_url[MEMBERS_URL_SIZE]) {
    static struct lookup_found found;
    const struct timespec pause = {.tv_nsec = LOOK_MS * 1000000L};
    struct lookup *lookup = lookup_create(options->discover, NULL, NULL);
    bool any = false;
    const uint64_t until_us = now_us(CLOCK_MONOTONIC) + DISCOVER_SELF_WAIT_MS * 1000;
    while (!any && now_us(CLOCK_MONOTONIC) < until_us && !told_to_end()) {
        lookup_begin(lookup);
        nanosleep(&pause, NULL);
        any = lookup_take(lookup, &found) && find_url(&found, &options->listen, out_url);
    }
    lookup_destroy(lookup);
    return any;
}

bool discover_self(struct options *options, struct storage_message *out_message) {
    if (options->discover == NULL) {
        return true;
    }
    if (options->id == 0 && !find_id(options->data_dir, &options->id, out_message)) {
        return false;
    }
    if (options->advertise_url[0] == '\0' && !find_named(options, options->advertise_url) &&
        !find_url(NULL, &options->listen, options->advertise_url)) {
        return fail(out_message, "this machine has no address that other nodes can reach: add --advertise");
    }
    if (options->client_url[0] == '\0') {
        memcpy(options->client_url, options->advertise_url, sizeof options->client_url);
    }
    return true;
}
