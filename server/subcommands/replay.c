#include "server/subcommands/replay.h"

#include "server/base/command_line.h"
#include "server/base/end_by_signal.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/bootstrap/library_crash.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/unmarked_data.h"
#include "server/machine/plugin/machine_exec.h"
#include "server/machine/plugin/machine_library.h"
#include "server/machine/service/service_state.h"
#include "server/machine/service_name.h"
#include "server/node/node_state.h"
#include "server/options/option_value.h"
#include "server/subcommands/inspect_copy.h"
#include "server/subcommands/replay_output.h"
#include "server/subcommands/replay_start.h"
#include "storage/leveldb/store_copy.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct replay {
    struct node node; /* First, so that the applier's callback can find the replay. */
    const struct replay_request *request;
    raft_index last; /* The last entry to apply. */
    struct replay_listing listing;
    struct replay_backup backup;
    struct storage_message message;
};

/* -- The options -- */

static bool is_program(const char *machine) {
    return strncmp(machine, MACHINE_EXEC_PREFIX, strlen(MACHINE_EXEC_PREFIX)) == 0;
}

static bool is_shipped(const char *machine) {
    return machine_by_name(machine) != NULL || machine_is_shipped_library(machine);
}

static bool parse_values(struct replay_request *request, const char *until, struct options_message *out_message) {
    if (request->machine != NULL) {
        request->machine = command_line_value(request->machine, option_value_machine_form(request->machine));
    }
    const char *machine = request->machine;
    if (until != NULL &&
        !option_value_number(command_line_value(until, COMMAND_LINE_WORD), RAFT_NUMBER_MAX, &request->until)) {
        return fail(out_message, "--until: '%.100s' is not a log index", until);
    }
    if (machine != NULL && !is_shipped(machine) && !is_program(machine) && strchr(machine, '/') == NULL) {
        return fail(out_message, "--machine: '%.100s' is not a state machine; use the node's value of --machine", machine);
    }
    if (request->output != NULL && strcmp(request->output, "-") == 0) {
        return fail(out_message, "--output needs the name of a file");
    }
    return true;
}

enum options_end replay_read(const char *const *arguments, const char *const *environment,
                             struct replay_request *out_request, struct options_message *out_message) {
    const char *folder = command_line_setting(environment, "RAFTD_DATA_DIR", COMMAND_LINE_PATH);
    const char *until = NULL;
    *out_request = (struct replay_request){.data_dir = folder != NULL ? folder : "./raftd-data",
                                           .machine = command_line_setting(environment, "RAFTD_MACHINE", COMMAND_LINE_PATH),
                                           .until = REPLAY_ALL};
    const struct command_line_option options[] = {{"data-dir", &out_request->data_dir, NULL},
                                                  {"machine", &out_request->machine, NULL},
                                                  {"from", &out_request->from, NULL},
                                                  {"until", &until, NULL},
                                                  {"output", &out_request->output, NULL}};
    const enum options_end end =
        options_read_few("replay [--data-dir FOLDER] [--machine NAME] [--from FILE] [--until INDEX] [--output FILE]",
                         arguments, options, sizeof options / sizeof *options, NULL, out_message);
    return end != OPTIONS_RUN || parse_values(out_request, until, out_message) ? end : OPTIONS_WRONG;
}

/* -- The state machine -- */

static bool load_machine(const char *name, const struct machine **out_machine, struct storage_message *out_message) {
    struct machine_exec_message program;
    struct machine_library_message library;
    *out_machine = machine_by_name(name);
    if (*out_machine != NULL) {
        return true;
    }
    if (is_program(name)) {
        *out_machine = machine_exec_open(name + strlen(MACHINE_EXEC_PREFIX), &program);
        return *out_machine != NULL || fail(out_message, "--machine: %s", program.text);
    }
    library_crash_install_offline_handlers();
    *out_machine = is_shipped(name) ? machine_shipped_open(name, &library) : machine_library_open(name, &library);
    if (*out_machine == NULL) {
        return fail(out_message, "--machine: %s", library.text);
    }
    library_crash_watch(*out_machine);
    return true;
}

/* Loads the state machine that the log belongs to. A user's own code runs only if --machine names it. A service
 * needs no program, so that its replay also works while RAFTD_MACHINE names a broken one. */
static bool open_machine(struct replay *replay, struct storage *storage) {
    const char *directory = storage_directory(storage);
    const struct machine **machine = &replay->node.options.machine;
    char marked[MACHINE_NAME_SIZE_MAX + 1];
    marks_read_machine(directory, marked, sizeof marked);
    if (machine_has_service_prefix(marked)) {
        *machine = service_state_open(machine_skip_service_prefix(marked), NULL, (struct json_span){0});
        return true;
    }
    const char *name = replay->request->machine;
    if (name == NULL && is_shipped(machine_find_argument(marked))) {
        name = machine_find_argument(marked);
    }
    if (name != NULL && !load_machine(name, machine, &replay->message)) {
        return false;
    }
    if (!machine_name_valid(marked)) {
        return name != NULL ? unmarked_data_check(storage, (*machine)->name, &replay->message)
                            : fail(&replay->message, "%.300s does not name its state machine: add --machine", directory);
    }
    struct service_name_text mismatch;
    if (name != NULL && service_name_explain_mismatch(marked, "this replay", (*machine)->name, &mismatch)) {
        return fail(&replay->message, "the data in %.200s belongs to %s", directory, mismatch.text);
    }
    return (name != NULL && strcmp((*machine)->name, marked) == 0) ||
           fail(&replay->message, "the data in %.300s belongs to the state machine %s: use the node's value of --machine",
                directory, machine_find_argument(marked));
}

