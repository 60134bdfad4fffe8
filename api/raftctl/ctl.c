#include "api/raftctl/ctl.h"

#include "api/client/client.h"
#include "server/access/token_file.h"
#include "server/base/memory.h"
#include "server/base/text.h"
#include "server/common/bundle_record.h"
#include "server/json/json.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

int ctl_error(int code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text;
    if (vasprintf(&text, format, arguments) < 0) {
        abort(); /* Out of memory. */
    }
    va_end(arguments);
    fprintf(stderr, "raftctl: %s\n", text); /* One write, so that the lines of several processes do not mix. */
    free(text);
    return code;
}

/* The doctor also takes a node's token file. Of any other file, the first word counts. */
static bool read_token(struct ctl *ctl, const char *path) {
    struct tokens_message message;
    const bool is_doctor = ctl->options->command == OPTIONS_DOCTOR;
    if (token_file_read(path, is_doctor, ctl->token, sizeof ctl->token, &message) == TOKEN_FILE_UNREADABLE) {
        ctl_wrong("--token-file: %s", message.text);
        return false;
    }
    return true;
}

bool ctl_reload_token(struct ctl *ctl) {
    const char *path = ctl->options->token_file;
    char token[sizeof ctl->token] = "";
    struct stat status;
    if (path == nullptr || stat(path, &status) != 0 || !S_ISREG(status.st_mode) || /* A pipe cannot be read twice. */
        token_file_read(path, false, token, sizeof token, &(struct tokens_message){}) != TOKEN_FILE_READ ||
        strcmp(token, ctl->token) == 0) {
        return false;
    }
    memcpy(ctl->token, token, sizeof token);
    return true;
}

/* Returns the endpoints as URLs; the caller frees them. HOST:PORT means https if an option for TLS or another endpoint
 * implies it. */
static char *complete_endpoints(const struct options *options) {
    struct json_writer urls = {0};
    bool has_tls = options->tls_ca != NULL || options->tls_cert != NULL || strstr(options->endpoints, "https://") != NULL;
    const char *scheme = has_tls ? "https://" : "http://";
    for (const char *at = options->endpoints;; at++) {
        size_t size = strcspn(at, ",");
        if (memchr(at, ':', size) != NULL && memchr(at, '/', size) == NULL) {
            json_write_bytes(&urls, scheme, strlen(scheme));
        }
        json_write_bytes(&urls, at, size + 1);
        at += size;
        if (*at == '\0') {
            return urls.data;
        }
    }
}

struct raftclient *ctl_client(const struct ctl *ctl) {
    const struct options *options = ctl->options;
    char error[512];
    const char *token = ctl->token[0] != '\0' ? ctl->token : options->token;
    const char *login = token != NULL && strchr(token, ':') != NULL ? token : NULL;
    char word[TOKENS_TOKEN_MAX + 1] = ":"; /* A token may have a colon too, so the first word is tried as one. */
    for (size_t i = 0; login != NULL && i < TOKENS_TOKEN_MAX && text_is_visible(login + i, 1); i++) {
        word[i] = login[i];
    }
    const struct raftclient_options client_options = {
        .size = sizeof client_options,
        .timeout_ms = options->timeout_ms,
        .token = login != NULL ? word : token,
        .tls_ca = options->tls_ca,
        .tls_cert = options->tls_cert,
        .tls_key = options->tls_key,
    };
    const char *urls = ctl->nodes[0] != '\0' ? ctl->nodes : ctl->endpoints;
    struct raftclient *client = raftclient_create(urls, &client_options, error, sizeof error);
    if (client == NULL) {
        ctl_wrong("%s", error);
    } else {
        client->login = login;
    }
    return client;
}

void ctl_keep_nodes(struct ctl *ctl) {
    const char *url;
    uint64_t id;
    ctl->nodes[0] = '\0';
    for (size_t i = 0; raftclient_node(ctl->client, i, &url, &id); i++) {
        text_append(ctl->nodes, sizeof ctl->nodes, "%s%s", i == 0 ? "" : ",", url);
    }
}

bool ctl_open(struct ctl *ctl, const struct options *options) {
    *ctl = (struct ctl){.options = options};
    if (options->token_file != NULL && !read_token(ctl, options->token_file)) {
        return false;
    }
    ctl->endpoints = complete_endpoints(options);
    ctl->client = ctl_client(ctl);
    if (ctl->client == NULL) {
        free(ctl->endpoints);
        ctl->endpoints = NULL;
    }
    return ctl->client != NULL;
}

void ctl_close(struct ctl *ctl) {
    raftclient_destroy(ctl->client);
    free(ctl->endpoints);
    explicit_bzero(ctl->token, sizeof ctl->token);
}

static const char *const cures_of_unreachable[] = {
    [EXCHANGE_NO_DISTRUST] =
        "; name running nodes with --endpoints or RAFTCTL_ENDPOINTS, with the right scheme (http or https)",
    [EXCHANGE_EXPIRED] =
        "; replace the files of that node's --tls-cert and --tls-key (or --tls-ca): it reloads them automatically",
    [EXCHANGE_WRONG_HOST] = "; use the host name of its certificate in --endpoints",
    [EXCHANGE_NO_CERTIFICATE] = "; add --tls-cert and --tls-key",
    [EXCHANGE_KEY_USAGE] = "; the node's certificate and --tls-cert need keyUsage digitalSignature: reissue them",
    [EXCHANGE_OWN_FILES] =
        "; --tls-cert and --tls-key must be a pair in PEM, unencrypted, without an empty SAN or explicit curve parameters",
    [EXCHANGE_OWN_AUTHORITIES] = "; --tls-ca or RAFTCTL_TLS_CA must name a file of certificates in PEM",
    [EXCHANGE_NO_AUTHORITY] = "; name its certificate authority with --tls-ca or RAFTCTL_TLS_CA",
};

