#include "api/raftctl/keys/follow.h"

#include "api/raftctl/keys/request.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/btree/cow_cursor.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

constexpr uint32_t OUTAGE_MS = 2000; /* The time without a working node after which an outage has begun. */
constexpr int RETRY_MS = 500;
constexpr int REJECTED_RETRY_MS = 5000; /* Longer, because each rejection adds a line to the node's audit log. */

/* -- States -- */

static void put_entry(struct cow_tree *state, struct json_span key, const struct entry *entry) {
    struct entry_bytes storage = {};
    pair_release(cow_tree_put(state, pair_create(key.data, key.size, entry_value_bytes(entry, &storage))));
    free(storage.data);
}

static void apply_event(struct cow_tree *state, enum event_kind kind, const struct entry *entry) {
    if (kind == EVENT_RESET) {
        cow_tree_clear(state);
    } else if (kind == EVENT_PUT) {
        put_entry(state, entry->key, entry);
    } else if (kind == EVENT_DELETE) {
        pair_release(cow_tree_remove(state, entry->key.data, entry->key.size));
    }
}

const struct pair *follow_find_difference(const struct cow_tree *state, const struct cow_tree *other) {
    struct cow_cursor cursor = cow_cursor_seek(state, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr;) {
        const struct pair *found = cow_tree_get(other, pair->bytes, pair->key_size);
        if (found == nullptr || found->value_size != pair->value_size ||
            memcmp(pair_value(found).data, pair_value(pair).data, pair->value_size) != 0) {
            return pair;
        }
    }
    return nullptr;
}

/* -- The first state -- */

static bool on_first_event(void *state, enum event_kind kind, const struct entry *entry) {
    apply_event(state, kind, entry);
    return kind != EVENT_SYNCED;
}

static const struct raftclient_answer *read_state(const struct ctl *ctl, struct follow_scope scope,
                                                  const struct options *options, struct cow_tree *state) {
    struct request_path path;
    request_path_begin(&path, scope.key, scope.is_prefix);
    request_path_add_consistency(&path, options);
    if (scope.is_prefix) {
        request_path_add(&path, "watch");
        return events_follow(ctl, path.text, on_first_event, state);
    }
    struct entry entry = {};
    const struct raftclient_answer *response = request_read_key(ctl, &path, nullptr, &entry);
    if (response->outcome == RAFTCLIENT_DONE) {
        put_entry(state, json_span_of(scope.key), &entry);
    }
    return response;
}

/* Tries the majority first, because the node that responds first may have been cut off for long. */
static const struct raftclient_answer *read_stale_state(const struct ctl *ctl, struct follow_scope scope,
                                                        struct cow_tree *state, bool *out_is_stale) {
    struct options options = *ctl->options;
    options.consistency = RAFTCLIENT_LINEARIZABLE;
    raftclient_set_timeout(ctl->client, MIN(OUTAGE_MS, ctl->client->timeout_ms));
    const struct raftclient_answer *response = read_state(ctl, scope, &options, state);
    raftclient_set_timeout(ctl->client, 0);
    if (response->outcome != RAFTCLIENT_UNAVAILABLE) {
        return response;
    }
    options.consistency = RAFTCLIENT_STALE;
    options.min_index = MAX(options.min_index, 1); /* A node that has applied nothing has no state to start from. */
    response = read_state(ctl, scope, &options, state);
    *out_is_stale = response->outcome == RAFTCLIENT_DONE;
    if (*out_is_stale) {
        ctl_note("no majority responds, so the keys come from %s, and may be out of date", response->node_url);
    }
    return response;
}

int follow_read(struct ctl *ctl, struct follow_scope scope, struct cow_tree *out_state, bool *out_is_stale) {
    *out_is_stale = false;
    *out_state = (struct cow_tree){};
    if (!request_check_key(scope.key, scope.is_prefix)) {
        return CTL_WRONG_OPTION;
    }
    const bool may_be_stale = ctl->options->consistency == RAFTCLIENT_STALE;
    const int code = request_judge(ctl, may_be_stale ? read_stale_state(ctl, scope, out_state, out_is_stale)
                                                     : read_state(ctl, scope, ctl->options, out_state));
    ctl_keep_nodes(ctl);
    raftclient_destroy(ctl->client);
    ctl->client = nullptr;
    if (code == CTL_DONE && cow_tree_count(out_state) == 0) {
        char name[OUTPUT_NAME_SIZE];
        return ctl_fail("key_not_found: no key begins with '%s'", output_format_name(json_span_of(scope.key), name));
    }
    return code;
}

