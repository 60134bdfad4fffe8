/* raftctl du: adds up the pages of ?prefix&usage, and prints the folders by size. If a node fails, another one serves the
 * next page. */
#include "api/raftctl/keys/request.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/json/base64.h"
#include "server/json/utf8.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/key_usage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct folder {
    char *name; /* Owned; any bytes. */
    size_t name_size;
    struct key_usage usage;
    bool is_direct; /* The name is the prefix, and `usage` has only the keys that are in no folder below it. */
};

struct folders {
    struct folder *list; /* Owned. */
    size_t count;
    size_t capacity;
    struct key_usage direct;
    struct entry_bytes decoded; /* Storage for the name that is being read. */
};

static struct json_span get_name(const struct folder *folder) {
    return (struct json_span){folder->name, folder->name_size};
}

static struct folder *append_folder(struct folders *folders, struct json_span name) {
    folders->list = memory_grow(folders->list, &folders->capacity, folders->count + 1, sizeof *folders->list);
    struct folder *folder = &folders->list[folders->count++];
    *folder = (struct folder){.name = memory_alloc(name.size + 1), .name_size = name.size};
    memcpy(folder->name, name.data, name.size);
    return folder;
}

/* -- Pages. Each function that reads a part returns false if that is invalid. -- */

static bool add_usage(struct json_span object, struct key_usage *sum) {
    struct json_span bytes;
    struct json_span keys;
    struct key_usage usage;
    if (!json_member(object, "bytes", &bytes) || !json_number_uint64(bytes, UINT64_MAX, &usage.bytes) ||
        !json_member(object, "keys", &keys) || !json_number_uint64(keys, UINT64_MAX, &usage.keys)) {
        return false;
    }
    key_usage_add(sum, usage);
    return true;
}

static bool read_name(struct json_span object, struct entry_bytes *storage, struct json_span *out_name) {
    struct json_span text;
    if (json_member(object, "folder", &text) && json_type(text) == JSON_STRING) {
        *out_name = entry_decode_string(text, storage);
        return true;
    }
    return json_member(object, "folder_base64", &text) && entry_decode_base64(text, storage, out_name);
}

static bool read_folder(struct json_span object, struct folders *folders) {
    struct json_span name;
    if (!read_name(object, &folders->decoded, &name) || name.size == 0) {
        return false;
    }
    const bool continues = folders->count > 0 && key_compare(name, get_name(&folders->list[folders->count - 1])) == 0;
    struct folder *folder = continues ? &folders->list[folders->count - 1] : append_folder(folders, name);
    return add_usage(object, &folder->usage);
}

/* Sets `out_cursor` to a span of `body`, or to no data on the last page. */
static bool read_page(struct json_span body, struct folders *folders, struct json_span *out_cursor) {
    struct json_span page;
    struct json_span list;
    struct json_span member;
    if (!json_scan_message(body.data, body.size, &page, nullptr) || !json_member(page, "folders", &list) ||
        json_type(list) != JSON_ARRAY || !json_member(page, "direct", &member) || !add_usage(member, &folders->direct)) {
        return false;
    }
    for (struct json_cursor elements = json_open(list); json_next_element(&elements, &member);) {
        if (!read_folder(member, folders)) {
            return false;
        }
    }
    *out_cursor = (struct json_span){};
    if (!json_member(page, "cursor", &member)) {
        return true;
    }
    if (json_type(member) != JSON_STRING) {
        return false;
    }
    *out_cursor = (struct json_span){member.data + 1, member.size - 2};
    return true;
}

/* Returns an exit code. */
static int fetch_folders(const struct ctl *ctl, const struct request_path *first_page, struct folders *folders) {
    struct json_span cursor = {};
    do {
        struct request_path path = *first_page;
        if (cursor.data != nullptr) {
            request_path_add(&path, "cursor=%.*s", (int)cursor.size, cursor.data);
        }
        const struct raftclient_answer *response = request_send(ctl, &(struct call){.method = "GET", .path = path.text});
        const int code = request_judge(ctl, response);
        if (code != CTL_DONE) {
            return code;
        }
        if (!read_page((struct json_span){response->body, response->body_size}, folders, &cursor)) {
            return ctl_error(CTL_UNAVAILABLE, "the response of %s is not a raftd response", response->node_url);
        }
    } while (cursor.data != nullptr);
    return CTL_DONE;
}

/* -- Output -- */

static int compare_folders(const void *left, const void *right) {
    const struct folder *first = left;
    const struct folder *second = right;
    if (first->usage.bytes != second->usage.bytes) {
        return first->usage.bytes > second->usage.bytes ? -1 : 1;
    }
    return key_compare(get_name(first), get_name(second));
}

static void print_json(const struct folder *folder) {
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "bytes", folder->usage.bytes);
    json_write_member_uint64(&writer, "keys", folder->usage.keys);
    if (json_is_utf8(get_name(folder))) {
        json_write_member_string(&writer, "folder", folder->name, folder->name_size);
    } else {
        json_write_name(&writer, "folder_base64");
        base64_write(&writer, get_name(folder));
    }
    json_write_optional_bool(&writer, "direct", folder->is_direct);
    json_write_object_end(&writer);
    printf("%.*s\n", (int)writer.size, writer.data);
    json_writer_discard(&writer);
}

static int count_digits(uint64_t number) {
    return snprintf(nullptr, 0, "%" PRIu64, number);
}

/* The direct keys get a star, because the prefix alone would pass for a total. */
static void print_table(const struct folders *folders) {
    uint64_t most_keys = 0;
    for (size_t i = 0; i < folders->count; i++) {
        most_keys = MAX(most_keys, folders->list[i].usage.keys);
    }
    const int bytes_width = count_digits(folders->list[0].usage.bytes);
    const int keys_width = count_digits(most_keys);
    for (const struct folder *folder = folders->list; folder < folders->list + folders->count; folder++) {
        char *name = output_format_text(get_name(folder));
        printf("%*" PRIu64 "  %*" PRIu64 "  %s%s\n", bytes_width, folder->usage.bytes, keys_width, folder->usage.keys, name,
               folder->is_direct ? "*" : "");
        free(name);
    }
}

static void print_folders(const struct options *options, const char *prefix, struct folders *folders) {
    if (folders->direct.keys > 0) {
        struct folder *direct = append_folder(folders, json_span_of(prefix));
        direct->usage = folders->direct;
        direct->is_direct = true;
    }
    if (folders->count == 0) {
        return;
    }
    qsort(folders->list, folders->count, sizeof *folders->list, compare_folders);
    if (!options->json) {
        print_table(folders);
        return;
    }
    for (size_t i = 0; i < folders->count; i++) {
        print_json(&folders->list[i]);
    }
}

int du_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count > 1) {
        return ctl_wrong("du takes one prefix, or none");
    }
    const char *prefix = options->argument_count > 0 ? options->arguments[0] : "";
    struct request_path path;
    if (!request_path_begin(&path, prefix, true)) {
        return CTL_WRONG_OPTION;
    }
    request_path_add(&path, "usage");
    request_path_add_consistency(&path, options);
    struct folders folders = {};
    const int code = fetch_folders(ctl, &path, &folders);
    if (code == CTL_DONE) {
        print_folders(options, prefix, &folders);
    }
    for (size_t i = 0; i < folders.count; i++) {
        free(folders.list[i].name);
    }
    free(folders.list);
    free(folders.decoded.data);
    return code;
}
