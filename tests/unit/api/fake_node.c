#include "tests/unit/api/fake_node.h"

#include "server/base/memory.h"
#include "server/machine/service/operation_stats.h"
#include "server/node/cluster_level.h"
#include "server/node/node_tokens.h"
#include "server/node/retries.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INCARNATION "0123456789abcdef0123456789abcdef"
#define CLUSTER     "00112233445566778899aabbccddeeff"

struct node *fake_node_create(void) {
    struct node *node = memory_zalloc(sizeof *node);
    node->tokens = token_table_create();
    struct node_status *status = &node->status;
    status->id = 1;
    status->role = NODE_FOLLOWER;
    strcpy(status->incarnation, INCARNATION);
    strcpy(status->cluster_id, CLUSTER);
    status->raft.hard_state = (struct raft_hard_state){.term = 7, .voted_for = 2};
    status->raft.leader = 2;
    status->raft.first_index = 1;
    status->raft.last = (struct raft_entry_id){41, 7};
    status->raft.commit_index = 40;
    status->applied_index = 40;
    status->cluster_commit_index = 40;
    status->applied_term = 7;
    status->sessions = 17;
    status->keys = 18;
    status->members_index = 1;
    status->disk = (struct node_disk_status){
        .oldest_write_ms = 12, .stalled = true, .free_bytes = 5000000, .full = true, .files = {.lost = "identity"}};
    for (raft_node_id id = 1; id <= 3; id++) {
        struct members_member *member = &status->members.list[status->members.count++];
        member->id = id;
        member->voter = true;
        snprintf(member->url, sizeof member->url, "http://node%u.test:8001", (unsigned)id);
        strcpy(member->incarnation, INCARNATION);
    }
    node->leader = 2;
    node->ready = true;
    node->result = "{}";
    node->highest_index = 40;
    node->next_ticket = 1;
    return node;
}

static void forget(struct node *node) {
    for (size_t i = 0; i < node->call_count; i++) {
        for (size_t j = 0; j < 16; j++) {
            free(node->calls[i].texts[j]);
        }
    }
    memset(node->calls, 0, sizeof node->calls);
    node->call_count = 0;
}

void fake_node_destroy(struct node *node) {
    assert(node->state_holds == 0);
    forget(node);
    token_table_destroy(node->tokens);
    free(node);
}

struct fake_call *fake_node_last(struct node *node) {
    assert(node->call_count > 0);
    return &node->calls[node->call_count - 1];
}

static void tell(const struct node *node, enum fake_call_kind kind) {
    if (node->called != NULL) {
        node->called(node->called_context, kind);
    }
}

static struct fake_call *add(struct node *node, enum fake_call_kind kind, void *context) {
    tell(node, kind);
    assert(node->call_count < sizeof node->calls / sizeof node->calls[0]);
    struct fake_call *call = &node->calls[node->call_count++];
    call->kind = kind;
    call->ticket = node->next_ticket++;
    call->context = context;
    return call;
}

static bool append_result(void *context, const void *bytes, size_t size) {
    json_write_bytes(context, bytes, size);
    return true;
}

/* What the machine says, if there is one. */
static struct json_span run_machine(struct node *node, const struct fake_call *call, size_t which,
                                    struct json_writer *writer) {
    if (node->machine == NULL || node->problem.code != PROBLEM_NONE) {
        return (struct json_span){node->result, strlen(node->result)};
    }
    const struct machine_output output = {.append = append_result, .context = writer};
    const char *text = call->texts[which];
    enum machine_verdict verdict =
        call->kind == FAKE_QUERY
            ? node->machine->query(node->machine_state, text, strlen(text), output)
            : node->machine->apply(node->machine_state, ++node->highest_index, text, strlen(text), output);
    if (verdict == MACHINE_REFUSED) {
        problem_set(&node->problem, PROBLEM_INVALID_COMMAND, false, "%.*s", (int)writer->size, writer->data);
    }
    return (struct json_span){writer->data, writer->size};
}

