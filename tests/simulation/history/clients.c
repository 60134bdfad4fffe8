/* Clients with names, who write, revert and purge the keys that begin with "h", and read any history.
 *
 * A revert has no member to spare, so a command shows its author by the number of spaces after its opening brace. */
#include "parts.h"

#include "server/base/min_max.h"
#include "server/sessions/author.h"

constexpr size_t COMMANDS_MAX = 3;    /* In one request. */
constexpr size_t REQUESTS_MAX = 3;    /* In one step. */
constexpr uint64_t PADDING_MAX = 300; /* Bytes of a long value. */

static const char *const authors[] = {"", "ann", "bob", "a name of 64 bytes, of which the last two are one character: .é"};
static const char *const keys[] = {"h", "h1", "ha/0", "ha/1", "ha/10", "ha/x/0", "ha/x/1", "hb/0", "hb/1", "hc/0"};
static const char *const prefixes[] = {"h", "ha", "ha/", "ha/", "ha/1", "ha/x/", "hb/", "hc/"};

#define PICK_FROM(history, array) (array)[history_sim_pick(history, sizeof(array) / sizeof *(array))]

bool history_sim_owns(struct json_span command) {
    return command.size > 1 && command.data[1] == ' ';
}

bool history_clients_is_author(struct json_span command, struct json_span by) {
    if (!history_sim_owns(command)) {
        return by.size == 0;
    }
    const size_t spaces = strspn(command.data + 1, " ");
    return model_spans_equal(by, json_span_of(authors[spaces - 1]));
}

/* -- Commands. Each function writes members of an open object. -- */

/* Returns true for a prefix. */
static bool write_range(struct history_sim *history, struct json_writer *writer) {
    if (history_sim_pick(history, 3) == 0) {
        json_write_member_text(writer, "key", PICK_FROM(history, keys));
        return false;
    }
    json_write_member_text(writer, "prefix", PICK_FROM(history, prefixes));
    return true;
}

/* Writes a string that no other command has, or a small number, which recurs and can be a counter. */
static void write_value(struct history_sim *history, struct json_writer *writer) {
    if (history_sim_pick(history, 3) == 0) {
        json_write_member_uint64(writer, "value", history_sim_pick(history, 3));
        return;
    }
    char text[PADDING_MAX + 32];
    const int padding = history_sim_pick(history, 8) == 0 ? (int)history_sim_pick(history, PADDING_MAX) : 0;
    snprintf(text, sizeof text, "v%0*" PRIu64, padding, history->next_value++);
    json_write_member_text(writer, "value", text);
}

static void write_step(struct history_sim *history, struct json_writer *writer) {
    static const char *const ops[] = {"put", "put", "put",   "put", "put", "put",
                                      "put", "set", "touch", "add", "add", "delete"};
    const char *op = PICK_FROM(history, ops);
    json_write_member_text(writer, "op", op);
    if (strcmp(op, "delete") == 0) {
        if (write_range(history, writer) && history_sim_pick(history, 3) == 0) {
            json_write_member_uint64(writer, "count", history_sim_pick(history, 4));
        }
        return;
    }
    json_write_member_text(writer, "key", history_sim_pick(history, 4) == 0 ? "ha/1" : PICK_FROM(history, keys));
    if (strcmp(op, "put") == 0 || strcmp(op, "set") == 0) {
        write_value(history, writer);
    }
    const bool keeps_ttl = strcmp(op, "set") == 0 && history_sim_pick(history, 3) == 0;
    if (keeps_ttl) {
        json_write_member_bool(writer, "keep_ttl", true);
    } else if (strcmp(op, "set") == 0 || strcmp(op, "touch") == 0) {
        json_write_member_uint64(writer, "ttl_ms", 1 + history_sim_pick(history, 20 * history->simulation->plan.step_ms));
    }
    if (strcmp(op, "add") == 0) {
        json_write_member_uint64(writer, "by", 1);
    }
}

