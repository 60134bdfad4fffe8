/* etcd's options. The input is lines: arguments, an empty line, variables, an empty line, and then the bytes of a
 * configuration file, if there are any. Accepted options must be complete and within raftd's bounds. */
#include "server/base/memory.h"
#include "server/bootstrap/named_member.h"
#include "server/machine/registry.h"
#include "server/options/etcd/etcd_options.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { LINES_MAX = 64 };

static void require(bool condition, const char *violation) {
    if (!condition) {
        fprintf(stderr, "etcd_options_fuzz: %s\n", violation);
        abort();
    }
}

/* Splits off the lines up to an empty one, and returns their number. Skips lines that would open a file of this machine. */
static size_t split_lines(char **at, char *end, const char *out_lines[LINES_MAX + 2]) {
    size_t count = 0;
    while (*at < end) {
        char *line = *at;
        char *line_end = memchr(line, '\n', (size_t)(end - line));
        *at = line_end != NULL ? line_end + 1 : end;
        if (line_end == line) {
            break;
        }
        if (line_end != NULL) {
            *line_end = '\0';
        }
        if (count < LINES_MAX && strstr(line, "config-file") == NULL && strstr(line, "CONFIG_FILE") == NULL) {
            out_lines[count++] = line;
        }
    }
    out_lines[count] = NULL;
    return count;
}

static void check_accepted(const struct options *options) {
    bool has_kind[LISTENER_METRICS + 1] = {false};
    require(options->ports.count <= LISTENERS_MAX, "too many listeners");
    for (size_t i = 0; i < options->ports.count; i++) {
        const struct listener *listener = &options->ports.listeners[i];
        const struct options_tls *tls =
            listener->kind == LISTENER_PEER ? &options->ports.peer_tls : &options->ports.client_tls;
        require(listener->host[0] != '\0', "a listener without a host");
        require(!listener->tls || (tls->cert != NULL && tls->key != NULL), "https without a certificate");
        has_kind[listener->kind] = true;
    }
    require(has_kind[LISTENER_CLIENT] && has_kind[LISTENER_PEER] && !has_kind[LISTENER_ALL], "wrong kinds of listeners");
    require(options->machine == machine_etcd(), "another state machine");
    require(options->member.name[0] != '\0' && options->data_dir[0] != '\0', "no name, or no data directory");
    require(members_url_valid(options->advertise_url, strlen(options->advertise_url)), "an invalid peer URL");
    require(members_url_valid(options->client_url, strlen(options->client_url)), "an invalid client URL");
    require(options->heartbeat_ms >= 10 && options->election_timeout_ms >= 2 * options->heartbeat_ms, "unusable timeouts");
    require(options->limits.rpc_write_bytes_max <= options->limits.command_bytes_max, "a write that fits into no command");
}

/* The initial cluster becomes the first configuration, which every member must be able to read. */
static void check_initial_cluster(struct options *options) {
    struct storage_message message;
    options->data_dir[0] = '\0'; /* Opens no directory of this machine. */
    if (!named_member_prepare(options, &message)) {
        return;
    }
    require(members_find(&options->cluster, options->id) != NULL, "a list without the member itself");
    struct json_writer writer = {0};
    struct members read;
    members_write(&options->cluster, &writer);
    require(members_read((struct json_span){writer.data, writer.size}, &read), "a list that cannot be read");
    json_writer_discard(&writer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = memory_text((const char *)data, size);
    char *at = text;
    const char *arguments[LINES_MAX + 2];
    const char *environment[LINES_MAX + 2];
    split_lines(&at, text + size, arguments);
    const size_t variables = split_lines(&at, text + size, environment);
    const ssize_t file_size = text + size - at;
    const int file = memfd_create("etcd.yml", MFD_CLOEXEC);
    require(file >= 0 && write(file, at, (size_t)file_size) == file_size, "cannot write the file");
    char variable[64];
    snprintf(variable, sizeof variable, "ETCD_CONFIG_FILE=/proc/self/fd/%d", file);
    environment[variables] = file_size > 0 ? variable : NULL;
    environment[variables + 1] = NULL;

    struct etcd_options etcd;
    const enum etcd_result result = etcd_options_read(arguments, environment, &etcd);
    if (result == ETCD_RUN) {
        check_accepted(&etcd.options);
        check_initial_cluster(&etcd.options);
    }
    require((etcd.settings.error.text[0] != '\0') == (result == ETCD_WRONG_FLAG || result == ETCD_WRONG_SETTING),
            "a rejection without a message, or a message without a rejection");
    etcd_options_clear(&etcd);
    close(file);
    free(text);
    return 0;
}