static void end_propose(struct node *node, const struct fake_call *call) {
    struct message_outcome *outcomes = memory_zalloc(call->count * sizeof *outcomes);
    struct json_writer writers[16] = {0}; /* As many texts as are kept; those behind them have the last one's result. */
    struct json_span result = {node->result, strlen(node->result)};
    for (size_t i = 0; i < call->count; i++) {
        if (call->kind == FAKE_PROPOSE && i < 16) {
            result = run_machine(node, call, i, &writers[i]);
        }
        if (i >= node->good_lines) {
            outcomes[i].problem = node->problem;
        }
        if (outcomes[i].problem.code == PROBLEM_NONE) {
            outcomes[i].id = (struct raft_entry_id){++node->highest_index, 7};
            outcomes[i].result = (struct json_span){result.data, node->omitted ? 0 : result.size};
            outcomes[i].duplicate = node->duplicate;
            outcomes[i].omitted = node->omitted;
        }
    }
    call->propose_done(call->context, outcomes, call->count);
    free(outcomes);
    for (size_t i = 0; i < 16; i++) {
        json_writer_discard(&writers[i]);
    }
}

static void respond_to_peer(struct node *node, const struct fake_call *call) {
    struct message_answer answer = {.kind = call->message, .from = 1, .term = 7, .round = 5, .problem = node->problem};
    strcpy(answer.incarnation, INCARNATION);
    if (call->message == MESSAGE_REQUEST_VOTE) {
        answer.raft = (struct raft_message){.type = RAFT_VOTE_ANSWER, .from = 1, .to = 2, .term = 7, .round = 5};
        answer.raft.vote_answer.vote_granted = true;
    } else if (call->message == MESSAGE_APPEND_ENTRIES || call->message == MESSAGE_TIMEOUT_NOW) {
        bool append = call->message == MESSAGE_APPEND_ENTRIES;
        answer.raft = (struct raft_message){
            .type = append ? RAFT_APPEND_ANSWER : RAFT_TIMEOUT_NOW_ANSWER, .from = 1, .to = 2, .term = 7, .round = 5};
    } else if (call->message == MESSAGE_PROBE) {
        answer.probe = (struct message_probe_answer){.state = MESSAGE_FORMED, .leader = 2, .machine = "hashmap"};
    } else if (call->message == MESSAGE_INSTALL_SNAPSHOT) {
        answer.install.stored = call->count;
        answer.install.installed = false;
    }
    node->reply(node->reply_context, call->ticket, &answer);
}

static void end(struct node *node, struct fake_call *call) {
    call->answered = true;
    if (call->kind == FAKE_PROPOSE || call->kind == FAKE_CHANGE_SESSION) {
        end_propose(node, call);
    } else if (call->kind == FAKE_AWAIT_LEVEL) {
        call->level_done(call->context, &node->problem, node->status.level);
    } else if (call->kind == FAKE_JOIN_QUEUE) {
        call->wait_done(call->context, node->problem.code != PROBLEM_NONE ? &node->problem : &node->decision);
    } else if (call->kind == FAKE_QUERY || call->kind == FAKE_READ_SESSION) {
        struct json_writer writer = {0};
        bool asks = call->kind != FAKE_QUERY || call->sizes[0] > 0;
        struct json_span result = asks ? run_machine(node, call, 0, &writer) : (struct json_span){0};
        struct node_query_response answer = {node->problem, node->status.applied_index, 7, result};
        call->query_done(call->context, &answer);
        json_writer_discard(&writer);
    } else if (call->kind == FAKE_LOG) {
        struct node_log_answer answer = {node->problem, 5, 41, 40, node->entries, node->entry_count};
        call->log_done(call->context, &answer);
    } else if (call->kind == FAKE_TRANSFER) {
        struct node_transfer_answer answer = {node->problem, call->to == 0 ? 3 : call->to, 8};
        call->transfer_done(call->context, &answer);
    } else if (call->kind == FAKE_CHANGE) {
        struct node_change_answer answer = {
            .problem = node->problem, .index = 9, .members = {.count = 2}, .unchanged = node->duplicate};
        answer.members.list[0] = (struct members_member){.id = 1, .voter = true, .url = "http://a:1"};
        answer.members.list[1] = (struct members_member){.id = 4, .next = MEMBERS_NEXT_VOTER, .url = "http://d:1"};
        if (node->joins_as_learner && call->change.kind == CHANGE_ADD) {
            answer.members.list[1].next = MEMBERS_NEXT_NONE;
        }
        call->change_done(call->context, &answer);
    } else if (call->kind == FAKE_SNAPSHOT) {
        struct node_snapshot_answer answer = {node->problem, node->status.snapshot, NULL, false};
        if (call->open && node->problem.code == PROBLEM_NONE) {
            struct storage_message message;
            enum storage_error error = snapshot_file_open(node->snapshots, &node->status.snapshot, &answer.file, &message);
            assert(error == STORAGE_OK);
            (void)error;
        }
        call->snapshot_done(call->context, &answer);
    } else if (call->kind == FAKE_WATCH) {
        if (node->problem.code != PROBLEM_NONE) {
            call->watcher.ended(call->context, &node->problem, node->problem.code == PROBLEM_COMPACTED ? 5 : 0);
        } else {
            call->watcher.opened(call->context, call->from == 0 ? 41 : call->from);
        }
    } else if (call->kind == FAKE_WATCH_KEYS) {
        call->answered = call->cancelled = node->problem.code != PROBLEM_NONE;
        if (call->answered) {
            call->key_watcher.ended(call->context, &node->problem, &call->position);
        }
    } else if (call->kind == FAKE_WATCH_QUERY) {
        call->answered = node->problem.code != PROBLEM_NONE;
        if (call->answered) {
            call->cancelled = true; /* It must not be cancelled after this. */
            call->query_watcher.ended(call->context, &node->problem);
        }
    } else {
        respond_to_peer(node, call);
    }
}

