#include "api/routes/token_change.h"

#include "api/http/answer.h"
#include "api/http/body_members.h"
#include "api/routes/redirect.h"
#include "api/submit/submit.h"
#include "server/access/token_slips.h"
#include "server/base/duration.h"
#include "server/base/memory.h"
#include "server/base/utc_text.h"
#include "server/machine/traits.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>

constexpr uint64_t TTL_MAX_MS = UINT64_C(100) * 365 * 24 * 3600 * 1000;
constexpr uint32_t APPLY_WAIT_MS = 1000;

bool token_change_check_enabled(struct request *request) {
    if (request->api->options.tokens == nullptr) {
        answer_reject(request, PROBLEM_CONFLICT,
                      "this node has no token file, so it checks no tokens; start the nodes with %s",
                      request->api->options.has_etcd_options ? "RAFTD_TOKEN_FILE, or use etcd's users" : "--token-file");
        return false;
    }
    return true;
}

void token_change_write_time(const char *name, uint64_t utc_ms, struct json_writer *writer) {
    json_write_name(writer, name);
    if (utc_ms == 0) {
        json_write_null(writer);
        return;
    }
    char text[UTC_TEXT_SIZE];
    utc_text(utc_ms, text);
    json_write_text(writer, text);
}

static void propose_entry(struct request *request, const struct token_entry *entry, node_propose_done done) {
    request_wait_node(request);
    request->ticket =
        node_change_tokens(request->api->node, entry, &request->who.credential, request->parameters.wait, done, request);
}

/* -- Issuing -- */

/* A token whose entry is in progress. The request holds it. */
struct new_token {
    struct token_entry entry;
    char secret[CREDENTIALS_TOKEN_LENGTH + 1];
};

/* Copies a member that must be a string of 1 to `capacity` - 1 bytes. The error omits the value, which may be a secret. */
static bool read_text(struct json_span body, const char *member, char *out_text, size_t capacity,
                      struct problem *out_problem) {
    const size_t size = json_member_text(body, member, out_text, capacity);
    return (size > 0 && size == strlen(out_text)) ||
           problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                          "\"%s\" must be a string of 1 to %zu bytes, without a zero byte", member, capacity - 1);
}

static bool check_role_and_name(const struct token_entry *entry, struct problem *out_problem) {
    enum tokens_role role;
    struct prefixes *prefixes = nullptr;
    const char *why = token_role_parse(entry->role, strlen(entry->role), &role, &prefixes);
    prefixes_destroy(prefixes);
    if (why != nullptr) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "%s", why);
    }
    if (role == TOKENS_PEER) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "the cluster issues no peer tokens; add one to the token file of each node");
    }
    why = token_name_check(entry->name, strlen(entry->name), role);
    return why == nullptr || problem_reject(out_problem, PROBLEM_BAD_REQUEST, "%s", why);
}

/* Rejects a limit that the state machine cannot enforce, because such a token could call nothing. The role is valid. */
static bool check_role_fits_machine(const struct machine *machine, const char *text, struct problem *out_problem) {
    enum tokens_role role;
    struct prefixes *prefixes = nullptr;
    (void)token_role_parse(text, strlen(text), &role, &prefixes);
    const bool is_service = machine_traits_of(machine)->is_service;
    const bool has_keys = machine->keys != nullptr;
    const bool has_operations = prefixes_are_operations(prefixes);
    const bool fits = prefixes == nullptr || (has_operations ? is_service : has_keys);
    prefixes_destroy(prefixes);
    return fits || problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                                  "this state machine cannot limit a token to %s; use the role read or write%s",
                                  has_operations ? "operations" : "prefixes",
                                  is_service ? ", or list operations: command:a,query:b"
                                  : has_keys ? ", or list prefixes: write:a/,read:b/"
                                             : "");
}

/* The name enters the log and the audit log, so it must not be a secret that the client has sent in its place. */
static bool check_name_is_public(const struct tokens *tokens, const char *name, struct problem *out_problem) {
    const size_t size = strlen(name);
    return (!token_slips_is_generated(name, size) && tokens_find_secret(tokens, name, size) == nullptr) ||
           problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                          "the name seems to hold a token; choose a plainer name, and the cluster makes the secret");
}

static bool read_expiry(struct json_span body, uint64_t utc_ms, struct token_entry *entry, struct problem *out_problem) {
    struct json_span value;
    if (!json_member(body, "ttl", &value) || json_type(value) == JSON_NULL) {
        return true;
    }
    char text[64];
    const size_t size = json_member_text(body, "ttl", text, sizeof text);
    entry->ttl_ms = size < sizeof text ? duration_parse(text, size, TTL_MAX_MS) : 0;
    entry->expires_ms = utc_ms + entry->ttl_ms;
    return entry->ttl_ms > 0 ||
           problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                          "\"ttl\" must be a duration with a unit, such as \"1h\" or \"90d\", of at most 100 years");
}

static bool read_entry(struct json_span body, uint64_t utc_ms, struct token_entry *entry, struct problem *out_problem) {
    static const char usage[] =
        "the body must be like {\"name\":\"ci\",\"role\":\"write\",\"ttl\":\"1h\"}; ttl is optional";
    return body_members_check(body, (const char *const[]){"name", "role", "ttl", nullptr}, usage, out_problem) &&
           read_text(body, "name", entry->name, sizeof entry->name, out_problem) &&
           read_text(body, "role", entry->role, sizeof entry->role, out_problem) &&
           check_role_and_name(entry, out_problem) && read_expiry(body, utc_ms, entry, out_problem);
}

