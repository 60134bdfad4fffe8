/* Locates the running node that `raftd health`, `doctor` and `probe` query, and sends it a GET request. */
#ifndef RAFTD_LOCAL_NODE_H
#define RAFTD_LOCAL_NODE_H

#include "server/options/options.h"

#include <stdbool.h>
#include <stddef.h>

enum { LOCAL_NODE_URL_SIZE = 512, LOCAL_NODE_PIN_SIZE = 64, LOCAL_NODE_ERROR_SIZE = 512 };

/* The files of --tls-cert, --tls-key and --tls-ca of a subcommand. Each is borrowed; NULL: not given. */
struct local_node_credentials {
    const char *cert;
    const char *key;
    const char *ca;
};

struct local_node {
    char base[LOCAL_NODE_URL_SIZE];       /* http://host:port */
    char probe_base[LOCAL_NODE_URL_SIZE]; /* The same for the probes: they may have a port that needs no certificate. */
    bool own;                             /* No URL was given, so the certificate need not match the host name. */
    const char *tls_cert;                 /* RAFTD_TLS_CERT; NULL: none. Borrowed. */
    const char *tls_ca;                   /* The CA file that verifies the node; NULL: the system's. Borrowed. */
    struct local_node_credentials credentials;
};

/* Records the node's URL in its data directory, which the node must have locked. */
void local_node_record_url(const struct options *options);
/* Records the URLs of a node with separate ports. `metrics` may be NULL. */
void local_node_record_listeners(const char *data_dir, const struct listener *client, const struct listener *metrics);

/* Records that a long start makes progress. The record expires after 30 s, or when the node records its URL. */
void local_node_record_progress(const char *data_dir);
/* Returns true while that record is valid and a process holds the lock. `data_dir` may be NULL. */
bool local_node_is_starting(const char *data_dir);

/* Locates the node at `url`. If `url` is NULL, uses the URL recorded in RAFTD_DATA_DIR, or else RAFTD_LISTEN, with https if
 * RAFTD_TLS_CERT is set. Returns false with a message; for an invalid `url`, it begins with the subcommand's `name`. */
bool local_node_read(const char *name, const char *url, const char *const *environment, struct local_node *out_local,
                     struct options_message *out_message);

/* Makes requests present the certificate and trust the authority. Returns false with a message if only one of certificate
 * and key is given. */
bool local_node_set_credentials(const char *name, const struct local_node_credentials *credentials,
                                struct local_node *local, struct options_message *out_message);

enum local_node_failure {
    LOCAL_NODE_FAILED,      /* None of the following. */
    LOCAL_NODE_UNRESOLVED,  /* The host name has no address. */
    LOCAL_NODE_UNREACHABLE, /* No connection, or no response in time. */
    LOCAL_NODE_UNTRUSTED    /* The node's certificate is rejected. */
};

/* A response, with its body truncated to `capacity`. */
struct local_node_response {
    long status; /* 0: no response; `error` has the reason. */
    char *body;  /* The caller's buffer of `capacity` bytes; NUL-terminated. */
    size_t capacity;
    size_t size;
    bool truncated;
    enum local_node_failure failure; /* The kind of `error`. */
    char error[LOCAL_NODE_ERROR_SIZE];
};

/* Sends a GET request to the full `url`, and waits up to `timeout_ms` for the response. If `token` is NULL and
 * `local->own` is set, does not verify the node's certificate. */
void local_node_get(const struct local_node *local, const char *url, const char *token, unsigned timeout_ms,
                    struct local_node_response *inout_response);

#endif