/* -- The thread -- */

/* Each stream begins with a linearizable read, so it never has an older state than an earlier stream. */

struct follow {
    struct follow_scope scope;
    struct ctl stream; /* Its client follows the stream. */
    struct ctl reader; /* Its client reads a single key, whose exact bytes the stream lacks if they are JSON. */
    const struct raftclient_answer *failed_read; /* Set if the reader has ended the stream. */
    uint64_t announced;                          /* `modified` of the stream's last put. UINT64_MAX after a deletion. */
    uint64_t read;                               /* `modified` of the reader's last value. 0: none. */
    char outage[sizeof(struct verdict_problem){}.code]; /* The code that was logged last. "": there is no outage. */

    pthread_mutex_t mutex; /* Guards the members below. The trees share reference counts. */
    struct cow_tree copy;  /* May have a part of a transaction. */
    struct cow_tree newest;
    bool is_new; /* follow_update has not seen `newest`. */
};

static void apply_locked(struct follow *follow, enum event_kind kind, const struct entry *entry) {
    pthread_mutex_lock(&follow->mutex);
    apply_event(&follow->copy, kind, entry);
    if (kind == EVENT_SYNCED) {
        cow_tree_clear(&follow->newest);
        follow->newest = cow_tree_share(&follow->copy);
        follow->is_new = true;
        kill(getpid(), FOLLOW_SIGNAL);
    }
    pthread_mutex_unlock(&follow->mutex);
}

static bool on_prefix_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct follow *follow = context;
    apply_locked(follow, kind, entry);
    if (kind == EVENT_SYNCED && follow->outage[0] != '\0') {
        follow->outage[0] = '\0';
        raftclient_set_timeout(follow->stream.client, OUTAGE_MS);
        fatal_message_write("raftctl: the outage is over; following changes again\n");
    }
    return true;
}

/* Reads the single key into the copy. Returns false if that fails. */
static bool refresh_key(struct follow *follow) {
    struct request_path path;
    struct entry entry = {};
    request_path_begin(&path, follow->scope.key, false);
    const struct raftclient_answer *response = request_read_key(&follow->reader, &path, nullptr, &entry);
    const bool exists = response->outcome == RAFTCLIENT_DONE;
    if (!exists && strcmp(response->code, "key_not_found") != 0) {
        follow->failed_read = response;
        return false;
    }
    entry.key = json_span_of(follow->scope.key);
    follow->read = entry.modified;
    apply_locked(follow, exists ? EVENT_PUT : EVENT_DELETE, &entry);
    return true;
}

/* Skips the changes that an earlier read has covered, so that frequent writes cause no backlog. */
static bool on_key_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct follow *follow = context;
    if (kind != EVENT_SYNCED) {
        follow->read = kind == EVENT_RESET ? 0 : follow->read;
        follow->announced = kind == EVENT_PUT ? entry->modified : UINT64_MAX;
        return true;
    }
    const bool is_covered = follow->read != 0 && follow->announced <= follow->read;
    return (is_covered || refresh_key(follow)) && on_prefix_event(follow, kind, entry);
}

/* Gives `ctl` a new client. Returns false, and keeps the old one, if that fails. */
static bool replace_client(struct ctl *ctl) {
    struct raftclient *client = ctl_client(ctl);
    if (client == nullptr) {
        return false;
    }
    raftclient_destroy(ctl->client);
    ctl->client = client;
    raftclient_set_timeout(client, RAFTCLIENT_TIMEOUT_MS);
    return true;
}

static void reload_token(struct ctl *ctl) {
    if (ctl_reload_token(ctl)) {
        ctl_keep_nodes(ctl);
        replace_client(ctl);
    }
}

/* Logs the start of an outage, and any later rejection with a new cause, because that needs the user. */
static void report_outage(struct follow *follow, const struct raftclient_answer *response) {
    const bool is_first = follow->outage[0] == '\0';
    if (is_first) {
        fatal_message_write("raftctl: an outage has begun; keeping the last values, and retrying\n");
    }
    if (is_first || (response->outcome == RAFTCLIENT_REJECTED && strcmp(response->code, follow->outage) != 0)) {
        if (strcmp(response->code, "wrong_cluster") == 0) {
            fatal_message_write("raftctl: the cluster was restored or replaced; following the one at the endpoints\n");
        } else {
            ctl_judge(response);
        }
        (void)snprintf(follow->outage, sizeof follow->outage, "%s", response->code[0] != '\0' ? response->code : "none");
    }
}

