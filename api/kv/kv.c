#include "api/kv/kv.h"

#include "api/http/answer.h"
#include "api/http/indent.h"
#include "api/kv/list.h"
#include "api/kv/stream.h"
#include "api/kv/usage.h"
#include "api/routes/propose.h"
#include "api/routes/query.h"
#include "api/submit/submit.h"
#include "api/submit/waiting_write.h"
#include "server/base/memory.h"
#include "server/json/index.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_tree.h"
#include "server/machine/key_source.h"
#include "server/machine/traits.h"
#include "server/node/cluster_level.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* -- GET -- */

/* A page ends after the entry that reaches this size. Escapes can make it larger than the state machine's result. */
enum { PAGE_BYTES_MAX = 16 * 1024 * 1024, PAGE_LEVELS = 3 /* The array, its entries and their values. */ };

/* The response to a GET, before it is sent. */
struct representation {
    struct json_writer body;
    const char *content_type;
    struct query_version version;
    bool mismatch; /* If-Match does not hold. The version is then `missing`. */
};

static void check_match(const struct request *request, uint64_t version, struct representation *response) {
    response->mismatch = !kv_condition_allows_read(&request->head, version);
    response->version.missing = response->mismatch;
}

static void send_representation(struct request *request, struct representation *response, raft_index index) {
    if (response->mismatch) {
        struct problem problem;
        json_writer_discard(&response->body);
        problem_set(&problem, PROBLEM_CONDITION_FAILED, false, "the ETag is %s, which does not satisfy If-Match",
                    response->version.etag);
        answer_problem_at(request, &problem, index, query_consistency_name(request->parameters.consistency));
        return;
    }
    struct answer whole = {.status = MHD_HTTP_OK,
                           .content_type = response->content_type,
                           .index = index,
                           .consistency = query_consistency_name(request->parameters.consistency),
                           .etag = response->version.etag};
    whole.body = json_writer_take(&response->body, &whole.size); /* Unlike answer_written, this adds no newline. */
    answer_send(request, &whole);
}

/* -- GET: one key -- */

/* Writes the text of a JSON string. Returns false, and writes nothing, if it has a lone surrogate, which UTF-8 lacks. */
static bool write_text(struct json_span string, struct json_writer *body) {
    json_writer_reserve(body, string.size);
    const struct json_span text = {body->data, json_string_decode(string, body->data)};
    bool may_have_surrogate = text.size != string.size - 2 && memchr(text.data, 0xED, text.size) != NULL;
    if (may_have_surrogate && !json_is_utf8(text)) {
        return false;
    }
    body->size = text.size;
    return true;
}

/* Writes the value, and returns its media type. A browser runs none of these types. */
static const char *write_value(const struct request *request, const struct kv_entry *entry, struct json_writer *body) {
    static const char text[] = "text/plain; charset=utf-8";
    if (entry->is_json && json_type(entry->value) == JSON_STRING && !head_prefers_json(&request->head) &&
        write_text(entry->value, body)) {
        return text;
    }
    json_write_bytes(body, entry->value.data, entry->value.size);
    return entry->is_json ? ANSWER_JSON : json_is_utf8(entry->value) ? text : "application/octet-stream";
}

/* Reads the key from the state or from the result. Returns false if it does not exist. */
static bool find_entry(const struct request *request, const struct node_query_result *result, struct kv_scratch *scratch,
                       struct kv_entry *out_entry) {
    const struct query_format *format = request->format;
    const struct kv_dialect *dialect = request->api->options.kv_dialect;
    if (!format->reads_state) {
        return result->result.size > 0 && dialect->read_get(result->result, scratch, out_entry);
    }
    const struct key_source *source = request->api->options.key_source;
    const void *state = node_machine_state(request->api->node);
    const struct json_span key = kv_call_key(&request->target);
    const struct pair *pair = cow_tree_get(source->tree(state), key.data, key.size);
    if (pair != NULL) {
        const struct key_entry entry = source->decode(state, pair);
        *out_entry = (struct kv_entry){.value = entry.value, .modified = entry.modified, .is_json = dialect->is_json};
    }
    return pair != NULL;
}

