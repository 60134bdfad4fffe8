#include "server/sessions/token_entry.h"

#include "server/raft/raft.h"

static const char *const kind_names[] = {"issue", "revoke", "revoke_line", "withdraw", "expire"};
static const char hex_digits[] = "0123456789abcdef";

/* Returns true if the text has no control character, and a JSON string can carry it unchanged. */
static bool is_plain_text(const char *text) {
    for (const char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == '\x7f') {
            return false;
        }
    }
    struct json_writer writer = {};
    json_write_text(&writer, text);
    const bool is_unchanged = json_string_is((struct json_span){writer.data, writer.size}, text);
    json_writer_discard(&writer);
    return is_unchanged;
}

bool token_entry_is_valid(const struct token_entry *entry) {
    switch (entry->kind) {
    case TOKEN_ENTRY_ISSUE:
        return entry->role[0] != '\0' && is_plain_text(entry->role) && is_plain_text(entry->name) &&
               entry->expires_ms <= RAFT_NUMBER_MAX && entry->ttl_ms <= RAFT_NUMBER_MAX &&
               (entry->expires_ms == 0) == (entry->ttl_ms == 0);
    case TOKEN_ENTRY_REVOKE:
    case TOKEN_ENTRY_EXPIRE:
        return true;
    case TOKEN_ENTRY_REVOKE_LINE:
        return strspn(entry->incarnation, hex_digits) == TOKEN_INCARNATION_SIZE;
    case TOKEN_ENTRY_WITHDRAW:
        return entry->index > 0 && entry->index <= RAFT_NUMBER_MAX;
    }
    return false;
}

/* Writes the first `size` bytes of the hash. */
static void write_hash(struct json_writer *writer, const char *name, const struct token_hash *hash, size_t size) {
    char text[2 * TOKEN_HASH_SIZE];
    for (size_t i = 0; i < size; i++) {
        text[2 * i] = hex_digits[hash->bytes[i] >> 4];
        text[(2 * i) + 1] = hex_digits[hash->bytes[i] & 0xf];
    }
    json_write_member_string(writer, name, text, 2 * size);
}

static void write_entry(const struct token_entry *entry, bool is_public, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "token", kind_names[entry->kind]);
    if (!is_public && entry->kind != TOKEN_ENTRY_EXPIRE) {
        write_hash(writer, "hash", &entry->hash, TOKEN_HASH_SIZE);
    } else if (entry->kind == TOKEN_ENTRY_ISSUE || entry->kind == TOKEN_ENTRY_REVOKE) {
        write_hash(writer, "id", &entry->hash, TOKEN_ID_SIZE);
    }
    switch (entry->kind) {
    case TOKEN_ENTRY_ISSUE:
        json_write_member_text(writer, "name", entry->name);
        json_write_member_text(writer, "role", entry->role);
        json_write_optional_uint64(writer, "expires_ms", entry->expires_ms);
        json_write_optional_uint64(writer, "ttl_ms", entry->ttl_ms);
        break;
    case TOKEN_ENTRY_REVOKE:
    case TOKEN_ENTRY_EXPIRE:
        break;
    case TOKEN_ENTRY_REVOKE_LINE:
        json_write_member_text(writer, "incarnation", entry->incarnation);
        break;
    case TOKEN_ENTRY_WITHDRAW:
        json_write_member_uint64(writer, "index", entry->index);
        break;
    }
    json_write_object_end(writer);
}

void token_entry_write(const struct token_entry *entry, struct json_writer *writer) {
    write_entry(entry, false, writer);
}

void token_entry_write_public(const struct token_entry *entry, struct json_writer *writer) {
    write_entry(entry, true, writer);
}

static bool read_kind(struct json_span object, enum token_entry_kind *out_kind) {
    struct json_span name;
    if (!json_member(object, "token", &name)) {
        return false;
    }
    for (size_t i = 0; i < sizeof kind_names / sizeof *kind_names; i++) {
        if (json_string_is(name, kind_names[i])) {
            *out_kind = (enum token_entry_kind)i;
            return true;
        }
    }
    return false;
}

/* Leaves the hash as it is unless the object has a valid one. */
static void read_hash(struct json_span object, struct token_hash *out_hash) {
    char text[(2 * TOKEN_HASH_SIZE) + 1];
    json_member_text(object, "hash", text, sizeof text);
    if (strspn(text, hex_digits) == 2 * TOKEN_HASH_SIZE) {
        for (size_t i = 0; i < TOKEN_HASH_SIZE; i++) {
            const ptrdiff_t high = strchr(hex_digits, text[2 * i]) - hex_digits;
            out_hash->bytes[i] = (unsigned char)((high << 4) | (strchr(hex_digits, text[(2 * i) + 1]) - hex_digits));
        }
    }
}

/* A member that is missing, malformed or unknown shows in the comparison with the entry's own text. */
bool token_entry_read(struct json_span text, struct token_entry *out_entry) {
    struct json_span object;
    *out_entry = (struct token_entry){};
    if (!json_scan(text.data, text.size, &object, nullptr) || !read_kind(object, &out_entry->kind)) {
        return false;
    }
    read_hash(object, &out_entry->hash);
    json_member_text(object, "name", out_entry->name, sizeof out_entry->name);
    json_member_text(object, "role", out_entry->role, sizeof out_entry->role);
    json_member_text(object, "incarnation", out_entry->incarnation, sizeof out_entry->incarnation);
    (void)json_member_uint64(object, "expires_ms", RAFT_NUMBER_MAX, &out_entry->expires_ms);
    (void)json_member_uint64(object, "ttl_ms", RAFT_NUMBER_MAX, &out_entry->ttl_ms);
    (void)json_member_uint64(object, "index", RAFT_NUMBER_MAX, &out_entry->index);
    if (!token_entry_is_valid(out_entry)) {
        return false;
    }
    struct json_writer exact = {};
    token_entry_write(out_entry, &exact);
    const bool is_exact = exact.size == text.size && memcmp(exact.data, text.data, text.size) == 0;
    json_writer_discard(&exact);
    return is_exact;
}
