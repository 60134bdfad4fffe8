/* Caches the last response of a connection for reuse. Most responses to commands and to peers have the same body length
 * and, except for Raft-Index and ETag, the same header fields. Reuse saves the three allocations that libmicrohttpd makes
 * for each field. */
#ifndef RAFTD_API_RESPONSE_CACHE_H
#define RAFTD_API_RESPONSE_CACHE_H

#include <microhttpd.h>
#include <stddef.h>

enum {
    FIELDS_MAX = 20,
    FIELD_NUMBER_SIZE = 21,
    FIELD_NUMBERS_MAX = 4,
    RESPONSE_CACHE_BODY_MAX = 1024, /* Maximum size of a cached body. */
    RESPONSE_CACHE_TEXT_SIZE = 480  /* Maximum size of the cached fields. */
};

/* The fields whose values may differ from those of the cached response. */
enum varying_field { VARYING_INDEX, VARYING_ETAG, VARYING_FIELDS };
enum { VARYING_VALUE_SIZE = FIELD_NUMBER_SIZE + 2 /* A number in quotes. */ };

/* The header fields of one response. Names and values are borrowed, except for the values in `numbers`. */
struct fields {
    size_t count;
    size_t varying[VARYING_FIELDS]; /* Their positions; FIELDS_MAX: absent. */
    const char *names[FIELDS_MAX];
    const char *values[FIELDS_MAX];
    size_t number_count;
    char numbers[FIELD_NUMBERS_MAX][FIELD_NUMBER_SIZE];
};

/* Must be zero-initialized. */
struct response_cache {
    struct MHD_Response *response; /* One reference is owned; NULL: there is none. */
    char *body;                    /* Owned by libmicrohttpd, which reads it only while sending. */
    size_t size;
    char varying[VARYING_FIELDS][VARYING_VALUE_SIZE]; /* Their values; empty: absent. */
    size_t text_size;                                 /* Size of `text`: the names and values of the other fields. */
    char text[RESPONSE_CACHE_TEXT_SIZE];
};

/* Copies `body` into the cached response, frees `body`, and returns that response. Returns NULL and leaves `body` to the
 * caller if the fields or the length differ. The previous response must have been sent completely. */
struct MHD_Response *response_cache_reuse(struct response_cache *cache, const struct fields *fields, char *body,
                                          size_t size);
/* Clears the cache. Then stores `response` and takes over its creator's reference, unless it is too large. `body` must be
 * the buffer that `response` sends from: reuse overwrites it. */
void response_cache_store(struct response_cache *cache, struct MHD_Response *response, const struct fields *fields,
                          char *body, size_t size);
/* Drops the creator's reference to `response`, unless the cache has taken it over. */
void response_cache_release(const struct response_cache *cache, struct MHD_Response *response);
void response_cache_clear(struct response_cache *cache);

#endif
