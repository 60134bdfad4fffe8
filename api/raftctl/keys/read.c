/* raftctl get and ls. */
#include "api/raftctl/closed_output.h"
#include "api/raftctl/ctl.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/spool.h"
#include "api/raftctl/keys/to_file.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_cursor.h"

/* -- get --watch -- */

/* raftctl get --watch. */

/* A node that does not know what the client has missed resets the stream, and sends all keys again. The user should see
 * only the difference, so this file remembers the last change of each key. */

struct follower {
    const struct options *options;
    struct cow_tree printed;     /* Maps each key that exists for the user to its `modified`. */
    struct cow_tree unconfirmed; /* The printed keys that the node has not sent since the last reset. */
    bool has_synced;
};

static void print_change(const struct options *options, bool is_put, const struct entry *entry) {
    if (options->json) {
        output_print_json(is_put ? "put" : "delete", entry);
        return;
    }
    if (options->prefix) {
        puts(is_put ? "PUT" : "DELETE");
        output_print_key(entry->key);
    }
    if (is_put) {
        output_print_value(entry);
    } else if (!options->prefix) {
        char name[OUTPUT_NAME_SIZE];
        putchar('\n');
        fprintf(stderr, "raftctl: the key '%s' was deleted, or has expired\n", output_format_name(entry->key, name));
    }
}

static void apply_put(struct follower *follower, const struct entry *entry) {
    struct json_span modified = {(const char *)&entry->modified, sizeof entry->modified};
    struct pair *previous = cow_tree_put(&follower->printed, pair_create(entry->key.data, entry->key.size, modified));
    if (previous == NULL || entry->modified == 0 || memcmp(pair_value(previous).data, modified.data, modified.size) != 0) {
        print_change(follower->options, true, entry);
    }
    pair_release(previous);
}

static void apply_delete(struct follower *follower, const struct entry *entry) {
    struct pair *previous = cow_tree_remove(&follower->printed, entry->key.data, entry->key.size);
    if (previous != NULL) {
        print_change(follower->options, false, entry);
    }
    pair_release(previous);
}

static void apply_synced(struct follower *follower) {
    const struct options *options = follower->options;
    struct cow_cursor cursor = cow_cursor_seek(&follower->unconfirmed, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != NULL;) {
        apply_delete(follower, &(struct entry){.key = {pair->bytes, pair->key_size}});
    }
    cow_tree_clear(&follower->unconfirmed);
    if (!follower->has_synced && !options->prefix && !options->json && cow_tree_count(&follower->printed) == 0) {
        char name[OUTPUT_NAME_SIZE];
        fprintf(stderr, "raftctl: the key '%s' does not exist; waiting\n",
                output_format_name(json_span_of(options->arguments[0]), name));
    }
    follower->has_synced = true;
}

static bool on_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct follower *follower = context;
    if (kind == EVENT_RESET) {
        cow_tree_clear(&follower->unconfirmed);
        follower->unconfirmed = cow_tree_share(&follower->printed);
    } else if (kind == EVENT_SYNCED) {
        apply_synced(follower);
    } else {
        pair_release(cow_tree_remove(&follower->unconfirmed, entry->key.data, entry->key.size));
        (kind == EVENT_PUT ? apply_put : apply_delete)(follower, entry);
    }
    return fflush(stdout) == 0 && !ferror(stdout);
}

/* Prints the changes of the stream at `path` until no node responds in time. Returns an exit code. */
static int follow_keys(const struct ctl *ctl, const char *path) {
    struct follower follower = {.options = ctl->options};
    closed_output_start_monitor();
    int code = request_judge(ctl, events_follow(ctl, path, on_event, &follower));
    cow_tree_clear(&follower.printed);
    cow_tree_clear(&follower.unconfirmed);
    return code;
}

/* -- Single reads and lists -- */

static int reject_response(const struct raftclient_answer *response) {
    return ctl_error(CTL_UNAVAILABLE, "the response of %s is not a raftd response", response->node_url);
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
    struct entry entry = {};
    int code = request_judge(ctl, request_read_key(ctl, path, options->json ? "Accept: application/json" : NULL, &entry));
    if (code != CTL_DONE) {
        return code;
    }
    entry.key = json_span_of(options->arguments[0]);
    if (options->json) {
        output_print_json(NULL, &entry);
    } else {
        print_bytes(entry.value, options->raw);
    }
    return CTL_DONE;
}

