#include "api/api.h"
#include "api/http/user_access.h"
#include "api/route_table.h"

#include "api/grpc/grpc.h"
#include "api/http/connections.h"
#include "api/http/header_limit.h"
#include "api/http/http.h"
#include "api/http/internal.h"
#include "api/http/listen.h"
#include "api/http/extension_api.h"
#include "api/routes/drift_metrics.h"
#include "api/routes/peer.h"
#include "api/routes/cluster/members_status.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"
#include "server/common/heap.h"
#include "server/members/urls.h"
#include "server/machine/traits.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Descriptors, by their bits. The first are those of HTTP/1. */
enum { READY_HTTP = 3, READY_DOOR = 4, READY_GRPC = 8 };
/* A queued handshake takes a few KiB in the kernel, which the account does not track. */
enum { ACCOUNT_BYTES_PER_HELLO = 128 * 1024 };

static bool has_room(void *context) {
    const struct api *api = context;
    return http_connection_count(api->http) + api->grpc_connections + acceptor_pending_count(api->acceptor) <
           http_connections_most(api->http);
}

/* Returns true if the connections exceed their allowance, or probably will after its next update. A burst can use up the
 * memory between two updates. */
static bool exceeds_allowance(const struct account *account) {
    return account->excess > 0 || (account->size < API_AMPLE_BYTES && account->buffers > account->size / 2 &&
                                   heap_free_bytes() < (int64_t)account->size - (int64_t)account->used);
}

/* Idle connections are evicted only after new ones have taken their memory, and a buffer becomes resident some turns after
 * its connection was accepted. So a small node gives each run at most half of its free memory. */
static size_t count_affordable(void *context, size_t wanted) {
    enum { RESERVE_BYTES = 3 << 20 };
    const struct api *api = context;
    const int64_t free_bytes = exceeds_allowance(&api->account) ? heap_free_bytes() : INT64_MAX;
    const int64_t connection_bytes = (int64_t)header_limit_connection_bytes(api);
    const int64_t count =
        ((free_bytes - RESERVE_BYTES) / 2 / connection_bytes) - (int64_t)acceptor_pending_count(api->acceptor);
    return count <= 0 ? 0 : count < (int64_t)wanted ? (size_t)count : wanted;
}

/* Returns true if a TLS client that offers both protocols gets HTTP/2. etcd always selects it. MinIO relies on that, and
 * lists http/1.1 first. So do httpx and undici, which work better with HTTP/1. The handshake does not tell them apart, so
 * all get HTTP/1 until the node has sent a 505, after which gRPC reconnects. Browsers, curl and probes list h2 first. */
static bool selects_http2(const struct api *api, const struct listener *listener, enum protocol offer) {
    if (api->options.prefer_http2) {
        return true;
    }
    return api->options.has_etcd_options && listener->kind == LISTENER_CLIENT && offer == PROTOCOL_TLS_HTTP1_FIRST &&
           api->limit_hits[LIMIT_HTTP_VERSION].count > 0;
}

static void take(void *context, const struct accepted_connection *guest, enum protocol greeting) {
    struct api *api = context;
    const struct listener *listener = &api->listeners[guest->listener];
    if (greeting == PROTOCOL_TLS_HTTP2_FIRST || greeting == PROTOCOL_TLS_HTTP1_FIRST) {
        greeting = selects_http2(api, listener, greeting) ? PROTOCOL_TLS_HTTP2 : PROTOCOL_TLS;
    }
    bool says_tls = greeting == PROTOCOL_TLS || greeting == PROTOCOL_TLS_HTTP2;
    struct tls *tls = listener->tls ? api_tls(api, listener->kind) : NULL;
    bool secured = tls != NULL && (says_tls || !tls_is_optional(tls));
    if (tls != NULL && !secured) {
        tls_count_plain(tls, &guest->address, guest->address_size);
    }
    if (greeting == (secured ? PROTOCOL_TLS_HTTP2 : PROTOCOL_HTTP2)) {
        grpc_add_connection(api->grpc, guest, secured);
    } else {
        http_take(api->http, guest, secured);
    }
}

static uint64_t get_signature_us(void *context, const struct listener *listener) {
    return tls_signature_us(api_tls(context, listener->kind));
}

