#include "api/client/client.h"

#include "api/client/call.h"
#include "api/client/clock.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ATTEMPT_MAX_MS = 60000, TOKEN_MAX = 256, PATH_MAX_BYTES = 4000 };

/* -- Options -- */

static bool token_fits(const char *token) {
    size_t size = strlen(token);
    return size >= 1 && size <= TOKEN_MAX && text_is_visible(token, size);
}

/* Returns false if the file has no certificate in PEM. GnuTLS would accept it, and then distrust every node. */
static bool may_have_certificate(const char *path) {
    struct stat status;
    const bool exists = stat(path, &status) == 0;
    if (exists && S_ISFIFO(status.st_mode)) {
        return true; /* It can be read only once. */
    }
    FILE *file = exists && S_ISREG(status.st_mode) ? fopen(path, "re") : nullptr;
    if (file == nullptr) {
        return false;
    }
    char line[256];
    bool is_found = false;
    while (!is_found && fgets(line, sizeof line, file) != nullptr) {
        is_found = strstr(line, "CERTIFICATE-----") != nullptr;
    }
    (void)fclose(file);
    return is_found;
}

static bool authorities_fit(const char *urls, const char *path, char *error, size_t error_size) {
    return path == nullptr || strstr(urls, "https://") == nullptr || may_have_certificate(path) ||
           fail_text(error, error_size, "cannot load the certificate authorities from %.300s: it has no certificate in PEM",
                     path);
}

static bool files_fit(const struct raftclient_options *options, char *error, size_t error_size) {
    const char *const files[] = {options->tls_ca, options->tls_cert, options->tls_key};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        if (files[i] != NULL && access(files[i], R_OK) != 0) {
            return fail_text(error, error_size, "cannot load %.300s: %s", files[i], strerror(errno));
        }
    }
    if ((options->tls_cert == NULL) != (options->tls_key == NULL)) {
        return fail_text(error, error_size, "a certificate needs a key, and a key a certificate");
    }
    return true;
}

static bool read_options(const struct raftclient_options *given, struct raftclient_options *out, char *error,
                         size_t error_size) {
    struct raftclient_options options = {.size = sizeof options};
    if (given != NULL) {
        /* A caller compiled with another version may have a shorter struct, or a longer one whose rest must be zero. */
        if (given->size < sizeof given->size) {
            return fail_text(error, error_size, "the size field of the options is not set");
        }
        memcpy(&options, given, given->size < sizeof options ? given->size : sizeof options);
        if (!memory_rest_is_zero(given, sizeof options, given->size)) {
            return fail_text(error, error_size, "this version does not know one of the options");
        }
    }
    if (options.token != NULL && !token_fits(options.token)) {
        return fail_text(error, error_size, "a token is 1 to 256 printable ASCII characters without blanks");
    }
    if (options.attempt_ms > ATTEMPT_MAX_MS) {
        return fail_text(error, error_size, "an attempt may take at most 60 s");
    }
    if (!files_fit(&options, error, error_size)) {
        return false;
    }
    options.timeout_ms = options.timeout_ms != 0 ? options.timeout_ms : RAFTCLIENT_TIMEOUT_MS;
    options.attempt_ms = options.attempt_ms != 0 ? options.attempt_ms : RAFTCLIENT_ATTEMPT_MS;
    options.connect_ms = options.connect_ms != 0 ? options.connect_ms : RAFTCLIENT_CONNECT_MS;
    options.answer_max = options.answer_max != 0 ? options.answer_max : RAFTCLIENT_ANSWER_MAX;
    *out = options;
    return true;
}

/* -- Life -- */

struct raftclient *raftclient_create(const char *urls, const struct raftclient_options *options, char *error,
                                     size_t error_size) {
    error_size = error != NULL ? error_size : 0;
    struct raftclient *client = memory_zalloc(sizeof *client);
    if (!read_options(options, &client->options, error, error_size) ||
        !nodes_read(&client->nodes, urls, error, error_size) ||
        !authorities_fit(urls, client->options.tls_ca, error, error_size)) {
        free(client);
        return NULL;
    }
    if (!exchange_open(&client->setting, &client->options)) {
        fail_text(error, error_size, "libcurl cannot be used");
        free(client);
        return NULL;
    }
    client->options.token = client->options.tls_ca = client->options.tls_cert = client->options.tls_key = NULL;
    client->timeout_ms = client->options.timeout_ms;
    clock_random(&client->random, sizeof client->random);
    /* Clients that were all given the same list do not all begin with the same node. */
    client->nodes.preferred = client->random % client->nodes.count;
    call_begin(client);
    return client;
}

