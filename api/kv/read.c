#include "api/kv/read.h"

#include "api/http/answer.h"
#include "api/routes/query.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_tree.h"
#include "server/machine/key_source.h"

#include <stdlib.h>

/* A page ends after the entry that reaches this size. Escapes can make it larger than the state machine's result. */
enum { PAGE_BYTES_MAX = 16 * 1024 * 1024 };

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

/* -- One key -- */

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
    if (entry->is_json && json_type(entry->value) == JSON_STRING && !head_accepts_json(&request->head) &&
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
        response.version.size = response.body.size;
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
    if (!response.version.missing || response.mismatch) {
        send_representation(request, &response, result->index);
        return;
    }
    const struct json_span key = kv_call_key(&request->target);
    problem_set(&problem, PROBLEM_KEY_NOT_FOUND, false, "the key does not exist%s",
                key.data[key.size - 1] == '/' ? "; to list the keys that start with it, add ?prefix" : "");
    answer_problem_at(request, &problem, result->index, query_consistency_name(request->parameters.consistency));
}

/* -- A list -- */

/* Writes the members "entries" and "more". */
static void write_page(const struct kv_dialect *dialect, struct json_span result, struct json_writer *body) {
    struct kv_scratch scratch = {0};
    struct json_span entries = json_span_of("[]");
    (void)json_member(result, "entries", &entries);
    bool more = json_member_true(result, "more");
    json_write_name(body, "entries");
    json_write_array_begin(body);
    struct json_cursor cursor = json_open(entries);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        if (body->size >= PAGE_BYTES_MAX) {
            more = true;
            break;
        }
        const struct kv_entry entry = dialect->read_entry(element, &scratch);
        kv_write_entry(body, &entry, false);
    }
    json_write_array_end(body);
    json_write_member_bool(body, "more", more);
    free(scratch.data);
}

static struct representation represent_list(const struct request *request, const struct node_query_result *result) {
    struct representation response = {.content_type = ANSWER_JSON, .version.has_index = true};
    struct json_writer *body = &response.body;
    json_write_object_begin(body);
    json_write_member_uint64(body, "index", result->index);
    size_t page_begin = body->size;
    write_page(request->api->options.kv_dialect, result->result, body);
    json_write_object_end(body);
    json_write_bytes(body, "\n", 1);
    const struct json_span page = {body->data + page_begin, body->size - page_begin};
    query_write_etag(page, response.version.etag);
    response.version.size = strlen("{\"index\":") + page.size;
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
    send_representation(request, &response, result->index);
}

void kv_read(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    static const struct query_format key_format = {.describe = describe_key, .respond = respond_with_key};
    /* The result of a query would encode the value, only for this file to decode it again. */
    static const struct query_format state_format = {
        .describe = describe_key, .respond = respond_with_key, .reads_state = true};
    static const struct query_format list_format = {.describe = describe_list, .respond = respond_with_list};
    struct json_writer writer = {0};
    if (call->prefix) {
        dialect->write_list(call, request->parameters.limit, &writer);
    } else {
        dialect->write_get(call->key, &writer);
    }
    size_t size;
    char *text = json_writer_take(&writer, &size);
    bool reads_state = request->api->options.key_source != NULL && !query_waits(request);
    const struct query_format *format = call->prefix ? &list_format : reads_state ? &state_format : &key_format;
    query_run(request, buffer_take(text, size), (struct json_span){text, size}, format);
}
