#include "api/http/response_cache.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* All but Raft-Index, each with its end; 0: too long to be kept. */
static size_t join(const struct fields *fields, char out_text[KEPT_ANSWER_TEXT_SIZE]) {
    size_t size = 0;
    for (size_t i = 0; i < fields->count; i++) {
        size_t name = strlen(fields->names[i]) + 1;
        size_t value = strlen(fields->values[i]) + 1;
        if (i == fields->index) {
            continue;
        }
        if (name + value > KEPT_ANSWER_TEXT_SIZE - size) {
            return 0;
        }
        memcpy(out_text + size, fields->names[i], name);
        memcpy(out_text + size + name, fields->values[i], value);
        size += name + value;
    }
    return size;
}

static const char *index_of(const struct fields *fields) {
    return fields->index < fields->count ? fields->values[fields->index] : "";
}

static bool set_index(struct kept_answer *kept, const struct fields *fields) {
    const char *value = index_of(fields);
    if (strcmp(kept->index, value) == 0) {
        return true;
    }
    if (kept->index[0] == '\0' || value[0] == '\0') {
        return false;
    }
    const char *name = fields->names[fields->index];
    bool set = MHD_del_response_header(kept->response, name, kept->index) == MHD_YES &&
               MHD_add_response_header(kept->response, name, value) == MHD_YES;
    strcpy(kept->index, value);
    return set;
}

struct MHD_Response *kept_answer_use(struct kept_answer *kept, const struct fields *fields, char *body, size_t size) {
    char text[KEPT_ANSWER_TEXT_SIZE];
    if (kept->response == NULL || size != kept->size || join(fields, text) != kept->text_size ||
        memcmp(text, kept->text, kept->text_size) != 0 || !set_index(kept, fields)) {
        return NULL;
    }
    memcpy(kept->body, body, size);
    free(body);
    return kept->response;
}

void kept_answer_keep(struct kept_answer *kept, struct MHD_Response *response, const struct fields *fields, char *body,
                      size_t size) {
    kept_answer_clear(kept);
    kept->text_size = size <= KEPT_ANSWER_SIZE_MAX ? join(fields, kept->text) : 0;
    if (kept->text_size > 0) {
        kept->response = response;
        kept->body = body;
        kept->size = size;
        strcpy(kept->index, index_of(fields));
    }
}

void kept_answer_release(const struct kept_answer *kept, struct MHD_Response *response) {
    if (response != kept->response) {
        MHD_destroy_response(response);
    }
}

void kept_answer_clear(struct kept_answer *kept) {
    if (kept->response != NULL) {
        MHD_destroy_response(kept->response);
        kept->response = NULL;
    }
}