static void on_limit(void *context, enum limit limit) {
    api_record_limit(context, limit);
}

/* Replaces the message if the listener can be opened now that this node's other ones are closed. */
static void explain_overlap(struct listener listener, struct storage_message *message) {
    struct storage_message ignored;
    const int descriptor = listen_open_listener(&listener, &ignored);
    if (descriptor >= 0) {
        close(descriptor);
        snprintf(
            message->text, sizeof message->text,
            "cannot listen on %.200s port %u: another URL of this member includes that address; give each its own port",
            listener.host, listener.port);
    }
}

/* Opens all sockets, or none. */
static bool open_listeners(struct api *api, struct acceptor_options *acceptor, struct storage_message *out_message) {
    const struct api_options *options = &api->options;
    if (options->listener_count == 0) {
        api->listener_count = acceptor->listening_count = 1;
        api->listeners[0] = (struct listener){.kind = LISTENER_ALL, .tls = options->tls != NULL};
        snprintf(api->listeners[0].host, sizeof api->listeners[0].host, "%s", options->listen_host);
        acceptor->listening[0] =
            options->listen_socket != 0
                ? listen_duplicate(options->listen_socket, &api->listeners[0].port, out_message)
                : listen_open(options->listen_host, options->listen_port, &api->listeners[0].port, out_message);
        api->listeners[0].is_local = acceptor->listening[0] >= 0 && listen_is_local(acceptor->listening[0]);
        return acceptor->listening[0] >= 0;
    }
    api->listener_count = acceptor->listening_count = options->listener_count;
    for (size_t i = 0; i < options->listener_count; i++) {
        api->listeners[i] = options->listeners[i];
        acceptor->listening[i] = listen_open_listener(&api->listeners[i], out_message);
        if (acceptor->listening[i] < 0) {
            for (size_t j = 0; j < i; j++) {
                close(acceptor->listening[j]);
            }
            explain_overlap(api->listeners[i], out_message);
            return false;
        }
    }
    return true;
}

/* False: one of them did not start. */
static bool start(struct api *api, struct storage_message *out_message) {
    const struct extension_api *other_api = api->options.extension_api;
    struct acceptor_options options = {.context = api,
                                       .has_capacity = has_room,
                                       .count_affordable = count_affordable,
                                       .on_connection = take,
                                       .on_limit = on_limit};
    if (!open_listeners(api, &options, out_message)) {
        return false;
    }
    api->http = http_create(api);
    api->grpc = grpc_create(api, other_api != NULL ? other_api->find_method : NULL);
    options.pending_max = api->options.limits.connections_max; /* http_create may have lowered it. */
    options.hellos_max = options.pending_max + (api->account.size / ACCOUNT_BYTES_PER_HELLO);
    options.signature_us = get_signature_us;
    options.listeners = api->listeners;
    api->acceptor = acceptor_open(&options);
    if (api->http != NULL && api->acceptor != NULL && api->grpc != NULL) {
        return true;
    }
    grpc_destroy(api->grpc);
    if (api->acceptor != NULL) {
        acceptor_close(api->acceptor, api->now_ms);
    }
    acceptor_destroy(api->acceptor);
    http_destroy(api->http);
    return fail(out_message, "cannot serve HTTP on %s port %u: the server did not start", api->listeners[0].host,
                api->listeners[0].port);
}

static void recheck_requests(struct api *api) {
    api->next_recheck_ms = api->now_ms + API_RECHECK_MS;
    http_recheck_access(api->http);
    grpc_recheck_access(api->grpc);
    if (api->extension_state != NULL && api->options.extension_api->recheck_access != NULL) {
        api->options.extension_api->recheck_access(api->extension_state);
    }
}

/* The commit index is stored, so that a restart does not undo the change. */
static void follow_users(struct api *api) {
    const struct auth_status auth = user_access_status(api);
    const uint64_t version = auth.enabled ? (2 * auth.revision) + (auth.token_key != NULL ? 1 : 0) : 0;
    api->has_replayed = api->has_replayed || !node_is_behind(api->node);
    if (version != api->users_version) {
        api->users_version = version;
        node_store_commit_index(api->node);
        recheck_requests(api);
    }
}

