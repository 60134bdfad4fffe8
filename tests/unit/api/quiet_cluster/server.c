#include "tests/unit/api/quiet_cluster/server.h"

#include "api/api.h"
#include "api/http/http.h"
#include "api/http/internal.h"
#include "tests/unit/api/socket_pair.h"

#include <unistd.h>

enum { DESCRIPTORS_MAX = 8, MESSAGE_BYTES_MAX = 16 * 1024 };

struct server {
    struct cluster *cluster;
    const struct member *member;
    struct api *api;
    int client;
    char response[MESSAGE_BYTES_MAX];
    size_t response_size;
};

static uint64_t measure_bytes(void *context) {
    (void)context;
    return 0;
}

static uint64_t measure_disk_latency(void *context, double *out_p50_ms, double *out_p99_ms) {
    (void)context;
    *out_p50_ms = 0;
    *out_p99_ms = 0;
    return 0;
}

static void measure_disk_writes(void *context, struct histogram *out_durations) {
    (void)context;
    *out_durations = (struct histogram){0};
}

static void on_turned(void *context, const struct member *member) {
    const struct server *server = context;
    if (member == server->member) {
        api_run(server->api, member_now_ms(member), 0);
    }
}

static struct api *create_api(const struct member *member) {
    struct api_options options = {
        .listen_host = "127.0.0.1",
        .advertise_url = member->url,
        .client_url = member->url,
        .limits.query_bytes_max = MESSAGE_BYTES_MAX,
        .limits.command_bytes_max = MESSAGE_BYTES_MAX,
        .limits.ndjson_bytes_max = MESSAGE_BYTES_MAX,
        .limits.connections_max = 10,
        .limits.idle_timeout_ms = NODE_TIMEOUT_MAX_MS,
        .started_ms = member_now_ms(member),
    };
    api_select_machine(&options, member->options.machine);
    const struct api_host host = {.storage_bytes = measure_bytes,
                                  .snapshots_bytes = measure_bytes,
                                  .disk_latency = measure_disk_latency,
                                  .disk_writes = measure_disk_writes};
    struct storage_message message = {""};
    struct api *api = api_create(&options, &host, member->node, NULL, &message);
    ck_assert_msg(api != NULL, "%s", message.text);
    return api;
}

struct server *server_start(struct cluster *cluster, size_t at) {
    struct server *server = memory_zalloc(sizeof *server);
    server->cluster = cluster;
    server->member = &cluster->members[at];
    server->api = create_api(server->member);
    cluster->turned = on_turned;
    cluster->turned_context = server;

    struct accepted_connection accepted;
    server->client = socket_pair_open(&accepted);
    http_take(server->api->http, &accepted, false);
    return server;
}

void server_stop(struct server *server) {
    server->cluster->turned = NULL;
    close(server->client);
    api_destroy(server->api);
    node_observe_state(server->member->node, NULL, NULL);
    free(server);
}

/* Returns the ready descriptors, as bits for api_run. */
static unsigned poll_descriptors(const struct api *api) {
    int descriptors[DESCRIPTORS_MAX];
    const unsigned count = api_descriptors(api, descriptors, DESCRIPTORS_MAX);
    unsigned ready = 0;
    for (unsigned i = 0; i < count; i++) {
        if (poll(&(struct pollfd){.fd = descriptors[i], .events = POLLIN}, 1, 0) > 0) {
            ready |= 1U << i;
        }
    }
    return ready;
}

void server_settle(struct server *server) {
    const uint64_t now_ms = member_now_ms(server->member);
    for (unsigned turns = 0; turns < TURNS_MAX; turns++) {
        cluster_settle(server->cluster);
        const unsigned ready = poll_descriptors(server->api);
        if (ready == 0 && api_timeout_ms(server->api, now_ms) > 0) {
            return;
        }
        api_run(server->api, now_ms, ready | API_NEW_TURN);
    }
    ck_abort_msg("the API does not become idle");
}

void server_run(struct server *server, uint64_t ms) {
    for (uint64_t i = 0; i < ms; i++) {
        cluster_run(server->cluster, 1);
        server_settle(server);
    }
}

void server_send_request(struct server *server, const char *target, const char *headers, const char *body) {
    const char *method = body != NULL ? "POST" : "GET";
    const char *content = body != NULL ? body : "";
    const int sent = dprintf(server->client, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n%s\r\n%s", method,
                             target, strlen(content), headers, content);
    ck_assert_int_gt(sent, 0);
    server_settle(server);
}

const char *server_read_response(struct server *server) {
    const size_t space = sizeof server->response - 1 - server->response_size;
    const ssize_t size = read(server->client, server->response + server->response_size, space);
    if (size > 0) {
        server->response_size += (size_t)size;
    }
    return server->response;
}
