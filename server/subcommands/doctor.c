#include "server/subcommands/doctor.h"

#include "server/replies/findings.h"
#include "server/base/command_line.h"
#include "server/base/memory.h"
#include "server/access/token_file.h"
#include "server/common/process_manager.h"

#include <stdlib.h>
#include <string.h>

/* -- The command line -- */

enum options_end doctor_read(const char *const *arguments, const char *const *environment,
                             struct doctor_request *out_request, struct options_message *out_message) {
    const char *url = NULL;
    struct doctor_request request = {.token = command_line_setting(environment, "RAFTD_TOKEN", COMMAND_LINE_TOKEN),
                                     .token_file =
                                         command_line_setting(environment, "RAFTD_TOKEN_FILE", COMMAND_LINE_PATH)};
    const char *token_file = NULL;
    struct local_node_credentials credentials = {0};
    const struct command_line_option options[] = {
        {"json", NULL, &request.json},         {"evidence", NULL, &request.evidence}, {"token-file", &token_file, NULL},
        {"tls-cert", &credentials.cert, NULL}, {"tls-key", &credentials.key, NULL},   {"tls-ca", &credentials.ca, NULL}};
    enum options_end end = options_read_few("doctor [--evidence] [--json] [--token-file FILE] [URL]", arguments, options,
                                            sizeof options / sizeof options[0], &url, out_message);
    if (end != OPTIONS_RUN) {
        return end;
    }
    if (token_file != NULL) {
        request.token_file = token_file;
        request.token = NULL;
    } else if (request.token == NULL && request.token_file == NULL) {
        request.token_file = command_line_setting(environment, "RAFTCTL_TOKEN_FILE", COMMAND_LINE_PATH);
        request.token =
            request.token_file == NULL ? command_line_setting(environment, "RAFTCTL_TOKEN", COMMAND_LINE_TOKEN) : NULL;
    }
    if (!local_node_read("doctor", url, environment, &request.local, out_message) ||
        !local_node_set_credentials("doctor", &credentials, &request.local, out_message)) {
        return OPTIONS_WRONG;
    }
    *out_request = request;
    return OPTIONS_RUN;
}

/* -- The request -- */

/* Copies the given token, or else one from the file. Returns false if the file cannot be loaded. */
static bool find_token(const struct doctor_request *request, char out_token[TOKENS_TOKEN_MAX + 1], FILE *errors) {
    struct tokens_message message;
    out_token[0] = '\0';
    if (request->token != NULL || request->token_file == NULL) {
        snprintf(out_token, TOKENS_TOKEN_MAX + 1, "%s", request->token != NULL ? request->token : "");
        return true;
    }
    if (token_file_read(request->token_file, true, out_token, TOKENS_TOKEN_MAX + 1, &message) != TOKEN_FILE_READ) {
        fprintf(errors, "raftd: doctor: %s\n", message.text);
        return false;
    }
    out_token[strcspn(out_token, " \t")] = '\0'; /* This command takes no password. */
    return true;
}

/* Prints the next step under compose, where a node that does not respond leaves no other advice. */
static void advise_without_response(FILE *errors) {
    struct service service;
    if (service_detect_compose(&service)) {
        fprintf(errors, "to start the nodes: %s\n", service_format_command(&service, SERVICE_START, 0, false).text);
        fprintf(errors, "to see why one does not respond: %s\n",
                service_format_command(&service, SERVICE_LOG, 0, false).text);
    }
}

static int print_response(const struct doctor_request *request, const struct local_node_response *response, const char *url,
                          FILE *out, FILE *errors) {
    bool healthy = false;
    int code = DOCTOR_NO_ANSWER;
    if (response->status == 0) {
        fprintf(errors, "raftd: doctor: %s: %s\n", url, response->error);
        advise_without_response(errors);
        return code;
    }
    cJSON *value = response->truncated ? NULL : response_json_parse(response->body, response->size);
    if (response->status != 200 || value == NULL) {
        fprintf(errors, "raftd: doctor: %s answered %ld%s", url, response->status, value != NULL ? ": " : "");
        response_json_print(response_json_text(value, "detail"), errors);
        fputs(
            response->status == 401
                ? "; name the node's token file with --token-file, or set RAFTD_TOKEN. With etcd's users, run `raftctl doctor` with RAFTCTL_TOKEN=root:PASSWORD\n"
                : "\n",
            errors);
    } else if (!findings_show(value, findings_choose_form(out, request->evidence), request->json ? NULL : out, &healthy)) {
        fprintf(errors, "raftd: doctor: %s answered something else\n", url);
    } else {
        if (request->json) {
            fprintf(out, "%.*s\n", (int)response->size, response->body);
        }
        code = healthy ? DOCTOR_WELL : DOCTOR_ILL;
    }
    cJSON_Delete(value);
    return code;
}

int doctor_run(const struct doctor_request *request, FILE *out, FILE *errors) {
    char token[TOKENS_TOKEN_MAX + 1];
    char url[LOCAL_NODE_URL_SIZE + 32];
    if (!find_token(request, token, errors)) {
        return DOCTOR_NO_ANSWER;
    }
    struct local_node_response response = {.body = memory_alloc(DOCTOR_BODY_MAX), .capacity = DOCTOR_BODY_MAX};
    snprintf(url, sizeof url, "%s%s", request->local.base, findings_choose_path(request->json));
    local_node_get(&request->local, url, token[0] != '\0' ? token : NULL, DOCTOR_TIMEOUT_MS, &response);
    url[strcspn(url, "?")] = '\0'; /* Messages name the path alone. */
    int code = print_response(request, &response, url, out, errors);
    free(response.body);
    return code;
}