static void follow_tokens(struct api *api) {
    struct credentials *credentials = &api->credentials;
    const uint64_t file_generation = tokens_generation(credentials->file);
    const uint64_t table_generation = node_get_token_generation(api->node);
    credentials->utc_ms = now_us(CLOCK_REALTIME) / 1000;
    if (file_generation != api->tokens_generation) {
        api->tokens_reloaded_ms = api->now_ms;
    }
    if (file_generation != api->tokens_generation || table_generation != api->table_generation ||
        credentials_has_expired(credentials, credentials->next_expiry_ms)) {
        api->tokens_generation = file_generation;
        api->table_generation = table_generation;
        recheck_requests(api);
        credentials_sweep(credentials);
    }
}

/* Runs before any client sees a new state. */
static void on_state(void *context) {
    struct api *api = context;
    if (api->options.tokens != NULL) {
        follow_tokens(api);
    }
    if (api->options.users != NULL) {
        follow_users(api);
    }
}

/* Runs before any input is read, so no message on an open stream is handled with the roles of an older token file. */
static void recheck_access(struct api *api) {
    on_state(api); /* A snapshot can replace the state between turns. */
    const struct tokens *tokens = api->options.tokens;
    const bool has_certificates =
        tokens != NULL ? tokens_has_certificates(tokens) : api->users_version != 0 && api->options.certificates_name_users;
    if (has_certificates && api->now_ms >= api->next_recheck_ms) {
        recheck_requests(api);
    }
}

static void warn_of_loopback(const struct api *api) {
    const struct api_options *options = &api->options;
    char local_url[PORTS_URL_SIZE];
    if (!ports_find_local_url(api->listeners, api->listener_count, local_url)) {
        return;
    }
    if (!url_is_loopback(local_url)) {
        diagnostics_write(options->diagnostics, DIAGNOSTICS_WARNING, "raftd",
                          "no other machine can reach this node: it listens on %s, and that name resolves to a loopback "
                          "address here (such as 127.0.1.1 in /etc/hosts). Use 0.0.0.0 in %s",
                          local_url,
                          options->has_etcd_options ? "--listen-peer-urls" : "--listen, and the name in --advertise");
    } else if (options->has_remote_members) {
        diagnostics_write(options->diagnostics, DIAGNOSTICS_WARNING, "raftd",
                          "no other machine can reach this node: it listens only on %s, but its member list names other "
                          "hosts. Use 0.0.0.0 in %s, unless a local proxy forwards their requests",
                          local_url, options->has_etcd_options ? "--listen-peer-urls" : "--listen");
    }
}

struct api *api_create(const struct api_options *options, const struct api_host *host, struct node *node,
                       struct peers *peers, struct storage_message *out_message) {
    struct api *api = memory_zalloc(sizeof *api);
    api->options = *options;
    api->host = *host;
    api->node = node;
    api->peers = peers;
    api->credentials = (struct credentials){.file = options->tokens, .node = node};
    api->catch_up.node = node;
    api->guard = (struct guard){
        .node = node,
        .advertise_url = options->advertise_url,
        .client_url = options->client_url,
        .tls = options->tls != NULL,
        .has_separate_ports = options->listener_count > 0,
        .allow_hosts = options->allow_hosts,
        .allow_origins = options->allow_origins,
    };
    api->account.size = options->limits.account_bytes != 0 ? options->limits.account_bytes : API_ACCOUNT_BYTES;
    api->account.allowance = api->account.size < API_AMPLE_BYTES ? api->account.size / 2 : SIZE_MAX;
    api->anonymous.size = api->account.size / API_ANONYMOUS_PART;
    api->throttle = (struct throttle){
        .node = node, .account = &api->account, .capacity = node_queued_bytes_max(node) / THROTTLE_QUEUE_PART};
    api->now_ms = options->started_ms;
    api->started_wall_ms = now_us(CLOCK_REALTIME) / 1000;
    api->find_route = machine_traits_of(options->machine)->is_service ? route_find_for_service : route_find;
    if (!start(api, out_message)) {
        free(api);
        return NULL;
    }
    for (size_t i = 0; i < options->listener_count; i++) {
        ports_log(&api->listeners[i], api_is_open(api, &api->listeners[i]), options->diagnostics);
    }
    warn_of_loopback(api);
    if (options->peer_tls != NULL) {
        api->peer_hosts = peer_hosts_create(peers, options->advertise_url, options->initial_cluster);
    }
    api->extension_state = options->extension_api != NULL ? options->extension_api->create(api) : NULL;
    node_observe_state(node, options->tokens != NULL || options->users != NULL ? on_state : NULL, api);
    return api;
}

