/* Requests to /v1/kv, with the retries of the client library. */
#ifndef RAFTCTL_KEYS_REQUEST_H
#define RAFTCTL_KEYS_REQUEST_H

#include "api/raftctl/ctl.h"

#include "api/client/call.h"

#include "server/machine/btree/pair.h"

/* Enough for a key and the base64 of a second one, both percent-encoded. */
enum { REQUEST_PATH_SIZE = 7 * PAIR_KEY_SIZE_MAX + 512 };

#define REQUEST_PLAIN_BYTES "Content-Type: application/octet-stream"

struct request_path {
    char text[REQUEST_PATH_SIZE];
    size_t size;
    bool has_parameters;
};

/* Starts the path of a key or prefix. Returns false after printing the cause if it is too long, or an empty key. */
bool request_path_begin(struct request_path *path, const char *key, bool is_prefix);
/* Appends a parameter, which needs no encoding. */
__attribute__((format(printf, 2, 3))) void request_path_add(struct request_path *path, const char *format, ...);
/* Appends --consistency and --min-index. */
void request_path_add_consistency(struct request_path *path, const struct options *options);
/* Appends the key after which a list continues. It has at most PAIR_KEY_SIZE_MAX bytes. */
void request_path_add_after(struct request_path *path, struct json_span key);

/* Sends the request. The caller has set method, path, kind, body and headers. */
const struct raftclient_answer *request_send(const struct ctl *ctl, struct call *call);
/* Like ctl_judge, but in the terms of the command line. */
int request_judge(const struct ctl *ctl, const struct raftclient_answer *response);

#endif
