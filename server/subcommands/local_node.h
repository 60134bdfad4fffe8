/* A running node that a subcommand asks (`raftd health`, `raftd doctor`): where it is, and one GET. */
#ifndef RAFTD_LOCAL_NODE_H
#define RAFTD_LOCAL_NODE_H

#include "server/options/options.h"

#include <stdbool.h>
#include <stddef.h>

enum { LOCAL_NODE_URL_SIZE = 512, LOCAL_NODE_PIN_SIZE = 64, LOCAL_NODE_ERROR_SIZE = 512 };

struct local_node {
    char base[LOCAL_NODE_URL_SIZE]; /* http://host:port */
    bool own;                       /* No URL was given: its certificate need not name where it is asked. */
    const char *tls_cert;           /* RAFTD_TLS_CERT; NULL: none. Borrowed. */
    const char *tls_ca;             /* What vouches for its certificate; NULL: what the system trusts. Borrowed. */
};

/* Leaves word in the node's data directory, which it has locked, of where it listens. */
void local_node_leave_word(const struct options *options);

/* `url` NULL: the node of this machine. It is where the node of RAFTD_DATA_DIR has left word, or else where RAFTD_LISTEN
 * says, by https when there is RAFTD_TLS_CERT. False with a sentence that begins with the subcommand's `name`. */
bool local_node_read(const char *name, const char *url, const char *const *environment, struct local_node *out_local,
                     struct options_message *out_message);

/* What came back, cut to what `capacity` holds. */
struct local_node_answer {
    long status; /* 0: no answer, and a few words in `error`. */
    char *body;  /* The caller's, of `capacity` bytes; NUL-terminated. */
    size_t capacity;
    size_t size;
    bool cut;
    char error[LOCAL_NODE_ERROR_SIZE];
};

/* Asks for `url`, whole, and waits for the answer or so long. `token`: NULL for none, and then the node's own certificate
 * need not be vouched for either. */
void local_node_get(const struct local_node *local, const char *url, const char *token, unsigned timeout_ms,
                    struct local_node_answer *inout_answer);

#endif
