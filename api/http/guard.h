/* Protects against pages of other sites (docs/http-api.md): decides which Host a request may name, and which Origin it may
 * come from.
 *
 * A page of another site can make a browser send requests to this node, but cannot choose their Origin. It can become the
 * same origin by pointing its own name at this address (DNS rebinding), but the Host field then shows that name. */
#ifndef RAFTD_API_GUARD_H
#define RAFTD_API_GUARD_H

#include "api/http/head.h"
#include "server/node/node.h"

struct guard {
    const struct node *node; /* Its members' URLs name this cluster. */
    const char *advertise_url;
    const char *client_url;
    bool tls;                         /* This server uses https. */
    bool has_separate_ports;          /* The members' own URLs serve no clients. */
    const char *const *allow_hosts;   /* NULL-terminated; may be NULL. */
    const char *const *allow_origins; /* NULL-terminated; may be NULL. */
};

/* Returns true if requests may be addressed to `host`: the Host field, or the authority of an absolute target. Allows, with
 * any port, an IP literal, localhost, the hosts in this node's and the members' URLs, and those of --allow-host. */
bool guard_host_allowed(const struct guard *guard, const char *host, size_t size);
/* Returns true if a browser may have sent the request. It sends Origin with all but GET and HEAD, and Accept-Language with
 * everything. Some programs send the latter too, so it counts only where a GET can return data. */
bool guard_is_from_browser(const struct head *head, bool get_returns_data);
/* Returns true if `host` is that of a member's own URL, and not that of this node's client URL. With separate ports, it
 * always returns false. */
bool guard_host_is_for_members(const struct guard *guard, const char *host, size_t size);

/* Writes " HOST:*" for each host on which the scripts of the web page may probe a node: those of --allow-host, of this
 * node's client URL and of the members' URLs. Omits the hosts that do not fit. */
void guard_write_sources(const struct guard *guard, char *text, size_t size);

/* Returns true if the request comes from a page on a host that the configuration names, or on the browser's own machine.
 * The page of another member is such a page. */
bool guard_knows_page(const struct guard *guard, const struct head *head);

enum guard_origin {
    GUARD_OWN,    /* No Origin, and not embedded in a page of another site; or the one this very request was sent to. */
    GUARD_LISTED, /* Listed in --allow-origin, so the page may read the response. */
    GUARD_FOREIGN
};

/* `host_allowed` is true if guard_host_allowed accepts the Host, or the request has a valid token. Otherwise an Origin that
 * matches the Host proves nothing. */
enum guard_origin guard_origin(const struct guard *guard, const struct head *head, bool host_allowed);

#endif
