#include "api/http/header_list.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool is_valid_name(const char *name, size_t size) {
    for (size_t i = 0; i < size; i++) {
        unsigned char byte = (unsigned char)name[i];
        if (byte <= ' ' || byte >= 0x7F || (byte >= 'A' && byte <= 'Z') || (byte == ':' && i > 0)) {
            return false;
        }
    }
    return size > 0;
}

static bool is_valid_value(const char *value, size_t size) {
    return memchr(value, '\0', size) == NULL && memchr(value, '\r', size) == NULL && memchr(value, '\n', size) == NULL;
}

static void append_text(struct header_list *list, const char *text, size_t size) {
    list->text = memory_grow(list->text, &list->capacity, list->size + size + 1, 1);
    memcpy(list->text + list->size, text, size);
    list->text[list->size + size] = '\0';
    list->size += size + 1;
}

void header_list_add(struct header_list *list, const char *name, size_t name_size, const char *value, size_t value_size) {
    if (!is_valid_name(name, name_size) || !is_valid_value(value, value_size)) {
        list->malformed = true;
        return;
    }
    while (value_size > 0 && (value[value_size - 1] == ' ' || value[value_size - 1] == '\t')) {
        value_size--;
    }
    append_text(list, name, name_size);
    append_text(list, value, value_size);
}

void header_list_reset(struct header_list *list) {
    if (list->capacity > HEADER_LIST_SMALL_BYTES) {
        free(list->text);
        *list = (struct header_list){0};
    }
    list->size = 0;
    list->malformed = false;
}

const char *header_list_next_text(const struct header_list *list, size_t *offset) {
    const char *text = list->text + *offset;
    *offset += strlen(text) + 1;
    return text;
}

struct head_value header_list_find(const struct header_list *list, const char *name) {
    struct head_value found = {0};
    for (size_t offset = 0; offset < list->size;) {
        const char *field_name = header_list_next_text(list, &offset);
        const char *value = header_list_next_text(list, &offset);
        if (strcasecmp(field_name, name) == 0 && found.count++ == 0) {
            found.text = value;
            found.size = strlen(value);
        }
    }
    return found;
}

void header_list_read_head(const struct header_list *list, struct head *out_head) {
    *out_head = (struct head){0};
    for (size_t offset = 0; offset < list->size;) {
        const char *name = header_list_next_text(list, &offset);
        const char *value = header_list_next_text(list, &offset);
        head_add_field(out_head, name, strlen(name), value, strlen(value));
    }
    struct head_value authority = header_list_find(list, ":authority");
    if (authority.count > 0) {
        const struct head_value *host = &out_head->host;
        bool conflicts = host->count > 1 || (host->count == 1 && strcasecmp(host->text, authority.text) != 0);
        out_head->host = authority;
        out_head->host.count += conflicts ? 1 : 0; /* head_ambiguity rejects two hosts. */
    }
    head_complete(out_head);
}