void api_destroy(struct api *api) {
    if (api != NULL) {
        api_stop_accepting(api);
        acceptor_destroy(api->acceptor);
        grpc_destroy(api->grpc);
        http_destroy(api->http);
        catch_up_clear(&api->catch_up);
        credentials_clear(&api->credentials);
        members_status_end_all(api);
        drift_metrics_destroy(api->drift_metrics);
        free(api->largest_folders);
        peer_hosts_destroy(api->peer_hosts);
        if (api->extension_state != NULL) {
            api->options.extension_api->destroy(api->extension_state);
        }
        free(api);
    }
}

uint16_t api_port(const struct api *api) {
    return api->listeners[0].port;
}

const struct listener *api_find_listener(const struct api *api, enum listener_kind kind) {
    const struct listener *found = NULL;
    for (size_t i = 0; i < api->listener_count; i++) {
        const struct listener *listener = &api->listeners[i];
        if (listener->kind == kind && (found == NULL || (found->tls && !listener->tls))) {
            found = listener;
        }
    }
    return found;
}

unsigned api_descriptors(const struct api *api, int *out_descriptors, unsigned capacity) {
    unsigned count = http_descriptors(api->http, out_descriptors, capacity);
    assert(capacity >= count + 2);
    out_descriptors[count++] = acceptor_descriptor(api->acceptor);
    out_descriptors[count++] = grpc_descriptor(api->grpc);
    return count;
}

uint64_t api_timeout_ms(const struct api *api, uint64_t now_ms) {
    uint64_t servers = MIN(http_timeout_ms(api->http, now_ms), grpc_timeout_ms(api->grpc, now_ms));
    uint64_t queues = MIN(acceptor_timeout_ms(api->acceptor, now_ms), throttle_timeout_ms(&api->throttle, now_ms));
    uint64_t access = MIN(catch_up_timeout_ms(&api->catch_up, now_ms), credentials_timeout_ms(&api->credentials));
    return api->has_work ? 0 : MIN(MIN(servers, queues), access);
}

/* Returns true if the state has all that the cluster had committed at the previous sample. It has not while the node
 * replays its log, catches up or knows no leader. A member that has missed samples was suspended, and cannot know yet. */
static bool check_state_is_current(struct api *api, const struct node_status *status) {
    const bool was_suspended = status->members.count > 1 && samples_are_due(&api->samples, api->now_ms - SAMPLES_MS);
    const raft_index previous = api->sampled_commit_index;
    api->sampled_commit_index = was_suspended ? 0 : status->cluster_commit_index;
    return api->sampled_commit_index != 0 &&
           status->applied_index >= (previous != 0 ? previous : api->sampled_commit_index);
}

static void sample_troubles(struct api *api, const struct node_status *status) {
    char why[PROBLEM_DETAIL_SIZE];
    struct backups_status backups = {.failed = 0};
    if (api->options.backups != NULL) {
        backups_status(api->options.backups, &backups);
    }
    struct troubles_sample sample = {
        .now_ms = api->now_ms,
        .status = status,
        .why_not_ready = node_ready(api->node, why, sizeof why) ? "" : why,
        .log_bytes = api_measure_log_bytes(api),
        .backups_failed = backups.failed,
        .backup_error = backups.error.text,
        .audit_failures = audit_failures(api->options.audit),
        .is_token_file_invalid = tokens_is_file_invalid(api->options.tokens),
    };
    api->host.disk_writes(api->host.context, &sample.disk_writes);
    troubles_add_sample(&api->troubles, &sample);
}

