/* raftctl sync. It reads the source and the prefix, compares them (sync_plan.h), and proposes the differences as one
 * transaction (sync_txn.h). */
#include "api/client/clock.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/sync_print.h"
#include "api/raftctl/keys/sync_txn.h"
#include "api/raftctl/keys/target.h"
#include "api/raftctl/keys/undo.h"

#include <pthread.h>

constexpr unsigned RESETS_MAX = 10;
constexpr size_t ERROR_SIZE = 256;

/* -- Reading the prefix -- */

/* The keys of the prefix at one log index. */
struct prefix_copy {
    const struct ctl *ctl;
    struct cow_tree keys;
    unsigned resets;
    const struct raftclient_answer *response; /* The keys are complete if it is done. */
};

static bool on_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct prefix_copy *copy = context;
    if (kind == EVENT_RESET) {
        cow_tree_clear(&copy->keys);
        return ++copy->resets <= RESETS_MAX;
    }
    if (kind == EVENT_PUT) {
        sync_store_entry(&copy->keys, entry);
    } else if (kind == EVENT_DELETE) {
        pair_release(cow_tree_remove(&copy->keys, entry->key.data, entry->key.size));
    }
    return kind != EVENT_SYNCED;
}

/* Fills a struct prefix_copy, and prints nothing. Returns nullptr, as a thread's function. */
static void *fetch_prefix(void *context) {
    struct prefix_copy *copy = context;
    struct request_path path;
    (void)request_path_begin(&path, copy->ctl->options->arguments[0], true); /* sync_run has checked the prefix. */
    request_path_add(&path, "watch&meta");
    copy->response = events_follow(copy->ctl, path.text, on_event, copy);
    if (copy->resets > RESETS_MAX) {
        copy->response = call_say(copy->ctl->client, RAFTCLIENT_UNAVAILABLE, "overloaded",
                                  "the keys change faster than they can be read; sync a smaller prefix");
    }
    return nullptr;
}

/* -- Reading the source -- */

struct sync {
    struct ctl *ctl;
    struct target target;
    struct input input;
    struct cow_tree wanted; /* The keys of the source. */
    bool has_lasting_key;   /* The source has a key without a TTL. */
    struct prefix_copy present;
    struct sync_plan plan;
    struct json_writer command;
};

static bool on_entry(void *context, const struct entry *entry) {
    struct sync *sync = context;
    const char *cause = batch_check_entry(&sync->target, entry);
    if (cause != nullptr) {
        return input_fail(&sync->input, entry->line, &entry->key, cause);
    }
    sync_store_entry(&sync->wanted, entry);
    sync->has_lasting_key = sync->has_lasting_key || entry->ttl_ms == 0;
    return true;
}

/* Returns false after printing the cause if --prune would delete keys only because the source is incomplete. */
static bool check_pruning(struct sync *sync) {
    struct input *input = &sync->input;
    if (input->reader.more_line > 0) {
        return input_fail(input, input->reader.more_line, nullptr, "--prune would delete the keys that this list lacks");
    }
    return sync->has_lasting_key ||
           input_fail(input, 0, nullptr,
                      "the source is empty, so --prune would delete all keys; if you mean that, use raftctl del --prefix");
}

/* Reads the source, while a second thread reads the prefix. Returns an exit code. */
static int read_both(struct sync *sync) {
    pthread_t thread;
    const int error = pthread_create(&thread, nullptr, fetch_prefix, &sync->present);
    if (error != 0) {
        return ctl_fail("a thread cannot be started: %s", strerror(error));
    }
    int code = input_read(&sync->input, &sync->target, on_entry, sync);
    if (code == CTL_DONE && sync->ctl->options->prune && !check_pruning(sync)) {
        code = CTL_FAILED;
    }
    if (code != CTL_DONE) {
        raftclient_stop(sync->ctl->client);
    }
    (void)pthread_join(thread, nullptr);
    return code == CTL_DONE ? ctl_judge(sync->present.response) : code;
}

/* Builds the plan and its command. Returns an exit code, and has printed the cause unless that is CTL_DONE. */
static int prepare_command(struct sync *sync) {
    const int code = read_both(sync);
    if (code != CTL_DONE) {
        return code;
    }
    sync_plan_build(&sync->plan, &sync->wanted, &sync->present.keys, sync->ctl->options->prune);
    if (sync->input.has_error || sync->input.has_loss) {
        return CTL_FAILED;
    }
    return sync->plan.count == 0 || sync_txn_write(&sync->plan, &sync->command) ? CTL_DONE : CTL_FAILED;
}

/* -- Writing -- */

