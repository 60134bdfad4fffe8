#include "server/members/members_profile.h"

#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/json/span.h"
#include "server/json/utf8.h"
#include "server/members/message_field.h"

#include <stdlib.h>
#include <string.h>

/* -- Lists of URLs -- */

bool members_urls_next(const char **cursor, struct json_span *out_item) {
    if (**cursor == '\0') {
        return false;
    }
    *out_item = (struct json_span){*cursor, strcspn(*cursor, ",")};
    *cursor += out_item->size;
    *cursor += **cursor == ',' ? 1 : 0;
    return true;
}

static int compare_urls(struct json_span left, struct json_span right) {
    int order = memcmp(left.data, right.data, MIN(left.size, right.size));
    return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

bool members_urls_has(const char *urls, struct json_span url) {
    struct json_span item;
    while (members_urls_next(&urls, &item)) {
        if (compare_urls(item, url) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_list_item(struct json_span url) {
    return url.size > 0 && text_is_visible(url.data, url.size) && memchr(url.data, ',', url.size) == NULL;
}

bool members_urls_add(char urls[MEMBERS_URLS_SIZE], struct json_span url) {
    if (!is_list_item(url)) {
        return false;
    }
    if (members_urls_has(urls, url)) {
        return true;
    }
    size_t size = strlen(urls);
    if (size + (size > 0 ? 1 : 0) + url.size >= MEMBERS_URLS_SIZE) {
        return false;
    }
    struct json_span item;
    for (const char *cursor = urls; members_urls_next(&cursor, &item);) {
        if (compare_urls(url, item) < 0) {
            size_t at = (size_t)(item.data - urls);
            memmove(urls + at + url.size + 1, urls + at, size - at + 1);
            memcpy(urls + at, url.data, url.size);
            urls[at + url.size] = ',';
            return true;
        }
    }
    if (size > 0) {
        urls[size++] = ',';
    }
    memcpy(urls + size, url.data, url.size);
    urls[size + url.size] = '\0';
    return true;
}

/* -- Profiles -- */

bool members_profile_set_name(struct members_profile *profile, struct json_span name) {
    if (name.size == 0 || name.size >= MEMBERS_NAME_SIZE || !json_is_utf8(name)) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        if ((unsigned char)name.data[i] < ' ' || name.data[i] == 0x7F) {
            return false;
        }
    }
    memcpy(profile->name, name.data, name.size);
    profile->name[name.size] = '\0';
    return true;
}

bool members_profile_equal(const struct members_profile *left, const struct members_profile *right) {
    return strcmp(left->name, right->name) == 0 && strcmp(left->client_urls, right->client_urls) == 0 &&
           strcmp(left->other_urls, right->other_urls) == 0;
}

static void write_urls(const char *name, const char *urls, struct json_writer *writer) {
    if (urls[0] == '\0') {
        return;
    }
    struct json_span url;
    json_write_member_array_begin(writer, name);
    while (members_urls_next(&urls, &url)) {
        json_write_string(writer, url.data, url.size);
    }
    json_write_array_end(writer);
}

void members_profile_write(const struct members_profile *profile, struct json_writer *writer) {
    json_write_optional_text(writer, "name", profile->name);
    write_urls("client_urls", profile->client_urls, writer);
    write_urls("other_urls", profile->other_urls, writer);
}

/* An empty `array` means that the field is absent. */
static bool read_urls(struct json_span array, char urls[MEMBERS_URLS_SIZE]) {
    struct json_cursor cursor = json_open_optional(array);
    struct json_span value;
    bool valid = true;
    while (valid && json_next_element(&cursor, &value)) {
        char *url = json_type(value) == JSON_STRING ? message_field_text(value, MEMBERS_URLS_SIZE - 1) : NULL;
        valid = url != NULL && members_urls_add(urls, json_span_of(url));
        free(url);
    }
    return valid;
}

static bool read_name(struct json_span string, struct members_profile *profile) {
    if (string.size == 0) {
        return true;
    }
    char *name = message_field_text(string, MEMBERS_NAME_SIZE - 1);
    bool valid = name != NULL && members_profile_set_name(profile, json_span_of(name));
    free(name);
    return valid;
}

bool members_profile_read(struct json_span object, struct members_profile *out_profile) {
    struct json_span name = {0};
    struct json_span client_urls = {0};
    struct json_span other_urls = {0};
    struct message_field fields[] = {
        {.name = "name", .type = MESSAGE_FIELD_STRING, .optional = true, .out = &name},
        {.name = "client_urls", .type = MESSAGE_FIELD_ARRAY, .optional = true, .out = &client_urls},
        {.name = "other_urls", .type = MESSAGE_FIELD_ARRAY, .optional = true, .out = &other_urls},
    };
    out_profile->name[0] = out_profile->client_urls[0] = out_profile->other_urls[0] = '\0';
    return message_field_read(object, fields, sizeof fields / sizeof fields[0], (struct message_place){0}, NULL) &&
           read_name(name, out_profile) && read_urls(client_urls, out_profile->client_urls) &&
           read_urls(other_urls, out_profile->other_urls);
}
