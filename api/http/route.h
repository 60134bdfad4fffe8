/* A route: its method, path and handler, and the checks that precede the handler. api/route_table.c lists all routes. */
#ifndef RAFTD_API_ROUTE_H
#define RAFTD_API_ROUTE_H

#include "api/metrics/http_metrics.h"

#include "server/peers/message.h"
#include "server/access/tokens.h"

#include <stdbool.h>
#include <stddef.h>

struct request;

enum route_body {
    ROUTE_NO_BODY, /* A body that is sent anyway is dropped. Below /v1, it is checked as for ROUTE_UNUSED. */
    ROUTE_UNUSED,  /* The body has no meaning. If one is sent anyway, it must be null, or an object with only notes. */
    ROUTE_COMMAND, /* Up to the command limit, or the NDJSON limit. */
    ROUTE_MESSAGE, /* Up to the command limit, whatever its type. */
    ROUTE_QUERY,
    ROUTE_WISH, /* A small object with the request's options; up to the query limit. */
    ROUTE_PEER,
    ROUTE_CHUNK /* A chunk of a snapshot file, from a peer. */
};

/* The clients that may use a route while etcd's Auth is enabled. */
enum route_users {
    ROUTE_BY_ROLE,  /* Any user if the route has `allows_limited`, and otherwise only those with the role `root`. */
    ROUTE_ANY_USER, /* The state machine decides. */
    ROUTE_NO_LOGIN
};

struct route {
    const char *method; /* A route for GET also serves HEAD. */
    const char *path;   /* "/{file}": the page's files; "{id}" in it: a number, or a member's name. */
    void (*handle)(struct request *request);
    enum tokens_role role; /* The role that a client needs if the node requires tokens. */
    unsigned parameters;   /* PARAMETER_ bits of the query parameters it knows. */
    enum route_body body;
    enum route_class class;
    enum route_users users;
    bool changing;          /* Its errors carry an outcome. */
    bool allows_limited;    /* A token that is limited to prefixes may use it; the handler checks the keys. */
    bool allows_operations; /* So may a token that is limited to operations; the handler checks the operation. */
    bool plain_token;       /* The Authorization field may hold the token alone. */
    bool ends_with_client;  /* A client that closes its side counts as disconnected, and not as still reading. */
    bool is_monitoring;     /* Its requests are not counted as those of clients, whatever its class. */
    bool reads_keys;        /* Its queries read a service's keys, without the author's handlers. */
    enum message_kind kind; /* Below /raft/v1/. */
};

/* The path of the routes for keys. It matches every path that starts with ROUTE_KEY_PREFIX, and ROUTE_KEY_ROOT. */
#define ROUTE_KEY_ROOT   "/v1/kv"
#define ROUTE_KEY_PREFIX ROUTE_KEY_ROOT "/"
#define ROUTE_KEY        ROUTE_KEY_PREFIX "{key}"
/* The path of the route for one token. It matches only a valid ID, so that a secret in its place reaches no log. */
#define ROUTE_TOKEN_PREFIX "/v1/tokens/"
#define ROUTE_TOKEN        ROUTE_TOKEN_PREFIX "{token_id}"

enum { ROUTE_ALLOW_SIZE = 32 };

/* Returns the row of `table` for a method and a decoded path, or NULL. In that case `out_allow` lists the methods that the
 * path accepts, and is empty for an unknown path. */
const struct route *route_search(const struct route *table, size_t count, const char *method, const char *path, size_t size,
                                 char out_allow[ROUTE_ALLOW_SIZE]);

/* Reads the number in a path that matches `route`, or sets 0 if the route has none. Returns false if the number in the path
 * is 0 or above RAFT_NUMBER_MAX. */
bool route_read_id(const struct route *route, const char *path, size_t size, uint64_t *out_id);

/* Returns the member's name that stands in the path instead of a number, or an empty span. */
struct json_span route_find_name(const struct route *route, const char *path, size_t size);

/* Returns true for a path below /v1. Its responses, including errors, carry the Raft- fields. */
bool route_is_v1(const char *path, size_t size);

/* Returns true if the rest of the path is a key. */
bool route_has_key(const char *path, size_t size);

/* Returns true if the rest of the path should be a token's ID. */
bool route_is_below_tokens(const char *path, size_t size);

/* Returns true for the paths that report whether the node runs and is ready. That information is public. */
bool route_is_health(const char *path, size_t size);

/* Returns true if Host is not checked for this path, with any method. Peers and the probes of load balancers may use any
 * name for this node. */
bool route_takes_any_host(const char *path, size_t size);

/* The bytes of an asset in one content coding. */
struct asset_body {
    const char *etag; /* A hash of these bytes; includes the quotes. */
    const char *bytes;
    size_t size;
};

/* The page's files and the description of this API, built into the binary. The table is made by api/assets.sh from what
 * lies in admin-ui/: a file added there is served without anything else being changed. */
struct asset {
    const char *path; /* "/style.css"; the page itself is there as "/" too. */
    const char *content_type;
    bool is_immutable; /* The path has a hash of the contents: "/page-HASH/style.css". */
    struct asset_body plain;
    struct asset_body gzip;
};

extern const struct asset asset_table[];
extern const size_t asset_count;

/* Returns the asset with that path, or NULL. */
const struct asset *asset_find(const char *path, size_t size);

#endif
