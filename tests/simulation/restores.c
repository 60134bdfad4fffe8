/* --restores: nodes start with backups of different ages, under faults. README.md lists the checks.
 *
 * This file plays the process around each node, and the operator. The probes before a start are replaced by chance: a node
 * may miss any cluster, so no guarantee can depend on them. */
#include "verdict.h"

#include "server/bootstrap/marks.h"
#include "server/bootstrap/new_cluster.h"
#include "server/node/snapshots/snapshot_sends.h"

#include <sys/stat.h>

enum { VERSIONS = 3, NODES_MAX = 5, ADVICE_MS = 10000, SETTLE_MS = 150000, STEP_MS = 100, STEPS_AFTER_COMMAND = 60 };

struct restores {
    const struct simulation_options *options;
    struct cluster *cluster;
    struct cluster *sources[VERSIONS + 1]; /* Owned. The cluster whose snapshot is that version; "a" has the version. */
    uint64_t files[NODES_MAX];             /* The version of each node's file; 0: it has none. */
    bool has_commands[NODES_MAX];          /* A command was written to the node's current store. */
    char writer_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* The cluster that has appended a command. */
    size_t listed;                               /* The first so many nodes must join. */
    size_t given[NODES_MAX];                     /* The size of the list in each node's options; 0 with --join. */
    bool has_lost_disk;
    bool was_complete;      /* That disk was lost after the first command. */
    bool may_need_operator; /* Something has happened that nodes cannot resolve by themselves. */
};

static bool happens(struct restores *run, enum fault fault, uint64_t one_in) {
    return cluster_random(run->cluster, one_in) == 0 && !run->options->without[fault];
}

/* -- Marker files -- */

static const char *const directories[NODES_MAX] = {"node1", "node2", "node3", "node4", "node5"};

/* Also keeps the record in the member's options, for the checks. */
static void store_record(void *context, const struct node_provisional *record, const struct members *awaited) {
    struct member *member = context;
    struct storage_message message;
    ck_assert_msg(marks_set_provisional(directories[member->at], record, awaited, &message), "%s", message.text);
    member_store_provisional(member, record, awaited);
}

static void remove_marks(struct member *member) {
    if (member->options.founding != NODE_FOUNDING_NONE) {
        marks_remove(directories[member->at], MARK_RESTORING, NULL);
        marks_remove(directories[member->at], MARK_PROVISIONAL, NULL);
        marks_remove(directories[member->at], MARK_AWAITED, NULL);
    }
    member->options.founding = NODE_FOUNDING_NONE;
    member->options.cluster.count = member->options.join_url != NULL ? 0 : member->options.cluster.count;
    member->options.provisional = (struct node_provisional){0};
}

/* Starts the node with the list that follows from its options and markers. A member sometimes restarts without a list. */
static void start_node(struct restores *run, size_t at) {
    struct member *member = &run->cluster->members[at];
    struct members *list = &member->options.cluster;
    const bool omits_list = run->given[at] == run->cluster->count && member->storage->state.identity.formed &&
                            member->options.provisional.version != 0 && run->cluster->now_ms % 2 == 0;
    *list = cluster_list(run->given[at]);
    if (omits_list) {
        *list = (struct members){.count = 1, .list = {list->list[at]}};
    }
    marks_load(directories[at], member->storage, !omits_list && run->given[at] > 0, &member->options);
    cluster_start(run->cluster, at);
    member->node->io.store_provisional = store_record;
}

/* -- Backups -- */

static struct cluster *create_source(uint64_t version, uint32_t levels_unknown) {
    struct cluster *source = cluster_create(1, version);
    char command[64];
    source->members[0].options.snapshot_entries = 1;
    cluster_set_levels_unknown(source, 0, levels_unknown);
    cluster_form(source);
    snprintf(command, sizeof command, PUT("a", "%" PRIu64), version);
    const raft_index index = client_await(cluster_propose(source, 0, command))->lines[0].id.index;
    while (source->members[0].storage->state.snapshot.id.index < index) {
        client_await(cluster_propose(source, 0, command));
    }
    return source;
}

