#include "server/bootstrap/cluster_probe.h"

#include "server/node/membership/formation.h"
#include "server/peers/peers.h"

#include "server/base/now.h"
#include "server/base/text.h"
#include "server/base/told_to_end.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    CLUSTER_PROBE_RESPONSE_BYTES_MAX = 1024 * 1024, /* Far more than two member lists need. */
    CLUSTER_PROBE_TIMEOUT_MS = 1000,                /* Timeout of one probe. */
    CLUSTER_PROBE_WAIT_MS = 50                      /* Interval between checks for a termination signal. */
};

struct cluster_probe_peer {
    const struct members_member *member;
    bool in_flight; /* A probe is in flight. */
    bool responded;
    uint64_t next_ms;
    char why[64]; /* Why the last failed probe failed. */
};

struct cluster_probe {
    size_t count;
    struct cluster_probe_peer list[RAFT_MEMBERS_MAX];
    uint64_t now_ms;
    cluster_probe_on_members *on_members;
    void *context;
    uint64_t fetch_until_ms;
};

static void report_members(struct cluster_probe *probes, const struct cluster_probe_peer *peer,
                           const struct message_answer *response) {
    if (response->probe.state != MESSAGE_FORMED || probes->fetch_until_ms == 0) {
        return;
    }
    if (probes->on_members(probes->context, peer->member, response)) {
        probes->fetch_until_ms = 0;
    } else if (probes->now_ms + CLUSTER_PROBE_MS < probes->fetch_until_ms) {
        probes->fetch_until_ms = probes->now_ms + CLUSTER_PROBE_MS;
    }
}

static void on_response(void *context, uint64_t token, enum transport_end end, const struct message_answer *response,
                        const char *why) {
    struct cluster_probe *probes = context;
    struct cluster_probe_peer *peer = &probes->list[token];
    (void)end;
    peer->in_flight = false;
    if (response == NULL || response->problem.code != PROBLEM_NONE) {
        snprintf(peer->why, sizeof peer->why, "%.*s", (int)sizeof peer->why - 1,
                 response == NULL ? why : response->problem.detail);
        return;
    }
    peer->responded = true;
    report_members(probes, peer, response);
}

static void send_probe(const struct cluster_probe *probes, const struct cluster_probe_request *request,
                       struct transport transport, size_t i) {
    struct message_request probe = {.kind = MESSAGE_PROBE, .round = i + 1, .probe = {.machine = request->machine}};
    probe.address = (struct message_address){.from = request->self->node_id, .to = probes->list[i].member->id};
    memcpy(probe.address.from_incarnation, request->self->incarnation, sizeof probe.address.from_incarnation);
    probe.probe.list = *request->list;
    transport.send(transport.context, probes->list[i].member->url, &probe, CLUSTER_PROBE_TIMEOUT_MS, i);
}

/* Sends the probes that are due. Returns false once every node has responded. */
static bool send_due_probes(struct cluster_probe *probes, const struct cluster_probe_request *request,
                            struct transport transport) {
    bool missing = false;
    for (size_t i = 0; i < probes->count; i++) {
        struct cluster_probe_peer *peer = &probes->list[i];
        bool done = request->may_found && peer->responded;
        missing = missing || !done;
        if (!done && !peer->in_flight && probes->now_ms >= peer->next_ms) {
            peer->in_flight = true;
            peer->next_ms = probes->now_ms + FORMATION_PROBE_MS;
            send_probe(probes, request, transport, i);
        }
    }
    return missing;
}

/* Returns true if `member` founds a cluster before this node does. The IDs of named members depend on a token that may
 * differ between them, so their URLs decide. */
static bool goes_first(const struct cluster_probe_request *request, const struct members_member *member) {
    const struct members_member *self = members_find(request->list, request->self->node_id);
    return self != NULL && self->profile.name[0] != '\0' ? strcmp(member->url, self->url) < 0
                                                         : member->id < request->self->node_id;
}