void fake_node_answer_last(struct node *node) {
    end(node, fake_node_last(node));
}

void fake_node_turn(struct node *node) {
    for (size_t i = 0; !node->hold && i < node->call_count; i++) {
        if (!node->calls[i].answered && !node->calls[i].cancelled) {
            end(node, &node->calls[i]);
        }
    }
    while (node->piece_count > 0) {
        struct node_snapshot_piece piece = node->pieces[--node->piece_count];
        piece.done(piece.context, snapshot_file_raw(piece.file, piece.offset, piece.bytes, piece.size));
    }
    while (node->job_count > 0) {
        struct disk_job job = node->jobs[--node->job_count];
        job.work(job.context);
        job.done(job.context, true);
    }
}

/* -- What the API calls -- */

bool node_snapshot_read(struct node *node, const struct node_snapshot_piece *piece) {
    assert(node->piece_count < sizeof node->pieces / sizeof *node->pieces);
    node->pieces[node->piece_count++] = *piece;
    return true;
}

bool node_run_disk_job(struct node *node, enum disk_lane lane, const struct disk_job *job) {
    (void)lane;
    assert(node->job_count < sizeof node->jobs / sizeof *node->jobs);
    node->jobs[node->job_count++] = *job;
    return true;
}

void node_snapshot_closed(struct node *node, raft_index index) {
    (void)node;
    (void)index;
}

void node_snapshot_close(struct node *node, struct snapshot_file *file) {
    (void)node;
    snapshot_file_close(file);
}

static struct fake_call *add_waiting(struct node *node, enum fake_call_kind kind, struct node_wait wait, void *context) {
    struct fake_call *call = add(node, kind, context);
    assert(wait.timeout_ms > 0);
    call->timeout_ms = wait.timeout_ms;
    call->forward = wait.forward;
    return call;
}

/* A key is the call's second text. */
uint64_t node_propose(struct node *node, const struct node_proposal *proposal, struct node_wait wait,
                      node_propose_done done, void *context) {
    const struct json_span *commands = proposal->commands;
    const struct buffer *body = proposal->body;
    const struct origin *origin = proposal->origins;
    bool changes_session = origin != NULL && origin->type == RAFT_SESSION;
    struct fake_call *call = add_waiting(node, changes_session ? FAKE_CHANGE_SESSION : FAKE_PROPOSE, wait, context);
    for (size_t i = 0; i < proposal->count && !changes_session; i++) {
        assert(commands[i].data >= body->data && commands[i].data + commands[i].size <= body->data + body->size);
        if (i < 16) {
            call->texts[i] = memory_text(commands[i].data, commands[i].size);
            call->sizes[i] = commands[i].size;
        }
    }
    if (origin != NULL) {
        call->session = origin->session;
        call->sequence = origin->sequence;
    }
    if (origin != NULL && origin->key.size > 0) {
        struct origin_key key = origin_read_key(origin->key);
        call->texts[1] = memory_text(key.bytes, key.size);
        call->sizes[1] = key.size;
    }
    call->count = proposal->count;
    call->propose_done = done;
    return call->ticket;
}