static struct representation represent_key(const struct request *request, const struct node_query_result *result) {
    struct representation response = {0};
    struct kv_scratch scratch = {0};
    struct kv_entry entry;
    if (!find_entry(request, result, &scratch, &entry)) {
        response.version.missing = true;
        kv_write_etag(0, response.version.etag); /* So that a client can wait for the key to appear. */
    } else {
        response.content_type = write_value(request, &entry, &response.body);
        if (entry.modified > 0) {
            kv_write_etag(entry.modified, response.version.etag);
        } else { /* Below feature level 1, `hashmap` does not record changes. */
            query_write_etag(entry.value, response.version.etag);
        }
        check_match(request, entry.modified, &response);
    }
    free(scratch.data);
    return response;
}

static struct query_version describe_key(const struct request *request, const struct node_query_result *result) {
    struct representation response = represent_key(request, result);
    json_writer_discard(&response.body);
    return response.version;
}

static void respond_with_key(struct request *request, const struct node_query_result *result) {
    struct representation response = represent_key(request, result);
    struct problem problem;
    const struct query_format *format = request->format;
    if (format->reads_state && api_postpone_read(&request->submission, response.body.size)) {
        json_writer_discard(&response.body);
        return;
    }
    if (!response.version.missing || response.mismatch) {
        send_representation(request, &response, result->index);
        return;
    }
    const struct json_span key = kv_call_key(&request->target);
    problem_set(&problem, PROBLEM_KEY_NOT_FOUND, false, "the key does not exist%s",
                key.data[key.size - 1] == '/' ? "; to list the keys that start with it, add ?prefix" : "");
    answer_problem_at(request, &problem, result->index, query_consistency_name(request->parameters.consistency));
}

/* -- GET: a list -- */

/* Writes the members "entries" and "more". */
static void write_page(const struct kv_dialect *dialect, struct json_span result, struct json_writer *body) {
    struct json_index index = json_index_build(result, PAGE_LEVELS); /* Otherwise each level would scan the values. */
    struct kv_scratch scratch = {.index = &index};
    struct json_span entries = json_span_of("[]");
    bool more = false;
    struct json_cursor cursor = json_open(result);
    for (struct json_span name, value; json_index_next_member(&index, &cursor, &name, &value);) {
        entries = json_string_is(name, "entries") ? value : entries;
        more = more || (json_string_is(name, "more") && json_type(value) == JSON_TRUE);
    }
    json_write_member_array_begin(body, "entries");
    cursor = json_open(entries);
    for (struct json_span element; json_index_next_element(&index, &cursor, &element);) {
        if (body->size >= PAGE_BYTES_MAX) {
            more = true;
            break;
        }
        const struct kv_entry entry = dialect->read_entry(element, &scratch);
        kv_write_entry(body, &entry, false);
    }
    json_write_array_end(body);
    json_write_member_bool(body, "more", more);
    json_index_clear(&index);
    free(scratch.data);
}

static struct representation represent_list(const struct request *request, const struct node_query_result *result) {
    struct representation response = {.content_type = ANSWER_JSON};
    struct json_writer *body = &response.body;
    json_write_object_begin(body);
    json_write_member_uint64(body, "index", result->index);
    size_t page_begin = body->size;
    write_page(request->api->options.kv_dialect, result->result, body);
    json_write_object_end(body);
    json_write_bytes(body, "\n", 1);
    const struct json_span page = {body->data + page_begin, body->size - page_begin};
    query_write_etag(page, response.version.etag);
    check_match(request, 0, &response);
    return response;
}

static struct query_version describe_list(const struct request *request, const struct node_query_result *result) {
    struct representation response = represent_list(request, result);
    json_writer_discard(&response.body);
    return response.version;
}

static void respond_with_list(struct request *request, const struct node_query_result *result) {
    struct representation response = represent_list(request, result);
    if (request->parameters.pretty) { /* Only now, so that the ETag is the same. */
        indent_json(&response.body);
    }
    send_representation(request, &response, result->index);
}

