#include "api/http/guard.h"

#include "server/base/text.h"
#include "server/members/urls.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool all_digits(const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return false;
        }
    }
    return true;
}

/* Returns the host without the final dot of a fully qualified name (RFC 1034 §3.1); brackets stay. Returns an empty name if
 * the host or the port is malformed. */
static struct json_span read_host(struct url url) {
    if (url.port.size > 5 || !all_digits(url.port.data, url.port.size)) {
        return (struct json_span){url.host.data, 0};
    }
    bool dotted = url.host.size > 1 && url.host.data[url.host.size - 1] == '.';
    return (struct json_span){url.host.data, url.host.size - (dotted ? 1 : 0)};
}

static bool same(struct json_span left, struct json_span right) {
    return left.size == right.size && strncasecmp(left.data, right.data, left.size) == 0;
}

/* `url` may also be a bare host. */
static bool names(const char *url, struct json_span host) {
    struct json_span found = read_host(url_split_string(url));
    return found.size > 0 && same(found, host);
}

/* Copies the next URL of a list with commas, and advances `*cursor`. Returns false at the end. */
static bool copy_next_url(const char **cursor, char out_url[MEMBERS_URLS_SIZE]) {
    struct json_span url;
    return members_urls_next(cursor, &url) && snprintf(out_url, MEMBERS_URLS_SIZE, "%.*s", (int)url.size, url.data) >= 0;
}

static bool is_in_urls(const char *urls, struct json_span host) {
    char url[MEMBERS_URLS_SIZE];
    while (copy_next_url(&urls, url)) {
        if (names(url, host)) {
            return true;
        }
    }
    return false;
}

/* With `for_clients`, the client URLs in the members' profiles count too. */
static bool member_names(const struct node *node, struct json_span host, bool for_clients) {
    struct node_status status;
    node_status(node, &status);
    for (size_t i = 0; i < status.members.count; i++) {
        if (names(status.members.list[i].url, host) ||
            (for_clients && is_in_urls(status.members.list[i].profile.client_urls, host))) {
            return true;
        }
    }
    for (size_t i = 0; i < status.waiting_count; i++) {
        if (names(status.waiting[i].url, host)) {
            return true;
        }
    }
    return false;
}

/* Returns true for the names by which a browser, or a container, reaches the machine that it runs on. */
static bool is_own_machine(struct json_span name) {
    return same(name, json_span_of("localhost")) || same(name, json_span_of("host.docker.internal"));
}

/* Returns true if `name` is the host of a node, or is listed in --allow-host. */
static bool is_named(const struct guard *guard, struct json_span name) {
    if (is_own_machine(name) || names(guard->advertise_url, name) || names(guard->client_url, name)) {
        return true;
    }
    for (const char *const *at = guard->allow_hosts; at != NULL && *at != NULL; at++) {
        if (names(*at, name)) {
            return true;
        }
    }
    return member_names(guard->node, name, true);
}

bool guard_host_allowed(const struct guard *guard, const char *host, size_t size) {
    const struct url own = url_split_string(guard->advertise_url);
    if (own.scheme.data != NULL && text_equals(host, size, own.authority.data)) {
        return true; /* Peers and most clients use the node's own URL, which needs no parsing. */
    }
    struct json_span name = read_host(url_split_authority(host, size));
    return name.size > 0 && (host_is_address((struct url_part){name.data, name.size}) || is_named(guard, name));
}

bool guard_is_from_browser(const struct head *head, bool get_returns_data) {
    /* Node's fetch sends Sec-Fetch-Mode alone. A browser sends both headers or neither, and a page cannot change that. */
    bool is_program = head->fetch_mode.count > 0 && head->fetch_site.count == 0;
    return head->origin.count > 0 || (get_returns_data && head->accept_language.count > 0 && !is_program);
}

bool guard_host_is_for_members(const struct guard *guard, const char *host, size_t size) {
    struct json_span name = read_host(url_split_authority(host, size));
    return name.size > 0 && !guard->has_separate_ports && !names(guard->client_url, name) &&
           (names(guard->advertise_url, name) || member_names(guard->node, name, false));
}