struct node_waiter *node_join_queue(struct node *node, const struct node_waiting_write *write, node_wait_done done,
                                    void *context) {
    assert(write->wait_ms >= 1 && write->wait_ms <= NODE_TIMEOUT_MAX_MS);
    struct fake_call *call = add_waiting(node, FAKE_JOIN_QUEUE, write->wait, context);
    call->texts[0] = memory_text(write->condition.key.data, write->condition.key.size);
    call->sizes[0] = write->condition.key.size;
    call->awaited = write->condition.kind;
    call->wait_ms = write->wait_ms;
    call->wait_done = done;
    return (void *)call;
}

void node_leave_queue(struct node *, struct node_waiter *waiter, bool has_taken_effect) {
    struct fake_call *call = (void *)waiter;
    assert(!call->cancelled && (call->answered || !has_taken_effect));
    call->cancelled = true;
    call->has_taken_effect = has_taken_effect;
}

bool node_has_capacity(const struct node *node, uint64_t bytes) {
    return !node->full && (node->free_bytes == 0 || bytes <= node->free_bytes);
}

uint64_t node_queued_bytes_max(const struct node *node) {
    return node->queued_bytes_max != 0 ? node->queued_bytes_max : UINT64_C(128) << 20;
}

uint64_t node_await_level(struct node *node, uint32_t timeout_ms, node_level_done done, void *context) {
    struct fake_call *call = add_waiting(node, FAKE_AWAIT_LEVEL, (struct node_wait){.timeout_ms = timeout_ms}, context);
    call->level_done = done;
    return call->ticket;
}

bool node_check(const struct node *node, struct json_span command, struct problem *out_problem) {
    if (node->machine != NULL) {
        struct json_writer why = {0};
        const struct machine_output output = {.append = append_result, .context = &why};
        bool good = node->machine->check(command.data, command.size, output) == MACHINE_DONE;
        problem_set(out_problem, PROBLEM_INVALID_COMMAND, false, "%.*s", (int)why.size, good ? "" : why.data);
        json_writer_discard(&why);
        return good;
    }
    if (json_string_is(command, "bad")) {
        problem_set(out_problem, PROBLEM_INVALID_COMMAND, false, "\"bad\" is not a command");
        return false;
    }
    return true;
}

enum retry_verdict retries_find_outcome(const struct node *node, const struct retry *retry,
                                        struct message_outcome *out_outcome) {
    assert(retry->is_rejected);
    if (!node->duplicate) {
        return RETRY_ABSENT;
    }
    if (node->is_unconfirmed) {
        return RETRY_UNKNOWN;
    }
    *out_outcome = (struct message_outcome){.id = {12, 3}, .result = json_span_of(node->result), .duplicate = true};
    return RETRY_FOUND;
}

static struct fake_call *add_query(struct node *node, enum fake_call_kind kind, const struct node_query *query,
                                   void *context) {
    const struct buffer *body = query->body;
    const struct json_span text = query->query;
    struct fake_call *call = add_waiting(node, kind, query->wait, context);
    assert(body == NULL || (text.data >= body->data && text.data + text.size <= body->data + body->size));
    call->texts[0] = memory_text(text.data, text.size);
    call->sizes[0] = text.size;
    call->session = query->session;
    call->consistency = query->consistency;
    call->catch_up = query->catch_up;
    call->min_index = query->min_index;
    return call;
}

uint64_t node_query(struct node *node, const struct node_query *query, node_query_done done, void *context) {
    struct fake_call *call = add_query(node, query->session != 0 ? FAKE_READ_SESSION : FAKE_QUERY, query, context);
    call->query_done = done;
    return call->ticket;
}

