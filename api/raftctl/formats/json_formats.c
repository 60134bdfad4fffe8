#include "api/raftctl/formats/json_formats.h"

enum { NAME_SHOWN_MAX = 60 };

/* -- Arrays and objects of any size -- */

/* Consumes the array or object that begins with `opener`, and calls `read_item` at the start of each element or member. */
static bool read_items(struct reader *reader, int opener, bool (*read_item)(struct reader *reader)) {
    struct source *source = &reader->source;
    int closer = opener == '[' ? ']' : '}';
    if (source_skip_space(source) != opener) {
        return source_fail(source, source->line, "expected '%c'", opener);
    }
    source_take(source, 1);
    while (source_skip_space(source) != closer) {
        if (!read_item(reader)) {
            return false;
        }
        uint64_t line = source->line;
        int next = source_skip_space(source);
        if (next == ',') {
            source_take(source, 1);
        } else if (next == SOURCE_END) {
            return source_fail(source, line, "invalid JSON: the file ends before the closing '%c'", closer);
        } else if (next != closer) {
            return source_fail(source, line, "invalid JSON: expected ',' or '%c' after the value", closer);
        }
    }
    source_take(source, 1);
    return true;
}

/* Like read_items, for each array or object up to the end of the file. */
static bool read_documents(struct reader *reader, int opener, bool (*read_item)(struct reader *reader)) {
    while (source_skip_space(&reader->source) != SOURCE_END) {
        if (!read_items(reader, opener, read_item)) {
            return false;
        }
    }
    return true;
}

/* Consumes the name of a member and its colon. The decoded name stays in the buffer for keys. */
static bool read_name(struct reader *reader, struct json_span *out_name) {
    struct source *source = &reader->source;
    struct json_span string;
    int first = source_peek(source, 0);
    if (first != '"' && first != SOURCE_END) {
        return source_fail(source, source->line, "invalid JSON: expected a name in double quotes");
    }
    if (!source_take_json(source, false, &string)) {
        return false;
    }
    *out_name = entry_decode_string(string, &reader->buffers.key);
    uint64_t line = source->line;
    if (source_skip_space(source) != ':') {
        return source_fail(source, line, "invalid JSON: expected ':' after the name");
    }
    source_take(source, 1);
    source_skip_space(source);
    return true;
}

/* Returns the member, or a span without data if the object has none. */
static struct json_span find_member(struct json_span object, const char *name) {
    struct json_span member;
    return json_member(object, name, &member) ? member : (struct json_span){0};
}

static bool is_named(struct json_span name, const char *text) {
    return name.size == strlen(text) && memcmp(name.data, text, name.size) == 0;
}

/* -- A flat object -- */

static bool read_flat_member(struct reader *reader) {
    struct entry entry = {.is_key_text = true, .is_json = true, .line = reader->source.line};
    return read_name(reader, &entry.key) && source_take_json(&reader->source, false, &entry.value) &&
           reader->on_entry(reader->context, &entry);
}

bool json_formats_read_object(struct reader *reader) {
    struct source *source = &reader->source;
    return read_items(reader, '{', read_flat_member) &&
           (source_skip_space(source) == SOURCE_END ||
            source_fail(source, source->line, "invalid JSON: more text follows the object"));
}

/* -- etcdctl -- */

/* Passes on a KeyValue or a PutRequest of etcd. */
static bool emit_etcd_pair(struct reader *reader, struct json_span pair, uint64_t line) {
    struct entry entry = {.line = line};
    struct json_span key = find_member(pair, "key"), lease = find_member(pair, "lease");
    if (key.data == NULL || !entry_decode_base64(key, &reader->buffers.key, &entry.key)) {
        return source_fail(&reader->source, line, "the entry needs a \"key\" in base64");
    }
    struct json_span value = find_member(pair, "value");
    reader->has_etcd_value = reader->has_etcd_value || (value.data != NULL && json_type(value) != JSON_NULL);
    if (!entry_decode_base64(value, &reader->buffers.value, &entry.value)) {
        return source_fail(&reader->source, line, "\"value\" is not base64");
    }
    if (lease.data != NULL && json_type(lease) != JSON_NULL && !entry_parse_int64(lease, &entry.lease)) {
        return source_fail(&reader->source, line, "\"lease\" must be a whole number");
    }
    const struct pair *granted = cow_tree_get(&reader->lease_ttls, (const char *)&entry.lease, sizeof entry.lease);
    if (entry.lease != 0 && granted != NULL) {
        memcpy(&entry.ttl_ms, pair_value(granted).data, sizeof entry.ttl_ms);
    }
    reader->leases_without_ttl += entry.lease != 0 && granted == NULL;
    return reader->on_entry(reader->context, &entry);
}

