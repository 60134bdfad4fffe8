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

void header_list_add(struct header_list *list, const char *name, size_t name_size, const char *value, size_t value_size) {
    size_t size = list->size + name_size + value_size + 2;
    if (size > list->capacity) {
        list->text = memory_grow(list->text, &list->capacity, size, 1);
    }
    bool has_nul = stpcpy(stpcpy(list->text + list->size, name) + 1, value) + 1 != list->text + size;
    list->malformed |= has_nul;
    list->size = has_nul ? list->size : size;
}

void header_list_validate(struct header_list *list) {
    size_t kept = 0;
    for (size_t offset = 0; offset < list->size;) {
        const char *name = header_list_next_text(list, &offset);
        const char *value = header_list_next_text(list, &offset);
        const char *end = list->text + offset - 1;
        if (!is_valid_name(name, (size_t)(value - name) - 1) || strpbrk(value, "\r\n") != NULL) {
            list->malformed = true;
            continue;
        }
        while (end > value && (end[-1] == ' ' || end[-1] == '\t')) {
            end--;
        }
        memmove(list->text + kept, name, (size_t)(end - name));
        kept += (size_t)(end - name);
        list->text[kept++] = '\0';
    }
    list->size = kept;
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