/* Writes the store as server/bootstrap/restore.c does. The cluster ID ends with the version, for the checks. */
static void restore_backup(struct restores *run, struct member *member) {
    const uint64_t version = run->files[member->at];
    const struct member *source = &run->sources[version]->members[0];
    struct storage_write write = {
        .snapshot_changed = true, .hard_state_changed = true, .cluster_changed = true, .formed = true};
    snprintf(write.cluster_id, sizeof write.cluster_id, "%016" PRIx64 "%016" PRIx64,
             cluster_random(run->cluster, UINT64_MAX), version);
    const struct members list = cluster_list(run->given[member->at]);
    struct members self = {.count = 1, .list = {list.list[member->at]}};
    memcpy(self.list[0].incarnation, member->incarnation, sizeof member->incarnation);
    struct snapshot_file *file;
    struct storage_message message;
    ck_assert(snapshot_file_open(source->snapshots, &source->storage->state.snapshot, &file, &message) == STORAGE_OK);
    ck_assert(new_cluster_snapshot(file, write.cluster_id, &self, NULL, member->snapshots, &write.snapshot, &message) ==
              STORAGE_OK);
    snapshot_file_close(file);
    write.replaced_by = write.snapshot.id;
    write.hard_state.term = write.snapshot.id.term;
    ck_assert(storage_write(member->storage, &write, &message) == STORAGE_OK);
    struct node_provisional record = {.version = version};
    memcpy(record.cluster_id, write.cluster_id, sizeof write.cluster_id);
    ck_assert(marks_set_members(directories[member->at], MARK_AWAITED, &list, &message));
    store_record(member, &record, &(struct members){0});
    CLUSTER_TELL(run->cluster, "node %zu restores cluster %s", member->at + 1, write.cluster_id);
}

/* Replaces time(), from which a restore derives its first index. */
time_t __wrap_time(time_t *out_time);
time_t __wrap_time(time_t *out_time) {
    if (out_time != NULL) {
        *out_time = 0;
    }
    return 0;
}

/* Returns the version that a cluster was restored from, or 0 for an empty ID. */
static uint64_t parse_version(const char *cluster_id) {
    const uint64_t version = cluster_id[0] == '\0' ? 0 : strtoull(cluster_id + STORAGE_CLUSTER_ID_SIZE / 2, NULL, 16);
    ck_assert_msg(version <= VERSIONS, "the nodes have founded an empty cluster, although one has a backup");
    return version;
}

static uint64_t find_newest_stored(const struct restores *run) {
    uint64_t newest = 0;
    for (size_t i = 0; i < run->cluster->count; i++) {
        const struct storage_state *state = &run->cluster->members[i].storage->state;
        const uint64_t version = state->snapshot.length > 0 ? parse_version(state->identity.cluster_id) : 0;
        newest = version > newest ? version : newest;
    }
    return newest;
}

/* -- Invariants -- */

static void check_first_command(const struct restores *run, const struct node *node) {
    for (size_t i = 0; i < run->listed; i++) {
        const struct members_member *member = members_find(node_members(node), i + 1);
        ck_assert_msg(member != NULL && member->voter, "a command is appended before node %zu has joined", i + 1);
        ck_assert_msg(run->files[i] <= parse_version(node->identity.cluster_id), "the newer file of node %zu is dropped",
                      i + 1);
    }
}

static void on_write(void *context, const struct node *node, const struct storage_write *write) {
    struct restores *run = context;
    const size_t at = node->options.id - 1;
    const struct node_provisional *record = &run->cluster->members[at].options.provisional;
    const uint64_t version = parse_version(node->identity.cluster_id);
    ck_assert_msg(record->version == 0 ||
                      (record->version == version && strcmp(record->cluster_id, node->identity.cluster_id) == 0),
                  "node %zu has the record of another cluster", at + 1);
    for (size_t i = 0; i < write->entry_count; i++) {
        if (write->entries[i].type != RAFT_COMMAND) {
            continue;
        }
        if (run->writer_id[0] == '\0') {
            check_first_command(run, node);
            memcpy(run->writer_id, node->identity.cluster_id, sizeof run->writer_id);
        }
        ck_assert_msg(strcmp(run->writer_id, node->identity.cluster_id) == 0, "two clusters accept commands");
        ck_assert_msg(record->version == 0, "node %zu writes a command to a provisional store", at + 1);
        run->has_commands[at] = true;
    }
}

/* -- Processes -- */

static void start_process(struct restores *run, size_t at, bool misses_others) {
    struct member *member = &run->cluster->members[at];
    const bool is_blank = member->storage->state.identity.cluster_id[0] == '\0';
    member->options.backup_version = is_blank ? run->files[at] : 0;
    if (member->options.backup_version != 0 && (misses_others || find_newest_stored(run) == 0)) {
        run->may_need_operator |=
            member->options.provisional.cluster_id[0] != '\0'; /* Another cluster may list this node. */
        restore_backup(run, member);
    } else if (member->options.backup_version > find_newest_stored(run) && run->options->seed % 3 == 0) {
        /* The node has exited for its newer file, and starts again without the option. */
        const struct node_provisional record = {run->files[at], "00000000000000000000000000000000"};
        store_record(member, &record, &(struct members){0});
        member->options.backup_version = 0;
    }
    start_node(run, at);
}

