/* What can be asked: method, path, handler, and what is checked before the handler sees it. api/route_table.c has all. */
#ifndef RAFTD_API_ROUTE_H
#define RAFTD_API_ROUTE_H

#include "api/metrics/http_metrics.h"

#include "server/peers/message.h"
#include "server/access/tokens.h"

#include <stdbool.h>
#include <stddef.h>

struct request;

enum route_body {
    ROUTE_NO_BODY, /* One that comes all the same is read and dropped. */
    ROUTE_UNUSED,  /* There is nothing to say in one; what comes all the same is JSON, or refused. */
    ROUTE_COMMAND, /* Up to the command limit, or the NDJSON limit. */
    ROUTE_MESSAGE, /* Up to the command limit, whatever its type. */
    ROUTE_QUERY,
    ROUTE_WISH, /* A small object that says how; the query limit. */
    ROUTE_PEER,
    ROUTE_CHUNK /* A piece of a snapshot file, from a peer. */
};

/* The clients that may use a route while etcd's Auth is enabled. */
enum route_users {
    ROUTE_BY_ROLE,  /* Any user if the route has `allows_limited`, and otherwise only those with the role `root`. */
    ROUTE_ANY_USER, /* The state machine decides. */
    ROUTE_NO_LOGIN
};

struct route {
    const char *method; /* GET answers HEAD as well. */
    const char *path;   /* "/{file}": the page's files; "{id}" in it: a number, or a member's name. */
    void (*handle)(struct request *request);
    enum tokens_role role; /* Who may ask, where tokens are asked for. */
    unsigned parameters;   /* PARAMETER_ bits of the query parameters it knows. */
    enum route_body body;
    enum route_class class;
    enum route_users users;
    bool changing;          /* Its errors carry an outcome. */
    bool allows_limited;    /* A token that is limited to prefixes may use it; the handler checks the keys. */
    bool allows_operations; /* So may a token that is limited to operations; the handler checks the operation. */
    bool plain_token;       /* The Authorization field may hold the token alone. */
    bool ends_with_client;  /* Who closes its side has gone, and does not read on. */
    bool is_monitoring;     /* Its requests are not counted as those of clients, whatever its class. */
    bool reads_keys;        /* Its queries read a service's keys, without the author's handlers. */
    enum message_kind kind; /* Below /raft/v1/. */
};

/* The path of the routes for keys. It matches every path that starts with ROUTE_KEY_PREFIX, and ROUTE_KEY_ROOT. */
#define ROUTE_KEY_ROOT   "/v1/kv"
#define ROUTE_KEY_PREFIX ROUTE_KEY_ROOT "/"
#define ROUTE_KEY        ROUTE_KEY_PREFIX "{key}"

enum { ROUTE_ALLOW_SIZE = 32 };

/* The row of `table` for a decoded path. NULL: an unknown path, `out_allow` is then empty, or a method it does not take,
 * `out_allow` then lists those that it takes. */
const struct route *route_search(const struct route *table, size_t count, const char *method, const char *path, size_t size,
                                 char out_allow[ROUTE_ALLOW_SIZE]);

/* The number that stands in the path of a route that was found for it; 0 when the route has none. False: it is 0 or above
 * RAFT_NUMBER_MAX. */
bool route_read_id(const struct route *route, const char *path, size_t size, uint64_t *out_id);

/* Returns the member's name that stands in the path instead of a number, or an empty span. */
struct json_span route_find_name(const struct route *route, const char *path, size_t size);

/* Answers there, errors included, carry the Raft- fields. */
bool route_is_v1(const char *path, size_t size);

/* Returns true if the rest of the path is a key. */
bool route_has_key(const char *path, size_t size);

/* Whether the node runs and is ready. Everybody may know that. */
bool route_is_health(const char *path, size_t size);

/* Host is not looked at there, whatever is asked: probes of load balancers and peers name us as they like. */
bool route_takes_any_host(const char *path, size_t size);

/* The page's files and the description of this API, built into the binary. The table is made by api/assets.sh from what
 * lies in admin-ui/: a file added there is served without anything else being changed. */
struct asset {
    const char *path; /* "/style.css"; the page itself is there as "/" too. */
    const char *content_type;
    const char *etag; /* Of its bytes, in quotes. */
    const char *begin;
    const char *end;
};

extern const struct asset asset_table[];
extern const size_t asset_count;

/* NULL: there is none of that name. */
const struct asset *asset_find(const char *path, size_t size);

#endif