static bool wants_values(const struct options *options) {
    return options->command == OPTIONS_GET;
}

static void print_entry(const struct options *options, const struct entry *entry) {
    if (options->json) {
        output_print_json(NULL, entry);
        return;
    }
    output_print_key(entry->key);
    if (wants_values(options)) {
        output_print_value(entry);
    }
}

/* Returns false if the response is invalid. Prints nothing of one that is incomplete. */
static bool print_list(const struct options *options, struct json_span body) {
    struct json_span list, entries, element;
    if (!json_scan_message(body.data, body.size, &list, nullptr) || !json_member(list, "entries", &entries) ||
        json_type(entries) != JSON_ARRAY) {
        return false;
    }
    struct entry_buffers buffers = {};
    struct entry entry;
    bool is_valid = true;
    for (struct json_cursor cursor = json_open(entries);
         is_valid && !ferror(stdout) && json_next_element(&cursor, &element);) {
        is_valid = entry_parse(element, &buffers, &entry) == nullptr &&
                   (entry.value.data != nullptr) == wants_values(options) && entry.key.size <= PAIR_KEY_SIZE_MAX;
        if (is_valid) {
            print_entry(options, &entry);
        }
    }
    entry_buffers_free(&buffers);
    return is_valid;
}

/* Adds bytes to the spool. Without bytes, an attempt begins, and overwrites the one before. */
static bool on_list_bytes(void *context, const char *bytes, size_t size, uint64_t /* total */) {
    FILE *spool = context;
    return bytes == nullptr ? fseek(spool, 0, SEEK_SET) == 0 : fwrite(bytes, 1, size, spool) == size;
}

/* Receives the whole list before it prints any key, so that another node can take over, and no pipe delays the node. */
static int print_prefix(const struct ctl *ctl, struct request_path *path) {
    FILE *spool = spool_open();
    if (spool == nullptr) {
        return CTL_FAILED;
    }
    request_path_add(path, wants_values(ctl->options) ? "whole" : "whole&keys");
    struct call call = {.method = "GET",
                        .path = path->text,
                        .silence_ms = REQUEST_SILENCE_MS,
                        .sink = on_list_bytes,
                        .sink_context = spool};
    const struct raftclient_answer *response = request_send(ctl, &call);
    int code = request_judge(ctl, response);
    struct json_span body;
    if (code == CTL_DONE && !spool_map(spool, &body)) {
        code = CTL_FAILED;
    } else if (code == CTL_DONE) {
        code = print_list(ctl->options, body) ? CTL_DONE : reject_response(response);
        spool_unmap(body);
    }
    fclose(spool);
    return code;
}

static int read_keys(const struct ctl *ctl, bool is_prefix) {
    const struct options *options = ctl->options;
    struct request_path path;
    if (!request_path_begin(&path, options->argument_count > 0 ? options->arguments[0] : "", is_prefix)) {
        return CTL_WRONG_OPTION;
    }
    request_path_add_consistency(&path, options);
    if (options->watch) {
        request_path_add(&path, "watch");
        return follow_keys(ctl, path.text);
    }
    return is_prefix ? print_prefix(ctl, &path) : print_one_key(ctl, &path);
}

int get_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count > 1 || (options->argument_count == 0 && !options->prefix)) {
        return ctl_wrong("get takes one key, or --prefix and one prefix");
    }
    if (options->raw && (options->prefix || options->watch || options->json)) {
        return ctl_wrong("--raw prints one value, so it excludes --prefix, --watch and --output json");
    }
    if (options->then != nullptr && options->to_file == nullptr) {
        return ctl_wrong("--then runs a command after a file has changed, so it needs --to");
    }
    if (options->to_file != nullptr && (options->prefix || options->raw || options->json)) {
        return ctl_wrong("--to writes the exact value of one key, so it excludes --prefix, --raw and --output json");
    }
    if (options->to_file != nullptr && strcmp(options->to_file, "-") == 0) {
        return ctl_wrong("--to takes a file; for standard output, use --raw");
    }
    return options->to_file != nullptr ? to_file_run(ctl) : read_keys(ctl, options->prefix);
}

int ls_run(struct ctl *ctl) {
    return ctl->options->argument_count > 1 ? ctl_wrong("ls takes one prefix, or none") : read_keys(ctl, true);
}
