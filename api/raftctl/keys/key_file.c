#include "api/raftctl/keys/key_file.h"

#include "api/raftctl/keys/dotenv.h"
#include "server/base/min_max.h"

/* Parses the files of keys that are JSON. Each function reads the rest of the source, one entry at a time, and returns
 * false after an error. Comments may stand between any two tokens, and a comma after the last entry. */

enum { NAME_SHOWN_MAX = 60 };

static const char lease_loss[] =
    "the key has a lease but no TTL, so it would never expire; delete the entry, or move etcd's keys by a snapshot";

static void report_loss_if(struct reader *reader, bool is_lost, uint64_t line, const char *text) {
    if (is_lost) {
        reader->on_loss(reader->context, line, text);
    }
}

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

/* -- A flat object -- */

static bool read_flat_member(struct reader *reader) {
    struct entry entry = {.is_key_text = true, .is_json = true, .line = reader->source.line};
    return read_name(reader, &entry.key) && source_take_json(&reader->source, false, &entry.value) &&
           reader->on_entry(reader->context, &entry);
}

/* Reads one object. Each member is a key, and keeps its JSON value. */
static bool read_object(struct reader *reader) {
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
    report_loss_if(reader, entry.lease != 0 && granted == nullptr, line, lease_loss);
    return reader->on_entry(reader->context, &entry);
}

static bool read_etcd_pair(struct reader *reader) {
    uint64_t line = reader->source.line;
    struct json_span pair;
    return source_take_json(&reader->source, false, &pair) && emit_etcd_pair(reader, pair, line);
}

