#include "api/http/listen.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

static int open_at(const struct addrinfo *address) {
    int descriptor = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        return -1;
    }
    int on = 1;
    int off = 0;
    (void)setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address->ai_family == AF_INET6) {
        (void)setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (bind(descriptor, address->ai_addr, address->ai_addrlen) != 0 || listen(descriptor, SOMAXCONN) != 0) {
        int error = errno;
        close(descriptor);
        errno = error;
        return -1;
    }
    return descriptor;
}

static uint16_t port_of(int descriptor) {
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    (void)getsockname(descriptor, (struct sockaddr *)&address, &size);
    if (address.ss_family == AF_INET6) {
        return ntohs(((struct sockaddr_in6 *)&address)->sin6_port);
    }
    return ntohs(((struct sockaddr_in *)&address)->sin_port);
}

static const char *reason(int error) {
    switch (error) {
    case EADDRINUSE:
        return "another program listens there";
    case EADDRNOTAVAIL:
        return "this host does not have that address";
    case EACCES:
        return "ports below 1024 need permission: root or CAP_NET_BIND_SERVICE";
    default:
        return strerror(error);
    }
}

int listen_open(const char *host, uint16_t port, uint16_t *out_port, struct storage_message *out_message) {
    char name[256];
    size_t size = strlen(host);
    bool bracketed = size > 2 && host[0] == '[' && host[size - 1] == ']';
    int printed = snprintf(name, sizeof name, "%.*s", (int)(bracketed ? size - 2 : size), host + (bracketed ? 1 : 0));
    if (size == 0 || strcmp(host, "*") == 0 || printed < 0 || (size_t)printed >= sizeof name) {
        snprintf(out_message->text, sizeof out_message->text, "cannot listen on '%.200s': not an address or a name", host);
        return -1;
    }
    char service[8];
    snprintf(service, sizeof service, "%u", port);
    struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    int result = getaddrinfo(name, service, &hints, &found);
    if (result != 0) {
        snprintf(out_message->text, sizeof out_message->text, "cannot listen on %s: %s", host, gai_strerror(result));
        return -1;
    }
    const int families[] = {AF_INET, AF_INET6};
    int descriptor = -1;
    int error = EADDRNOTAVAIL;
    for (size_t i = 0; i < 2; i++) {
        for (const struct addrinfo *at = found; at != NULL && descriptor < 0; at = at->ai_next) {
            if (at->ai_family == families[i] && (descriptor = open_at(at)) < 0) {
                error = errno;
            }
        }
    }
    freeaddrinfo(found);
    if (descriptor < 0 && error == EAFNOSUPPORT && strcmp(name, "::") == 0) {
        return listen_open("0.0.0.0", port, out_port, out_message); /* All there are, without IPv6 in the kernel. */
    }
    if (descriptor < 0) {
        snprintf(out_message->text, sizeof out_message->text, "cannot listen on %s port %u: %s", host, port, reason(error));
        return -1;
    }
    *out_port = port_of(descriptor);
    return descriptor;
}

int listen_duplicate(int descriptor, uint16_t *out_port, struct storage_message *out_message) {
    *out_port = port_of(descriptor);
    const int duplicate = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
    if (duplicate < 0) {
        snprintf(out_message->text, sizeof out_message->text, "cannot listen on port %u: %s", *out_port, reason(errno));
    }
    return duplicate;
}

bool listen_is_local(int descriptor) {
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    (void)getsockname(descriptor, (struct sockaddr *)&address, &size);
    if (address.ss_family == AF_INET6) {
        return IN6_IS_ADDR_LOOPBACK(&((struct sockaddr_in6 *)&address)->sin6_addr);
    }
    return ntohl(((struct sockaddr_in *)&address)->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

int listen_open_listener(struct listener *listener, struct storage_message *out_message) {
    bool is_wildcard = strcmp(listener->host, "0.0.0.0") == 0;
    int descriptor = is_wildcard ? listen_open("::", listener->port, &listener->port, out_message) : -1;
    if (descriptor < 0) {
        descriptor = listen_open(listener->host, listener->port, &listener->port, out_message);
    }
    listener->is_local = descriptor >= 0 && listen_is_local(descriptor);
    return descriptor;
}

static bool has_half_open_in(uint8_t family, uint16_t port) {
    int descriptor = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (descriptor < 0) {
        return false;
    }
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        .header = {.nlmsg_len = sizeof request,
                   .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                   .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        .body = {.sdiag_family = family,
                 .sdiag_protocol = IPPROTO_TCP,
                 .idiag_states = 1U << TCP_SYN_RECV,
                 .id.idiag_sport = htons(port)},
    };
    /* The kernel queues its response during send(2). The first message is a socket, or the end of the list. */
    struct nlmsghdr first;
    bool exists = send(descriptor, &request, sizeof request, 0) == (ssize_t)sizeof request &&
                  recv(descriptor, &first, sizeof first, 0) == (ssize_t)sizeof first &&
                  first.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    close(descriptor);
    return exists;
}

bool listen_has_half_open(uint16_t port) {
    return has_half_open_in(AF_INET, port) || has_half_open_in(AF_INET6, port);
}
