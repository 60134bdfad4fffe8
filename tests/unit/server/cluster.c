/* The functions of cluster.h through which a test reaches most of the harness. If they were inline, each test program would
 * compile the whole network and disk again. */
#include "tests/unit/server/cluster.h"

#include "server/node/turn/invariants.h"

static void run_turn(struct member *member, uint64_t now_ms) {
    node_turn(member->node, now_ms);
    node_check_invariants(member->node);
}

void cluster_blank_disk(struct cluster *cluster, size_t at) {
    struct member *member = &cluster->members[at];
    ck_assert_ptr_null(member->node);
    storage_close(member->storage);
    snapshot_directory_close(member->snapshots);
    for (size_t i = 0; i < STORAGE_INCARNATION_SIZE; i++) {
        member->incarnation[i] = "0123456789abcdef"[cluster_draw(cluster, CLUSTER_NODES, 16)];
    }
    member->storage = storage_memory_create(at + 1, member->incarnation);
    member->snapshots = snapshot_directory_memory();
    member->options.lineage = (struct node_lineage){0};
    member->options.checkpoint = (struct node_checkpoint){0};
    member->options.applied = (struct state_hash_report){0};
    member->options.contradiction = (struct fitness_contradiction){0};
}

struct cluster *cluster_create(size_t count, uint64_t seed) {
    struct cluster *cluster = memory_zalloc(sizeof *cluster);
    cluster->now_ms = CLUSTER_BEGIN_MS;
    for (size_t i = 0; i < CLUSTER_STREAMS; i++) {
        cluster->random[i] = seed + (i << 56);
    }
    cluster->count = count;
    cluster->next_ticket = 1;
    for (size_t i = 0; i < count; i++) {
        struct member *member = &cluster->members[i];
        member->cluster = cluster;
        member->at = i;
        member->write_limit = UINT64_MAX;
        snprintf(member->url, sizeof member->url, "http://node%zu:8001", i + 1);
        member->options = (struct node_options){
            .id = i + 1,
            .url = member->url,
            .cluster = cluster_list(count),
            .machine = machine_hashmap(),
            .heartbeat_ms = HEARTBEAT_MS,
            .election_timeout_ms = ELECTION_MS,
            .cache_bytes = 1024 * 1024,
            .limits.queued_bytes_max = 1024 * 1024,
            .limits.queued_commands_max = 1000,
            .snapshot_entries = 1000000, /* None by themselves, unless a test wants them. */
        };
        cluster_blank_disk(cluster, i);
    }
    return cluster;
}

bool cluster_try_start(struct cluster *cluster, size_t at, struct storage_message *out_message) {
    struct member *member = &cluster->members[at];
    ck_assert_ptr_null(member->node);
    cluster->acting = at;
    member->life++;
    member->dying = false;
    member->hold_writes = member->hold_reads = member->paused = false;
    member->hold_jobs = member->hold_long = member->hold_ends = false;
    member->options.seed = cluster_draw(cluster, CLUSTER_NODES, UINT64_MAX);
    struct node_io io = {
        .is_memory_short = member->is_memory_short ? report_short_memory : NULL,
        .free_memory_bytes = member->free_memory_bytes,
        .transport = {.context = member, .send = network_send, .connect = network_connect},
        .disk = {.context = member, .write = disk_write, .read = disk_read, .run = disk_run},
        .snapshots = member->snapshots,
        .reply = network_reply,
        .reply_context = member,
        .random = fill_random,
        .random_context = member,
        .clock_us = member->clock_us,
        .utc_ms = member_utc_ms,
        .clock_context = member,
        .store_provisional = member_store_provisional,
        .store_lineage = member_store_lineage,
        .store_checkpoint = member_store_checkpoint,
        .store_contradiction = member_store_contradiction,
        .store_applied = member_store_applied,
        .store_context = member,
        .standby = {member, cluster->on_call != NULL ? member_begin_call : NULL, member_end_call},
        /* CLUSTER_LOG=1 in the environment shows what the nodes decide. */
        .diagnostics = getenv("CLUSTER_LOG") == NULL ? NULL : &member->diagnostics,
    };
    member->diagnostics = (struct diagnostics){.descriptor = 2, .node_id = at + 1};
    member->node = node_create(&member->options, &io, member->storage, member_now_ms(member), out_message);
    CLUSTER_TELL(cluster, "node %zu starts", at + 1);
    return member->node != NULL;
}

