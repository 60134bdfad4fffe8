#include "server/revocation/ledger.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>

static_assert(offsetof(struct ledger_record, hash) == 0, "token_hash_compare also orders records");

void ledger_clear(struct ledger *ledger) {
    free(ledger->records);
    *ledger = (struct ledger){};
}

static void append_record(struct ledger *ledger, struct ledger_record record) {
    ledger->records = memory_grow(ledger->records, &ledger->capacity, ledger->count + 1, sizeof record);
    ledger->records[ledger->count++] = record;
}

static void sort_records(struct ledger *ledger) {
    if (ledger->count > 0) {
        qsort(ledger->records, ledger->count, sizeof *ledger->records, token_hash_compare);
    }
}

static const struct ledger_record *find_record(const struct ledger *ledger, const struct token_hash *hash) {
    return ledger->count > 0 ? bsearch(hash, ledger->records, ledger->count, sizeof *ledger->records, token_hash_compare)
                             : nullptr;
}

/* -- A new file -- */

/* The relation of a file to the previous ones. */
enum origin {
    ORIGIN_FIRST,
    ORIGIN_EDITED,
    ORIGIN_FOREIGN,
    ORIGIN_RETURNED /* It succeeds the file that a foreign one has displaced. */
};

static enum origin find_origin(const struct ledger *ledger, const struct ledger *file) {
    enum origin origin = ledger->count == 0 ? ORIGIN_FIRST : ORIGIN_EDITED;
    for (size_t i = 0; i < ledger->count; i++) {
        const struct ledger_record *record = &ledger->records[i];
        const struct ledger_record *line = record->kind == LEDGER_PEER ? find_record(file, &record->hash) : nullptr;
        const bool is_shared = line != nullptr && line->kind == LEDGER_PEER;
        if (is_shared && ledger_is_in_file(record)) {
            return ORIGIN_EDITED;
        }
        if (is_shared && record->state == LEDGER_ASIDE) {
            origin = ORIGIN_RETURNED;
        } else if (record->kind == LEDGER_PEER && ledger_is_in_file(record) && origin != ORIGIN_RETURNED) {
            origin = ORIGIN_FOREIGN;
        }
    }
    return origin;
}

/* Returns the state of a hash that the file has. `old` is its record so far, or nullptr. */
static enum ledger_state decide_present(const struct ledger_record *old, enum origin origin) {
    if (old == nullptr || old->state == LEDGER_LEFT) {
        return origin == ORIGIN_FIRST ? LEDGER_PRESENT : origin == ORIGIN_FOREIGN ? LEDGER_GUEST : LEDGER_GAINED;
    }
    if (old->state == LEDGER_GUEST && origin == ORIGIN_RETURNED) {
        return LEDGER_GAINED;
    }
    return old->state == LEDGER_ASIDE ? LEDGER_PRESENT : old->state;
}

/* Updates the record of a hash that the file lacks. Returns false if the record is to be dropped. */
static bool decide_absent(struct ledger_record *record, enum origin origin) {
    if (record->state == LEDGER_GUEST && origin != ORIGIN_EDITED) {
        return false;
    }
    if (ledger_is_in_file(record)) {
        record->state = origin == ORIGIN_FOREIGN ? LEDGER_ASIDE : LEDGER_LEFT;
    } else if (origin == ORIGIN_RETURNED) {
        record->state = LEDGER_LEFT;
    }
    return true;
}

static struct ledger list_hashes(const struct token_lines *lines) {
    struct ledger file = {};
    for (size_t i = 0; i < token_lines_count(lines); i++) {
        const struct token *token = token_lines_get(lines, i);
        if (token->is_inherited) { /* A file that is cut short before its peer line must revoke nothing. */
            continue;
        }
        const enum ledger_kind kind = token->role == TOKENS_PEER ? LEDGER_PEER : LEDGER_TOKEN;
        append_record(&file, (struct ledger_record){.hash = token->hash, .kind = kind});
        append_record(&file, (struct ledger_record){.hash = token->line_hash, .kind = LEDGER_LINE});
    }
    sort_records(&file);
    return file;
}

static bool are_equal(const struct ledger *left, const struct ledger *right) {
    static_assert(sizeof(struct ledger_record) ==
                      sizeof(struct token_hash) + sizeof(enum ledger_kind) + sizeof(enum ledger_state),
                  "a record has no padding");
    return left->count == right->count &&
           (left->count == 0 || memcmp(left->records, right->records, left->count * sizeof *left->records) == 0);
}