static bool read_etcd_pair(struct reader *reader) {
    uint64_t line = reader->source.line;
    struct json_span pair;
    return source_take_json(&reader->source, false, &pair) && emit_etcd_pair(reader, pair, line);
}

static bool read_etcdctl_member(struct reader *reader) {
    struct json_span name = {0}, value;
    uint64_t line = reader->source.line;
    if (!read_name(reader, &name)) {
        return false;
    }
    if (is_named(name, "kvs") && source_peek(&reader->source, 0) != 'n') {
        return read_items(reader, '[', read_etcd_pair);
    }
    if (!is_named(name, "header") && !is_named(name, "count") && !is_named(name, "more") && !is_named(name, "kvs")) {
        return source_fail(&reader->source, line, "the output of etcdctl get has only header, kvs, more and count");
    }
    if (!source_take_json(&reader->source, false, &value)) {
        return false;
    }
    reader->is_partial = reader->is_partial || (is_named(name, "more") && json_type(value) == JSON_TRUE);
    return true;
}

bool json_formats_read_etcdctl(struct reader *reader) {
    return read_documents(reader, '{', read_etcdctl_member);
}

/* -- raftd's export -- */

static bool record_lease(struct reader *reader, struct json_span grant, uint64_t line) {
    struct json_span id = find_member(grant, "ID"), ttl = find_member(grant, "TTL");
    uint64_t lease, ttl_s;
    if (id.data == NULL || ttl.data == NULL || !entry_parse_int64(id, &lease) || !entry_parse_int64(ttl, &ttl_s) ||
        ttl_s == 0 || ttl_s > INT64_MAX / 1000) {
        return source_fail(&reader->source, line, "\"grant\" needs an \"ID\", and a \"TTL\" in seconds");
    }
    uint64_t ttl_ms = ttl_s * 1000;
    struct json_span value = {(const char *)&ttl_ms, sizeof ttl_ms};
    pair_release(cow_tree_put(&reader->lease_ttls, pair_create((const char *)&lease, sizeof lease, value)));
    return true;
}

/* Rejects members that import would ignore, such as a condition or a misspelled TTL. */
static bool check_members(struct reader *reader, struct json_span object, uint64_t line) {
    static const char *const names[] = {"key", "value", "ttl_ms", "lease", "key_base64", "value_base64", "modified", NULL};
    struct json_span name, member;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &member);) {
        bool is_known = json_string_is(name, "op");
        if (is_known && !json_string_is(member, "put") && !json_string_is(member, "set")) {
            return source_fail(&reader->source, line, "import takes only put and set; use raftctl propose --file");
        }
        for (size_t i = 0; !is_known && names[i] != NULL; i++) {
            is_known = json_string_is(name, names[i]);
        }
        if (!is_known) {
            return source_fail(&reader->source, line,
                               "unknown member %.*s; a line of an export has \"key\", \"value\" and perhaps \"ttl_ms\"",
                               name.size <= NAME_SHOWN_MAX ? (int)name.size : 0, name.data);
        }
    }
    return true;
}

static bool emit_export_line(struct reader *reader, struct json_span object, uint64_t line) {
    struct json_span name, body, other;
    if (json_type(object) != JSON_OBJECT) {
        return source_fail(&reader->source, line, "an entry must be a JSON object");
    }
    struct json_cursor cursor = json_open(object);
    if (json_next_member(&cursor, &name, &body) && json_type(body) == JSON_OBJECT &&
        !json_next_member(&cursor, &other, &other)) {
        if (json_string_is(name, "put")) {
            return emit_etcd_pair(reader, body, line);
        }
        if (json_string_is(name, "grant")) {
            return record_lease(reader, body, line);
        }
    }
    struct entry entry;
    if (!check_members(reader, object, line)) {
        return false;
    }
    const char *cause = entry_parse(object, &reader->buffers, &entry);
    if (cause != NULL || entry.value.data == NULL) {
        return source_fail(&reader->source, line, "%s", cause != NULL ? cause : "the entry has no \"value\"");
    }
    entry.line = line;
    reader->leases_without_ttl += entry.lease != 0 && entry.ttl_ms == 0;
    return reader->on_entry(reader->context, &entry);
}