void cluster_kill(struct cluster *cluster, size_t at) {
    struct member *member = &cluster->members[at];
    ck_assert_ptr_nonnull(member->node);
    ck_assert(!member_is_busy(member)); /* Its turn is on the stack. */
    cluster->acting = at;
    member->dying = true;
    uint64_t now_ms = member_now_ms(member);
    CLUSTER_TELL(cluster, "node %zu dies", at + 1);
    node_shut_down(member->node);
    run_turn(member, now_ms);
    node_tick(member->node, now_ms + NODE_SHUT_DOWN_GRACE_MS);
    run_turn(member, now_ms + NODE_SHUT_DOWN_GRACE_MS);
    while (member->run_count > 0) {
        disk_end_run(member, &member->runs[0]);
    }
    node_destroy(member->node);
    member->node = NULL;
    while (member->write_count > 0) {
        disk_drop_write(member, 0);
    }
    member->read_count = 0;
    network_member_died(cluster, at);
}

void cluster_settle(struct cluster *cluster) {
    unsigned idle_turns = 0;
    for (unsigned turns = 0;; turns++) {
        if (turns >= TURNS_MAX) {
            CLUSTER_STUCK("the cluster does not come to rest");
        }
        bool moved = false;
        bool turned = false;
        bool due[CLUSTER_MAX] = {false};
        for (size_t i = 0; i < cluster->count; i++) {
            struct member *member = &cluster->members[i];
            if (member_is_up(member)) {
                uint64_t now_ms = member_now_ms(member);
                due[i] = node_next_deadline_ms(member->node) <= now_ms ||
                         (member->event_ms != 0 && member->event_ms <= cluster->now_ms);
                node_tick(member->node, now_ms);
            }
        }
        moved = network_deliver(cluster);
        for (size_t i = 0; i < cluster->count; i++) {
            struct member *member = &cluster->members[i];
            cluster->acting = i;
            if (member_is_up(member) && member_run_disk(member)) {
                moved = true;
            }
            if (member_is_up(member) && (due[i] || node_has_work(member->node))) {
                raft_index applied = member->node->applier.applied.index;
                const struct reads *reads = member->node->reads;
                size_t reading = reads->count;
                uint64_t newest_read = reading > 0 ? reads->list[reading - 1].ticket : 0;
                uint64_t moments = cluster->moments;
                uint64_t writes = member->node->writes_begun;
                run_turn(member, member_now_ms(member));
                turned = true;
                moved = moved || cluster->moments != moments || member->node->writes_begun != writes;
                moved = moved || member->node->applier.applied.index != applied || reads->count < reading;
                /* A read that yields continues as a new one. */
                moved = moved || (reading > 0 && reads->list[reads->count - 1].ticket != newest_read);
                if (cluster->turned != NULL) {
                    cluster->turned(cluster->turned_context, member);
                }
            }
        }
        if (!moved && !turned) {
            return;
        }
        idle_turns = moved ? 0 : idle_turns + 1;
        if (idle_turns >= IDLE_TURNS_MAX) {
            CLUSTER_STUCK("a node turns without anything to do");
        }
    }
}

void cluster_run(struct cluster *cluster, uint64_t ms) {
    uint64_t end = cluster->now_ms + ms;
    cluster_settle(cluster);
    while (cluster->now_ms < end) {
        uint64_t next = network_next_ms(cluster);
        for (size_t i = 0; i < cluster->count; i++) {
            if (member_is_up(&cluster->members[i])) {
                uint64_t of_member = member_next_ms(&cluster->members[i]);
                next = of_member < next ? of_member : next;
            }
        }
        cluster->now_ms = next > end ? end : next > cluster->now_ms ? next : cluster->now_ms + 1;
        cluster_settle(cluster);
    }
}