static void stop_process(struct restores *run, size_t at) {
    if (run->cluster->members[at].node != NULL) {
        cluster_kill(run->cluster, at);
    }
}

static void empty_directory(struct restores *run, size_t at) {
    CLUSTER_TELL(run->cluster, "node %zu loses its data directory", at + 1);
    stop_process(run, at);
    cluster_blank_disk(run->cluster, at);
    remove_marks(&run->cluster->members[at]);
    run->has_commands[at] = false;
}

static void start_over(struct restores *run, size_t at) {
    const uint64_t newest = find_newest_stored(run);
    CLUSTER_TELL(run->cluster, "node %zu starts over", at + 1);
    ck_assert_msg(!run->has_commands[at], "node %zu gives up a store with commands", at + 1);
    ck_assert_msg(!run->was_complete || strcmp(cluster_node(run->cluster, at)->identity.cluster_id, run->writer_id) != 0,
                  "node %zu leaves a complete cluster", at + 1);
    cluster_kill(run->cluster, at);
    cluster_blank_disk(run->cluster, at);
    ck_assert_msg(run->has_lost_disk || find_newest_stored(run) == newest, "node %zu gives up the newest backup", at + 1);
    start_node(run, at);
}

/* Lets time pass, and then does what the event loop does after a turn. */
static void run_processes(struct restores *run, uint64_t ms) {
    cluster_run(run->cluster, ms);
    for (size_t i = 0; i < run->cluster->count; i++) {
        struct member *member = &run->cluster->members[i];
        if (member_is_up(member) && node_must_start_over(member->node)) {
            start_over(run, i);
        } else if (member_is_up(member) && !node_is_taking_in(member->node) && !member->hold_jobs) {
            remove_marks(member);
        }
    }
}

/* -- Faults -- */

static void set_partition(struct cluster *cluster, uint64_t side, bool is_one_way, bool (*links)[CLUSTER_MAX]) {
    for (size_t from = 0; from < cluster->count; from++) {
        for (size_t to = 0; to < cluster->count; to++) {
            cluster->lost[from][to] = cluster->held[from][to] = cluster->refused[from][to] = false;
            links[from][to] = (side >> from & 1) != (side >> to & 1) && (!is_one_way || (side >> from & 1) != 0);
        }
    }
}

static void lose_disk(struct restores *run, size_t at) {
    run->has_lost_disk = run->may_need_operator = true;
    run->was_complete = run->writer_id[0] != '\0';
    empty_directory(run, at);
}

static void run_step(struct restores *run, size_t present, bool loses_disk) {
    struct cluster *cluster = run->cluster;
    const size_t at = cluster_random(cluster, present);
    struct member *member = &cluster->members[at];
    if (happens(run, FAULT_PARTITION, 30)) {
        bool(*const kinds[])[CLUSTER_MAX] = {cluster->lost, cluster->held, cluster->refused};
        const uint64_t side = cluster_random(cluster, 3) == 0 ? 0 : cluster_random(cluster, 1U << NODES_MAX);
        const bool is_one_way = happens(run, FAULT_ONE_WAY, 4);
        CLUSTER_TELL(cluster, "partition %" PRIx64, side);
        set_partition(cluster, side, is_one_way, kinds[cluster_random(cluster, 3)]);
    }
    if (member->node == NULL) {
        if (cluster_random(cluster, 4) == 0) {
            start_process(run, at, cluster_random(cluster, 3) != 0);
        }
    } else if (happens(run, FAULT_CRASH, 30)) {
        cluster_kill(cluster, at);
        cluster_lose_commit_index(cluster, at);
    } else if (loses_disk && !run->has_lost_disk && happens(run, FAULT_WIPE, 60)) {
        lose_disk(run, at);
    } else {
        member->hold_jobs = happens(run, FAULT_STALL, 8);
        member->hold_writes = happens(run, FAULT_STALL, 16);
        if (cluster_random(cluster, 4) == 0) {
            cluster_propose(cluster, at, PUT("b", "1"));
        }
    }
    run_processes(run, cluster_random(cluster, STEP_MS));
}

/* -- The end -- */

/* Returns true if the node is in the full cluster, or it or its leader names a remedy, and serves no backup beside a
 * complete cluster. */
