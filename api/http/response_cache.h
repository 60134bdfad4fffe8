/* Caches a connection's last short response to a write or a peer. The next one often has the same body length and, except
 * for Raft-Index and ETag, the same header fields. Reuse saves the three allocations that libmicrohttpd makes for each
 * field. It overwrites the body, which the library's interface does not provide for: see README.md. */
#ifndef RAFTD_API_RESPONSE_CACHE_H
#define RAFTD_API_RESPONSE_CACHE_H

#include <microhttpd.h>
#include <stdbool.h>
#include <stddef.h>

enum { FIELDS_MAX = 20, FIELD_NUMBER_SIZE = 21, FIELD_NUMBERS_MAX = 4 };

/* The fields whose values may differ from those of the cached response. */
enum varying_field { VARYING_INDEX, VARYING_ETAG, VARYING_FIELDS };

/* The header fields of one response. Names are string literals. Values are borrowed, except for those in `numbers`. */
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
    struct cached_response *entry; /* Owned; NULL: there is none. */
};

/* Copies `body` into the cached response, frees `body`, and returns that response. If the fields or the length differ,
 * drops the cached response, leaves `body` to the caller and returns NULL. The previous response must have been sent
 * completely. */
struct MHD_Response *response_cache_reuse(struct response_cache *cache, const struct fields *fields, char *body,
                                          size_t size);
/* Stores `response` after response_cache_reuse has failed, and takes over its creator's reference, unless it is too large.
 * `body` must be the buffer that `response` sends from: reuse overwrites it. */
void response_cache_store(struct response_cache *cache, struct MHD_Response *response, const struct fields *fields,
                          char *body, size_t size);
/* Drops the creator's reference to `response`, unless the cache has taken it over. */
void response_cache_release(const struct response_cache *cache, struct MHD_Response *response);
void response_cache_clear(struct response_cache *cache);

#endif
