#include "api/kv/usage.h"

#include "api/http/answer.h"
#include "api/permission/key_text.h"
#include "api/routes/query.h"
#include "api/submit/submit.h"
#include "server/machine/key_usage.h"

#include <assert.h>
#include <stdio.h>

static void write_usage(struct json_writer *body, struct key_usage usage) {
    json_write_member_uint64(body, "bytes", usage.bytes);
    json_write_member_uint64(body, "keys", usage.keys);
}

static void on_folder(void *context, struct json_span folder, struct key_usage usage) {
    struct json_writer *body = context;
    json_write_object_begin(body);
    key_text_write(body, "folder", folder);
    write_usage(body, usage);
    json_write_object_end(body);
}

/* A cursor is the rest of a key after the prefix, in hexadecimal. So it needs no encoding, and the URL with it is no longer
 * than that of a key can be. */
static void write_cursor(struct json_writer *body, struct json_span key, size_t prefix_size) {
    char cursor[(2 * PAIR_KEY_SIZE_MAX) + 1] = "";
    for (size_t at = prefix_size; at < key.size; at++) {
        (void)snprintf(cursor + (2 * (at - prefix_size)), sizeof "ff", "%02x", (unsigned char)key.data[at]);
    }
    json_write_member_text(body, "cursor", cursor);
}

static void write_page(const struct api *api, const struct kv_call *call, struct json_writer *body) {
    char after[2 * PAIR_KEY_SIZE_MAX];
    struct key_usage_query query = {.prefix = call->key, .on_folder = on_folder, .context = body};
    if (call->has_cursor) {
        memcpy(after, call->key.data, call->key.size);
        memcpy(after + call->key.size, call->after, call->after_size);
        query.after = (struct json_span){after, call->key.size + call->after_size};
    }
    json_write_member_array_begin(body, "folders");
    const struct key_usage_page page = key_usage_count_page(api->options.key_source, node_machine_state(api->node), &query);
    json_write_array_end(body);
    json_write_name(body, "direct");
    json_write_object_begin(body);
    write_usage(body, page.direct);
    json_write_object_end(body);
    json_write_member_bool(body, "more", page.last_key.data != nullptr);
    if (page.last_key.data != nullptr) {
        write_cursor(body, page.last_key, call->key.size);
    }
}

static void respond_with_page(struct request *request, const struct node_query_result *result) {
    struct kv_call call;
    struct problem problem;
    [[maybe_unused]] const bool is_valid =
        kv_call_parse(KV_GET, &request->target, request->route->parameters, &request->head, &call, &problem);
    assert(is_valid);
    struct json_writer body = {};
    json_write_object_begin(&body);
    json_write_member_uint64(&body, "index", result->index);
    write_page(request->api, &call, &body);
    json_write_object_end(&body);
    if (api_postpone_read(&request->submission, body.size)) {
        json_writer_discard(&body);
        return;
    }
    struct answer response = {.status = MHD_HTTP_OK,
                              .content_type = ANSWER_JSON,
                              .index = result->index,
                              .consistency = query_consistency_name(request->parameters.consistency)};
    answer_written(request, &response, &body);
}

void kv_usage_begin(struct request *request, const struct kv_dialect * /* dialect */, const struct kv_call *call) {
    /* The call has no If-None-Match, so the format needs no `describe`. */
    static const struct query_format format = {.respond = respond_with_page, .reads_state = true, .is_prefix = true};
    query_run(request, nullptr, call->key, &format);
}
