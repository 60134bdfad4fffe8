/* Builds and sends HTTP responses. All header fields of a response are added here. */
#ifndef RAFTD_API_ANSWER_H
#define RAFTD_API_ANSWER_H

#include "api/http/request.h"
#include "api/http/response_cache.h"

#include <sys/types.h>

#define ANSWER_JSON    "application/json"
#define ANSWER_NDJSON  "application/x-ndjson"
#define ANSWER_PROBLEM "application/problem+json"

/* The end of an error for a body that may be a batch without its type or its line ends. */
#define ANSWER_BATCH_HINT                                                                                                  \
    "; a batch for /v1/propose has one command on each line, and the Content-Type " ANSWER_NDJSON                          \
    ". curl -d drops the line ends of a file: use --data-binary"

enum { ANSWER_SOURCE_FAILED = -1 };
enum { ANSWER_ENVELOPE_BYTES = 96 }; /* Space for the JSON around a result. */

/* A body that is read in chunks while it is sent. */
struct answer_source {
    void *context;
    /* Reads up to `capacity` bytes at `offset`, and returns their number. Returns 0 if none are available yet; it is then
     * called again after http_resume. Returns ANSWER_SOURCE_FAILED on an error, which closes the connection. */
    ssize_t (*read)(void *context, uint64_t offset, char *bytes, size_t capacity);
    void (*close)(void *context); /* Called once, when the response is sent or the client has disconnected. */
};

/* A response. Only `status` is required. */
struct answer {
    unsigned status;
    const char *content_type;
    char *body; /* From malloc; answer_send takes ownership. */
    size_t size;
    const struct answer_source *source; /* Replaces `body`, and supplies `size` bytes. The struct is copied. */
    const char *disposition;            /* Content-Disposition. */
    const char *fixed_body;             /* Replaces `body` with bytes that outlive all responses. */
    const char *code;                   /* The name of a problem, to audit and to count; NULL: none. */
    const char *audit_detail;           /* The `detail` for the audit log, such as that of access_find_denial. */
    raft_index index;                   /* Raft-Index; 0: this node's applied index. */
    const char *consistency;            /* Raft-Consistency. */
    const char *grpc_message;           /* The error for a gRPC client, in the fields of a response without a body. */
    const char *location;
    const char *allow;
    const char *etag;
    const char *policy; /* A file's Content-Security-Policy. Caches may keep such a file, and revalidate it. */
    bool is_gzip;       /* The file's body is compressed. */
    bool is_immutable;  /* Caches need not revalidate the file. */
    bool retry;         /* Retry-After: 1. */
    bool is_refusal;    /* A service has refused deliberately, so the client counts as served. */
    bool preflight;     /* Adds the CORS fields that list what a page of a listed origin may do at this path. */
};

/* Returns the decimal digits of a number for a header field. They lie at the end of `buffer`. */
const char *answer_format_number(uint64_t number, char buffer[FIELD_NUMBER_SIZE]);

/* Reserves space for the response in the account. Returns false if there is none. answer_send then rejects a read with
 * 429; a caller that has changed the state must shorten its response. */
bool answer_reserve_space(struct request *request, size_t size);

/* Sends the response to a request, whether or not the request is waiting. */
void answer_send(struct request *request, const struct answer *answer);

/* Returns the Content-Type for Server-Sent Events. Python's requests takes text without a charset for Latin-1. But other
 * clients reject a type with parameters; they list the bare type in Accept, or send no Accept. */
const char *answer_choose_stream_type(const struct request *request);

/* Responds with the writer's contents as the body, and empties the writer. Below /v1, adds a newline to JSON. */
void answer_written(struct request *request, const struct answer *answer, struct json_writer *writer);

/* Returns true if the response for this error has a Retry-After field. */
bool answer_retry(enum problem_code code);

/* Responds with an error as problem+json, with the header fields that belong to its code. The body has an outcome if the
 * route changes something or, without a route, if the method is not GET, HEAD, OPTIONS or TRACE. */
void answer_problem(struct request *request, const struct problem *problem);

/* Like answer_problem, for a request that has had no effect. `format` is that of the detail, as in printf. */
void answer_reject(struct request *request, enum problem_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Counts a response as it leaves. */
void answer_count(const struct request *request, const struct answer *answer);

/* Like answer_problem, with one more member, which is a number. */
void answer_problem_with(struct request *request, const struct problem *problem, const char *member, uint64_t number);

/* Like answer_problem, for an error that the state at `index` has caused. `consistency` is NULL except after a query. */
void answer_problem_at(struct request *request, const struct problem *problem, raft_index index, const char *consistency);

/* Responds with a service's rejection, which is recorded or deliberate. */
void answer_refusal(struct request *request, const struct message_outcome *outcome);
/* Writes the body of that response. Omits the object "refusal" if the account has no space for it. */
void answer_refusal_body(struct request *request, struct message_outcome outcome, struct json_writer *writer);

/* Responds with the error for a body that stops being JSON at `offset`. */
void answer_bad_json(struct request *request, const char *body, size_t size, size_t offset);
/* Sets the problem of a text on which json_scan has failed at `offset`. `subject` names the text, and `hint` ends the
 * detail. */
void answer_explain_bad_json(const char *subject, struct json_span text, size_t offset, const char *hint,
                             struct problem *out_problem);
/* Sets the problem that answer_bad_json responds with. */
void answer_describe_bad_json(const char *body, size_t size, size_t offset, struct problem *out_problem);

/* Writes the body of a problem, with one more member unless `member` is NULL. `status` is that of the response, which is
 * usually problem_status of the problem's code. */
void answer_problem_body(const struct request *request, const struct problem *problem, unsigned status, const char *member,
                         uint64_t number, struct json_writer *writer);

#endif
