#include "server/node/contradiction.h"

#include "server/node/node_state.h"

#include <inttypes.h>

/* Returns true if the log has the entry, or may have had it before a compaction. */
static bool may_have_entry(const struct node *node, struct raft_entry_id id) {
    const struct raft_entry_id base = raft_base(node->core);
    return id.index < base.index ? id.term <= base.term : raft_term_at(node->core, id.index) == id.term;
}

/* Returns true if the node has committed another entry at the index of `id`. */
static bool is_contradiction(const struct node *node, struct raft_entry_id id) {
    return id.index != 0 && id.index <= raft_commit_index(node->core) && !may_have_entry(node, id);
}

/* A deposed leader may well have other entries. A node without other members has no leader but itself. */
static bool is_current_leader(const struct node *node, raft_term term) {
    const raft_term own_term = raft_current_term(node->core);
    return node_members(node)->count > 1 && (term > own_term || (term == own_term && !node_is_leader(node)));
}

/* Blocks the event loop for an fsync. */
static void store_record(struct node *node, struct fitness_contradiction record) {
    node->io.store_contradiction(node->io.store_context, node->identity.incarnation, record);
    fitness_record_contradiction(&node->fitness, record);
}

static void begin_contradiction(struct node *node, struct raft_entry_id id) {
    if (fitness_is_contradicted(&node->fitness)) {
        return;
    }
    store_record(node, (struct fitness_contradiction){.index = id.index, .ambiguous_term = id.term});
    diagnostics_write(node->io.diagnostics, DIAGNOSTICS_ERROR, "raft",
                      "the leader lacks entry %" PRIu64 ", which this node has committed: were older copies of data "
                      "directories put back? This node keeps its data, and serves only backups "
                      "(docs/rare-failures.md: \"Older copies were put back\")",
                      id.index);
}

/* Returns true if a log with the entry `id` also has the contradicted one (log matching, §3.5). */
static bool proves_agreement(const struct node *node, struct raft_entry_id id) {
    const struct fitness_contradiction *record = &node->fitness.contradiction;
    return record->index != 0 && id.index >= record->index && id.term != 0 && id.term < record->ambiguous_term &&
           raft_term_at(node->core, id.index) == id.term;
}

bool contradiction_check_none(const struct node *node, struct problem *out_problem) {
    if (fitness_is_contradicted(&node->fitness)) {
        fitness_set_problem(&node->fitness, node->options.id, false, out_problem);
        return false;
    }
    return true;
}

bool contradiction_check_append(struct node *node, const struct raft_message *request, struct problem *out_problem) {
    const struct raft_append_entries *append = &request->append_entries;
    if (!is_current_leader(node, request->term)) {
        return true;
    }
    const raft_index committed = raft_commit_index(node->core);
    struct raft_entry_id id = append->prev;
    for (size_t i = 0; i < append->entry_count && id.index < committed && may_have_entry(node, id); i++) {
        id = append->entries[i].id;
    }
    if (is_contradiction(node, id)) {
        const bool is_first = !fitness_is_contradicted(&node->fitness);
        begin_contradiction(node, id);
        /* The consensus core rejects the first such request itself, and adopts its term. */
        return is_first || contradiction_check_none(node, out_problem);
    }
    if (proves_agreement(node, id)) {
        store_record(node, (struct fitness_contradiction){0});
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "raft",
                          "the leader has this node's committed entries, so the node is in service again");
    }
    /* After a mismatch beyond the commit index, the leader steps back to an entry that decides. A heartbeat that commits
     * nothing only names the leader, and the outbox rejects it afterwards. */
    const bool is_harmless = !may_have_entry(node, id) || (append->entry_count == 0 && id.index <= committed);
    return is_harmless || contradiction_check_none(node, out_problem);
}

bool contradiction_check_snapshot(struct node *node, const struct message_install *request, struct problem *out_problem) {
    if (is_current_leader(node, request->term) && is_contradiction(node, request->snapshot.id)) {
        begin_contradiction(node, request->snapshot.id);
    }
    return contradiction_check_none(node, out_problem);
}

bool contradiction_is_suspected(const struct node *node, const struct raft_message *request) {
    const raft_index committed = raft_commit_index(node->core);
    return request->append_entries.leader_commit < committed && raft_term_at(node->core, committed) == request->term;
}

bool contradiction_check_read(struct node *node, const struct message_answer *response, raft_index committed,
                              bool is_lease) {
    if (response->read_index >= committed) {
        /* A read index lies in its leader's term. But the response may have a later term, so a mismatch proves nothing. */
        return !is_contradiction(node, (struct raft_entry_id){response->read_index, response->term});
    }
    if (!is_lease && is_current_leader(node, response->term)) { /* A lease depends on clocks. */
        begin_contradiction(node, (struct raft_entry_id){response->read_index + 1, response->term});
    }
    return false;
}