void raftclient_destroy(struct raftclient *client) {
    if (client == NULL) {
        return;
    }
    propose_close(client);
    exchange_close(&client->setting);
    free(client->exchange.body);
    free(client->last_body);
    free(client->refusal);
    free(client);
}

void raftclient_set_timeout(struct raftclient *client, uint32_t timeout_ms) {
    client->timeout_ms = timeout_ms != 0 ? timeout_ms : client->options.timeout_ms;
}

void raftclient_stop(struct raftclient *client) {
    exchange_stop(&client->setting);
}

const char *raftclient_refusal(const struct raftclient *client) {
    return client->refusal;
}

bool raftclient_node(const struct raftclient *client, size_t n, const char **out_url, uint64_t *out_id) {
    if (n >= client->nodes.count) {
        return false;
    }
    *out_url = client->nodes.list[n].url;
    *out_id = client->nodes.list[n].id;
    return true;
}

const char *raftclient_outcome_name(enum raftclient_outcome outcome) {
    static const char *const names[] = {"done", "rejected", "unavailable", "unknown"};
    return names[outcome];
}

/* -- Any request -- */

static bool is_method(const char *method) {
    return strcmp(method, "GET") == 0 || strcmp(method, "POST") == 0 || strcmp(method, "PUT") == 0 ||
           strcmp(method, "DELETE") == 0;
}

/* Nothing in it that would end the request's first line. */
static bool is_path(const char *path) {
    size_t size = strlen(path);
    return path[0] == '/' && size <= PATH_MAX_BYTES && text_is_visible(path, size) && strchr(path, '#') == NULL;
}

/* The node with that URL, put into `place` when it is none of those that are known. NULL: that is no URL. */
static struct nodes_entry *find_node(struct raftclient *client, const char *url, struct nodes_entry *place) {
    *place = (struct nodes_entry){.id = 0};
    if (!nodes_url_read(url, strlen(url), place->url)) {
        return NULL;
    }
    struct nodes_entry *known = nodes_find_url(&client->nodes, place->url);
    return known != NULL ? known : place;
}

static const struct raftclient_answer *run_request(struct raftclient *client, const struct raftclient_request *request,
                                                   bool once) {
    struct raftclient_request asked = {.size = sizeof asked};
    memcpy(&asked, request, request->size < sizeof asked ? request->size : sizeof asked);
    struct nodes_entry place;
    struct nodes_entry *only = asked.node_url != NULL ? find_node(client, asked.node_url, &place) : NULL;
    call_begin(client); /* The URL may have been the last answer's. */
    if (asked.method == NULL || !is_method(asked.method) || asked.path == NULL || !is_path(asked.path) ||
        (asked.node_url != NULL && only == NULL) || (asked.body != NULL && strcmp(asked.method, "GET") == 0)) {
        return call_say(client, RAFTCLIENT_REJECTED, "bad_request",
                        "invalid request: check its method, path, node_url and body");
    }
    const struct call call = {.method = asked.method,
                              .path = asked.path,
                              .body = asked.body,
                              .body_size = asked.body_size,
                              .kind = strcmp(asked.method, "GET") == 0 ? VERDICT_READ
                                      : asked.repeatable               ? VERDICT_REPEATABLE
                                                                       : VERDICT_PLAIN,
                              .takes_timeout = asked.takes_timeout,
                              .attempt_ms = asked.attempt_ms,
                              .silence_ms = asked.sink != NULL ? RAFTCLIENT_SILENCE_MS : 0,
                              .only = only,
                              .once = once,
                              .header = once ? CALL_PROBE_HEADER : NULL,
                              .sink = asked.sink,
                              .sink_context = asked.sink_context,
                              .deadline_ms = call_deadline(client)};
    return call_run(client, &call);
}

const struct raftclient_answer *raftclient_call(struct raftclient *client, const struct raftclient_request *request) {
    return run_request(client, request, false);
}

const struct raftclient_answer *client_call_once(struct raftclient *client, const struct raftclient_request *request) {
    return run_request(client, request, true);
}
