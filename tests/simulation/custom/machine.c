/* The state machine of --machine custom. */
#include "custom.h"

#include "server/base/min_max.h"
#include "server/node/pipeline.h"

enum { BUG_ODDS = 150, ERRATIC_EFFECT = 1000000 };

struct process {
    size_t at;
    struct code code;
    char version[24];
    uint64_t kills;
    const char *failure;
    size_t state;
    raft_index queued[PIPELINE_COMMANDS_MAX]; /* The entries of the last apply_ahead. */
    size_t queued_count;
    size_t next_queued;
};

static struct custom *run;

/* -- Commands and states -- */

uint64_t custom_add_command(struct custom *custom, struct command command) {
    custom->commands = memory_grow(custom->commands, &custom->command_capacity, custom->command_count + 1, sizeof command);
    custom->commands[custom->command_count] = command;
    return custom->command_count++;
}

size_t custom_get_state(const struct custom *custom, size_t at) {
    return ((const struct process *)cluster_node(custom->cluster, at)->applier.state)->state;
}

uint64_t custom_get_result(const struct custom *custom, size_t state) {
    const struct state_change *change = &custom->changes[state];
    const enum command_kind kind = custom->commands[change->command].kind;
    return kind == COMMAND_REVEALING ? state : kind == COMMAND_VISIBLE ? change->effect : 0;
}

/* Returns the position of the change in the tree, which gains it if it is new. */
static size_t intern_change(struct state_change change) {
    for (size_t i = change.parent + 1; i < run->change_count; i++) {
        if (memcmp(&run->changes[i], &change, sizeof change) == 0) {
            return i;
        }
    }
    run->changes = memory_grow(run->changes, &run->change_capacity, run->change_count + 1, sizeof change);
    run->changes[run->change_count] = change;
    return run->change_count++;
}

/* Without a version, nothing protects a command that one node runs with the old behaviour and another with the new one. */
static bool allows_dependent_commands(void) {
    for (size_t i = 0; !run->plan.has_version && i < run->cluster->count; i++) {
        if (run->hosts[i].installed.behaviour != run->newest.behaviour) {
            return false;
        }
    }
    return true;
}

static void draw_command(struct command *command) {
    const enum command_kind last = allows_dependent_commands() ? COMMAND_CONTESTED : COMMAND_REVEALING;
    const enum command_kind kind = (enum command_kind)(COMMAND_PLAIN + cluster_random(run->cluster, last));
    command->kind = (run->plan.kinds >> kind & 1) != 0 ? kind : COMMAND_PLAIN;
    if (command->kind == COMMAND_CONTESTED && command->may_repeat && !run->plan.has_version) {
        command->kind = COMMAND_SILENT; /* The retry of a rejected command runs again, perhaps during a release. */
    }
    if (run->plan.has_bugs && !run->is_ending && custom_one_in(run, BUG_ODDS)) {
        command->bug = ++run->bugs;
        command->failing_nodes = custom_one_in(run, 2) ? ~0U : 1U << cluster_random(run->cluster, run->cluster->count);
    }
}

static uint64_t parse_command(raft_index index, struct json_span text) {
    uint64_t number;
    ck_assert(json_number_uint64(text, run->command_count - 1, &number));
    if (run->commands[number].kind == COMMAND_UNDECIDED) {
        draw_command(&run->commands[number]);
    }
    if (run->commands[number].kind >= COMMAND_VISIBLE) {
        run->last_dependent = MAX(run->last_dependent, index);
    }
    return number;
}

/* -- Failures -- */

static void poll_process(const void *state) {
    struct process *process = (struct process *)state;
    if (process->failure == NULL && process->kills != run->hosts[process->at].kills) {
        process->failure = "the program was killed";
    }
}

static const char *get_failure(const void *state) {
    return ((const struct process *)state)->failure;
}

static bool is_alive(const struct process *process) {
    poll_process(process);
    return process->failure == NULL;
}

static bool triggers_bug(const struct process *process, uint64_t number) {
    const struct command *command = &run->commands[number];
    return command->bug > process->code.fixes && (command->failing_nodes >> process->at & 1) != 0;
}

/* The rest of the node's turn has no effect, and custom_advance removes the node. */
static void crash_library(size_t at, raft_index index) {
    struct member *member = &run->cluster->members[at];
    struct node_crash *crash = &run->hosts[at].crash;
    if (member->dying) {
        return;
    }
    ck_assert_msg(!member->options.crash.is_repeated || member->options.crash.index != index,
                  "node %zu does not halt before index %" PRIu64, at + 1, index);
    if (member->node != NULL) {
        custom_check_turn(run, member);
    }
    *crash = (struct node_crash){.index = index, .is_repeated = crash->index == index, .error = "the library has crashed"};
    member->dying = member->paused = true;
}

static void check_pipeline_is_empty(const struct process *process) {
    ck_assert_msg(process->failure != NULL || process->next_queued == process->queued_count,
                  "the program of node %zu has run index %" PRIu64 ", which the node has not applied", process->at + 1,
                  process->queued[process->next_queued]);
}

