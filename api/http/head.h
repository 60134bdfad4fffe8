/* The header fields of a request that this server uses, collected in one pass. */
#ifndef RAFTD_API_HEAD_H
#define RAFTD_API_HEAD_H

#include <microhttpd.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A field's value, borrowed from the HTTP library until the response is sent. `text` is NULL if the field is absent. */
struct head_value {
    const char *text;
    size_t size;
    unsigned count; /* The number of occurrences; `text` is the value of the first. */
};

struct head {
    struct head_value host;
    struct head_value origin;
    struct head_value content_type;
    struct head_value content_encoding;
    struct head_value content_length;
    struct head_value transfer_encoding;
    struct head_value accept;
    struct head_value accept_encoding;
    struct head_value if_match;
    struct head_value if_none_match;
    struct head_value idempotency_key;
    struct head_value retry_age; /* Raft-Retry-Age; see retry_age.h. */
    struct head_value expect;
    struct head_value
        authorization;       /* The field with the token: Raft-Token if the request has it, or else Authorization. */
    struct head_value token; /* Raft-Token, for clients behind a proxy that takes Authorization for itself. */
    /* Sec-Fetch-Site: the origin of the page that caused the request, relative to this one. */
    struct head_value fetch_site;
    struct head_value fetch_dest;
    struct head_value fetch_mode;
    struct head_value accept_language;  /* All browsers send it, and no page can leave it out; other nodes do not. */
    struct head_value preflight_method; /* Access-Control-Request-Method. */
    struct head_value cluster;          /* Raft-Cluster: the request is meant for this cluster and no other. */
    struct head_value probe;            /* Raft-Probe; see request_is_probe. */
    uint64_t body_bytes;                /* Content-Length, 0 without one. */
    const char *malformation;           /* Why an HTTP/2 request is malformed; NULL: it is not. */
    bool has_browser_password;          /* A browser sends Basic credentials, which are meant for a proxy. */
    bool has_write_fields;              /* HTTP/1: write_fields_check must examine more than the first Content-Type. */
    bool chunked;
    bool odd_value; /* A value has a CR, or does not end where its line does. */
    bool odd_name;  /* A field's name has a byte that names cannot have, such as a space before the colon. */
};

/* Stores a field if the server uses it. Returns where it is stored, or NULL for other fields and for repetitions. */
struct head_value *head_add_field(struct head *head, const char *name, size_t name_size, const char *value,
                                  size_t value_size);
/* Derives the other members, once all fields are added. */
void head_complete(struct head *head);

/* Return true if the value is the text, or starts with the prefix, in any case. */
bool head_equals(const struct head_value *value, const char *text);
bool head_has_prefix(const struct head_value *value, const char *prefix);
/* Removes the text up to the first `separator` from `list`, and returns it without the white space around it. */
struct head_value head_take_item(struct head_value *list, char separator);

/* Returns the reason why two servers could parse the request differently, which allows request smuggling, or NULL. The end
 * of the body may be ambiguous: two lengths, a length and an encoding, an encoding that is not chunked, or a name that
 * others might mistake for one of these. So may the intended server (two hosts), or a field's value (a NUL in it). */
const char *head_ambiguity(const struct head *head);

/* True when the media type, parameters such as charset aside, is application/x-ndjson. */
bool head_is_ndjson(const struct head *head);

/* Returns true if the media type is application/json. */
bool head_is_json(const struct head *head);

/* Returns true if Accept ranks application/json above text/plain. */
bool head_prefers_json(const struct head *head);

/* Returns true if Accept-Encoding allows gzip, and does not rank identity above it. */
bool head_prefers_gzip(const struct head *head);

/* Returns true if the media type is application/grpc, with or without a suffix such as "+proto". */
bool head_is_grpc(const struct head *head);

/* Returns true if the browser reports that a page of another site has caused the request without its user, for an image, a
 * script or a frame. Such requests have no Origin. A click on a link does not count, because it loads a whole document. */
bool head_is_embedded(const struct head *head);

/* Returns true if the browser reports that the requesting page has the same origin as the server that it addresses. */
bool head_is_same_origin(const struct head *head);

/* True when If-None-Match lists `etag` (quoted text), weakly or not, or is an asterisk. Ignores a suffix such as "-gzip",
 * which a proxy appends when it compresses. */
bool head_has_etag(const struct head *head, const char *etag);

#endif