[[noreturn]] static void *run_thread(void *context) {
    struct follow *follow = context;
    struct request_path path;
    request_path_begin(&path, follow->scope.key, follow->scope.is_prefix);
    request_path_add(&path, "watch");
    raftclient_set_timeout(follow->stream.client, OUTAGE_MS);
    for (;;) {
        const struct raftclient_answer *response =
            events_follow(&follow->stream, path.text, follow->scope.is_prefix ? on_prefix_event : on_key_event, follow);
        response = follow->failed_read != nullptr ? follow->failed_read : response;
        follow->failed_read = nullptr;
        report_outage(follow, response);
        poll(nullptr, 0, response->outcome == RAFTCLIENT_REJECTED ? REJECTED_RETRY_MS : RETRY_MS);
        if (strcmp(response->code, "wrong_cluster") == 0) { /* Only the user's endpoints can name the successor. */
            follow->stream.nodes[0] = follow->reader.nodes[0] = '\0';
            replace_client(&follow->stream);
            replace_client(&follow->reader);
        } else if (response->outcome == RAFTCLIENT_REJECTED) {
            reload_token(&follow->stream);
            reload_token(&follow->reader);
        }
        raftclient_set_timeout(follow->stream.client, RAFTCLIENT_TIMEOUT_MS); /* A slow name server needs this long. */
    }
}

/* Starts the thread with all signals blocked. Returns false after printing the cause. */
static bool start_thread(struct follow *follow) {
    sigset_t all, before;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    const int error = pthread_create(&thread, nullptr, run_thread, follow);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (error != 0) {
        ctl_fail("cannot start a thread: %s", strerror(error));
    }
    return error == 0;
}

struct follow *follow_start(const struct ctl *ctl, struct follow_scope scope) {
    struct follow *follow = memory_alloc(sizeof *follow);
    *follow = (struct follow){.scope = scope, .stream = *ctl, .reader = *ctl, .mutex = PTHREAD_MUTEX_INITIALIZER};
    follow->stream.client = follow->reader.client = nullptr;
    if (replace_client(&follow->stream) && replace_client(&follow->reader) && start_thread(follow)) {
        return follow;
    }
    raftclient_destroy(follow->stream.client);
    raftclient_destroy(follow->reader.client);
    free(follow);
    return nullptr;
}

/* -- The caller's side -- */

static void report_deletions(struct follow_scope scope, const struct cow_tree *before, const struct cow_tree *after) {
    const char *until = scope.is_prefix ? " until the next restart" : "";
    char name[OUTPUT_NAME_SIZE];
    uint64_t count = 0;
    struct cow_cursor cursor = cow_cursor_seek(before, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr;) {
        if (cow_tree_get(after, pair->bytes, pair->key_size) == nullptr && count++ == 0) {
            output_format_name((struct json_span){pair->bytes, pair->key_size}, name);
        }
    }
    if (count == 1) {
        fatal_message_print("raftctl: the key '%s' was deleted, or has expired; keeping its last value%s\n", name, until);
    } else if (count > 1) {
        fatal_message_print("raftctl: the key '%s' and %" PRIu64
                            " more were deleted, or have expired; keeping their last values%s\n",
                            name, count - 1, until);
    }
}

bool follow_update(struct follow *follow, struct cow_tree *state) {
    struct cow_tree copy = {}; /* Shares nothing with the thread's trees. */
    pthread_mutex_lock(&follow->mutex);
    const bool differs = follow->is_new && (cow_tree_count(&follow->newest) != cow_tree_count(state) ||
                                            follow_find_difference(&follow->newest, state) != nullptr);
    struct cow_cursor cursor = cow_cursor_seek(&follow->newest, "", 0, false);
    for (const struct pair *pair; differs && (pair = cow_cursor_next(&cursor)) != nullptr;) {
        cow_tree_append(&copy, pair_create(pair->bytes, pair->key_size, pair_value(pair)));
    }
    follow->is_new = false;
    pthread_mutex_unlock(&follow->mutex);
    if (differs) {
        report_deletions(follow->scope, state, &copy);
        cow_tree_clear(state);
        *state = copy;
    }
    return differs;
}
