#include "api/http/response_cache.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Writes the NUL-terminated names and values of all fields except the varying ones. Returns their size, or 0 if some
 * field does not fit. */
static size_t join_fields(const struct fields *fields, char out_text[RESPONSE_CACHE_TEXT_SIZE]) {
    size_t size = 0;
    for (size_t i = 0; i < fields->count; i++) {
        size_t name = strlen(fields->names[i]) + 1;
        size_t value = strlen(fields->values[i]) + 1;
        if (i == fields->varying[VARYING_INDEX] || i == fields->varying[VARYING_ETAG]) {
            if (value > VARYING_VALUE_SIZE) {
                return 0;
            }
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

static const char *varying_value(const struct fields *fields, size_t field) {
    return fields->varying[field] < fields->count ? fields->values[fields->varying[field]] : "";
}

static bool set_varying(struct response_cache *cache, const struct fields *fields, size_t field) {
    const char *value = varying_value(fields, field);
    char *cached = cache->varying[field];
    if (strcmp(cached, value) == 0) {
        return true;
    }
    if (cached[0] == '\0' || value[0] == '\0') {
        return false;
    }
    const char *name = fields->names[fields->varying[field]];
    bool set = MHD_del_response_header(cache->response, name, cached) == MHD_YES &&
               MHD_add_response_header(cache->response, name, value) == MHD_YES;
    strcpy(cached, value);
    return set;
}

struct MHD_Response *response_cache_reuse(struct response_cache *cache, const struct fields *fields, char *body,
                                          size_t size) {
    char text[RESPONSE_CACHE_TEXT_SIZE];
    if (cache->response == NULL || size != cache->size || join_fields(fields, text) != cache->text_size ||
        memcmp(text, cache->text, cache->text_size) != 0 || !set_varying(cache, fields, VARYING_INDEX) ||
        !set_varying(cache, fields, VARYING_ETAG)) {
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
        for (size_t field = 0; field < VARYING_FIELDS; field++) {
            strcpy(cache->varying[field], varying_value(fields, field));
        }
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
