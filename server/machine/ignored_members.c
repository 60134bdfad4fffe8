#include "server/machine/ignored_members.h"

#include "server/base/text.h"
#include "server/machine/operation.h"

#include <stdio.h>
#include <string.h>

static const char separator[] = ", ";
static const char others[] = "*";

static bool is_plain(char byte) {
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9') || byte == '-' ||
           byte == '.' || byte == '_';
}

static void encode_name(const char *bytes, size_t size, char *out_name) {
    for (size_t i = 0; i < size; i++) {
        out_name += snprintf(out_name, sizeof "%FF", is_plain(bytes[i]) ? "%c" : "%%%02X", (unsigned char)bytes[i]);
    }
    *out_name = '\0';
}

static bool has_name(const char *list, const char *name) {
    while (*list != '\0') {
        size_t size = strcspn(list, separator);
        if (strncmp(list, name, size) == 0 && name[size] == '\0') {
            return true;
        }
        list += size + strspn(list + size, separator);
    }
    return false;
}

void ignored_members_add_name(struct ignored_members *ignored, const char *mark, const char *bytes, size_t name_size) {
    char name[3 * IGNORED_MEMBERS_SIZE] = "";
    if (name_size > 0 && name_size < IGNORED_MEMBERS_SIZE) {
        encode_name(bytes, name_size, stpcpy(name, mark));
    }
    if (has_name(ignored->text, name) || has_name(ignored->text, others)) {
        return;
    }
    size_t size = strlen(ignored->text);
    bool fits = name[0] != '\0' && size + strlen(name) + (2 * strlen(separator)) + sizeof others <= sizeof ignored->text;
    text_append(ignored->text, sizeof ignored->text, "%s%s", size > 0 ? separator : "", fits ? name : others);
}

void ignored_members_add(struct ignored_members *ignored, const struct operation *operation, uint32_t used) {
    if ((operation->present & ~used) == 0) {
        return;
    }
    struct json_cursor cursor = json_open(operation->object);
    for (struct json_span name, value; strstr(ignored->text, others) == NULL && json_next_member(&cursor, &name, &value);) {
        if ((used & UINT32_C(1) << operation_find_member(name)) == 0) {
            char bytes[IGNORED_MEMBERS_SIZE];
            ignored_members_add_name(ignored, "", bytes, name.size <= sizeof bytes ? json_string_decode(name, bytes) : 0);
        }
    }
}
