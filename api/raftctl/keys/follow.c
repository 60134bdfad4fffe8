/* A node that does not know what the client has missed resets the stream, and sends all keys again. The user should see
 * only the difference, so this file remembers the last change of each key. */
#include "api/raftctl/keys/follow.h"

#include "api/raftctl/closed_output.h"
#include "api/raftctl/keys/events.h"
#include "api/raftctl/keys/output.h"
#include "api/raftctl/keys/request.h"

#include "server/machine/btree/cow_cursor.h"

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

int follow_keys(const struct ctl *ctl, const char *path) {
    struct follower follower = {.options = ctl->options};
    closed_output_start_monitor();
    int code = request_judge(ctl, events_follow(ctl, path, on_event, &follower));
    cow_tree_clear(&follower.printed);
    cow_tree_clear(&follower.unconfirmed);
    return code;
}