/* Reads the prefix again, to name the key whose condition has failed. Returns CTL_FAILED. */
static int report_conflict(struct sync *sync) {
    struct prefix_copy now = {.ctl = sync->ctl};
    (void)fetch_prefix(&now);
    const struct sync_change *conflict =
        now.response->outcome == RAFTCLIENT_DONE ? sync_plan_find_conflict(&sync->plan, &now.keys) : nullptr;
    cow_tree_clear(&now.keys);
    if (conflict == nullptr) {
        return ctl_fail("condition_failed: another client has changed a key since sync read it; run it again");
    }
    char name[OUTPUT_NAME_SIZE];
    return ctl_fail("condition_failed: another client has changed the key '%s' since sync read it; run it again",
                    output_format_name(conflict->before.key, name));
}

/* Reads the prefix again, because the node has not kept the result. Returns an exit code. */
static int infer_result(struct sync *sync) {
    struct prefix_copy now = {.ctl = sync->ctl};
    (void)fetch_prefix(&now);
    const bool is_applied = now.response->outcome == RAFTCLIENT_DONE && sync_plan_is_applied(&sync->plan, &now.keys);
    cow_tree_clear(&now.keys);
    return is_applied ? CTL_DONE
                      : ctl_error(CTL_UNKNOWN, "the outcome is unknown: the result of the transaction was not kept");
}

static int judge_response(struct sync *sync, const struct raftclient_answer *response) {
    const struct json_span result = {response->result, response->result_size};
    char error[ERROR_SIZE];
    if (response->outcome != RAFTCLIENT_DONE) {
        return ctl_judge(response);
    }
    if (result.data == nullptr) {
        return infer_result(sync);
    }
    /* Only a limit of `etcd` can fail a txn that has no lease and no revision. */
    if (json_member_text(result, "error", error, sizeof error) > 0) {
        sync_txn_report_limit(&sync->plan, error);
        return CTL_FAILED;
    }
    return json_member_true(result, "succeeded") ? CTL_DONE : report_conflict(sync);
}

static int apply_plan(struct sync *sync) {
    struct ctl *ctl = sync->ctl;
    char key[CLOCK_ID_SIZE];
    ctl->client->on_retry = propose_report_full_storage;
    interrupt_hold(ctl->client);
    const struct raftclient_answer *response =
        raftclient_propose_keyed(ctl->client, clock_random_id(key), sync->command.data, sync->command.size);
    const uint64_t index = response->index;
    const int code = judge_response(sync, response);
    if (code == CTL_DONE) {
        ctl->changed = true;
        sync_print_plan(&sync->plan, ctl->options);
    } else if (code == CTL_UNKNOWN) {
        ctl_note("either all changes take effect or none; it is safe to repeat the sync");
    } else {
        input_report_rejection(&sync->input);
    }
    interrupt_release();
    if (code == CTL_DONE && !sync->target.is_etcd) {
        (void)undo_print_command(ctl, (struct range){sync->input.prefix, true}, index);
    }
    return code;
}

/* -- The command -- */

static int sync_source(struct sync *sync) {
    int code = target_fetch(sync->ctl, "sync", &sync->target);
    if (code != CTL_DONE) {
        return code;
    }
    /* A dry run needs no permission to write. The node checks that of a real run, for the keys that change. */
    prefixes_destroy(sync->target.writable);
    sync->target.writable = nullptr;
    code = prepare_command(sync);
    if (code != CTL_DONE) {
        input_report_rejection(&sync->input);
        return code;
    }
    if (sync->plan.count > 0 && !sync->ctl->options->dry_run) {
        return apply_plan(sync);
    }
    sync_print_plan(&sync->plan, sync->ctl->options);
    return CTL_DONE;
}

int sync_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count != 2) {
        return ctl_wrong("sync takes a prefix and a source: a folder, a file, or - for standard input");
    }
    const char *prefix = options->arguments[0];
    if (!request_check_key(prefix, true) || !input_check_separator(prefix, json_span_of(""))) {
        return CTL_WRONG_OPTION;
    }
    if (prefix[0] == '\0' && options->prune && !options->all) {
        return ctl_wrong(
            "with an empty prefix, --prune deletes every key that the source lacks; to confirm that, add --all");
    }
    struct sync sync = {.ctl = ctl,
                        .input = {.options = options, .prefix = prefix, .is_confined = true, .may_be_empty = true},
                        .present = {.ctl = ctl},
                        .plan = {.target = &sync.target, .input = &sync.input}};
    int code = input_open(&sync.input, options->arguments[1]);
    code = code == CTL_DONE ? sync_source(&sync) : code;
    input_close(&sync.input);
    sync_plan_free(&sync.plan);
    cow_tree_clear(&sync.wanted);
    cow_tree_clear(&sync.present.keys);
    json_writer_discard(&sync.command);
    return code;
}
