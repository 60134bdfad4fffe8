/* An operator who edits the token file and copies it to the machines, late or never. Each node follows its own copy. */
#include "parts.h"

#include "server/base/text.h"

constexpr size_t FILE_BYTES = 1024;
constexpr uint64_t EDIT_RARITY = 25;
constexpr uint64_t EMPTY_RARITY = 20;

/* -- Files -- */

static void load_text(const struct access *access, const struct token_file *file, struct tokens *tokens) {
    char text[FILE_BYTES] = "";
    for (size_t i = 0; i < FILE_TOKENS && !file->is_empty; i++) {
        if (file->lines[i] != LINE_ABSENT) {
            text_append(text, sizeof text, "%s %s\n", file->lines[i] == LINE_ADMIN ? "admin" : "write",
                        access->secrets[i].text);
        }
    }
    text_append(text, sizeof text, "%s", file->is_empty ? "" : "peer token-of-the-simulated-peers\n");
    struct tokens_message message;
    ck_assert_msg(tokens_load(tokens, text, strlen(text), &message) == !file->is_empty, "%s", message.text);
}

void files_create(struct access *access) {
    access->secret_count = FILE_TOKENS;
    access->copy_rarity = 2 + access_pick(access, 100);
    struct tokens *tokens = tokens_create("tokens");
    for (size_t i = 0; i < FILE_TOKENS; i++) {
        struct secret *secret = &access->secrets[i];
        snprintf(secret->text, sizeof secret->text, "token-of-the-files-%zu", i);
        secret->hash = secret->lines[LINE_ABSENT] = token_hash_compute(secret->text, strlen(secret->text));
        secret->outlived_ms = UINT64_MAX;
        for (enum line line = LINE_WRITE; line > LINE_ABSENT; line--) {
            access->newest.lines[i] = line;
            load_text(access, &access->newest, tokens);
            secret->lines[line] = tokens_find_hash(tokens, &secret->hash)->line_hash;
        }
    }
    tokens_close(tokens);
    for (size_t i = 0; i < access->cluster->count; i++) {
        access->hosts[i].file = access->newest;
    }
}

/* Loads the host's file, and records what its node must revoke and withdraw. */
static void load_file(struct access *access, size_t at) {
    struct host *host = &access->hosts[at];
    host->has_changed = false;
    load_text(access, &host->file, host->revoker.tokens);
    if (host->file.is_empty) {
        return;
    }
    for (size_t i = 0; i < FILE_TOKENS; i++) {
        const enum line before = host->loaded.lines[i];
        const enum line now = host->file.lines[i];
        if (before != LINE_ABSENT && before != now) {
            host->dropped[i][before] = true;
            host->dropped[i][LINE_ABSENT] = now == LINE_ABSENT;
        }
        if (now != LINE_ABSENT) {
            host->dropped[i][now] = host->dropped[i][LINE_ABSENT] = false;
        }
    }
    host->loaded = host->file;
    for (size_t i = 0; i < access->open_count; i++) {
        struct exchange *exchange = &access->exchanges[access->open[i]];
        if (exchange->at == at && exchange->secret < FILE_TOKENS) {
            exchange->lines |= 1U << host->loaded.lines[exchange->secret];
        }
    }
}

static void copy_file(struct access *access, size_t at, bool is_empty) {
    struct host *host = &access->hosts[at];
    host->file = is_empty ? host->file : access->newest;
    host->file.is_empty = is_empty;
    TELL(access->simulation, "node %zu gets %s token file", at + 1, is_empty ? "an empty" : "the newest");
    host->has_changed = true;
}

void files_step(struct access *access) {
    static const enum line choices[] = {LINE_ABSENT, LINE_ABSENT, LINE_ADMIN, LINE_ADMIN, LINE_ADMIN, LINE_WRITE};
    if (access_pick(access, EDIT_RARITY) == 0) {
        const size_t token = 1 + (size_t)access_pick(access, FILE_TOKENS - 1);
        access->newest.lines[token] = choices[access_pick(access, sizeof choices / sizeof *choices)];
        TELL(access->simulation, "the operator gives token %zu the form %d", token, (int)access->newest.lines[token]);
    }
    for (size_t i = 0; i < access->cluster->count; i++) {
        const struct host *host = &access->hosts[i];
        if (access_pick(access, host->file.is_empty ? EMPTY_RARITY / 2 : access->copy_rarity) == 0 &&
            (host->file.is_empty || memcmp(host->file.lines, access->newest.lines, sizeof host->file.lines) != 0)) {
            copy_file(access, i, !host->file.is_empty && access_pick(access, EMPTY_RARITY) == 0);
        }
    }
}

