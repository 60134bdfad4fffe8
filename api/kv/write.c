#include "api/kv/write.h"

#include "api/http/answer.h"
#include "api/routes/propose.h"
#include "server/base/memory.h"
#include "server/json/utf8.h"

#include <inttypes.h>

enum {
    /* --max-command-bytes limits the value as it was sent. Escapes or base64 may enlarge its command up to this size, which
     * covers the default limit at six bytes for each, and always fits in a message between nodes. */
    ENCODED_BYTES_MAX = 8 * 1024 * 1024,
    TRIMMED_BYTES_MIN = 1024,
    COMMAND_OVERHEAD_BYTES = 64 /* The usual size of a command without its key and value. */
};

/* -- Responses -- */

static void respond_condition_failed(struct request *request, raft_index index) {
    static const char *const reasons[] = {
        [KV_IF_ONE_OF] = "the key does not have the ETag of If-Match: it has changed, or does not exist",
        [KV_IF_NONE_OF] = "the key has an ETag that If-None-Match excludes",
        [KV_IF_PRESENT] = "the key does not exist, but If-Match: * requires it",
        [KV_IF_ABSENT] = "the key exists, but If-None-Match: * requires that it does not"};
    struct kv_condition condition;
    struct problem problem;
    (void)kv_condition_parse(&request->head, true, &condition);
    problem_set(&problem, PROBLEM_CONDITION_FAILED, false, "%s",
                condition.kind != KV_ALWAYS ? reasons[condition.kind] : "the state machine did not run the command");
    answer_problem_at(request, &problem, index, NULL);
}

/* Reports a conditional command whose result the node has dropped, like "result_omitted" of /v1/propose. */
static void respond_unknown(struct request *request, raft_index index) {
    struct problem problem;
    problem_set(&problem, PROBLEM_CONFLICT, true,
                "the request was applied at index %" PRIu64 ", but its result was not kept; read the key to find out "
                "whether the condition held",
                index);
    answer_problem_at(request, &problem, index, NULL);
}

static void respond(struct request *request, const struct message_outcome *outcome, enum kv_method method) {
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
    } else if (method == KV_DELETE) {
        json_write_member_uint64(&writer, "deleted", change.deleted);
    } else {
        kv_write_etag(change.modified, etag);
        response.etag = etag;
    }
    if (outcome->duplicate) {
        json_write_member_bool(&writer, "duplicate", true);
    }
    json_write_object_end(&writer);
    answer_written(request, &response, &writer);
}

static void respond_to_put(struct request *request, const struct message_outcome *outcome) {
    respond(request, outcome, KV_PUT);
}

static void respond_to_delete(struct request *request, const struct message_outcome *outcome) {
    respond(request, outcome, KV_DELETE);
}

/* -- Commands -- */

static const struct propose_format put_format = {.respond = respond_to_put};

static void propose_written(struct request *request, struct json_writer *writer, const struct propose_format *format) {
    size_t size;
    char *text = json_writer_take(writer, &size);
    if (size >= TRIMMED_BYTES_MIN) { /* The log keeps the buffer, of which the writer has left up to half unused. */
        text = memory_realloc(text, size + 1);
    }
    struct buffer *body = buffer_take(text, size);
    propose_command(request, body, (struct json_span){text, size}, format);
    buffer_release(body);
}

static void reject_value(struct request *request, enum problem_code code, const char *detail) {
    struct problem problem;
    problem_set(&problem, code, false, "%s", detail);
    propose_reject(request, &problem, PROPOSE_NO_OFFSET, &put_format);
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
        problem_set(&problem, PROBLEM_BAD_JSON, false,
                    "the body stops being JSON at byte %zu%s; to store text, send another Content-Type than " ANSWER_JSON,
                    offset, json_reason(body.data, body.size, offset));
        propose_reject(request, &problem, offset, &put_format);
        return false;
    }
    if (dialect->is_json && !is_json && !json_is_utf8(body)) {
        reject_value(request, PROBLEM_BAD_REQUEST,
                     "the value is not UTF-8, and hashmap stores only text and JSON; encode it as base64, or use "
                     "--machine etcd, which stores any bytes");
        return false;
    }
    return true;
}

/* Returns true if the command adds too many levels to a JSON value that was within the limit. */
static bool is_too_deep(struct json_span value, const struct json_writer *command) {
    struct json_span scanned;
    size_t offset;
    return value.size > JSON_DEPTH_MAX && json_type(value) >= JSON_ARRAY &&
           !json_scan(command->data, command->size, &scanned, &offset);
}

void kv_put(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    bool is_json = dialect->is_json && head_is_json(&request->head);
    struct json_span value;
    if (!read_value(request, dialect, is_json, &value)) {
        return;
    }
    struct json_writer writer = {0};
    json_writer_reserve(&writer, COMMAND_OVERHEAD_BYTES + call->key.size + value.size);
    dialect->write_put(call, value, is_json, &writer);
    if (writer.size > ENCODED_BYTES_MAX && writer.size > request->api->options.limits.command_bytes_max) {
        reject_value(request, PROBLEM_TOO_LARGE, "encoded as JSON, the value is larger than --max-command-bytes allows");
    } else if (is_json && is_too_deep(value, &writer)) {
        reject_value(request, PROBLEM_BAD_JSON, "the value is nested too deeply: with its command it may have 512 levels");
    } else {
        buffer_release(request_take_body(request)); /* The command has a copy. */
        propose_written(request, &writer, &put_format);
    }
    json_writer_discard(&writer);
}

void kv_delete(struct request *request, const struct kv_dialect *dialect, const struct kv_call *call) {
    static const struct propose_format format = {.respond = respond_to_delete};
    struct json_writer writer = {0};
    dialect->write_delete(call, &writer);
    propose_written(request, &writer, &format);
}