bool ledger_update(struct ledger *ledger, const struct token_lines *lines) {
    struct ledger file = list_hashes(lines);
    const enum origin origin = find_origin(ledger, &file);
    struct ledger updated = {};
    for (size_t i = 0; i < file.count; i++) {
        struct ledger_record record = file.records[i];
        record.state = decide_present(find_record(ledger, &record.hash), origin);
        append_record(&updated, record);
    }
    for (size_t i = 0; i < ledger->count; i++) {
        struct ledger_record record = ledger->records[i];
        if (find_record(&file, &record.hash) == nullptr && decide_absent(&record, origin)) {
            append_record(&updated, record);
        }
    }
    sort_records(&updated);
    const bool has_changed = !are_equal(ledger, &updated);
    ledger_clear(&file);
    ledger_clear(ledger);
    *ledger = updated;
    return has_changed;
}

/* -- Revocations -- */

const struct token_hash *ledger_find_left(const struct ledger *ledger) {
    const struct ledger_record *first = nullptr;
    for (size_t i = 0; i < ledger->count; i++) {
        const struct ledger_record *record = &ledger->records[i];
        if (record->state == LEDGER_LEFT && (first == nullptr || record->kind < first->kind)) {
            first = record;
        }
    }
    return first != nullptr ? &first->hash : nullptr;
}

void ledger_forget(struct ledger *ledger, const struct token_hash *hash) {
    const struct ledger_record *record = find_record(ledger, hash);
    if (record != nullptr && record->state == LEDGER_LEFT) {
        const size_t index = (size_t)(record - ledger->records);
        ledger->count--;
        memmove(&ledger->records[index], record + 1, (ledger->count - index) * sizeof *record);
    }
}

/* -- The text: a line for each record, and a last one with the hash of all before it -- */

static const char *const states[] = {"present", "gained", "guest", "left", "aside"};
static const char *const kinds[] = {"token", "peer", "line"};

static void write_hash(const struct token_hash *hash, struct json_writer *writer) {
    char digits[TOKEN_HASH_DIGITS + 1];
    token_hash_format(hash, digits);
    digits[TOKEN_HASH_DIGITS] = '\n';
    json_write_bytes(writer, digits, sizeof digits);
}

static void write_word(const char *word, struct json_writer *writer) {
    json_write_bytes(writer, word, strlen(word));
    json_write_bytes(writer, " ", 1);
}

void ledger_write(const struct ledger *ledger, struct json_writer *writer) {
    const size_t begin = writer->size;
    for (size_t i = 0; i < ledger->count; i++) {
        write_word(states[ledger->records[i].state], writer);
        write_word(kinds[ledger->records[i].kind], writer);
        write_hash(&ledger->records[i].hash, writer);
    }
    write_word("sha256", writer);
    const struct token_hash checksum = token_hash_compute(writer->data + begin, writer->size - begin);
    write_hash(&checksum, writer);
}

/* Removes one of the words, and the space after it, from the start of `text`. Returns its index, or -1. */
static int take_word(struct json_span *text, const char *const *words, int count) {
    for (int i = 0; i < count; i++) {
        const size_t size = strlen(words[i]);
        if (text->size > size && memcmp(text->data, words[i], size) == 0 && text->data[size] == ' ') {
            *text = (struct json_span){text->data + size + 1, text->size - size - 1};
            return i;
        }
    }
    return -1;
}

static bool take_hash(struct json_span *text, struct token_hash *out_hash) {
    if (text->size <= TOKEN_HASH_DIGITS || text->data[TOKEN_HASH_DIGITS] != '\n' ||
        !token_hash_parse(text->data, out_hash)) {
        return false;
    }
    *text = (struct json_span){text->data + TOKEN_HASH_DIGITS + 1, text->size - TOKEN_HASH_DIGITS - 1};
    return true;
}

static bool read_records(struct ledger *ledger, struct json_span *rest) {
    while (take_word(rest, (const char *[]){"sha256"}, 1) < 0) {
        const int state = take_word(rest, states, sizeof states / sizeof *states);
        const int kind = take_word(rest, kinds, sizeof kinds / sizeof *kinds);
        struct token_hash hash;
        if (state < 0 || kind < 0 || !take_hash(rest, &hash) ||
            (ledger->count > 0 && token_hash_compare(&ledger->records[ledger->count - 1].hash, &hash) >= 0)) {
            return false;
        }
        append_record(ledger, (struct ledger_record){hash, (enum ledger_kind)kind, (enum ledger_state)state});
    }
    return true;
}

bool ledger_read(struct ledger *ledger, struct json_span text) {
    struct json_span rest = text;
    bool is_valid = read_records(ledger, &rest);
    if (is_valid) {
        const struct token_hash expected = token_hash_compute(text.data, text.size - rest.size);
        struct token_hash checksum;
        is_valid = take_hash(&rest, &checksum) && token_hash_equals(&checksum, &expected) && rest.size == 0;
    }
    if (!is_valid) {
        ledger_clear(ledger);
    }
    return is_valid;
}