/* Reads a member of {"header":...,"kvs":[{"key":BASE64,"value":BASE64},...]}. */
static bool read_etcdctl_member(struct reader *reader) {
    struct json_span name = {0}, value;
    uint64_t line = reader->source.line;
    if (!read_name(reader, &name)) {
        return false;
    }
    if (json_span_is(name, "kvs") && source_peek(&reader->source, 0) != 'n') {
        return read_items(reader, '[', read_etcd_pair);
    }
    if (!json_span_is(name, "header") && !json_span_is(name, "count") && !json_span_is(name, "more") &&
        !json_span_is(name, "kvs")) {
        return source_fail(&reader->source, line, "the output of etcdctl get has only header, kvs, more and count");
    }
    if (!source_take_json(&reader->source, false, &value)) {
        return false;
    }
    reader->more_line = json_span_is(name, "more") && json_type(value) == JSON_TRUE ? line : reader->more_line;
    return true;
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
    static const char *const names[] = {"key",        "value",        "ttl_ms",   "at_ms", "lease",
                                        "key_base64", "value_base64", "modified", "note",  NULL};
    struct json_span name, member;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &member);) {
        bool is_known = json_string_is(name, "op");
        if (is_known && !json_string_is(member, "put") && !json_string_is(member, "set")) {
            return source_fail(&reader->source, line, "an export has only put and set; use raftctl propose --file");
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
    report_loss_if(reader, entry.lease != 0 && entry.ttl_ms == 0, line, lease_loss);
    report_loss_if(reader, entry.is_timer, line, "a service's timer would become a plain key, and never run");
    report_loss_if(reader, entry.modified != 0 && entry.ttl_ms == 0, line,
                   "a list does not show TTLs, so a lock in it would never expire; save the keys with raftctl export");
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

/* Reads the output of `raftctl export` or of the web page: one object a line. */
static bool read_export(struct reader *reader) {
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

/* Reads a member of {"index":N,"entries":[...],"more":B}, the response of /v1/kv/PREFIX?prefix. */
static bool read_list_member(struct reader *reader) {
    struct json_span name = {0}, value;
    uint64_t line = reader->source.line;
    if (!read_name(reader, &name)) {
        return false;
    }
    if (json_span_is(name, "entries")) {
        return read_items(reader, '[', read_list_entry);
    }
    if (!json_span_is(name, "index") && !json_span_is(name, "more")) {
        return source_fail(&reader->source, line, "a list of /v1/kv has only index, entries and more");
    }
    if (!source_take_json(&reader->source, false, &value)) {
        return false;
    }
    if (json_span_is(name, "more")) {
        reader->more_line = json_type(value) == JSON_TRUE ? line : 0;
    }
    return true;
}

/* -- Consul -- */

/* Returns true for the flags that Consul's libraries give to locks and semaphores: LockFlagValue and SemaphoreFlagValue.
 * Consul keeps such a key after its release, whereas in raftd a lock is held as long as its key exists. */
static bool is_consul_lock(struct json_span flags) {
    uint64_t number;
    return json_number_uint64(flags, UINT64_MAX, &number) &&
           (number == UINT64_C(0x2DDCCBC058A50C18) || number == UINT64_C(0xE0F69A2BAA414DE0));
}

/* Returns true if a session has ever acquired the key. Only Consul's HTTP API shows that. */
static bool was_acquired(struct json_span pair) {
    uint64_t count;
    return find_member(pair, "Session").size > strlen("null") ||
           (json_member_uint64(pair, "LockIndex", UINT64_MAX, &count) && count > 0);
}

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

/* Reads an element of an array of {"key":TEXT,"flags":N,"value":BASE64}. Also accepts the responses of Consul's HTTP API.
 */
static bool read_consul_pair(struct reader *reader) {
    struct entry entry = {.line = reader->source.line};
    struct json_span pair;
    if (!source_take_json(&reader->source, false, &pair)) {
        return false;
    }
    if (find_member(pair, "op").data != NULL) { /* An export that `jq -s` has made into an array. */
        reader->format = READER_EXPORT;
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
    if (is_consul_lock(flags)) {
        reader->consul_locks++;
        return true;
    }
    report_loss_if(reader, was_acquired(pair), entry.line,
                   "a session has acquired the key, so it would be a lock that never expires; delete the entry");
    report_loss_if(reader, !json_span_is(flags, "0"), entry.line, "the key would lose its flags, since raftd has none");
    return reader->on_entry(reader->context, &entry);
}

/* -- Detecting the format -- */

/* A first object of up to this size is examined as a whole. Of a larger one, only the beginning counts. */
enum { DETECT_BYTES = 1 << 20, BEGINNING_SIZE = 64 };

static const struct {
    const char *name;
    bool (*read)(struct reader *reader);
    int opener; /* The file is a series of such arrays or objects, and `read` reads one item. 0: it reads the whole file. */
} formats[] = {
    [READER_EMPTY] = {"empty", dotenv_read, 0},
    [READER_EXPORT] = {"raftd export", read_export, 0},
    [READER_CONSUL] = {"consul kv export", read_consul_pair, '['},
    [READER_ETCDCTL] = {"etcdctl get -w json", read_etcdctl_member, '{'},
    [READER_LIST] = {"list of /v1/kv", read_list_member, '{'},
    [READER_OBJECT] = {"JSON object", read_object, 0},
    [READER_DOTENV] = {".env", dotenv_read, 0},
};

const char *key_file_format_name(enum reader_format format) {
    return formats[format].name;
}

static bool has_member(struct json_span object, const char *name) {
    return find_member(object, name).data != NULL;
}

static bool has_nested_member(struct json_span object, const char *outer, const char *inner) {
    struct json_span member;
    return json_member(object, outer, &member) && has_member(member, inner);
}

static size_t count_members(struct json_span object) {
    struct json_span name, member;
    size_t count = 0;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &member);) {
        count++;
    }
    return count;
}

static bool is_etcdctl(struct json_span object) {
    struct json_span kvs, first;
    size_t known = (size_t)has_member(object, "header") + has_member(object, "kvs") + has_member(object, "count") +
                   has_member(object, "more");
    if (known != count_members(object)) {
        return false;
    }
    if (json_member(object, "kvs", &kvs) && json_type(kvs) == JSON_ARRAY) {
        struct json_cursor cursor = json_open(kvs);
        if (json_next_element(&cursor, &first)) {
            return has_member(first, "key");
        }
    }
    return has_nested_member(object, "header", "revision") || has_nested_member(object, "header", "cluster_id");
}

static bool is_list(struct json_span object) {
    struct json_span entries;
    return json_member(object, "entries", &entries) && json_type(entries) == JSON_ARRAY && has_member(object, "index") &&
           has_member(object, "more") && count_members(object) == 3;
}

static bool is_query_response(struct json_span object) {
    return has_member(object, "index") && has_member(object, "term") && has_member(object, "result") &&
           count_members(object) == 3;
}

/* Returns true for an error of raftd or of etcd's gateway, which curl prints without -f. */
static bool is_error_response(struct json_span object) {
    return (has_member(object, "status") && json_span_is(find_member(object, "type"), "\"about:blank\"")) ||
           (has_member(object, "error") && has_member(object, "code") && has_member(object, "message") &&
            count_members(object) == 3);
}

/* Returns true if `text` begins with `before`, a number and `after`. */
static bool has_number_between(const char *text, const char *before, const char *after) {
    if (strncmp(text, before, strlen(before)) != 0) {
        return false;
    }
    text += strlen(before);
    return strncmp(text + strspn(text, "0123456789"), after, strlen(after)) == 0;
}

/* Returns true for any command, also one that import rejects: its members must not become keys. */
static bool is_export(struct json_span object) {
    bool has_key = has_member(object, "key") || has_member(object, "key_base64");
    if (has_member(object, "op")) {
        return has_key || has_member(object, "then") || has_member(object, "prefix");
    }
    if (count_members(object) == 1) {
        return has_nested_member(object, "put", "key") || has_nested_member(object, "grant", "TTL");
    }
    return has_key && (has_member(object, "value") || has_member(object, "value_base64")) &&
           (has_member(object, "modified") || has_member(object, "ttl_ms"));
}

/* Detects the format of a first object that is large or invalid. */
static enum reader_format detect_by_beginning(struct source *source) {
    static const struct {
        const char *text;
        enum reader_format format;
    } beginnings[] = {
        {"{\"op\":\"", READER_EXPORT},
        {"{\"put\":{\"key\":", READER_EXPORT},
        {"{\"grant\":{\"", READER_EXPORT},
        {"{\"header\":{\"cluster_id\":", READER_ETCDCTL},
        {"{\"header\":{\"revision\":", READER_ETCDCTL},
        {"{\"kvs\":[{\"", READER_ETCDCTL},
    };
    char text[BEGINNING_SIZE] = "";
    size_t size = 0;
    for (size_t at = 0; size < sizeof text - 1 && at < 4 * sizeof text; at++) {
        int byte = source_peek(source, at);
        if (byte > ' ') {
            text[size++] = (char)byte;
        }
    }
    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++) {
        if (strncmp(text, beginnings[i].text, strlen(beginnings[i].text)) == 0) {
            return beginnings[i].format;
        }
    }
    if (has_number_between(text, "{\"index\":", ",\"entries\":[{\"key")) {
        return READER_LIST;
    }
    bool has_sorted_members = strncmp(text, "{\"count\":", 9) == 0 && strstr(text, ",\"header\":{\"") != NULL;
    return has_sorted_members ? READER_ETCDCTL : READER_OBJECT;
}

static enum reader_format detect_object(struct source *source) {
    size_t limit = MIN(source->entry_max / 2, DETECT_BYTES);
    size_t size = source_measure_json(source, limit, false), next = size;
    while (next < size + BEGINNING_SIZE && (source_peek(source, next) == '\n' || source_peek(source, next) == ' ')) {
        next++;
    }
    bool has_second_object = source_peek(source, next) == '{';
    struct json_span object;
    if (!json_scan(source->data + source->at, size, &object, NULL)) {
        return detect_by_beginning(source);
    }
    if (is_etcdctl(object)) {
        return READER_ETCDCTL;
    }
    if (is_list(object)) {
        return READER_LIST;
    }
    if (is_query_response(object)) {
        source_fail(source, source->line, "this is a response of /v1/query; save the keys with raftctl export");
    } else if (is_error_response(object)) {
        source_fail(source, source->line, "this is an error response, not keys: the request that wrote it has failed");
    }
    return has_second_object || is_export(object) ? READER_EXPORT : READER_OBJECT;
}

/* Returns true for the head of a snapshot file: its magic, and its version, which is no character of a text. */
static bool is_backup(struct source *source) {
    static const char magic[] = "raftsnap";
    const int version = source_has_text(source, 0, magic) ? source_peek(source, strlen(magic)) : SOURCE_END;
    return version != SOURCE_END && version < '\t';
}

static enum reader_format detect_format(struct source *source) {
    if (is_backup(source)) {
        source_fail(
            source, source->line,
            "this is a backup, not a file of keys; raftctl export --from prints its keys: see docs/backup.md, \"Undo a mistake\"");
    }
    int first = source_skip_space(source);
    source->is_json = first == '[' || first == '{';
    switch (first) {
    case SOURCE_END:
        return READER_EMPTY;
    case '[':
        return READER_CONSUL;
    case '{':
        return detect_object(source);
    default:
        return READER_DOTENV;
    }
}

bool key_file_read(struct reader *reader) {
    const enum reader_format format = reader->format = detect_format(&reader->source);
    const bool is_read = formats[format].opener != 0 ? read_documents(reader, formats[format].opener, formats[format].read)
                                                     : formats[format].read(reader);
    const bool is_valid = is_read && reader->source.error[0] == '\0';
    report_loss_if(reader, is_valid && reader->more_line > 0, reader->more_line,
                   "the list has \"more\":true, so the file lacks the rest of the keys; save all of them");
    report_loss_if(reader, is_valid && format == READER_EMPTY, 1,
                   "the file is empty; if a program wrote it, check that it succeeded");
    entry_buffers_free(&reader->buffers);
    cow_tree_clear(&reader->lease_ttls);
    source_close(&reader->source);
    return is_valid;
}