static void take_sample(struct api *api) {
    if (!samples_are_due(&api->samples, api->now_ms)) {
        return;
    }
    struct node_status *status = api_read_status(api);
    const bool is_current = check_state_is_current(api, status);
    struct sample sample = {
        .at_ms = api->now_ms,
        .commit_index = status->raft.commit_index,
        .waiting = status->commands_waiting,
        .storage_bytes = api->host.storage_bytes(api->host.context),
        .snapshot_bytes = status->snapshot.length,
        .served = api->clients.served,
        .failed = api->clients.failed,
        .reads = http_metrics_sum_reads(&api->http_metrics),
        .state_bytes = is_current && status->quota.known ? status->quota.bytes : SAMPLES_UNKNOWN,
        .keys = is_current && status->quota.has_keys ? status->quota.keys : SAMPLES_UNKNOWN,
    };
    const uint64_t history_bytes = status->quota.history_bytes + status->key_history.bytes;
    api->state_bytes = status->quota.known ? status->quota.bytes + history_bytes : status->snapshot.length;
    sample_troubles(api, status);
    free(status);
    latency_window_take(&api->http_metrics.recent_writes, sample.latency_ms);
    latency_window_take(&api->http_metrics.recent_reads, sample.read_ms);
    api->host.disk_latency(api->host.context, &sample.disk_ms[0], &sample.disk_ms[1]);
    samples_add(&api->samples, &sample);
}

void api_run(struct api *api, uint64_t now_ms, unsigned ready) {
    api->now_ms = now_ms;
    api->has_work = false;
    recheck_access(api);
    take_sample(api);
    connections_update_allowance(http_connections(api->http));
    if (api->extension_state != NULL) {
        api->options.extension_api->turn(api->extension_state);
    }
    throttle_run(&api->throttle, now_ms);
    if ((ready & READY_DOOR) != 0 || ((ready & API_NEW_TURN) != 0 && acceptor_timeout_ms(api->acceptor, now_ms) == 0)) {
        acceptor_run(api->acceptor, now_ms);
    }
    if ((ready & READY_HTTP) != 0 || http_timeout_ms(api->http, now_ms) == 0) {
        http_run(api->http, ready);
    }
    grpc_run(api->grpc, (ready & READY_GRPC) != 0);
    catch_up_run(&api->catch_up, now_ms);
    connections_free_memory(http_connections(api->http));
    account_settle(&api->anonymous);
    account_settle(&api->account);
}

void api_tick(struct api *api, uint64_t now_ms) {
    api->now_ms = now_ms;
}

void api_reply(void *context, uint64_t ticket, const struct message_answer *answer) {
    peer_reply(context, ticket, answer);
}

bool api_has_writers(const struct api *api, uint64_t now_ms) {
    return connections_has_writers(http_connections(api->http), now_ms);
}

void api_close_idle_clients(const struct api *api) {
    connections_close_idle_clients(http_connections(api->http));
}

void api_drain(struct api *api) {
    api->draining = true;
    api->throttle.draining = true;
    grpc_drain(api->grpc);
}

bool api_is_drained(const struct api *api) {
    return grpc_is_drained(api->grpc);
}

static bool has_unused_connection(const struct connections *connections) {
    for (size_t i = 0; i < connections->slot_count; i++) {
        const struct connection *connection = connections->slots[i];
        if (connection != NULL && !connection->used && !connection->closing && !connection->hung_up) {
            return true;
        }
    }
    return false;
}

bool api_has_handshakes(const struct api *api) {
    /* In the order in which a connection passes these stages, so that none slips through. */
    for (size_t i = 0; i < api->listener_count; i++) {
        if (listen_has_half_open(api->listeners[i].port)) {
            return true;
        }
    }
    return acceptor_has_backlog(api->acceptor) || acceptor_pending_count(api->acceptor) > 0 ||
           has_unused_connection(http_connections(api->http)) || grpc_has_handshakes(api->grpc);
}

void api_refuse_callers(const struct api *api) {
    acceptor_reject_new(api->acceptor);
}

void api_stop_accepting(struct api *api) {
    if (api->stopping) {
        return;
    }
    api->stopping = true;
    acceptor_close(api->acceptor, api->now_ms);
    http_close_idle(api->http);
    grpc_stop(api->grpc);
}

bool api_idle(const struct api *api) {
    return http_is_idle(api->http) && grpc_is_idle(api->grpc);
}