static bool awaits_operator(struct restores *run, size_t at) {
    const struct node_status status = cluster_status(run->cluster, at);
    bool has_advice = status.members.count == run->listed || (status.raft.leader != 0 && status.raft.leader != at + 1);
    for (size_t i = 0; i < status.waiting_count; i++) {
        has_advice |= strstr(status.waiting[i].why, "empty") != NULL ||
                      strstr(status.waiting[i].why, "--replace") != NULL ||
                      strstr(status.waiting[i].why, "add it again") != NULL;
    }
    if (run->cluster->members[at].options.cluster.count == 0) { /* It names the node of --join, which has the remedy. */
        has_advice |= status.waiting_count > 0;
    } else if (cluster_node(run->cluster, at)->options.cluster.count == 0) { /* The same, until it uses its stored list. */
        has_advice |= status.waiting_count > 0 && strstr(status.waiting[0].why, "not in a cluster") != NULL;
    }
    return has_advice &&
           (run->writer_id[0] == '\0' || status.cluster_id[0] == '\0' || strcmp(status.cluster_id, run->writer_id) == 0);
}

/* Returns true once all listed nodes are ready. If `accepts_advice`, returns false once all await the operator. */
static bool await_ready(struct restores *run, bool accepts_advice) {
    char why[PROBLEM_DETAIL_SIZE] = "";
    for (uint64_t ms = 0, ready_ms = 0; ms < SETTLE_MS; ms += STEP_MS) {
        bool all_wait = accepts_advice && ms >= ADVICE_MS;
        run_processes(run, STEP_MS);
        ready_ms += STEP_MS;
        for (size_t i = 0; i < run->listed; i++) {
            ready_ms = node_ready(cluster_node(run->cluster, i), why, sizeof why) ? ready_ms : 0;
            all_wait = all_wait && awaits_operator(run, i);
        }
        if (ready_ms > ELECTION_MS || all_wait) {
            return ready_ms > ELECTION_MS;
        }
    }
    CLUSTER_STUCK("the nodes do not end in one cluster%s: %s", accepts_advice ? ", and name no remedy" : "", why);
}

/* Replaces the blank members of a cluster that has commands. Otherwise restores the newest file again. */
static void follow_advice(struct restores *run) {
    size_t newest = 0;
    for (size_t i = 0; i < run->listed; i++) {
        newest = run->files[i] > run->files[newest] ? i : newest;
    }
    for (size_t i = 0; i < run->listed; i++) {
        if (run->writer_id[0] == '\0') {
            empty_directory(run, i);
        } else if (cluster_node(run->cluster, i)->core == NULL) {
            run->cluster->members[i].options.replace = true;
            stop_process(run, i);
            start_node(run, i);
        }
    }
    for (size_t i = 0; run->writer_id[0] == '\0' && i < run->listed; i++) {
        start_process(run, (newest + i) % run->listed, false);
    }
}

static void end_faults(struct restores *run, size_t present) {
    CLUSTER_TELL(run->cluster, "the faults end");
    set_partition(run->cluster, 0, false, run->cluster->lost);
    for (size_t i = 0; i < present; i++) {
        struct member *member = &run->cluster->members[i];
        member->hold_jobs = member->hold_writes = false;
        if (member->node == NULL) {
            start_process(run, i, true);
        }
    }
    for (size_t i = 0; i < present; i++) {
        run->may_need_operator |= run->files[i] > find_newest_stored(run);
    }
}

static void check_query(struct restores *run, size_t at) {
    char expected[64];
    snprintf(expected, sizeof expected, "{\"found\":true,\"value\":%" PRIu64 "}", find_newest_stored(run));
    assert_result(client_await(cluster_get(run->cluster, at)), expected);
}

/* The last node never starts. The first one serves queries, and is then restarted with a shorter list. */
static void shorten_list(struct restores *run) {
    run_processes(run, 10 * ELECTION_MS);
    check_query(run, 0);
    stop_process(run, 0);
    run_processes(run, cluster_random(run->cluster, 4 * ELECTION_MS));
    run->given[0] = --run->listed;
    start_process(run, 0, false);
}

/* The last node joins while a member is cut off. It then loses its disk, and restores the same backup again. */
static void join_late_and_restore_again(struct restores *run) {
    struct cluster *cluster = run->cluster;
    const size_t last = cluster->count - 1;
    const uint64_t lagging = 1U << cluster_random(cluster, last);
    run_processes(run, 10 * ELECTION_MS);
    set_partition(cluster, lagging, false, cluster->refused);
    run->files[last] = run->files[0];
    start_process(run, last, false);
    for (uint64_t ms = 0; ms < ADVICE_MS && run->writer_id[0] == '\0'; ms += STEP_MS) {
        cluster_propose(cluster, last, PUT("b", "1"));
        run_processes(run, STEP_MS);
    }
    lose_disk(run, last);
    /* NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): a cluster has only a few nodes. */
    set_partition(cluster, lagging | 1U << last, false, cluster->refused);
    start_process(run, last, true);
    run_processes(run, cluster_random(cluster, 4 * ELECTION_MS));
    end_faults(run, cluster->count);
}

