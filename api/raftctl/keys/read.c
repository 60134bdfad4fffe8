/* raftctl get and ls. */
#include "api/raftctl/keys/follow.h"
#include "api/raftctl/keys/output.h"
#include "api/raftctl/keys/request.h"
#include "server/json/utf8.h"

#include <stdlib.h>

enum { PAGE_KEYS = 1000 };

static int reject_response(const struct raftclient_answer *response) {
    fprintf(stderr, "raftctl: the response of %s is not a raftd response\n", response->node_url);
    return CTL_UNAVAILABLE;
}

/* Prints a value so that both a terminal and `get KEY >FILE` get what the user expects: only text that lacks a line end
 * gets one. */
static void print_bytes(struct json_span value, bool is_raw) {
    fwrite(value.data, 1, value.size, stdout);
    bool is_text = json_is_utf8(value) && memchr(value.data, '\0', value.size) == NULL;
    if (!is_raw && is_text && (value.size == 0 || value.data[value.size - 1] != '\n')) {
        putchar('\n');
    }
}

static int print_one_key(const struct ctl *ctl, const struct request_path *path) {
    const struct options *options = ctl->options;
    struct call call = {.method = "GET", .path = path->text, .header = options->json ? "Accept: application/json" : NULL};
    const struct raftclient_answer *response = request_send(ctl, &call);
    int code = request_judge(ctl, response);
    if (code != CTL_DONE) {
        return code;
    }
    const struct exchange_answer *exchange = &ctl->client->exchange;
    struct entry entry = {.key = json_span_of(options->arguments[0]),
                          .value = {response->body, response->body_size},
                          .is_json = exchange->is_json,
                          .modified = exchange->etag};
    size_t offset;
    if (exchange->node == 0 || (entry.is_json && !json_scan(response->body, response->body_size, &entry.value, &offset))) {
        return reject_response(response);
    }
    if (options->json) {
        output_print_json(NULL, &entry);
    } else {
        print_bytes(entry.value, options->raw);
    }
    return CTL_DONE;
}

static void print_entry(const struct options *options, struct entry entry) {
    bool has_value = options->command == OPTIONS_GET;
    if (options->json) {
        entry.is_json = entry.is_json && has_value;
        entry.value = has_value ? entry.value : (struct json_span){0};
        output_print_json(NULL, &entry);
        return;
    }
    output_print_key(entry.key);
    if (has_value) {
        output_print_value(&entry);
    }
}

/* Prints a page of a list. Sets `out_after` to the key after which the list continues, or to no data. Returns false if the
 * response is invalid. */
static bool print_page(const struct ctl *ctl, const struct raftclient_answer *response, struct entry_buffers *buffers,
                       struct json_span *out_after) {
    struct json_span page, entries, element;
    struct entry entry = {0};
    size_t offset;
    if (!json_scan_message(response->body, response->body_size, &page, &offset) ||
        !json_member(page, "entries", &entries) || json_type(entries) != JSON_ARRAY) {
        return false;
    }
    for (struct json_cursor cursor = json_open(entries); json_next_element(&cursor, &element);) {
        if (entry_parse(element, buffers, &entry) != NULL || entry.value.data == NULL ||
            entry.key.size > PAIR_KEY_SIZE_MAX) {
            return false;
        }
        print_entry(ctl->options, entry);
    }
    bool has_more = json_member_true(page, "more");
    *out_after = has_more ? entry.key : (struct json_span){0};
    return !has_more || entry.key.data != NULL;
}

static int print_prefix(const struct ctl *ctl, const struct request_path *first) {
    struct entry_buffers buffers = {0};
    struct json_span after = {0};
    int code;
    do {
        struct request_path path = *first;
        request_path_add(&path, "limit=%d", PAGE_KEYS);
        if (after.data != NULL) {
            request_path_add_after(&path, after);
        }
        const struct raftclient_answer *response = request_send(ctl, &(struct call){.method = "GET", .path = path.text});
        code = request_judge(ctl, response);
        if (code == CTL_DONE && !print_page(ctl, response, &buffers, &after)) {
            code = reject_response(response);
        }
    } while (code == CTL_DONE && after.data != NULL && !ferror(stdout));
    entry_buffers_free(&buffers);
    return code;
}

int get_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct request_path path;
    if (options->argument_count > 1 || (options->argument_count == 0 && !options->prefix)) {
        return ctl_wrong("get takes one key, or --prefix and one prefix");
    }
    if (options->raw && (options->prefix || options->watch || options->json)) {
        return ctl_wrong("--raw prints one value, so it excludes --prefix, --watch and --output json");
    }
    if (!request_path_begin(&path, options->argument_count > 0 ? options->arguments[0] : "", options->prefix)) {
        return CTL_WRONG_OPTION;
    }
    request_path_add_consistency(&path, options);
    if (options->watch) {
        request_path_add(&path, "watch");
        return follow_keys(ctl, path.text);
    }
    return options->prefix ? print_prefix(ctl, &path) : print_one_key(ctl, &path);
}

int ls_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct request_path path;
    if (options->argument_count > 1) {
        return ctl_wrong("ls takes one prefix, or none");
    }
    if (!request_path_begin(&path, options->argument_count > 0 ? options->arguments[0] : "", true)) {
        return CTL_WRONG_OPTION;
    }
    request_path_add_consistency(&path, options);
    return print_prefix(ctl, &path);
}
