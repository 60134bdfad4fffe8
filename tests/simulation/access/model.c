/* A model of the table of tokens at every committed index. It shares only the parser of entries with the product. */
#include "parts.h"

struct token_history *access_model_find(struct access *access, const struct token_hash *hash) {
    for (size_t i = 0; i < access->history_count; i++) {
        if (memcmp(&access->histories[i].hash, hash, sizeof *hash) == 0) {
            return &access->histories[i];
        }
    }
    access->histories =
        memory_grow(access->histories, &access->history_capacity, access->history_count + 1, sizeof *access->histories);
    access->histories[access->history_count] = (struct token_history){.hash = *hash};
    return &access->histories[access->history_count++];
}

static bool is_revoked_at(const struct token_history *history, raft_index index) {
    size_t count = 0;
    while (count < history->flip_count && history->flips[count] <= index) {
        count++;
    }
    return count % 2 == 1;
}

bool access_model_was_revoked(struct access *access, const struct token_hash *hash, raft_index first) {
    const struct token_history *history = access_model_find(access, hash);
    return history->flip_count % 2 == 1 || (history->flip_count > 0 && history->flips[history->flip_count - 1] > first);
}

static bool stays_revoked(struct access *access, const struct token_hash *hash, raft_index index) {
    const struct token_history *history = access_model_find(access, hash);
    return history->flip_count % 2 == 1 && history->flips[history->flip_count - 1] <= index;
}

bool access_model_denies(struct access *access, const struct exchange *exchange, raft_index index) {
    const struct secret *secret = &access->secrets[exchange->secret];
    bool has_line = secret->is_issued;
    for (enum line line = LINE_ADMIN; line < LINE_COUNT && !has_line; line++) {
        has_line = (exchange->lines >> line & 1) != 0 && !stays_revoked(access, &secret->lines[line], index);
    }
    return !has_line || stays_revoked(access, &secret->hash, index);
}

/* -- The committed log -- */

static void check_sender(struct access *access, uint64_t number, raft_index index) {
    for (size_t i = access->exchange_count; i-- > 0 && access->exchanges[i].number >= number;) {
        const struct exchange *exchange = &access->exchanges[i];
        ck_assert_msg(exchange->number != number || !access_model_denies(access, exchange, index),
                      "request %" PRIu64 " through node %zu takes effect at index %" PRIu64 ", but its token is revoked",
                      number, exchange->at + 1, index);
        ck_assert_msg(exchange->number != number || exchange->status != 401,
                      "request %" PRIu64 " got 401, and takes effect at index %" PRIu64, number, index);
    }
}

static void drop_revocations(struct token_history *history, const struct token_entry *entry) {
    size_t kept = 0;
    for (size_t i = 0; i < history->revocation_count; i++) {
        const bool is_dropped = entry->kind == TOKEN_ENTRY_WITHDRAW
                                    ? history->revocations[i].index == entry->index
                                    : strcmp(history->revocations[i].incarnation, entry->incarnation) == 0;
        history->revocations[kept] = history->revocations[i];
        kept += is_dropped ? 0 : 1;
    }
    history->revocation_count = kept;
}

static void apply_token_entry(struct access *access, const struct token_entry *entry, raft_index index) {
    if (entry->kind == TOKEN_ENTRY_EXPIRE) {
        return;
    }
    if (entry->kind == TOKEN_ENTRY_ISSUE && access_model_find(access, &entry->hash)->issued == 0) {
        check_sender(access, strtoull(entry->name + 1, nullptr, 10), index);
    }
    struct token_history *history = access_model_find(access, &entry->hash);
    if (entry->kind == TOKEN_ENTRY_ISSUE) {
        history->issued = history->issued != 0 ? history->issued : index;
        history->expires_ms = entry->expires_ms;
    } else if (entry->kind == TOKEN_ENTRY_REVOKE) {
        history->final = history->final != 0 ? history->final : index;
    } else {
        drop_revocations(history, entry);
    }
    if (entry->kind == TOKEN_ENTRY_REVOKE_LINE) {
        history->revocations = memory_grow(history->revocations, &history->revocation_capacity,
                                           history->revocation_count + 1, sizeof *history->revocations);
        memcpy(history->revocations[history->revocation_count].incarnation, entry->incarnation, sizeof entry->incarnation);
        history->revocations[history->revocation_count++].index = index;
    }
    if ((history->final != 0 || history->revocation_count > 0) != (history->flip_count % 2 == 1)) {
        history->flips =
            memory_grow(history->flips, &history->flip_capacity, history->flip_count + 1, sizeof *history->flips);
        history->flips[history->flip_count++] = index;
    }
}

