#include "server/bootstrap/lookup.h"

#include "server/common/detached.h"
#include "server/options/option_value.h"

#include "server/base/memory.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* -- Looking up -- */

static int by_bytes(const void *left, const void *right) {
    return strcmp(left, right);
}

static void add(struct lookup_found *found, const struct sockaddr *address, socklen_t size, unsigned port) {
    char host[NI_MAXHOST];
    char url[MEMBERS_URL_SIZE];
    if (found->count == LOOKUP_MAX || getnameinfo(address, size, host, sizeof host, NULL, 0, NI_NUMERICHOST) != 0 ||
        strchr(host, '%') != NULL) { /* A link-local address means something on this machine only. */
        return;
    }
    bool ipv6 = address->sa_family == AF_INET6;
    int written = snprintf(url, sizeof url, ipv6 ? "http://[%s]:%u" : "http://%s:%u", host, port);
    for (size_t i = 0; i < found->count; i++) {
        if (strcmp(found->urls[i], url) == 0) {
            return;
        }
    }
    if (written > 0 && (size_t)written < sizeof url) {
        memcpy(found->urls[found->count++], url, sizeof url);
    }
}

void lookup_now(const char *host_port, struct lookup_found *out_found) {
    struct options_address address;
    *out_found = (struct lookup_found){0};
    if (!option_value_address(host_port, &address)) {
        snprintf(out_found->why, sizeof out_found->why, "'%.200s' is not HOST:PORT", host_port);
        return;
    }
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    int error = getaddrinfo(address.host, NULL, &hints, &list);
    if (error != 0) {
        snprintf(out_found->why, sizeof out_found->why, "%.200s", gai_strerror(error));
        return;
    }
    for (const struct addrinfo *at = list; at != NULL; at = at->ai_next) {
        add(out_found, at->ai_addr, at->ai_addrlen, address.port);
    }
    freeaddrinfo(list);
    qsort(out_found->urls, out_found->count, sizeof out_found->urls[0], by_bytes);
}

/* -- Beside everything else -- */

/* One look-up: the thread's, and when that has run the owner's. */
struct look {
    char *host_port; /* Owned. */
    struct lookup_found found;
};

struct lookup {
    char *host_port; /* Owned. */
    void (*wake)(void *context);
    void *context;
    struct look *look;     /* The one that `work` has. */
    struct detached *work; /* NULL: none is under way. */
    bool failed;           /* There was no thread for the last one. */
};

static void run(void *context) {
    struct look *look = context;
    lookup_now(look->host_port, &look->found);
}

static void release(void *context) {
    struct look *look = context;
    free(look->host_port);
    free(look);
}

struct lookup *lookup_create(const char *host_port, void (*wake)(void *context), void *context) {
    struct lookup *lookup = memory_zalloc(sizeof *lookup);
    lookup->host_port = memory_text(host_port, strlen(host_port));
    lookup->wake = wake;
    lookup->context = context;
    return lookup;
}

void lookup_destroy(struct lookup *lookup) {
    if (lookup != NULL) {
        detached_leave(lookup->work);
        free(lookup->host_port);
        free(lookup);
    }
}

void lookup_begin(struct lookup *lookup) {
    if (lookup->work != NULL || lookup->failed) {
        return;
    }
    lookup->look = memory_zalloc(sizeof *lookup->look);
    lookup->look->host_port = memory_text(lookup->host_port, strlen(lookup->host_port));
    lookup->work = detached_begin(&(struct detached_work){
        .context = lookup->look, .run = run, .release = release, .wake = lookup->wake, .wake_context = lookup->context});
    lookup->failed = lookup->work == NULL;
}

bool lookup_take(struct lookup *lookup, struct lookup_found *out_found) {
    if (lookup->failed) {
        lookup->failed = false;
        *out_found = (struct lookup_found){.why = "cannot start a thread for the DNS lookup"};
        return true;
    }
    if (lookup->work == NULL || !detached_wait(lookup->work, 0)) {
        return false;
    }
    *out_found = lookup->look->found;
    detached_leave(lookup->work);
    lookup->work = NULL;
    return true;
}