static void read_keys(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    static const struct query_format key_format = {.describe = describe_key, .respond = respond_with_key};
    /* The result of a query would encode the value, only for this file to decode it again. */
    static const struct query_format state_format = {
        .describe = describe_key, .respond = respond_with_key, .reads_state = true};
    static const struct query_format list_format = {.describe = describe_list, .respond = respond_with_list};
    bool reads_state = request->api->options.key_source != NULL && !query_waits(request);
    const struct query_format *format = call->prefix ? &list_format : reads_state ? &state_format : &key_format;
    if (format->reads_state) {
        query_run(request, NULL, kv_call_key(&request->target), format);
        return;
    }
    struct json_writer writer = {0};
    if (call->prefix) {
        dialect->write_list(call, request->parameters.limit, &writer);
    } else {
        dialect->write_get(call->key, &writer);
    }
    struct buffer *body = api_take_body(&writer);
    query_run(request, body, (struct json_span){body->data, body->size}, format);
}

/* -- GET: a history -- */

static struct query_version describe_history(const struct request *, const struct node_query_result *result) {
    struct query_version version = {};
    query_write_etag(result->result, version.etag);
    return version;
}

static void respond_with_history(struct request *request, const struct node_query_result *result) {
    struct representation response = {.content_type = ANSWER_JSON, .version = describe_history(request, result)};
    struct json_writer *body = &response.body;
    json_writer_reserve(body, ANSWER_ENVELOPE_BYTES + result->result.size);
    json_write_object_begin(body);
    json_write_member_uint64(body, "index", result->index);
    json_write_raw(body, ",");
    json_write_bytes(body, result->result.data + 1, result->result.size - 2); /* The members, without the braces. */
    json_write_object_end(body);
    json_write_raw(body, "\n");
    if (request->parameters.pretty) {
        indent_json(body);
    }
    send_representation(request, &response, result->index);
}

static void read_history(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    static const struct query_format format = {.describe = describe_history, .respond = respond_with_history};
    const struct machine_traits *traits = machine_traits_of(request->api->options.machine);
    if (traits->attribute == nullptr) {
        answer_reject(request, PROBLEM_BAD_REQUEST, "the history of keys needs --machine hashmap, but this node runs %s",
                      traits->is_service ? "a service" : request->api->options.machine->name);
        return;
    }
    struct json_writer writer = {};
    dialect->write_history(call, request->parameters.limit, &writer);
    struct buffer *body = api_take_body(&writer);
    query_run(request, body, (struct json_span){body->data, body->size}, &format);
}

/* -- PUT and DELETE -- */

enum {
    /* --max-command-bytes limits the value as it was sent. Escapes or base64 may enlarge its command up to this size, which
     * covers the default limit at six bytes for each, and always fits in a message between nodes. */
    ENCODED_BYTES_MAX = 8 * 1024 * 1024,
    TRIMMED_BYTES_MIN = 1024,
    COMMAND_OVERHEAD_BYTES = 64 /* The usual size of a command without its key and value. */
};

static void respond_condition_failed(struct request *request, raft_index index) {
    static const char *const reasons[] = {
        [KV_IF_ONE_OF] = "the key does not have the ETag of If-Match: it has changed, or does not exist",
        [KV_IF_NONE_OF] = "the key has an ETag that If-None-Match excludes",
        [KV_IF_PRESENT] = "the key does not exist, but If-Match: * requires it",
        [KV_IF_ABSENT] = "the key exists, but If-None-Match: * requires that it does not"};
    struct kv_condition condition;
    struct problem problem;
    (void)kv_condition_parse(&request->head, true, &condition);
    const char *reason =
        condition.kind != KV_ALWAYS ? reasons[condition.kind] : "the state machine did not run the command";
    if (condition.kind == KV_IF_ONE_OF && condition.count == 0) {
        reason =
            "If-Match has no ETag of a key, which is a number from 1 on; if a proxy has replaced it, turn off its compression";
    }
    problem_set(&problem, PROBLEM_CONDITION_FAILED, false, "%s", reason);
    answer_problem_at(request, &problem, index, NULL);
}

/* Reports a conditional command whose result the node has dropped, like "result_omitted" of /v1/propose. */
static void respond_unknown(struct request *request, raft_index index) {
    struct problem problem;
    problem_set(&problem, PROBLEM_RETRY_TOO_LATE, true,
                "the request was applied at index %" PRIu64 ", but its result was not kept; read the key to find out "
                "whether the condition held",
                index);
    answer_problem_at(request, &problem, index, NULL);
}