/* -- Applying -- */

static void on_applied(struct node *node, const struct raft_entry *entry, struct message_outcome *outcome) {
    struct replay *replay = (struct replay *)node;
    replay_listing_add(&replay->listing, entry, outcome);
}

static bool on_entry(void *context, const struct raft_entry *entry) {
    struct replay *replay = context;
    replay_progress_show("applying entry", entry->id.index, replay->last);
    applier_replay(&replay->node, entry);
    return entry->id.index < replay->last && !replay->node.applier.is_lost && replay->listing.error == 0;
}

static bool on_uncommitted_entry(void *context, const struct raft_entry *entry) {
    struct replay *replay = context;
    replay_listing_add(&replay->listing, entry, NULL);
    return replay->listing.error == 0;
}

static bool apply_entries(struct replay *replay, const struct store_copy *copy) {
    const struct applier *applier = &replay->node.applier;
    if (applier->applied.index < replay->last && !applier->is_lost &&
        !store_copy_visit(copy, applier->applied.index + 1, on_entry, replay, &replay->message)) {
        return false;
    }
    if (applier->failed_at != 0) {
        return fail(&replay->message,
                    "the state machine failed at index %" PRIu64 ": %.300s; --until %" PRIu64 " gives the state before it",
                    applier->failed_at, applier->failure(applier->state), applier->failed_at - 1);
    }
    return !applier->is_lost || fail(&replay->message, "the state machine failed: %s", applier->failure(applier->state));
}

/* The disk records a commit only with the next write, so on an idle cluster the newest command seems uncommitted. It is
 * often the one that the user is searching for. */
static bool finish_listing(struct replay *replay, const struct store_copy *copy) {
    if (replay->request->until == REPLAY_ALL &&
        !store_copy_visit(copy, replay->last + 1, on_uncommitted_entry, replay, &replay->message)) {
        return false;
    }
    return replay_listing_flush(&replay->listing) ||
           fail(&replay->message, "the output could not be written: %s", strerror(replay->listing.error));
}

static bool replay_store(struct replay *replay, const struct store_copy *copy) {
    struct node *node = &replay->node;
    const bool is_listing = replay->request->output == NULL;
    replay->listing.machine = node->options.machine;
    node->is_service = machine_traits_of(node->options.machine)->is_service;
    if (node->is_service) {
        fputs("raftd: the log of a Service holds its outcomes, so this replay tries no new code\n", stderr);
    }
    members_history_init(&node->members_history);
    applier_init(node, is_listing ? on_applied : NULL);

    const bool is_done =
        replay_start_load(node, copy, replay->request, &replay->last, &replay->message) && apply_entries(replay, copy) &&
        (is_listing ? finish_listing(replay, copy) : replay_backup_write(&replay->backup, node, &replay->message));

    (void)replay_listing_flush(&replay->listing); /* The lines before a failure. */
    json_writer_discard(&replay->listing.lines);
    applier_clear(&node->applier, node->options.machine);
    members_history_clear(&node->members_history);
    return is_done;
}

static void on_warning(void *context, const char *line) {
    (void)context;
    replay_warn("%s", line);
}

static bool replay_copy(struct replay *replay) {
    const char *data_dir = replay->request->data_dir;
    const char *const marks[] = {marks_get_name(MARK_MACHINE), marks_get_name(MARK_SERVICE), marks_get_name(MARK_LINEAGE),
                                 marks_get_name(MARK_CHECKPOINT), NULL};
    struct scratch scratch;
    struct store_copy copy;
    if (!scratch_make(&scratch)) {
        return fail(&replay->message, "cannot create a temporary directory in $TMPDIR or /dev/shm: %s", strerror(errno));
    }
    const bool is_done = store_copy_open(data_dir, scratch.path, marks, &copy, &replay->message) &&
                         marks_verify(data_dir, on_warning, NULL, &replay->message) && open_machine(replay, copy.storage) &&
                         replay_store(replay, &copy);
    scratch_name_original(&scratch, data_dir, replay->message.text, sizeof replay->message.text);
    store_copy_close(&copy);
    scratch_remove(&scratch);
    return is_done;
}

bool replay_run(const struct replay_request *request) {
    struct replay *replay = memory_zalloc(sizeof *replay);
    replay->request = request;
    replay_progress_begin(request);
    const bool is_done = inspect_copy_check(request->data_dir, &replay->message) == STORAGE_OK &&
                         (request->output == NULL || replay_backup_prepare(&replay->backup, request, &replay->message)) &&
                         replay_copy(replay);
    replay_backup_clear(&replay->backup);
    replay_progress_clear();
    if (replay->listing.error == EPIPE) {
        end_by_signal(SIGPIPE); /* The reader needs no more, as with `head`. */
    }
    if (!is_done) {
        fprintf(stderr, "raftd: %s\n", replay->message.text);
    }
    free(replay);
    return is_done;
}