uint64_t cluster_probe_longest_ms(const struct cluster_probe_request *request) {
    uint64_t longest = CLUSTER_PROBE_MS;
    for (size_t i = 0; i < request->list->count; i++) {
        longest += goes_first(request, &request->list->list[i]) ? CLUSTER_PROBE_MS : 0;
    }
    return request->may_found ? longest : CLUSTER_PROBE_FETCH_MS;
}

static void format_silent_nodes(const struct cluster_probe *probes, char out_text[CLUSTER_PROBE_TEXT_SIZE]) {
    out_text[0] = '\0';
    for (size_t i = 0; i < probes->count; i++) {
        const struct cluster_probe_peer *peer = &probes->list[i];
        if (!peer->responded) {
            text_append(out_text, CLUSTER_PROBE_TEXT_SIZE, "%snode %" PRIu64 " (%s: %s)", out_text[0] == '\0' ? "" : ", ",
                        peer->member->id, peer->member->url, peer->why[0] == '\0' ? "no answer" : peer->why);
        }
    }
}

static bool is_resolving(const struct cluster_probe *probes, const struct peers *peers) {
    for (size_t i = 0; i < probes->count; i++) {
        if (peers_is_resolving(peers, probes->list[i].member->url)) {
            return true;
        }
    }
    return false;
}

/* Returns true after the deadline. A node that goes first, but has responded, does not extend it. */
static bool is_over(const struct cluster_probe *probes, const struct cluster_probe_request *request) {
    uint64_t saved_ms = 0;
    for (size_t i = 0; request->may_found && i < probes->count; i++) {
        saved_ms += probes->list[i].responded && goes_first(request, probes->list[i].member) ? CLUSTER_PROBE_MS : 0;
    }
    return probes->now_ms + saved_ms >= probes->fetch_until_ms;
}

bool cluster_probe_fetch(const struct cluster_probe_request *request, cluster_probe_on_members *on_members, void *context,
                         char out_text[CLUSTER_PROBE_TEXT_SIZE]) {
    struct cluster_probe probes = {.now_ms = now_us(CLOCK_MONOTONIC) / 1000, .on_members = on_members, .context = context};
    probes.fetch_until_ms = probes.now_ms + cluster_probe_longest_ms(request);
    for (size_t i = 0; i < request->list->count; i++) {
        if (request->list->list[i].id != request->self->node_id) {
            probes.list[probes.count++].member = &request->list->list[i];
        }
    }
    const struct peers_options options = {
        .connect_timeout_ms = CLUSTER_PROBE_TIMEOUT_MS,
        .answer_bytes_max = CLUSTER_PROBE_RESPONSE_BYTES_MAX,
        .tls = request->tls,
        .tls_optional = request->tls != NULL, /* Every URL of the list may be probed, http or https. */
    };
    struct peers *peers = peers_create(&options);
    peers_set_token(peers, request->token);
    peers_attach(peers, on_response, &probes);
    const uint64_t lookups_until_ms = probes.now_ms + CLUSTER_PROBE_FETCH_MS;
    bool interrupted = false;
    while (!interrupted && !is_over(&probes, request) && send_due_probes(&probes, request, peers_transport(peers))) {
        peers_run(peers);
        peers_wait(peers, NULL, 0, CLUSTER_PROBE_WAIT_MS);
        peers_run(peers);
        probes.now_ms = now_us(CLOCK_MONOTONIC) / 1000;
        /* A node is not silent before a probe could be sent to it. */
        if (request->may_found && probes.fetch_until_ms != 0 && probes.now_ms < lookups_until_ms &&
            is_resolving(&probes, peers)) {
            probes.fetch_until_ms = probes.now_ms + cluster_probe_longest_ms(request);
        }
        interrupted = told_to_end();
    }
    peers_destroy(peers);
    format_silent_nodes(&probes, out_text);
    return !interrupted;
}