static void apply_command(struct access *access, struct json_span command, raft_index index) {
    struct json_span value;
    uint64_t number;
    if (!json_member(command, "value", &value) || !json_number_uint64(value, access->simulation->next_value, &number) ||
        number < VALUE_FIRST) {
        return;
    }
    access->written = memory_grow(access->written, &access->written_capacity, number + 1, sizeof *access->written);
    while (access->written_count <= number) {
        access->written[access->written_count++] = 0;
    }
    access->written[number] = access->written[number] != 0 ? access->written[number] : index;
    check_sender(access, number, index);
}

static void record_removals(struct access *access, struct json_span configuration) {
    struct members members;
    ck_assert(members_read(configuration, &members));
    for (size_t i = 0; i < members.removed_count; i++) {
        const struct members_removed *removed = &members.removed[i];
        if (strcmp(removed->incarnation, access->cluster->members[removed->id - 1].incarnation) == 0) {
            memcpy(access->removed[removed->id - 1], removed->incarnation, sizeof removed->incarnation);
        }
    }
    /* A node whose addition has failed leaves the members too, but is not listed as removed. */
    for (size_t i = 0; i < access->cluster->count; i++) {
        const struct members_member *member = members_find(&members, i + 1);
        if (member == nullptr && access->listed[i][0] != '\0') {
            memcpy(access->removed[i], access->listed[i], sizeof access->listed[i]);
        }
        (void)snprintf(access->listed[i], sizeof access->listed[i], "%s", member != nullptr ? member->incarnation : "");
    }
}

void access_model_advance(struct access *access) {
    struct truth *truth = access->simulation->truth;
    while (access->modelled < truth->committed) {
        const raft_index index = ++access->modelled;
        const struct raft_entry *entry = &truth_find(truth, index, truth->at[index].committed)->entry;
        const struct json_span text = {entry->data, entry->size};
        struct token_entry change;
        if (entry->type == RAFT_COMMAND) {
            apply_command(access, text, index);
        } else if (entry->type == RAFT_CONFIGURATION) {
            record_removals(access, text);
        } else if (cluster_entry_is(entry) && token_entry_read(text, &change)) {
            TELL(access->simulation, "index %" PRIu64 " is %.*s", index, (int)text.size, text.data);
            apply_token_entry(access, &change, index);
        }
    }
}

/* -- The nodes' tables -- */

void access_model_check_table(struct access *access, size_t at) {
    const struct node *node = access->cluster->members[at].node;
    const struct token_table *table = node_get_tokens(node);
    const raft_index applied = node->applier.applied.index;
    for (const struct token_history *history = access->histories; history < access->histories + access->history_count;
         history++) {
        const bool is_issued =
            history->issued != 0 && history->issued <= applied && (history->final == 0 || history->final > applied);
        const bool is_listed = token_table_find(table, &history->hash) != nullptr;
        ck_assert_msg(token_table_is_revoked(table, &history->hash) == is_revoked_at(history, applied),
                      "node %zu has other revocations than the log at index %" PRIu64, at + 1, applied);
        ck_assert_msg(is_listed == is_issued || (is_issued && history->expires_ms != 0),
                      "node %zu has other issued tokens than the log at index %" PRIu64, at + 1, applied);
    }
}

void access_model_free(struct access *access) {
    for (size_t i = 0; i < access->history_count; i++) {
        free(access->histories[i].revocations);
        free(access->histories[i].flips);
    }
    free(access->histories);
    free(access->written);
}