/* Returns true if the first member of the next object is not on the line of its brace, as jq writes it. */
static bool is_indented(struct source *source) {
    size_t at = 1;
    while (source_peek(source, at) == ' ') {
        at++;
    }
    int next = source_peek(source, at);
    return next == '\n' || next == '/' || next == '#';
}

bool json_formats_read_export(struct reader *reader) {
    struct source *source = &reader->source;
    while (source_skip_space(source) != SOURCE_END) {
        uint64_t line = source->line;
        struct json_span object;
        if (!source_take_json(source, !is_indented(source), &object) || !emit_export_line(reader, object, line)) {
            return false;
        }
    }
    return true;
}

/* -- A list of /v1/kv -- */

static bool read_list_entry(struct reader *reader) {
    uint64_t line = reader->source.line;
    struct json_span object;
    return source_take_json(&reader->source, false, &object) && emit_export_line(reader, object, line);
}

static bool read_list_member(struct reader *reader) {
    struct json_span name = {0}, value;
    uint64_t line = reader->source.line;
    if (!read_name(reader, &name)) {
        return false;
    }
    if (is_named(name, "entries")) {
        return read_items(reader, '[', read_list_entry);
    }
    if (!is_named(name, "index") && !is_named(name, "more")) {
        return source_fail(&reader->source, line, "a list of /v1/kv has only index, entries and more");
    }
    if (!source_take_json(&reader->source, false, &value)) {
        return false;
    }
    reader->is_partial = is_named(name, "more") ? json_type(value) == JSON_TRUE : reader->is_partial;
    return true;
}

bool json_formats_read_list(struct reader *reader) {
    return read_documents(reader, '{', read_list_member);
}

/* -- Consul -- */

/* Rejects an entry from another partition or namespace than the first one, since their keys may have the same names. */
static bool check_consul_scope(struct reader *reader, struct json_span pair, bool is_from_api, uint64_t line) {
    char partition[READER_SCOPE_SIZE / 2], namespace[READER_SCOPE_SIZE / 2], scope[READER_SCOPE_SIZE];
    json_member_text(pair, is_from_api ? "Partition" : "partition", partition, sizeof partition);
    json_member_text(pair, is_from_api ? "Namespace" : "namespace", namespace, sizeof namespace);
    snprintf(scope, sizeof scope, "%s/%s", partition[0] != '\0' ? partition : "default",
             namespace[0] != '\0' ? namespace : "default");
    if (reader->consul_scope[0] == '\0') {
        memcpy(reader->consul_scope, scope, sizeof scope);
    }
    return strcmp(scope, reader->consul_scope) == 0 ||
           source_fail(&reader->source, line,
                       "the entry has another namespace or partition than the first one; export each by itself, and "
                       "import it with its own --prefix");
}

static bool read_consul_pair(struct reader *reader) {
    struct entry entry = {.line = reader->source.line};
    struct json_span pair;
    if (!source_take_json(&reader->source, false, &pair)) {
        return false;
    }
    if (find_member(pair, "op").data != NULL) { /* An export that `jq -s` has made into an array. */
        return emit_export_line(reader, pair, entry.line);
    }
    bool is_from_api = find_member(pair, "Key").data != NULL;
    struct json_span key = find_member(pair, is_from_api ? "Key" : "key");
    struct json_span value = find_member(pair, is_from_api ? "Value" : "value");
    struct json_span flags = find_member(pair, is_from_api ? "Flags" : "flags");
    if (key.data == NULL || json_type(key) != JSON_STRING || value.data == NULL) {
        return source_fail(&reader->source, entry.line,
                           "expected {\"key\":...,\"flags\":0,\"value\":...}, as consul kv export writes it");
    }
    if (flags.data == NULL) {
        return source_fail(&reader->source, entry.line,
                           "the entry lacks the \"flags\" of consul kv export, so its value may be base64 or text; add "
                           "\"flags\":0 for base64, or use one JSON object {KEY:VALUE,...} for text");
    }
    if (!check_consul_scope(reader, pair, is_from_api, entry.line)) {
        return false;
    }
    entry.key = entry_decode_string(key, &reader->buffers.key);
    if (!entry_decode_base64(value, &reader->buffers.value, &entry.value)) {
        uint64_t line = entry.line;
        for (const char *at = pair.data; at < value.data; at++) {
            line += *at == '\n';
        }
        return source_fail(&reader->source, line, "\"value\" is not base64, as consul kv export writes it");
    }
    reader->consul_flags += !is_named(flags, "0");
    return reader->on_entry(reader->context, &entry);
}

bool json_formats_read_consul(struct reader *reader) {
    return read_documents(reader, '[', read_consul_pair);
}
