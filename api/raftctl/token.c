/* The command that creates, lists and revokes tokens. */
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/table.h"

#include "server/json/json.h"
#include "server/replies/response_json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

constexpr size_t ID_DIGITS = 12;

/* Returns an exit code. */
static int send_token_change(struct ctl *ctl, struct raftclient_request request,
                             const struct raftclient_answer **out_response) {
    request.size = sizeof request;
    request.takes_timeout = true;
    *out_response = raftclient_call(ctl->client, &request);
    const int code = ctl_judge(*out_response);
    ctl->changed = code == CTL_DONE;
    return code;
}

/* -- Creating -- */

static bool print_secret(const struct raftclient_answer *response) {
    cJSON *token = response_json_parse(response->body, response->body_size);
    const char *secret = response_json_text(token, "token");
    const bool has_secret = secret[0] != '\0';
    if (has_secret) {
        puts(secret);
    }
    cJSON_Delete(token);
    return has_secret;
}

static int create_token(struct ctl *ctl, const char *name) {
    const struct options *options = ctl->options;
    if (options->role == nullptr) {
        return ctl_wrong("token create needs --role, such as read, write, admin or write:PREFIX");
    }
    struct json_writer body = {};
    json_write_object_begin(&body);
    json_write_member_text(&body, "name", name);
    json_write_member_text(&body, "role", options->role);
    if (options->token_ttl_ms > 0) {
        char ttl[32];
        (void)snprintf(ttl, sizeof ttl, "%" PRIu64 "ms", options->token_ttl_ms);
        json_write_member_text(&body, "ttl", ttl);
    }
    json_write_object_end(&body);
    const struct raftclient_request request = {
        .method = "POST", .path = "/v1/tokens", .body = body.data, .body_size = body.size};
    const struct raftclient_answer *response;
    interrupt_hold(ctl->client); /* The secret is shown only once, so a signal must not come before it. */
    int code = send_token_change(ctl, request, &response);
    json_writer_discard(&body);
    if (code == CTL_UNKNOWN) {
        ctl_note("run the command again; if raftctl token list then shows an unused token, revoke it");
    }
    code = code == CTL_DONE ? ctl_show(ctl, response, print_secret, "has no token") : code;
    (void)fflush(stdout); /* main reports a failure. */
    interrupt_release();
    return code;
}

/* -- Listing -- */

/* Adds a time in whole seconds, or `otherwise` if the member is null. */
static void add_time(struct table *table, const cJSON *token, const char *member, const char *otherwise) {
    const char *time = response_json_text(token, member);
    if (time[0] == '\0') {
        table_cell(table, "%s", otherwise);
    } else {
        table_cell(table, "%.*sZ", (int)strcspn(time, ".Z"), time);
    }
}

static bool print_tokens(const struct raftclient_answer *response) {
    cJSON *list = response_json_parse(response->body, response->body_size);
    if (list == nullptr) {
        return false;
    }
    struct table table = {};
    const cJSON *token;
    table_row(&table, "ID", "NAME", "ROLE", "SOURCE", "EXPIRES", "LAST USED", nullptr);
    cJSON_ArrayForEach(token, response_json_array(list, "tokens")) {
        const char *name = response_json_text(token, "name");
        table_row(&table, response_json_text(token, "id"), name[0] != '\0' ? name : "-", response_json_text(token, "role"),
                  response_json_text(token, "source"), nullptr);
        add_time(&table, token, "expires", "never");
        add_time(&table, token, "last_used", "-");
    }
    cJSON_Delete(list);
    table_print(&table, stdout);
    return true;
}

static int list_tokens(const struct ctl *ctl) {
    const struct raftclient_request request = {
        .size = sizeof request, .method = "GET", .path = "/v1/tokens", .takes_timeout = true};
    const struct raftclient_answer *response = raftclient_call(ctl->client, &request);
    const int code = ctl_judge(response);
    return code == CTL_DONE ? ctl_show(ctl, response, print_tokens, "is not a list of tokens") : code;
}

/* -- Revoking -- */

static bool print_revoked([[maybe_unused]] const struct raftclient_answer *response) {
    puts("OK");
    return true;
}

static int revoke_token(struct ctl *ctl, const char *id) {
    if (strlen(id) != ID_DIGITS || strspn(id, "0123456789abcdef") != ID_DIGITS) { /* It may be a secret, so omit it. */
        return ctl_wrong("token revoke takes an ID of %zu hexadecimal digits; raftctl token list shows the IDs", ID_DIGITS);
    }
    char path[sizeof "/v1/tokens/" + ID_DIGITS];
    (void)snprintf(path, sizeof path, "/v1/tokens/%s", id);
    const struct raftclient_answer *response;
    interrupt_hold(ctl->client);
    int code = send_token_change(ctl, (struct raftclient_request){.method = "DELETE", .path = path, .repeatable = true},
                                 &response);
    code = code == CTL_DONE ? ctl_show(ctl, response, print_revoked, "") : code;
    interrupt_release();
    return code;
}

int token_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const char *action = options->argument_count > 0 ? options->arguments[0] : "list";
    const bool creates = strcmp(action, "create") == 0;
    if (!creates && (options->role != nullptr || options->token_ttl_ms > 0)) {
        return ctl_wrong("--role and --ttl are options of token create");
    }
    if (creates && options->argument_count == 2) {
        return create_token(ctl, options->arguments[1]);
    }
    if (strcmp(action, "list") == 0 && options->argument_count <= 1) {
        return list_tokens(ctl);
    }
    if (strcmp(action, "revoke") == 0 && options->argument_count == 2) {
        return revoke_token(ctl, options->arguments[1]);
    }
    return ctl_wrong("token takes: list, create NAME --role ROLE, or revoke ID");
}