static void write_txn(struct history_sim *history, struct json_writer *writer) {
    json_write_member_text(writer, "op", "txn");
    json_write_member_array_begin(writer, "then");
    for (uint64_t steps = 2 + history_sim_pick(history, 3); steps > 0; steps--) {
        json_write_object_begin(writer);
        write_step(history, writer);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static const char *pick_key_with_prefix(struct history_sim *history, const char *prefix) {
    for (;;) {
        const char *key = PICK_FROM(history, keys);
        if (strncmp(key, prefix, strlen(prefix)) == 0) {
            return key;
        }
    }
}

/* Aims at an entry that was appended lately, or just behind it. */
static void write_revert(struct history_sim *history, struct json_writer *writer) {
    const uint64_t reach = MIN(history->appended_count, UINT64_C(4) << history_sim_pick(history, 7));
    const struct appended_entry *target =
        &history->appended[history->appended_count - 1 - history_sim_pick(history, reach)];
    const bool has_except = history_sim_pick(history, 3) == 0;
    if (has_except) {
        const char *prefix = PICK_FROM(history, prefixes);
        json_write_member_text(writer, "prefix", prefix);
        json_write_member_array_begin(writer, "except");
        json_write_text(writer, pick_key_with_prefix(history, prefix));
        json_write_text(writer, pick_key_with_prefix(history, prefix));
        json_write_array_end(writer);
    } else {
        write_range(history, writer);
    }
    json_write_member_text(writer, "op", "revert");
    if (history_sim_pick(history, 2) == 0) {
        json_write_member_uint64(writer, "before", target->id.index);
    } else {
        json_write_member_uint64(writer, "before_ms", target->utc_ms + history_sim_pick(history, 2));
    }
    json_write_optional_bool(writer, "dry_run", history_sim_pick(history, 4) == 0);
}

static void write_command(struct history_sim *history, struct json_writer *writer) {
    const uint64_t kind = history_sim_pick(history, 40);
    if (kind == 0) {
        json_write_member_text(writer, "op", "purge");
        write_range(history, writer);
    } else if (kind < 8 && history->appended_count > 0) {
        write_revert(history, writer);
    } else if (kind < 14) {
        write_txn(history, writer);
    } else {
        write_step(history, writer);
    }
}

/* -- Requests -- */

static void add_request(struct history_sim *history, struct history_request request) {
    history->requests =
        memory_grow(history->requests, &history->request_capacity, history->request_count + 1, sizeof request);
    history->requests[history->request_count++] = request;
}

static void send_commands(struct history_sim *history, struct member *member) {
    struct simulation *simulation = history->simulation;
    const size_t author = (size_t)history_sim_pick(history, sizeof authors / sizeof *authors);
    const size_t count = history_sim_pick(history, 4) == 0 ? COMMANDS_MAX : 1;
    struct json_span commands[COMMANDS_MAX];
    struct json_writer writer = {};
    for (size_t i = 0; i < count; i++) {
        const size_t start = writer.size;
        writer.need_comma = false;
        json_write_object_begin(&writer);
        json_write_bytes(&writer, "    ", 1 + author);
        write_command(history, &writer);
        json_write_object_end(&writer);
        commands[i].size = writer.size - start;
    }
    TELL(simulation, "'%s' sends to node %zu: %.*s", authors[author], member->at + 1, (int)writer.size, writer.data);
    struct buffer *body = buffer_copy(writer.data, writer.size);
    json_writer_discard(&writer);
    for (size_t i = 0; i < count; i++) {
        commands[i].data = i == 0 ? body->data : commands[i - 1].data + commands[i - 1].size;
    }
    struct client *client = client_new(simulation->cluster, member->at);
    const struct author name = author_from_name(authors[author]);
    const struct node_proposal proposal = {
        .body = body, .commands = commands, .count = count, .authors = author > 0 ? &name : nullptr};
    const struct node_wait wait = {2 * simulation->plan.election_ms, true};
    client->ticket = node_propose(member->node, &proposal, wait, client_proposed, client);
    buffer_release(body);
    add_request(history, (struct history_request){.client = client});
}

static void send_query(struct history_sim *history, const struct member *member) {
    static const char *const other_prefixes[] = {"a/", "k", "retry"};
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_text(&writer, "op", history_sim_pick(history, 3) == 0 ? "revertible" : "history");
    if (history_sim_pick(history, 6) == 0) {
        json_write_member_text(&writer, "prefix", PICK_FROM(history, other_prefixes));
    } else {
        write_range(history, &writer);
    }
    json_write_object_end(&writer);
    size_t size;
    char *query = json_writer_take(&writer, &size);
    TELL(history->simulation, "node %zu gets the query %s", member->at + 1, query);
    struct client *client = QUERY(history->simulation->cluster, member->at, .text = query,
                                  .consistency = (enum node_consistency)history_sim_pick(history, NODE_STALE + 1),
                                  .timeout_ms = 2 * history->simulation->plan.election_ms);
    add_request(history, (struct history_request){.client = client, .query = query});
}

void history_clients_step(struct history_sim *history) {
    struct cluster *cluster = history->simulation->cluster;
    /* Several requests through one node share a forward. */
    struct member *member = &cluster->members[history_sim_pick(history, cluster->count)];
    if (!member_is_up(member) || history_sim_pick(history, 3) == 0) {
        return;
    }
    for (uint64_t count = 1 + history_sim_pick(history, REQUESTS_MAX); count > 0; count--) {
        if (history_sim_pick(history, 8) == 0) {
            send_query(history, member);
        } else {
            send_commands(history, member);
        }
    }
}

/* -- Responses -- */

static bool has_succeeded_at(const struct client_line *line, raft_index index) {
    return line->id.index == index && line->problem.code == PROBLEM_NONE;
}

void history_clients_check_result(const struct history_sim *history, raft_index index, struct json_span result) {
    for (size_t i = 0; i < history->request_count; i++) {
        const struct client *client = history->requests[i].client;
        for (size_t line = 0; history->requests[i].query == nullptr && line < client->count; line++) {
            ck_assert_msg(!has_succeeded_at(&client->lines[line], index) || json_span_is(result, client->lines[line].text),
                          "the response to command %" PRIu64 " is not its result: %s", index, client->lines[line].text);
        }
    }
}

static void check_query(struct history_sim *history, void *state, const char *query, const char *response) {
    char *result = history_queries_run(state, query);
    ck_assert_str_eq(response, result);
    const struct model_range range = model_parse_range(json_span_of(query));
    if (strstr(query, "revertible") != nullptr) {
        history_queries_check_revertible(history, state, range, json_span_of(result));
    } else {
        ck_assert_uint_gt(history->model.began, 0);
        (void)history_queries_check_listing(history, state, range);
    }
    free(result);
}

void history_clients_check_queries(struct history_sim *history, void *state, raft_index index) {
    for (size_t i = 0; i < history->request_count; i++) {
        const struct history_request *request = &history->requests[i];
        if (request->query != nullptr && request->client->count > 0 && has_succeeded_at(request->client->lines, index)) {
            check_query(history, state, request->query, request->client->lines->text);
        }
    }
}
