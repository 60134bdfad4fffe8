#include "api/raftctl/formats/key_file.h"

#include "api/raftctl/formats/dotenv.h"
#include "api/raftctl/formats/json_formats.h"

/* A first object of up to this size is examined as a whole. Of a larger one, only the beginning counts. */
enum { DETECT_BYTES = 1 << 20, BEGINNING_SIZE = 64 };

const char *key_file_format_name(enum reader_format format) {
    static const char *const names[] = {
        [READER_EMPTY] = "empty",
        [READER_EXPORT] = "raftd export",
        [READER_CONSUL] = "consul kv export",
        [READER_ETCDCTL] = "etcdctl get -w json",
        [READER_LIST] = "list of /v1/kv",
        [READER_OBJECT] = "JSON object",
        [READER_DOTENV] = ".env",
    };
    return names[format];
}

static bool has_member(struct json_span object, const char *name) {
    struct json_span member;
    return json_member(object, name, &member);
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
    size_t limit = source->entry_max / 2 < DETECT_BYTES ? source->entry_max / 2 : DETECT_BYTES;
    size_t size = source_measure_json(source, limit, false), next = size, offset;
    while (next < size + BEGINNING_SIZE && (source_peek(source, next) == '\n' || source_peek(source, next) == ' ')) {
        next++;
    }
    bool has_second_object = source_peek(source, next) == '{';
    struct json_span object;
    if (!json_scan(source->data + source->at, size, &object, &offset)) {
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
    }
    return has_second_object || is_export(object) ? READER_EXPORT : READER_OBJECT;
}

static enum reader_format detect_format(struct source *source) {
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
    static bool (*const parsers[])(struct reader *) = {
        [READER_EMPTY] = dotenv_read,
        [READER_EXPORT] = json_formats_read_export,
        [READER_CONSUL] = json_formats_read_consul,
        [READER_ETCDCTL] = json_formats_read_etcdctl,
        [READER_LIST] = json_formats_read_list,
        [READER_OBJECT] = json_formats_read_object,
        [READER_DOTENV] = dotenv_read,
    };
    reader->format = detect_format(&reader->source);
    bool is_valid = parsers[reader->format](reader) && reader->source.error[0] == '\0';
    entry_buffers_free(&reader->buffers);
    cow_tree_clear(&reader->lease_ttls);
    source_close(&reader->source);
    return is_valid;
}