static void respond_to_change(struct request *request, const struct message_outcome *outcome) {
    const struct kv_dialect *dialect = request->api->options.kv_dialect;
    bool conditional = request->head.if_match.count > 0 || request->head.if_none_match.count > 0;
    if (outcome->omitted && conditional) {
        respond_unknown(request, outcome->id.index);
        return;
    }
    const struct kv_change change = outcome->omitted
                                        ? (struct kv_change){.succeeded = true}
                                        : dialect->read_change(outcome->result, outcome->id.index, conditional);
    if (!change.succeeded) {
        respond_condition_failed(request, outcome->id.index);
        return;
    }
    char etag[KV_ETAG_SIZE];
    struct answer response = {.status = MHD_HTTP_OK, .content_type = ANSWER_JSON, .index = outcome->id.index};
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "index", outcome->id.index);
    json_write_member_uint64(&writer, "term", outcome->id.term);
    if (outcome->omitted) {
        json_write_member_bool(&writer, "result_omitted", true);
    } else if (strcmp(request->route->method, "DELETE") == 0) {
        json_write_member_uint64(&writer, "deleted", change.deleted);
    } else {
        kv_write_etag(change.modified, etag);
        response.etag = etag;
    }
    json_write_optional_bool(&writer, "duplicate", outcome->duplicate);
    json_write_object_end(&writer);
    answer_written(request, &response, &writer);
}

static const struct propose_format change_format = {.respond = respond_to_change};

static bool has_failed(const struct request *request, struct json_span, const struct message_outcome *outcome) {
    return !request->api->options.kv_dialect->read_change(outcome->result, outcome->id.index, true).succeeded;
}

static void propose_written(struct request *request, const struct kv_call *call, struct json_writer *writer) {
    size_t size;
    char *text = json_writer_take(writer, &size);
    if (size >= TRIMMED_BYTES_MIN) { /* The log keeps the buffer, of which the writer has left up to half unused. */
        text = memory_realloc(text, size + 1);
    }
    const bool waits = request->parameters.poll_ms > 0;
    const struct write_condition condition = {.awaited = waits ? kv_condition_convert(&call->condition, call->key)
                                                               : (struct key_condition){},
                                              .has_failed = has_failed};
    propose_command(request, buffer_take(text, size), (struct json_span){text, size}, waits ? &condition : nullptr,
                    &change_format);
}

static void reject_value(struct request *request, enum problem_code code, const char *detail) {
    struct problem problem;
    problem_set(&problem, code, false, "%s", detail);
    propose_reject(request, &problem, PROPOSE_NO_OFFSET, &change_format);
}

/* Finds the value in the body. If the state machine cannot store it, responds with an error and returns false. */
static bool read_value(struct request *request, const struct kv_dialect *dialect, bool is_json,
                       struct json_span *out_value) {
    const struct json_span body = {request->body.size > 0 ? request->body.data : "", request->body.size};
    size_t offset;
    *out_value = body;
    if (is_json && !request_check_json_encoding(request)) {
        return false;
    }
    if (is_json && !json_scan(body.data, body.size, out_value, &offset)) {
        struct problem problem;
        answer_explain_bad_json("the body", body, offset, "; to store text, send another Content-Type than " ANSWER_JSON,
                                &problem);
        propose_reject(request, &problem, offset, &change_format);
        return false;
    }
    if (dialect->is_json && !is_json && !json_is_utf8(body)) {
        reject_value(request, PROBLEM_BAD_REQUEST,
                     "the value is not UTF-8, and hashmap stores only text and JSON; send text with charset=utf-8. "
                     "Encode other bytes as base64, or use --machine etcd, which stores any bytes");
        return false;
    }
    return true;
}

/* Returns true if the command adds too many levels to a JSON value that was within the limit. */
static bool is_too_deep(struct json_span value, const struct json_writer *command) {
    struct json_span scanned;
    return value.size > JSON_DEPTH_MAX && json_type(value) >= JSON_ARRAY &&
           !json_scan(command->data, command->size, &scanned, NULL);
}

/* `curl -d` labels any text as a form. Below MACHINE_LEVEL_STRICT, the command must be the same on the nodes of both
 * releases, since a retry with its idempotency key may reach either. A retry that comes after the level has risen gets
 * key_reused, and is not applied again. */
