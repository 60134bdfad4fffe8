#include "api/http/response_cache.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { BODY_MAX = 1024, TEXT_MAX = 480, VARYING_VALUE_SIZE = FIELD_NUMBER_SIZE + 2 /* With quotes. */ };

struct cached_response {
    struct MHD_Response *response; /* One reference is owned. */
    char *body;                    /* Owned by libmicrohttpd, which reads it only while sending. */
    size_t size;
    size_t count;
    struct {
        const char *name;
        char *value; /* Lies after this array, in the same allocation. */
    } fields[];
};

static bool may_vary(const struct fields *fields, size_t i) {
    return i == fields->varying[VARYING_INDEX] || i == fields->varying[VARYING_ETAG];
}

/* Moves each changed field to the end. Returns false if the response cannot get these fields. It is then unusable. */
static bool update_fields(struct cached_response *entry, const struct fields *fields) {
    for (size_t i = 0; i < fields->count; i++) {
        const char *name = fields->names[i];
        const char *value = fields->values[i];
        char *cached = entry->fields[i].value;
        const bool differs = strcmp(cached, value) != 0;
        if (name != entry->fields[i].name || (differs && (!may_vary(fields, i) || strlen(value) >= VARYING_VALUE_SIZE))) {
            return false;
        }
        if (differs && (MHD_del_response_header(entry->response, name, cached) != MHD_YES ||
                        MHD_add_response_header(entry->response, name, strcpy(cached, value)) != MHD_YES)) {
            return false;
        }
    }
    return true;
}

void response_cache_clear(struct response_cache *cache) {
    if (cache->entry != NULL) {
        MHD_destroy_response(cache->entry->response);
        free(cache->entry);
        cache->entry = NULL;
    }
}

struct MHD_Response *response_cache_reuse(struct response_cache *cache, const struct fields *fields, char *body,
                                          size_t size) {
    struct cached_response *entry = cache->entry;
    if (entry == NULL || size != entry->size || fields->count != entry->count || !update_fields(entry, fields)) {
        response_cache_clear(cache);
        return NULL;
    }
    memcpy(entry->body, body, size);
    free(body);
    return entry->response;
}

void response_cache_store(struct response_cache *cache, struct MHD_Response *response, const struct fields *fields,
                          char *body, size_t size) {
    if (size > BODY_MAX) {
        return;
    }
    size_t offsets[FIELDS_MAX];
    size_t text_size = 0;
    for (size_t i = 0; i < fields->count; i++) {
        offsets[i] = text_size;
        text_size += strlen(fields->values[i]) + (may_vary(fields, i) ? VARYING_VALUE_SIZE : 1);
    }
    if (text_size > TEXT_MAX) {
        return;
    }
    struct cached_response *entry = memory_alloc(sizeof *entry + fields->count * sizeof entry->fields[0] + text_size);
    *entry = (struct cached_response){.response = response, .body = body, .size = size, .count = fields->count};
    for (size_t i = 0; i < fields->count; i++) {
        entry->fields[i].name = fields->names[i];
        entry->fields[i].value = strcpy((char *)&entry->fields[fields->count] + offsets[i], fields->values[i]);
    }
    cache->entry = entry;
}

void response_cache_release(const struct response_cache *cache, struct MHD_Response *response) {
    if (cache->entry == NULL || cache->entry->response != response) {
        MHD_destroy_response(response);
    }
}
