/* The parts that the commands for keys share: requests to /v1/kv with the retries of the client library, and output. */
#ifndef RAFTCTL_KEYS_REQUEST_H
#define RAFTCTL_KEYS_REQUEST_H

#include "api/client/call.h"
#include "api/raftctl/ctl.h"
#include "api/raftctl/keys/entry.h"
#include "server/machine/btree/pair.h"

/* -- Printing keys and values -- */

/* Prints keys and values on standard output. */

enum { OUTPUT_NAME_SIZE = 256 };

/* Formats a key for a message: escaped as by output_print_key, and shortened if it is long. Returns `out_name`. */
const char *output_format_name(struct json_span key, char out_name[OUTPUT_NAME_SIZE]);

/* Returns the bytes as a text, which the caller frees. Control characters and bytes that are not UTF-8 become \xNN. */
char *output_format_text(struct json_span bytes);
/* Decodes a JSON string, and returns it like output_format_text. Returns NULL if `string` is missing, or of another type.
 */
char *output_format_string(struct json_span string);
/* Prints a key as one line, escaped in the same way. */
void output_print_key(struct json_span key);
/* Prints the bytes of the value, and a line end. */
void output_print_value(const struct entry *entry);
/* Prints the entry as a line of JSON. `event` may be NULL. */
void output_print_json(const char *event, const struct entry *entry);

static inline const char *output_choose_plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

/* -- Requests -- */

/* Enough for a key that is percent-encoded, and the parameters. */
enum { REQUEST_PATH_SIZE = 3 * PAIR_KEY_SIZE_MAX + 512 };

/* A list or a stream leaves a node that is silent for this long. A node sends a comment on an idle stream every 10 s. */
constexpr uint32_t REQUEST_SILENCE_MS = 12000;

#define REQUEST_PLAIN_BYTES "Content-Type: application/octet-stream"
#define REQUEST_UNTYPED     "Content-Type:" /* libcurl omits a header without a value. */

struct request_path {
    char text[REQUEST_PATH_SIZE];
};

/* Returns false after printing the cause if a key or prefix is too long, or if a key is empty. */
bool request_check_key(const char *key, bool is_prefix);
/* Starts the path of a key or prefix. Returns the result of request_check_key. */
bool request_path_begin(struct request_path *path, const char *key, bool is_prefix);
/* Appends a parameter, which needs no encoding. */
__attribute__((format(printf, 2, 3))) void request_path_add(struct request_path *path, const char *format, ...);
/* Appends --consistency and --min-index. */
void request_path_add_consistency(struct request_path *path, const struct options *options);

/* Sends the request. The caller has set method, path, kind, body and headers. */
const struct raftclient_answer *request_send(const struct ctl *ctl, struct call *call);
/* Reads the key at `path`. `header` may be NULL. If the response is done, sets the value and `modified` of the entry, which
 * borrows from the client. */
const struct raftclient_answer *request_read_key(const struct ctl *ctl, const struct request_path *path, const char *header,
                                                 struct entry *out_entry);
/* Like ctl_judge, but in the terms of the command line. */
int request_judge(const struct ctl *ctl, const struct raftclient_answer *response);

/* -- Streams -- */

/* The parsed events of a stream of /v1/kv. */

enum event_kind { EVENT_RESET, EVENT_PUT, EVENT_DELETE, EVENT_SYNCED };

/* Receives an event. A put has key and value, a deletion only the key. Returns false to end the stream. */
typedef bool (*events_callback)(void *context, enum event_kind kind, const struct entry *entry);

/* Follows the stream at `path`, on another node if one fails. Returns the client's response, which is done if the callback
 * has ended the stream. */
const struct raftclient_answer *events_follow(const struct ctl *ctl, const char *path, events_callback callback,
                                              void *context);

#endif