static bool is_behind(struct restores *run, size_t at) {
    const struct node_status status = cluster_status(run->cluster, at);
    return status.raft.commit_index < status.cluster_commit_index;
}

/* A follower that falls behind is still ready at first. A lost piece of its snapshot is resent only after a timeout. */
static void await_lost_snapshots(struct restores *run) {
    uint64_t ms = 0;
    for (size_t i = 0; i < run->listed; i++) {
        for (; ms < SNAPSHOT_SENDS_CALL_MS && is_behind(run, i); ms += STEP_MS) {
            run_processes(run, STEP_MS);
        }
    }
}

static void check_outcome(struct restores *run) {
    if (!await_ready(run, run->may_need_operator)) {
        follow_advice(run);
        (void)await_ready(run, false);
    }
    await_lost_snapshots(run);
    for (size_t i = 0; i < run->listed; i++) {
        const struct problem *problem = &client_await(cluster_propose(run->cluster, i, PUT("b", "2")))->lines[0].problem;
        ck_assert_msg(problem->code == PROBLEM_NONE, "node %zu is ready, but a write fails: %s", i + 1, problem->detail);
        check_query(run, i);
    }
}

void restores_run(const struct simulation_options *options, struct verdict *out_verdict) {
    struct cluster *cluster = cluster_create(2 + options->seed % (NODES_MAX - 1), options->seed);
    struct restores run = {.options = options, .cluster = cluster, .listed = cluster->count};
    const bool lacks_node = cluster_random(cluster, 6) == 0;
    const bool loses_disk = cluster_random(cluster, 3) == 0 && !lacks_node && cluster->count > 2;
    const bool has_names = cluster_random(cluster, 2) == 0;
    const uint64_t versions = 1 + cluster_random(cluster, VERSIONS);
    const size_t present = cluster->count - (lacks_node ? 1 : 0);
    const size_t first = lacks_node ? 0 : cluster_random(cluster, present);
    for (uint64_t version = 1; version <= versions; version++) {
        run.sources[version] = create_source(version, (uint32_t)cluster_random(cluster, 2));
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct node_options *node = &cluster->members[i].options;
        ck_assert(mkdir(directories[i], 0700) == 0);
        run.files[i] =
            i == first || (!lacks_node && cluster_random(cluster, 3) != 0) ? 1 + cluster_random(cluster, versions) : 0;
        node->can_start_over = true;
        node->snapshot_entries = 4 + (i < present ? cluster_random(cluster, 100) : 0);
        node->join_url =
            i < present && run.files[i] == 0 && cluster_random(cluster, 3) == 0 ? cluster->members[first].url : NULL;
        run.given[i] = node->join_url != NULL ? 0 : cluster->count;
        if (has_names) {
            snprintf(node->profile.name, sizeof node->profile.name, "name%zu", i + 1);
        }
    }
    cluster->network_ms = cluster_random(cluster, 60);
    cluster->disk_ms = cluster_random(cluster, 60);
    cluster->written = on_write;
    cluster->written_context = &run;
    cluster->tell = options->trace ? trace_print : NULL;
    cluster->tell_context = cluster;
    set_partition(cluster, happens(&run, FAULT_PARTITION, 2) ? cluster_random(cluster, 1U << NODES_MAX) : 0, false,
                  cluster->refused);
    for (uint64_t late = 0; out_verdict->step < options->steps && late < STEPS_AFTER_COMMAND; out_verdict->step++) {
        late += run.writer_id[0] != '\0' ? 1 : 0;
        run_step(&run, present, loses_disk);
    }
    out_verdict->at_end = true;
    end_faults(&run, present);
    if (lacks_node && cluster->count > 3 && happens(&run, FAULT_WIPE, 2)) {
        join_late_and_restore_again(&run);
    } else if (lacks_node) {
        shorten_list(&run);
    }
    check_outcome(&run);
    out_verdict->messages = cluster->messages;
    out_verdict->operations = cluster->client_count;
    cluster_destroy(cluster);
    for (uint64_t version = 1; version <= versions; version++) {
        cluster_destroy(run.sources[version]);
    }
}