/* Appends " HOST:*" as a source of a Content-Security-Policy, which has no syntax for an IPv6 address. */
static void add_source(const char *url, char *text, size_t size) {
    char source[MEMBERS_URLS_SIZE + 4];
    struct json_span host = read_host(url_split_string(url));
    size_t used = strlen(text);
    int added = snprintf(source, sizeof source, " %.*s:*", (int)host.size, host.data);
    if (host.size > 0 && host.data[0] != '[' && strstr(text, source) == NULL && used + (size_t)added < size) {
        memcpy(text + used, source, (size_t)added + 1);
    }
}

void guard_write_sources(const struct guard *guard, char *text, size_t size) {
    struct node_status status;
    node_status(guard->node, &status);
    text[0] = '\0';
    add_source(guard->client_url, text, size);
    for (const char *const *at = guard->allow_hosts; at != NULL && *at != NULL; at++) {
        add_source(*at, text, size);
    }
    for (size_t i = 0; i < status.members.count; i++) {
        char url[MEMBERS_URLS_SIZE];
        add_source(status.members.list[i].url, text, size);
        for (const char *urls = status.members.list[i].profile.client_urls; copy_next_url(&urls, url);) {
            add_source(url, text, size);
        }
    }
}

bool guard_knows_page(const struct guard *guard, const struct head *head) {
    if (head->origin.count != 1) {
        return false;
    }
    const struct url origin = url_split(head->origin.text, head->origin.size);
    const struct json_span host = read_host(origin);
    return origin.scheme.data != NULL && origin.rest.size == 0 && host.size > 0 && is_named(guard, host);
}

/* Returns true if `origin` is this server's scheme with the Host field. The scheme's default port is optional. */
static bool is_own(bool tls, const struct head_value *origin, const struct head_value *host) {
    const char *scheme = tls ? "https://" : "http://";
    const char *port = tls ? ":443" : ":80";
    size_t scheme_size = strlen(scheme);
    size_t port_size = strlen(port);
    if (host->count == 0 || origin->size < scheme_size || strncasecmp(origin->text, scheme, scheme_size) != 0) {
        return false;
    }
    struct json_span left = {origin->text + scheme_size, origin->size - scheme_size};
    struct json_span right = {host->text, host->size};
    struct json_span *both[] = {&left, &right};
    for (size_t i = 0; i < 2; i++) {
        if (both[i]->size > port_size && memcmp(both[i]->data + both[i]->size - port_size, port, port_size) == 0) {
            both[i]->size -= port_size;
        }
    }
    return same(left, right);
}

/* Returns true if `origin` is the URL as it stands, or as a browser sends it: without a final slash and a default port. */
static bool is_origin_of(const char *url, struct json_span origin) {
    if (strlen(url) < origin.size || strncasecmp(url, origin.data, origin.size) != 0) {
        return false;
    }
    const char *port = strncasecmp(url, "https:", 6) == 0 ? ":443" : strncasecmp(url, "http:", 5) == 0 ? ":80" : "";
    const char *rest = url + origin.size;
    rest += strncmp(rest, port, strlen(port)) == 0 ? strlen(port) : 0;
    return rest[0] == '\0' || strcmp(rest, "/") == 0;
}

enum guard_origin guard_origin(const struct guard *guard, const struct head *head, bool host_allowed) {
    const struct head_value *origin = &head->origin;
    if (origin->count == 0) {
        return head_is_embedded(head) ? GUARD_FOREIGN : GUARD_OWN;
    }
    if (origin->count > 1) {
        return GUARD_FOREIGN;
    }
    struct json_span name = {origin->text, origin->size};
    /* A proxy may terminate TLS, or change the Host field. The node's own page is then recognized by the client URL, or by
     * the browser's Sec-Fetch-Site. */
    if (host_allowed &&
        (is_own(guard->tls, origin, &head->host) || head_is_same_origin(head) || is_origin_of(guard->client_url, name))) {
        return GUARD_OWN;
    }
    for (const char *const *at = guard->allow_origins; at != NULL && *at != NULL; at++) {
        if (is_origin_of(*at, name)) {
            return GUARD_LISTED;
        }
    }
    return GUARD_FOREIGN;
}