void cluster_destroy(struct cluster *cluster) {
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].node != NULL) {
            cluster_kill(cluster, i);
        }
    }
    clients_check_and_free(cluster);
    network_clear(cluster);
    for (size_t i = 0; i < cluster->count; i++) {
        storage_close(cluster->members[i].storage);
        snapshot_directory_close(cluster->members[i].snapshots);
        free(cluster->members[i].writes);
        free(cluster->members[i].reads);
        free(cluster->members[i].runs);
    }
    free(cluster);
}

struct client *client_new(struct cluster *cluster, size_t at) {
    struct client *client = memory_zalloc(sizeof *client);
    client->member = &cluster->members[at];
    client->life = client->member->life;
    client->asked_ms = cluster->now_ms;
    client->asked_at = ++cluster->moments;
    cluster->clients =
        memory_grow(cluster->clients, &cluster->client_capacity, cluster->client_count + 1, sizeof *cluster->clients);
    cluster->clients[cluster->client_count++] = client;
    return client;
}

struct client *cluster_propose_with(struct cluster *cluster, size_t at, const char *commands, uint32_t timeout_ms,
                                    bool forward) {
    struct client *client = client_new(cluster, at);
    struct buffer *body = buffer_copy(commands, strlen(commands));
    struct json_span spans[1024];
    size_t count = 0;
    const char *line = body->data;
    const char *end = body->data + body->size;
    while (line < end) {
        const char *next = memchr(line, '\n', (size_t)(end - line));
        size_t size = (size_t)((next == NULL ? end : next) - line);
        size_t offset;
        ck_assert_uint_lt(count, sizeof spans / sizeof *spans);
        ck_assert(json_scan(line, size, &spans[count], &offset));
        count++;
        line = next == NULL ? end : next + 1;
    }
    const struct node_proposal proposal = {.body = body, .commands = spans, .count = count};
    const struct node_wait wait = {timeout_ms, forward};
    client->ticket = node_propose(cluster_node(cluster, at), &proposal, wait, client_proposed, client);
    ck_assert_uint_eq(client->answers, 0);
    buffer_release(body);
    return client;
}

struct client *cluster_query_with(struct cluster *cluster, size_t at, struct query query) {
    struct client *client = client_new(cluster, at);
    const char *text = query.text == NULL ? GET("a") : query.text;
    struct buffer *body = buffer_copy(text, strlen(text));
    const struct node_query wanted = {
        .body = body,
        .query = {body->data, body->size},
        .consistency = query.consistency,
        .catch_up = query.catch_up,
        .min_index = query.min_index,
        .wait = {query.timeout_ms == 0 ? NODE_TIMEOUT_DEFAULT_MS : query.timeout_ms, !query.stay},
    };
    client->ticket = node_query(cluster_node(cluster, at), &wanted, client_queried, client);
    ck_assert_uint_eq(client->answers, 0);
    buffer_release(body);
    return client;
}

void assert_problem(const struct client *client, enum problem_code code, bool unknown) {
    ck_assert_uint_eq(client->answers, 1);
    for (size_t i = 0; i < client->count; i++) {
        const struct problem *problem = &client->lines[i].problem;
        ck_assert_msg(problem->code == code, "line %zu: %s (%s), not %s", i,
                      problem->code == PROBLEM_NONE ? client->lines[i].text : problem_name(problem->code), problem->detail,
                      code == PROBLEM_NONE ? "done" : problem_name(code));
        ck_assert_msg(problem->outcome_unknown == unknown, "line %zu: %s: unknown %d", i, problem->detail,
                      problem->outcome_unknown);
    }
}

void assert_line(const struct client *client, size_t line, const char *result) {
    ck_assert_uint_eq(client->answers, 1);
    ck_assert_uint_lt(line, client->count);
    ck_assert_msg(client->lines[line].problem.code == PROBLEM_NONE, "%s: %s",
                  problem_name(client->lines[line].problem.code), client->lines[line].problem.detail);
    ck_assert_str_eq(client->lines[line].text, result);
}

void assert_machines_equal(struct cluster *cluster) {
    char *first = NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].node == NULL) {
            continue;
        }
        char *contents = machine_contents(cluster, i);
        if (first == NULL) {
            first = contents;
        } else {
            ck_assert_str_eq(contents, first);
            free(contents);
        }
    }
    free(first);
}