void files_end_faults(struct access *access) {
    for (size_t i = 0; i < access->cluster->count; i++) {
        if (access->hosts[i].file.is_empty) {
            copy_file(access, i, false);
        }
    }
}

void files_set_everywhere(struct access *access, size_t token, enum line line) {
    access->newest.lines[token] = line;
    for (size_t i = 0; i < access->cluster->count; i++) {
        copy_file(access, i, false);
    }
}

/* -- Nodes -- */

/* Forgets what belonged to the host's previous disk. */
static void follow_disk(struct access *access, size_t at) {
    struct host *host = &access->hosts[at];
    const char *incarnation = access->cluster->members[at].incarnation;
    if (strcmp(host->incarnation, incarnation) == 0) {
        return;
    }
    free(host->ledger);
    *host = (struct host){.file = host->file};
    memcpy(host->incarnation, incarnation, sizeof host->incarnation);
}

void files_close(struct access *access, size_t at) {
    struct host *host = &access->hosts[at];
    ledger_clear(&host->revoker.ledger);
    tokens_close(host->revoker.tokens);
    host->revoker = (struct revoker){};
}

void files_start(struct access *access, size_t at) {
    struct host *host = &access->hosts[at];
    files_close(access, at);
    follow_disk(access, at);
    host->revoker.tokens = tokens_create("tokens");
    ck_assert(host->ledger == nullptr ||
              ledger_read(&host->revoker.ledger, (struct json_span){host->ledger, host->ledger_size}));
    host->file.is_empty = false; /* Otherwise the node would not start. */
    load_file(access, at);
}

void files_turn(struct access *access, size_t at) {
    struct host *host = &access->hosts[at];
    struct member *member = &access->cluster->members[at];
    if (host->has_changed) {
        load_file(access, at);
    }
    revoker_turn(&host->revoker, member->node, member_now_ms(member));
    if (host->revoker.is_unsaved) {
        struct json_writer writer = {};
        ledger_write(&host->revoker.ledger, &writer);
        free(host->ledger);
        host->ledger = json_writer_take(&writer, &host->ledger_size);
        host->revoker.is_unsaved = false;
    }
}

/* -- The outcome -- */

/* Returns true if a committed configuration has removed the host's disk. Any member may have withdrawn its revocations
 * then. */
static bool was_removed(const struct access *access, size_t at) {
    return strcmp(access->removed[at], access->hosts[at].incarnation) == 0;
}

static bool has_revoked(const struct token_history *history, const struct host *host) {
    for (size_t i = 0; i < history->revocation_count; i++) {
        if (strcmp(history->revocations[i].incarnation, host->incarnation) == 0) {
            return true;
        }
    }
    return false;
}

const char *files_find_unrest(struct access *access, const struct members *members) {
    for (size_t i = 0; i < FILE_TOKENS; i++) {
        for (enum line line = LINE_ABSENT; line < LINE_COUNT; line++) {
            const struct token_history *history = access_model_find(access, &access->secrets[i].lines[line]);
            for (const struct members_member *member = members->list; member < members->list + members->count; member++) {
                const struct host *host = &access->hosts[member->id - 1];
                if (host->has_changed) {
                    return "a member has not loaded its file";
                }
                if (host->dropped[i][line] && !has_revoked(history, host) && !was_removed(access, member->id - 1)) {
                    return "a line has left a member's file, and that member has not revoked it";
                }
                if (!host->dropped[i][line] && has_revoked(history, host)) {
                    return "a line has returned to a member's file, and its revocation stays";
                }
            }
            if (i != 0 && i == access->returned && line != LINE_WRITE && history->revocation_count > 0) {
                return "a line has returned to all files, and a former member's revocation stays";
            }
        }
    }
    return nullptr;
}