uint64_t node_read_log(struct node *node, raft_index from, size_t limit, node_log_done done, void *context) {
    struct fake_call *call = add(node, FAKE_LOG, context);
    call->from = from;
    call->limit = limit;
    call->log_done = done;
    return call->ticket;
}

uint64_t node_transfer(struct node *node, raft_node_id to, struct node_wait wait, node_transfer_done done, void *context) {
    struct fake_call *call = add_waiting(node, FAKE_TRANSFER, wait, context);
    call->to = to;
    call->transfer_done = done;
    return call->ticket;
}

uint64_t node_change(struct node *node, const struct change *change, struct node_wait wait, node_change_done done,
                     void *context) {
    struct fake_call *call = add_waiting(node, FAKE_CHANGE, wait, context);
    call->change = *change;
    call->change_done = done;
    return call->ticket;
}

uint64_t node_snapshot(struct node *node, enum node_snapshot_kind kind, uint32_t timeout_ms, node_snapshot_done done,
                       void *context) {
    struct fake_call *call = add(node, FAKE_SNAPSHOT, context);
    call->open = kind != NODE_SNAPSHOT_LOCAL;
    call->timeout_ms = timeout_ms;
    call->snapshot_done = done;
    return call->ticket;
}

uint64_t node_watch(struct node *node, raft_index from, const struct node_watcher *watcher) {
    struct fake_call *call = add(node, FAKE_WATCH, watcher->context);
    call->from = from;
    call->watcher = *watcher;
    return call->ticket;
}

static void resume(struct node *node, uint64_t ticket, enum fake_call_kind kind) {
    for (size_t i = 0; i < node->call_count; i++) {
        if (node->calls[i].ticket == ticket && node->calls[i].kind == kind) {
            assert(!node->calls[i].cancelled);
            node->calls[i].resumed++;
        }
    }
}

void node_watch_resume(struct node *node, uint64_t ticket) {
    resume(node, ticket, FAKE_WATCH);
}

uint64_t node_watch_query(struct node *node, const struct node_query *query, const struct sessions_hash *known,
                          const struct node_query_watcher *watcher) {
    struct fake_call *call = add_query(node, FAKE_WATCH_QUERY, query, watcher->context);
    call->query_watcher = *watcher;
    call->knows = known != NULL;
    if (known != NULL) {
        call->known = *known;
    }
    return call->ticket;
}

void node_watch_query_resume(struct node *node, uint64_t ticket) {
    resume(node, ticket, FAKE_WATCH_QUERY);
}

raft_index node_watch_query_index(const struct node *node, uint64_t ticket) {
    (void)ticket;
    return node->checked;
}

uint64_t node_watch_keys(struct node *node, const struct key_watch *watch, const struct key_watcher *watcher) {
    const struct node_query query = {
        .query = watch->key, .consistency = watch->consistency, .min_index = watch->min_index, .wait = watch->wait};
    struct fake_call *call = add_query(node, FAKE_WATCH_KEYS, &query, watcher->context);
    call->key_watcher = *watcher;
    call->position = watch->position;
    if (watch->position.copy == KEY_COPY_PARTIAL) {
        call->texts[1] = memory_text(watch->position.last_key.data, watch->position.last_key.size);
        call->position.last_key.data = call->texts[1];
    }
    return call->ticket;
}

void node_watch_keys_resume(struct node *node, uint64_t ticket) {
    resume(node, ticket, FAKE_WATCH_KEYS);
}

struct key_position node_watch_keys_position(const struct node *node, uint64_t ticket) {
    const struct fake_call *call = node->calls;
    while (call->ticket != ticket || call->kind != FAKE_WATCH_KEYS) {
        call++;
    }
    assert(!call->cancelled);
    return call->position;
}

void node_receive(struct node *node, const struct message_request *request, struct buffer *body, uint64_t ticket) {
    (void)body;
    struct fake_call *call = add(node, FAKE_RECEIVE, NULL);
    call->ticket = ticket;
    call->message = request->kind;
    call->count = request->kind == MESSAGE_INSTALL_SNAPSHOT ? request->install.size : 0;
}