/* -- The interface -- */

static void *create_process(void) {
    struct process *process = memory_zalloc(sizeof *process);
    process->at = run->cluster->acting;
    process->code = run->hosts[process->at].installed;
    process->kills = run->hosts[process->at].kills;
    snprintf(process->version, sizeof process->version, "%" PRIu64, process->code.behaviour);
    return process;
}

static enum machine_verdict write_number(struct machine_output output, uint64_t number) {
    char text[24];
    output.append(output.context, text, (size_t)snprintf(text, sizeof text, "%" PRIu64, number));
    return MACHINE_DONE;
}

static void queue_commands(void *state, const struct machine_command *commands, size_t count) {
    struct process *process = state;
    check_pipeline_is_empty(process);
    process->next_queued = 0;
    process->queued_count = count;
    for (size_t i = 0; i < count; i++) {
        process->queued[i] = commands[i].index;
        if (triggers_bug(process, parse_command(commands[i].index, commands[i].text)) && is_alive(process) &&
            custom_one_in(run, 2)) {
            process->failure = "the program has ended before it flushed its responses";
            run->hosts[process->at].strikes++;
            run->hosts[process->at].struck_at = MAX(run->hosts[process->at].struck_at, commands[0].index - 1);
        }
    }
}

static enum machine_verdict apply_command(void *state, uint64_t index, const char *text, size_t size,
                                          struct machine_output result) {
    struct process *process = state;
    const uint64_t number = parse_command(index, (struct json_span){text, size});
    const struct command *command = &run->commands[number];
    if (process->next_queued < process->queued_count && process->queued[process->next_queued] == index) {
        process->next_queued++;
    } else {
        check_pipeline_is_empty(process);
    }
    if (triggers_bug(process, number)) {
        CLUSTER_TELL(run->cluster, "node %zu fails at index %" PRIu64, process->at + 1, index);
        process->failure = "the program has ended with exit code 1";
        if (!run->plan.is_program) {
            crash_library(process->at, index);
        }
    }
    if (!is_alive(process) || (command->kind == COMMAND_CONTESTED && (number + process->code.behaviour) % 2 == 0)) {
        result.append(result.context, "rejected", strlen("rejected"));
        return MACHINE_REFUSED;
    }
    uint64_t effect = command->kind == COMMAND_VISIBLE || command->kind == COMMAND_SILENT ? process->code.behaviour : 0;
    effect += (command->erratic_nodes >> process->at & 1) != 0 ? ERRATIC_EFFECT : 0;
    process->state = intern_change((struct state_change){process->state, index, number, effect});
    CLUSTER_TELL(run->cluster, "node %zu applies command %" PRIu64 " at index %" PRIu64 " with behaviour %s: state %zu",
                 process->at + 1, number, index, process->version, process->state);
    return write_number(result, custom_get_result(run, process->state));
}

static enum machine_verdict query_state(const void *state, const char *text, size_t size, struct machine_output result) {
    struct process *process = (struct process *)state;
    check_pipeline_is_empty(process);
    if (size != 1 || text[0] != '0') {
        process->failure = "the program has ended in a query";
    }
    return write_number(result, is_alive(process) ? process->state : 0);
}

static void *freeze_state(void *state) {
    check_pipeline_is_empty(state);
    poll_process(state);
    return memory_copy(state, sizeof(struct process));
}

static bool write_state(const void *frozen, struct machine_output snapshot) {
    const struct process *view = frozen;
    return is_alive(view) && snapshot.append(snapshot.context, &view->state, sizeof view->state);
}

static void release_view(void *state, void *frozen) {
    poll_process(state);
    free(frozen);
}

static bool restore_state(void *state, struct machine_input snapshot, struct machine_output why) {
    struct process *process = state;
    (void)why;
    return snapshot.read(snapshot.context, &process->state, sizeof process->state) == sizeof process->state;
}

static uint64_t get_digest(const void *state) {
    return 1 + run->changes[((const struct process *)state)->state].effect;
}

static const char *get_version(void) {
    return run->hosts[run->cluster->acting].version;
}

static const char *get_state_version(const void *state) {
    return run->plan.has_version ? ((const struct process *)state)->version : NULL;
}

const struct machine *custom_create_machine(struct custom *custom) {
    static struct machine_traits traits = {
        .failure = get_failure, .poll = poll_process, .state_version = get_state_version};
    static struct machine machine = {
        .abi_version = MACHINE_ABI_VERSION,
        .table_size = sizeof machine,
        .name = "custom",
        .create = create_process,
        .destroy = free,
        .apply = apply_command,
        .query = query_state,
        .freeze = freeze_state,
        .write = write_state,
        .release = release_view,
        .restore = restore_state,
    };
    run = custom;
    (void)intern_change((struct state_change){0});
    machine.version = run->plan.has_version ? get_version : NULL;
    machine.digest = run->plan.has_digest ? get_digest : NULL;
    traits.apply_ahead = run->plan.has_pipeline ? queue_commands : NULL;
    if (run->plan.is_program) {
        machine_set_traits(&machine, &traits);
    }
    return &machine;
}