/* Returns advice for the user, to be appended to the error. Returns "" if the error needs none. */
static const char *cure(const struct raftclient_answer *answer) {
    if (strcmp(answer->code, "unauthorized") == 0) {
        return "; set one that the nodes know with RAFTCTL_TOKEN or --token-file, a file that holds "
               "only the token";
    }
    if (strcmp(answer->code, "unreachable") != 0) {
        return "";
    }
    if (client_problem_of(answer)->distrust == EXCHANGE_EXPIRED && bundle_record_exists()) {
        return "; " BUNDLE_RENEWAL_ADVICE;
    }
    return cures_of_unreachable[client_problem_of(answer)->distrust];
}

/* Returns the error in terms of the command line, whose user does not deal with clients and headers. Returns NULL if the
 * response's own text fits. */
static const char *reword(const struct raftclient_answer *answer) {
    if (strcmp(answer->code, "stopped") == 0) {
        return answer->outcome == RAFTCLIENT_UNKNOWN ? "interrupted" : "interrupted: it will never take effect";
    }
    if (strcmp(answer->code, "wrong_cluster") == 0) {
        return "the cluster was restored from a backup or recovered in the meantime; run the command again";
    }
    if (strcmp(answer->code, "unauthorized") == 0 && strstr(answer->detail, "/v3/auth/authenticate") != NULL) {
        return "unauthorized: the name, password or token is wrong or missing; give NAME:PASSWORD in RAFTCTL_TOKEN or "
               "--token-file";
    }
    return NULL;
}

/* Returns a copy of an error's detail, which may name a key, with spaces for the control characters that the client library
 * leaves: DEL, and U+0080 to U+009F. The caller frees it. */
static char *clean_detail(const char *detail) {
    char *text = memory_text(detail, strlen(detail));
    for (unsigned char *at = (unsigned char *)text; *at != '\0'; at++) {
        if (*at == 0x7F) {
            *at = ' ';
        } else if (*at == 0xC2 && at[1] >= 0x80 && at[1] < 0xA0) {
            memset(at, ' ', 2);
        }
    }
    return text;
}

int ctl_judge(const struct raftclient_answer *answer) {
    static const int exits[] = {[RAFTCLIENT_DONE] = CTL_DONE,
                                [RAFTCLIENT_REJECTED] = CTL_FAILED,
                                [RAFTCLIENT_UNAVAILABLE] = CTL_UNAVAILABLE,
                                [RAFTCLIENT_UNKNOWN] = CTL_UNKNOWN};
    const char *own = answer->outcome != RAFTCLIENT_DONE ? reword(answer) : NULL;
    if (own != NULL) {
        fprintf(stderr, "raftctl: %s%s\n", answer->outcome == RAFTCLIENT_UNKNOWN ? "the outcome is unknown: " : "", own);
    } else if (answer->outcome != RAFTCLIENT_DONE) {
        bool says_who = strcmp(answer->code, "unauthorized") != 0; /* One node may have other tokens than the rest. */
        char *detail = clean_detail(answer->detail);
        fprintf(stderr, "raftctl: %s%s: %s%s%s%s\n",
                answer->outcome == RAFTCLIENT_UNKNOWN ? "the outcome is unknown: " : "", answer->code,
                says_who ? "" : answer->node_url, says_who ? "" : ": ", detail, cure(answer));
        free(detail);
        const char *refusal = raftclient_refusal(client_of(answer));
        if (refusal != NULL) {
            fprintf(stderr, "raftctl: refusal: %s\n", refusal);
        }
    }
    return exits[answer->outcome];
}

int ctl_bad_json(const char *what, size_t offset, const char *hint) {
    return ctl_fail("bad_json: the %s stops being JSON at byte %zu%s", what, offset, hint);
}

const char *ctl_hint(const char *typed, size_t offset) {
    const char *reason = json_reason(typed, strlen(typed), offset);
    return reason[0] != '\0' ? reason : CTL_QUOTES;
}

bool ctl_line(const char *bytes, size_t size) {
    size -= size > 0 && bytes[size - 1] == '\n' ? 1 : 0; /* A response ends with a newline of its own. */
    for (size_t at = 0; at < size; at++) {
        bool ends = bytes[at] == '\n' || bytes[at] == '\r'; /* Between tokens only: in a string JSON has neither. */
        putc_unlocked(ends ? ' ' : bytes[at], stdout);
    }
    return putc_unlocked('\n', stdout) != EOF && fflush(stdout) == 0 && !ferror(stdout);
}

int ctl_get(const struct ctl *ctl, const char *path, const struct raftclient_answer **out_answer) {
    const struct raftclient_request request = {.size = sizeof request, .method = "GET", .path = path};
    *out_answer = raftclient_call(ctl->client, &request);
    return ctl_judge(*out_answer);
}

int ctl_show(const struct ctl *ctl, const struct raftclient_answer *answer,
             bool (*print)(const struct raftclient_answer *answer), const char *complaint) {
    if (ctl->options->json) {
        return ctl_line(answer->body, answer->body_size) ? CTL_DONE : CTL_FAILED;
    }
    if (!print(answer)) {
        return ctl_fail("the answer of %s %s", answer->node_url, complaint);
    }
    return CTL_DONE;
}