static bool draw_secret(struct new_token *token, struct problem *out_problem) {
    struct token_hash random;
    static_assert(sizeof random == CREDENTIALS_SECRET_BYTES);
    if (gnutls_rnd(GNUTLS_RND_KEY, &random, sizeof random) != 0) {
        return problem_reject(out_problem, PROBLEM_NOT_READY, "this node cannot draw random bytes; use another node");
    }
    token_hash_format(&random, stpcpy(token->secret, CREDENTIALS_PREFIX));
    explicit_bzero(&random, sizeof random);
    token->entry.hash = token_hash_compute(token->secret, CREDENTIALS_TOKEN_LENGTH);
    return true;
}

static void on_issued(void *context, const struct message_outcome *outcome, [[maybe_unused]] size_t count) {
    struct request *request = context;
    struct new_token *token = request->held;
    if (outcome->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &outcome->problem);
        return;
    }
    char id[CREDENTIALS_ID_LENGTH + 1];
    credentials_format_id(&token->entry.hash, id);
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_text(&writer, "id", id);
    json_write_member_text(&writer, "name", token->entry.name);
    json_write_member_text(&writer, "role", token->entry.role);
    json_write_member_text(&writer, "token", token->secret);
    token_change_write_time("expires", token->entry.expires_ms, &writer);
    json_write_object_end(&writer);
    explicit_bzero(token->secret, sizeof token->secret);
    char detail[PROBLEM_DETAIL_SIZE];
    (void)snprintf(detail, sizeof detail, "created the token %s, named %s", id, token->entry.name);
    const struct answer response = {
        .status = 201, .content_type = ANSWER_JSON, .index = outcome->id.index, .audit_detail = detail};
    answer_written(request, &response, &writer);
}

void token_change_handle_issue(struct request *request) {
    if (!token_change_check_enabled(request)) {
        return;
    }
    struct buffer *body = request_take_body(request);
    struct new_token *token = memory_zalloc(sizeof *token);
    request->held = token;
    token->entry.kind = TOKEN_ENTRY_ISSUE;
    struct json_span value;
    struct problem problem;
    size_t offset;
    if (!json_scan(body->data, body->size, &value, &offset)) {
        answer_bad_json(request, body->data, body->size, offset);
    } else if (!read_entry(value, request->api->credentials.utc_ms, &token->entry, &problem) ||
               !check_role_fits_machine(request->api->options.machine, token->entry.role, &problem) ||
               !check_name_is_public(request->api->options.tokens, token->entry.name, &problem) ||
               !draw_secret(token, &problem)) {
        answer_problem(request, &problem);
    } else {
        propose_entry(request, &token->entry, on_issued);
    }
    buffer_release(body);
}

/* -- Revoking -- */

/* Returns the ID in the request's path, which the route has checked. */
static struct json_span get_path_id(const struct request *request) {
    const struct target *target = &request->target;
    return (struct json_span){target->path + target->path_size - CREDENTIALS_ID_LENGTH, CREDENTIALS_ID_LENGTH};
}

/* Finds the hash of the token with the ID in the request's path. Returns false with a problem if it cannot be revoked. */
static bool find_revocable(const struct request *request, struct token_hash *out_hash, struct problem *out_problem) {
    char digits[TOKEN_HASH_DIGITS];
    struct token_hash id;
    memset(digits, '0', sizeof digits);
    memcpy(digits, get_path_id(request).data, CREDENTIALS_ID_LENGTH);
    (void)token_hash_parse(digits, &id);
    const struct token_lines *lines = tokens_get_lines(request->api->options.tokens);
    for (size_t i = 0; i < token_lines_count(lines); i++) {
        const struct token *line = token_lines_get(lines, i);
        if (memcmp(line->hash.bytes, id.bytes, TOKEN_ID_SIZE) == 0) {
            *out_hash = line->hash;
            return line->role != TOKENS_PEER ||
                   problem_reject(out_problem, PROBLEM_CONFLICT,
                                  "this is a peer token; add another to the token file of each node, then delete its line");
        }
    }
    return token_table_find_id(node_get_tokens(request->api->node), id.bytes, out_hash) ||
           problem_reject(out_problem, PROBLEM_NOT_FOUND,
                          "no token has this ID in the cluster or in this node's file; GET /v1/tokens lists the IDs");
}

/* The revocation is committed, so it succeeds even if this node has not applied it in time. */
static void on_revocation_applied(void *context, [[maybe_unused]] const struct node_query_response *response) {
    struct request *request = context;
    const struct json_span id = get_path_id(request);
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_name(&writer, "id");
    json_write_string(&writer, id.data, id.size);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void on_revoked(void *context, const struct message_outcome *outcome, [[maybe_unused]] size_t count) {
    struct request *request = context;
    if (outcome->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &outcome->problem);
    } else {
        request->ticket = node_notify_when_current(request->api->node, APPLY_WAIT_MS, on_revocation_applied, request);
    }
}

static void on_tokens_current(void *context, const struct node_query_response *response) {
    struct request *request = context;
    struct token_entry entry = {.kind = TOKEN_ENTRY_REVOKE};
    struct problem problem;
    if (response->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &response->problem);
    } else if (!find_revocable(request, &entry.hash, &problem)) {
        answer_problem(request, &problem);
    } else {
        propose_entry(request, &entry, on_revoked);
    }
}

void token_change_handle_revoke(struct request *request) {
    if (token_change_check_enabled(request)) { /* The read finds a token that was just issued through another node. */
        const struct api_read read = {.done = on_tokens_current, .context = request};
        (void)api_read(api_prepare_submission(request), read, &(struct problem){});
        request_wait(request, api_cancel_submission, nullptr);
    }
}
