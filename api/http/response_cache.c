#include "api/http/response_cache.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Writes the NUL-terminated names and values of all fields except Raft-Index. Returns their size, or 0 if they do not
 * fit. */
static size_t join_fields(const struct fields *fields, char out_text[RESPONSE_CACHE_TEXT_SIZE]) {
    size_t size = 0;
    for (size_t i = 0; i < fields->count; i++) {
        size_t name = strlen(fields->names[i]) + 1;
        size_t value = strlen(fields->values[i]) + 1;
        if (i == fields->index) {
            continue;
        }
        if (name + value > RESPONSE_CACHE_TEXT_SIZE - size) {
            return 0;
        }
        memcpy(out_text + size, fields->names[i], name);
        memcpy(out_text + size + name, fields->values[i], value);
        size += name + value;
    }
    return size;
}

static const char *raft_index_of(const struct fields *fields) {
    return fields->index < fields->count ? fields->values[fields->index] : "";
}

static bool set_index(struct response_cache *cache, const struct fields *fields) {
    const char *value = raft_index_of(fields);
    if (strcmp(cache->index, value) == 0) {
        return true;
    }
    if (cache->index[0] == '\0' || value[0] == '\0') {
        return false;
    }
    const char *name = fields->names[fields->index];
    bool set = MHD_del_response_header(cache->response, name, cache->index) == MHD_YES &&
               MHD_add_response_header(cache->response, name, value) == MHD_YES;
    strcpy(cache->index, value);
    return set;
}

struct MHD_Response *response_cache_reuse(struct response_cache *cache, const struct fields *fields, char *body,
                                          size_t size) {
    char text[RESPONSE_CACHE_TEXT_SIZE];
    if (cache->response == NULL || size != cache->size || join_fields(fields, text) != cache->text_size ||
        memcmp(text, cache->text, cache->text_size) != 0 || !set_index(cache, fields)) {
        return NULL;
    }
    memcpy(cache->body, body, size);
    free(body);
    return cache->response;
}

void response_cache_store(struct response_cache *cache, struct MHD_Response *response, const struct fields *fields,
                          char *body, size_t size) {
    response_cache_clear(cache);
    cache->text_size = size <= RESPONSE_CACHE_BODY_MAX ? join_fields(fields, cache->text) : 0;
    if (cache->text_size > 0) {
        cache->response = response;
        cache->body = body;
        cache->size = size;
        strcpy(cache->index, raft_index_of(fields));
    }
}

void response_cache_release(const struct response_cache *cache, struct MHD_Response *response) {
    if (response != cache->response) {
        MHD_destroy_response(response);
    }
}

void response_cache_clear(struct response_cache *cache) {
    if (cache->response != NULL) {
        MHD_destroy_response(cache->response);
        cache->response = NULL;
    }
}