void node_peer_disconnected(struct node *node, raft_node_id id) {
    assert(node->gone_count < sizeof node->gone / sizeof *node->gone);
    node->gone[node->gone_count++] = id;
}

const void *node_machine_state(const struct node *node) {
    return node->machine_state;
}

bool node_is_busy(const struct node *node) {
    (void)node;
    return false;
}

uint64_t node_notify_when_idle(struct node *node, struct node_wait wait, node_query_done done, void *context) {
    return node_query(node, &(struct node_query){.consistency = NODE_STALE, .wait = wait}, done, context);
}

void node_observe_state(struct node *node, void (*on_state)(void *context), void *context) {
    (void)node;
    (void)on_state;
    (void)context;
}

void node_store_commit_index(struct node *node) {
    (void)node;
}

bool node_is_behind(const struct node *node) {
    return node->behind;
}

bool node_knows_users(const struct node *node) {
    return node->knows_users;
}

void node_set_anonymous(struct node *node, uint64_t ticket, bool is_anonymous) {
    (void)node;
    (void)ticket;
    (void)is_anonymous;
}

void node_set_credential([[maybe_unused]] struct node *node, [[maybe_unused]] uint64_t ticket,
                         [[maybe_unused]] const struct node_credential *credential) {}

const struct token_table *node_get_tokens(const struct node *node) {
    return node->tokens;
}

uint64_t node_get_token_generation([[maybe_unused]] const struct node *node) {
    return 0;
}

enum node_credential_verdict node_check_credential([[maybe_unused]] const struct node *node,
                                                   const struct node_credential *credential) {
    return credential->source == NODE_CREDENTIAL_ISSUED ? NODE_CREDENTIAL_UNKNOWN : NODE_CREDENTIAL_VALID;
}

uint64_t node_change_tokens(struct node *node, const struct token_entry *entry, const struct node_credential *credential,
                            struct node_wait wait, node_propose_done done, void *context) {
    struct json_writer writer = {};
    size_t size;
    token_entry_write(entry, &writer);
    char *text = json_writer_take(&writer, &size);
    struct buffer *body = buffer_take(text, size);
    const struct node_proposal proposal = {
        .body = body, .commands = &(struct json_span){text, size}, .count = 1, .credential = credential};
    const uint64_t ticket = node_propose(node, &proposal, wait, done, context);
    buffer_release(body);
    return ticket;
}

bool node_is_new(const struct node *node) {
    return node->is_new;
}

struct node_state_hold *node_hold_state(struct node *node) {
    node->state_holds++;
    node->state_holds_taken++;
    return (void *)node;
}

uint64_t node_postpone_query(struct node *node, struct account_client *client, size_t bytes) {
    (void)node;
    (void)client;
    (void)bytes;
    return 0;
}

void node_narrow_hold(struct node_state_hold *hold, bool (*has_key)(const void *context, struct json_span key),
                      const void *context) {
    (void)hold;
    (void)has_key;
    (void)context;
}

void node_hold_history(struct node_state_hold *hold, size_t bytes) {
    (void)hold;
    (void)bytes;
}

void node_charge_hold(struct node_state_hold *hold, struct account_client *client, size_t own_bytes, size_t shared_bytes) {
    (void)client;
    (void)own_bytes;
    (void)shared_bytes;
    assert(((struct node *)(void *)hold)->state_holds > 0);
}

void node_release_state(struct node_state_hold *hold) {
    struct node *node = (void *)hold;
    if (node != NULL) {
        assert(node->state_holds > 0);
        node->state_holds--;
    }
}

bool node_withdraw(struct node *node, uint64_t ticket) {
    node_cancel(node, ticket);
    for (size_t i = 0; i < node->call_count; i++) {
        node->calls[i].withdrawn = node->calls[i].withdrawn || node->calls[i].ticket == ticket;
    }
    return !node->forwarded;
}

void node_trace(struct node *node, uint64_t ticket) {
    node->traced = ticket;
}

bool node_trace_read(const struct node *node, raft_index index, struct trace *out_trace) {
    if (node->trace == NULL || node->trace->id.index != index) {
        return false;
    }
    *out_trace = *node->trace;
    return true;
}