static enum kv_value_type choose_text_type(const struct request *request) {
    struct head_value field = request->head.content_type;
    const struct head_value type = field.size > 0 ? head_take_item(&field, ';') : field;
    const bool is_untyped = type.size == 0 || head_equals(&type, "application/x-www-form-urlencoded");
    const uint32_t level = cluster_level_newest(request->api->node); /* 0: a new node has no log yet. */
    return is_untyped && (level == 0 || level >= MACHINE_LEVEL_STRICT) ? KV_UNTYPED : KV_TEXT;
}

static void put_key(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    bool is_json = dialect->is_json && head_is_json(&request->head);
    struct json_span value;
    if (!read_value(request, dialect, is_json, &value)) {
        return;
    }
    struct json_writer writer = {0};
    json_writer_reserve(&writer, COMMAND_OVERHEAD_BYTES + call->key.size + value.size);
    dialect->write_put(call, value, is_json ? KV_JSON : choose_text_type(request), &writer);
    if (writer.size > ENCODED_BYTES_MAX && writer.size > request->api->options.limits.command_bytes_max) {
        reject_value(request, PROBLEM_TOO_LARGE, "encoded as JSON, the value is larger than --max-command-bytes allows");
    } else if (is_json && is_too_deep(value, &writer)) {
        reject_value(request, PROBLEM_BAD_JSON, "the value is nested too deeply: with its command it may have 512 levels");
    } else {
        free(request_take_bytes(request)); /* The command has a copy. */
        propose_written(request, call, &writer);
    }
    json_writer_discard(&writer);
}

/* 1.2.0 writes no "all" into the command that deletes all keys. A retry of it at the other release gets key_reused, and
 * deletes nothing more. */
static void delete_keys(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    struct json_writer writer = {0};
    dialect->write_delete(call, &writer);
    propose_written(request, call, &writer);
}

/* -- Requests -- */

/* Returns false with a problem if the state machine cannot have such a key. */
static bool check_key(const struct kv_dialect *dialect, struct json_span key, const char *name,
                      struct problem *out_problem) {
    if (key.size > dialect->key_size_max) {
        problem_set(out_problem, PROBLEM_INVALID_COMMAND, false, "%s must be at most %zu bytes long, but has %zu", name,
                    dialect->key_size_max, key.size);
        out_problem->cause.limit = LIMIT_KEY_BYTES;
        return false;
    }
    if (dialect->is_json && !json_is_utf8(key)) {
        return problem_reject(
            out_problem, PROBLEM_BAD_REQUEST,
            "%s is not UTF-8; encode it, for example as base64, or use --machine etcd, which takes any bytes", name);
    }
    return true;
}

/* Parses the request and passes it to `serve`, or responds with an error. */
static void handle_request(struct request *request, enum kv_method method,
                           void (*serve)(struct request *, const struct kv_dialect *, const struct kv_call *)) {
    struct kv_call call;
    const struct kv_dialect *dialect = request->api->options.kv_dialect;
    struct problem problem;
    if (dialect == NULL) {
        problem_set(&problem, PROBLEM_NOT_FOUND, false,
                    "/v1/kv needs --machine hashmap or etcd, but this node runs %s; use /v1/propose and /v1/query",
                    request->api->options.machine->name);
    } else if (kv_call_parse(method, &request->target, request->route->parameters, &request->head, &call, &problem) &&
               check_key(dialect, call.key, call.prefix ? "the prefix" : "the key", &problem) &&
               (!call.has_after ||
                check_key(dialect, (struct json_span){call.after, call.after_size}, "after", &problem))) {
        (call.watch     ? kv_stream_begin
         : call.whole   ? kv_list_begin
         : call.usage   ? kv_usage_begin
         : call.history ? read_history
                        : serve)(request, dialect, &call);
        return;
    }
    answer_problem(request, &problem);
}

static void run_query(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    (void)dialect;
    (void)call;
    query_handle_get(request);
}

void kv_handle_get(struct request *request) {
    handle_request(request, KV_GET, request->parameters.has_query ? run_query : read_keys);
}

void kv_handle_put(struct request *request) {
    handle_request(request, KV_PUT, put_key);
}

void kv_handle_delete(struct request *request) {
    handle_request(request, KV_DELETE, delete_keys);
}
