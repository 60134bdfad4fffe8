#include "server/machine/ignored_members.h"

#include "server/machine/operation.h"

#include <stdio.h>
#include <string.h>

static const char separator[] = ", ";
static const char others[] = "*";

static bool is_plain(char byte) {
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9') || byte == '-' ||
           byte == '.' || byte == '_';
}

/* Percent-encodes the name in a string literal of at most IGNORED_MEMBERS_SIZE bytes. */
static void encode_name(struct json_span literal, char out_name[3 * IGNORED_MEMBERS_SIZE]) {
    char bytes[IGNORED_MEMBERS_SIZE];
    size_t size = json_string_decode(literal, bytes);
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

static void add_name(struct ignored_members *ignored, struct json_span literal) {
    char name[3 * IGNORED_MEMBERS_SIZE] = "";
    if (literal.size <= IGNORED_MEMBERS_SIZE) {
        encode_name(literal, name);
    }
    if (has_name(ignored->text, name)) {
        return;
    }
    size_t size = strlen(ignored->text);
    bool fits = name[0] != '\0' && size + strlen(name) + (2 * strlen(separator)) + sizeof others <= sizeof ignored->text;
    (void)snprintf(ignored->text + size, sizeof ignored->text - size, "%s%s", size > 0 ? separator : "",
                   fits ? name : others);
}

void ignored_members_add(struct ignored_members *ignored, const struct operation *operation, uint32_t used) {
    if ((operation->present & ~used) == 0) {
        return;
    }
    struct json_cursor cursor = json_open(operation->object);
    for (struct json_span name, value; strstr(ignored->text, others) == NULL && json_next_member(&cursor, &name, &value);) {
        if ((used & UINT32_C(1) << operation_find_member(name)) == 0) {
            add_name(ignored, name);
        }
    }
}