void node_cancel(struct node *node, uint64_t ticket) {
    for (size_t i = 0; i < node->call_count; i++) {
        if (node->calls[i].ticket == ticket && node->calls[i].kind != FAKE_RECEIVE) {
            assert((!node->calls[i].answered || node->calls[i].kind == FAKE_WATCH) && !node->calls[i].cancelled);
            node->calls[i].cancelled = true;
        }
    }
}

const struct node_metrics *node_measures(const struct node *node) {
    return &node->measures;
}

void node_status(const struct node *node, struct node_status *out_status) {
    *out_status = node->status;
    out_status->raft.leader = node->leader;
    out_status->key_retention_ms = node->status.key_retention_ms != 0 ? node->status.key_retention_ms : SESSIONS_EXPIRY_MS;
}

size_t node_events(const struct node *node, struct event out_events[EVENTS_MAX], uint64_t *out_now_ms) {
    tell(node, FAKE_EVENTS);
    *out_now_ms = node->events_ms;
    memcpy(out_events, node->events, node->event_count * sizeof *node->events);
    return node->event_count;
}

struct operation_stats *node_get_operation_stats(const struct node *node) {
    static struct operation_stats empty = {.lock = PTHREAD_MUTEX_INITIALIZER};
    (void)node;
    return &empty;
}

bool node_failover(const struct node *node, struct failover *out_failover, uint64_t *out_now_ms) {
    *out_failover = node->failover;
    *out_now_ms = node->events_ms;
    return node->failover.term != 0;
}

void node_brief(const struct node *node, struct node_brief *out_brief) {
    bool removed = node->status.role == NODE_REMOVED;
    *out_brief = (struct node_brief){removed ? "" : node->status.cluster_id,
                                     node->status.id,
                                     node->leader,
                                     node->status.raft.hard_state.term,
                                     node->status.applied_index,
                                     removed,
                                     false};
}

uint32_t cluster_level_newest(const struct node *node) {
    return node->status.level;
}

bool node_ready(const struct node *node, char *out_why, size_t why_size) {
    if (!node->ready) {
        snprintf(out_why, why_size, "no leader is known");
    }
    return node->ready;
}

void fake_node_begin_outage(struct node *node, enum node_outage_cause cause, uint64_t now_ms) {
    bool leaderless = cause == NODE_OUTAGE_NO_LEADER;
    node->ready = false;
    node->leader = leaderless ? 0 : node->leader;
    node->outage = (struct node_outage){.cause = cause, .since_ms = now_ms};
    problem_set(&node->outage.problem, leaderless ? PROBLEM_NO_LEADER : PROBLEM_NOT_READY, false, "the cause");
}

const struct node_outage *node_outage(const struct node *node) {
    return node->outage.cause != NODE_OUTAGE_NONE ? &node->outage : NULL;
}

size_t node_full_members(const struct node *node, raft_node_id out_ids[RAFT_MEMBERS_MAX]) {
    size_t count = 0;
    if (node->status.disk.full) {
        out_ids[count++] = node->status.id;
    }
    if (node->full_member != 0) {
        out_ids[count++] = node->full_member;
    }
    return count;
}

const char *node_member_url(const struct node *node, raft_node_id id) {
    const struct members_member *member = members_find(&node->status.members, id);
    return member != NULL ? member->url : NULL;
}

const struct members *node_members(const struct node *node) {
    return &node->status.members;
}

struct members_label node_label(const struct node *node, raft_node_id id) {
    return members_label(&node->status.members, id);
}

const char *node_secure_url(const struct node *node, raft_node_id id, const char *url, char buffer[MEMBERS_URL_SIZE]) {
    (void)id;
    snprintf(buffer, MEMBERS_URL_SIZE, "%s", node->secure_url != NULL ? node->secure_url : url);
    return buffer;
}

raft_node_id node_outsider(const struct node *node) {
    (void)node;
    return 0;
}

const char *node_url_problem(const struct node *node) {
    (void)node;
    return "";
}

const char *node_announced_url(const struct node *node, raft_node_id id) {
    (void)node;
    (void)id;
    return NULL;
}
