/* raftctl exec: runs a program with the keys of a prefix as its variables, and restarts it when they change. */
#include "api/client/clock.h"
#include "api/raftctl/keys/follow.h"
#include "api/raftctl/keys/input.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/variables.h"
#include "api/raftctl/process.h"
#include "server/base/fatal_message.h"
#include "server/base/min_max.h"

constexpr uint64_t QUIET_MS = 1000;       /* A change has settled after this time without another, */
constexpr uint64_t SETTLE_MAX_MS = 10000; /* or this long after the first. */
constexpr uint64_t POLL_MS = 500;         /* The end of a shell sends no signal. */
constexpr uint64_t NEVER = UINT64_MAX;

struct supervisor {
    const struct ctl *ctl;
    struct follow_scope scope;
    const struct background *background;
    struct follow *follow; /* NULL without --watch. */
    struct child child;
    fd_set descriptors;      /* Those that raftctl has inherited. */
    char **variables;        /* Owned. Those of the program. */
    struct cow_tree running; /* The keys that the program has. */
    struct cow_tree newest;  /* The keys that the cluster has. */
    uint64_t latest_ms;      /* When the pending change settles at the latest. NEVER: none is pending. */
    uint64_t settled_ms;     /* When it settles unless another one follows. NEVER: none is pending. */
};

static char **create_variables(const struct supervisor *supervisor) {
    return variables_create(&supervisor->newest, strlen(supervisor->scope.key), supervisor->ctl->options->program);
}

static void start_program(struct supervisor *supervisor) {
    const struct background *background = supervisor->background;
    const struct child_setting setting = {.environment = supervisor->variables, .descriptors = supervisor->descriptors};
    cow_tree_clear(&supervisor->running);
    supervisor->running = cow_tree_share(&supervisor->newest);
    child_start_with(&supervisor->child, supervisor->ctl->options->program, background->group, &background->mask, &setting);
    supervisor->child.companion = background->foreground;
}

/* Joins the program's process group meanwhile. Otherwise a Ctrl-C could end the old program before this process receives
 * it, or come just before the new one is there. */
static void restart_program(struct supervisor *supervisor) {
    setpgid(0, supervisor->background->group);
    child_end(&supervisor->child);
    if (!supervisor->child.was_told_to_end && !background_is_orphaned(supervisor->background)) {
        start_program(supervisor);
    }
    setpgid(0, 0);
}

/* Restarts the program if a key was written. Deletions alone are no reason. */
static void apply_change(struct supervisor *supervisor) {
    const struct pair *written = follow_find_difference(&supervisor->newest, &supervisor->running);
    if (written == nullptr) {
        return;
    }
    char name[OUTPUT_NAME_SIZE];
    output_format_name((struct json_span){written->bytes, written->key_size}, name);
    if (supervisor->child.was_told_to_end) {
        fatal_message_print("raftctl: the key '%s' has changed; no restart follows SIGTERM or SIGINT\n", name);
        return;
    }
    char **variables = create_variables(supervisor);
    if (variables == nullptr) {
        fatal_message_write("raftctl: the program keeps running with its last values\n");
        return;
    }
    variables_destroy(supervisor->variables);
    supervisor->variables = variables;
    fatal_message_print("raftctl: the key '%s' has changed; restarting the program\n", name);
    restart_program(supervisor);
}

/* Applies a change once it has settled. Returns the time until the next call is due. */
static uint64_t handle_changes(struct supervisor *supervisor) {
    const uint64_t now_ms = clock_ms();
    if (follow_update(supervisor->follow, &supervisor->newest)) {
        supervisor->latest_ms = MIN(supervisor->latest_ms, now_ms + SETTLE_MAX_MS);
        supervisor->settled_ms = MIN(supervisor->latest_ms, now_ms + QUIET_MS);
    }
    if (now_ms < supervisor->settled_ms) {
        return MIN(supervisor->settled_ms - now_ms, POLL_MS);
    }
    if (supervisor->child.stopped_by != 0) {
        return POLL_MS; /* A restart would undo Ctrl-Z. */
    }
    supervisor->latest_ms = supervisor->settled_ms = NEVER;
    apply_change(supervisor);
    return 0;
}

static int supervise_program(void *context, const struct background *background) {
    struct supervisor *supervisor = context;
    struct child *child = &supervisor->child;
    supervisor->background = background;
    if (supervisor->ctl->options->watch) {
        supervisor->follow = follow_start(supervisor->ctl, supervisor->scope);
        if (supervisor->follow == nullptr) {
            return CHILD_EXITED(CTL_FAILED);
        }
    }
    start_program(supervisor);
    while (!child->ended && !background_is_orphaned(background)) {
        child_wait(child, supervisor->follow != nullptr ? handle_changes(supervisor) : POLL_MS);
        background_continue_orphans(background, child);
    }
    if (child_is_running(child)) {
        child_end(child);
    }
    return child->status;
}

int exec_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count != 0 || options->key_prefix == nullptr || options->program == nullptr ||
        options->program[0] == nullptr) {
        return ctl_wrong("exec takes a prefix, then -- and the command to run: raftctl exec --prefix app/ -- COMMAND");
    }
    if (!input_check_separator(options->key_prefix, json_span_of(""))) {
        return CTL_WRONG_OPTION;
    }
    struct supervisor supervisor = {
        .ctl = ctl, .scope = {.key = options->key_prefix, .is_prefix = true}, .latest_ms = NEVER, .settled_ms = NEVER};
    bool is_stale;
    int code = follow_read(ctl, supervisor.scope, &supervisor.newest, &is_stale);
    if (code == CTL_DONE) {
        supervisor.descriptors = child_list_descriptors();
        supervisor.variables = create_variables(&supervisor);
        code = supervisor.variables != nullptr
                   ? background_run("exec-keeper", supervise_program, &supervisor, 128 + SIGKILL)
                   : CTL_FAILED;
    }
    variables_destroy(supervisor.variables);
    cow_tree_clear(&supervisor.newest);
    return code;
}
