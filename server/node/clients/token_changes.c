#include "server/node/clients/token_changes.h"

#include "server/base/min_max.h"
#include "server/node/clients/cluster_time.h"
#include "server/node/disk_space.h"
#include "server/node/membership/admission.h"
#include "server/node/node_state.h"
#include "server/node/node_tokens.h"
#include "server/node/revocations.h"

#include <inttypes.h>

/* -- Proposing -- */

/* Returns the entry's text, with the members that the node fills in. Returns nullptr if the entry is invalid. */
static struct buffer *format_entry(const struct node *node, struct token_entry *entry) {
    memcpy(entry->incarnation, node->identity.incarnation, sizeof entry->incarnation);
    entry->ttl_ms = 0;
    if (entry->kind == TOKEN_ENTRY_ISSUE && entry->expires_ms != 0) {
        entry->ttl_ms = entry->expires_ms - MIN(node->io.utc_ms(node->io.clock_context), entry->expires_ms - 1);
    }
    if (entry->kind == TOKEN_ENTRY_EXPIRE || !token_entry_is_valid(entry)) {
        return nullptr;
    }
    struct json_writer text = {};
    token_entry_write(entry, &text);
    struct buffer *body = buffer_copy(text.data, text.size);
    json_writer_discard(&text);
    return body;
}

uint64_t node_change_tokens(struct node *node, const struct token_entry *entry, const struct node_credential *credential,
                            struct node_wait wait, node_propose_done done, void *context) {
    struct token_entry complete = *entry;
    struct buffer *body = format_entry(node, &complete);
    const struct json_span text = body != nullptr ? (struct json_span){body->data, body->size} : (struct json_span){};
    const struct node_proposal content = {.body = body,
                                          .commands = &text,
                                          .count = 1,
                                          .origins = &(struct origin){.type = RAFT_SESSION},
                                          .credential = credential};
    if (body == nullptr) {
        const struct problem problem = {.code = PROBLEM_BAD_REQUEST,
                                        .detail = "the token's name and role must be UTF-8 without control characters, "
                                                  "and its expiry must be within range"};
        return proposals_add_failed(node, &content, &problem, done, context);
    }
    const uint64_t ticket = node_propose(node, &content, wait, done, context);
    buffer_release(body);
    return ticket;
}

/* -- Changes in the queue -- */

/* Returns false if the leader must not get a change, which one of the previous release could not read. */
static bool check_level(const struct node *node, struct problem *out_problem) {
    const uint32_t logged = cluster_level_newest(node);
    if (node_is_leader(node) ? logged >= TOKEN_LEVEL : node_has_token_level(node)) {
        return true;
    }
    if (logged >= TOKEN_LEVEL || (!node_is_leader(node) && raft_last_index(node->core) < node->leader_commit)) {
        return problem_reject(out_problem, PROBLEM_NOT_READY, "node %" PRIu64 " is catching up with its cluster",
                              node->options.id);
    }
    return problem_reject(out_problem, PROBLEM_LEVEL_TOO_LOW,
                          "issuing or revoking a token needs feature level %" PRIu32 ", but the cluster has level %" PRIu32
                          ": upgrade all members",
                          TOKEN_LEVEL, logged);
}

static bool check_append(struct node *node, const struct proposal *proposal, struct problem *out_problem) {
    if (admission_blocks_commands(node)) {
        admission_problem(node, out_problem);
        return false;
    }
    struct token_entry entry;
    const bool adds_token = token_entry_read(proposal->commands[0], &entry) && entry.kind == TOKEN_ENTRY_ISSUE;
    return revocations_check(node, &proposal->credential, proposal->unchecked_from, out_problem) &&
           disk_space_admit_token_change(node, adds_token, out_problem);
}

static void append_change(struct node *node, struct proposal *proposal) {
    struct problem problem;
    if (!check_append(node, proposal, &problem)) {
        proposals_fail(node, proposal, &problem);
        return;
    }
    const struct json_span text = proposal->commands[0];
    const struct raft_entry_id id = cluster_time_propose(node, RAFT_SESSION, text);
    if (id.index == 0) {
        proposals_requeue(node, proposal);
        return;
    }
    proposals_record_appended(node, proposal, id, 1);
    /* The proposals that follow in this turn are already subject to a revocation. */
    revocations_on_logged(
        node, &(struct raft_entry){.id = id, .type = RAFT_SESSION, .data = text.data, .size = (uint32_t)text.size});
}

static bool is_change(const struct node *, const struct proposal *proposal) {
    return proposal->changes_tokens && !proposal->withdrawn;
}

static void reject_for_level(struct node *node, struct proposal *proposal) {
    struct problem problem;
    (void)check_level(node, &problem);
    proposals_fail(node, proposal, &problem);
}

static void advance_changes(struct node *node) {
    struct proposal_list *queued = &node->proposals->queued;
    struct problem problem;
    if (!check_level(node, &problem)) {
        proposal_list_take_if(node, queued, is_change, reject_for_level);
    } else if (node_is_leader(node) && proposals_may_append(node) && !fitness_rejects_commands(&node->fitness)) {
        proposal_list_take_if(node, queued, is_change, append_change);
    }
}

/* -- Expiry -- */

static void remove_expired(struct node *node) {
    struct token_changes *changes = node->token_changes;
    const struct token_table *table = node_get_tokens(node);
    if (token_table_count(table) == 0 || node->applier.applied.term != raft_current_term(node->core) ||
        node->cluster_time->paused || !proposals_may_append(node) || !node_is_due(node, changes->expiry_ms)) {
        return;
    }
    changes->expiry_ms = node->now_ms + TOKEN_CHANGES_EXPIRY_MS;
    node_wake(node, changes->expiry_ms);
    if (token_table_has_expired(table, cluster_clock_now(&node->clock))) {
        struct json_writer text = {};
        token_entry_write(&(struct token_entry){.kind = TOKEN_ENTRY_EXPIRE}, &text);
        (void)cluster_time_propose(node, RAFT_SESSION, (struct json_span){text.data, text.size});
        json_writer_discard(&text);
    }
}

/* -- Revoked proposals -- */

static bool is_forbidden(const struct node *node, const struct proposal *proposal) {
    struct problem problem;
    return !revocations_check(node, &proposal->credential, proposal->unchecked_from, &problem);
}

static void reject_forbidden(struct node *node, struct proposal *proposal) {
    struct problem problem;
    (void)revocations_check(node, &proposal->credential, proposal->unchecked_from, &problem);
    proposals_fail(node, proposal, &problem);
}

/* Checks each proposal once for each generation of the tokens. */
static void check_queue(struct node *node) {
    const uint64_t generation = node_get_token_generation(node);
    for (struct proposal *proposal = node->proposals->queued.head; proposal != nullptr; proposal = proposal->next) {
        if (proposal->token_generation != generation && is_forbidden(node, proposal)) {
            proposal_list_take_if(node, &node->proposals->queued, is_forbidden, reject_forbidden);
            return;
        }
        proposal->token_generation = generation;
    }
}

static bool has_queued_change(const struct node *node) {
    const struct proposal *proposal = node->proposals->queued.head;
    while (proposal != nullptr && !proposal->changes_tokens) {
        proposal = proposal->next;
    }
    return proposal != nullptr;
}

void token_changes_turn(struct node *node) {
    if (has_queued_change(node) && node->core != nullptr && (node_leader(node) != 0 || own_membership_is_removed(node))) {
        advance_changes(node);
    }
    if (node_is_leader(node)) {
        remove_expired(node);
    }
    check_queue(node);
}
