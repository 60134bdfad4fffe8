#include "server/bootstrap/cluster_probe.h"

#include "server/node/membership/formation.h"
#include "server/peers/peers.h"

#include "server/base/now.h"
#include "server/base/told_to_end.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    CLUSTER_PROBE_ANSWER_BYTES_MAX = 1024 * 1024, /* Two lists of members are far less. */
    CLUSTER_PROBE_TIMEOUT_MS = 1000,              /* Of one question. */
    CLUSTER_PROBE_WAIT_MS = 50                    /* Between two looks at whether the process is to end. */
};

struct cluster_probe_peer {
    const struct members_member *member;
    bool asked; /* A probe is out. */
    bool answered;
    bool failed; /* To answer, once at least. */
    uint64_t next_ms;
    char why[64]; /* Why there is no answer. */
};

struct cluster_probe {
    size_t count;
    struct cluster_probe_peer list[RAFT_MEMBERS_MAX];
    uint64_t now_ms;
    const struct members_member *belongs; /* Whoever is in a cluster; NULL: nobody yet. */
    bool restored;                        /* One of its members takes the others in. */
    bool several;                         /* Clusters. */
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1];
};

static void answered(void *context, uint64_t token, enum transport_end end, const struct message_answer *answer,
                     const char *why) {
    struct cluster_probe *probes = context;
    struct cluster_probe_peer *peer = &probes->list[token];
    (void)end;
    peer->asked = false;
    if (answer == NULL || answer->problem.code != PROBLEM_NONE) {
        snprintf(peer->why, sizeof peer->why, "%.*s", (int)sizeof peer->why - 1,
                 answer == NULL ? why : answer->problem.detail);
        peer->failed = true;
        return;
    }
    peer->answered = true;
    if (answer->probe.state != MESSAGE_BLANK) {
        probes->several =
            probes->several || (probes->belongs != NULL && strcmp(probes->cluster_id, answer->probe.cluster_id) != 0);
        probes->restored = probes->restored || answer->probe.restored;
        probes->belongs = peer->member;
        memcpy(probes->cluster_id, answer->probe.cluster_id, sizeof probes->cluster_id);
    }
}

static void ask(const struct cluster_probe *probes, const struct cluster_probe_request *request, struct transport transport,
                size_t i) {
    struct message_request probe;
    probe.kind = MESSAGE_PROBE;
    probe.round = i + 1;
    probe.address = (struct message_address){.from = request->self->node_id, .to = probes->list[i].member->id};
    memcpy(probe.address.from_incarnation, request->self->incarnation, sizeof probe.address.from_incarnation);
    probe.probe.list = *request->list;
    probe.probe.machine = request->machine;
    probe.traced_count = 0;
    probe.probe.level = 0;
    transport.send(transport.context, probes->list[i].member->url, &probe, CLUSTER_PROBE_TIMEOUT_MS, i);
}

/* Asks whom it is time to ask. False: all have answered, or had their one chance. */
static bool ask_around(struct cluster_probe *probes, const struct cluster_probe_request *request,
                       struct transport transport) {
    bool missing = false;
    for (size_t i = 0; i < probes->count; i++) {
        struct cluster_probe_peer *peer = &probes->list[i];
        bool done = peer->answered || (peer->failed && request->founding_ms == 0);
        missing = missing || !done;
        if (!done && !peer->asked && probes->now_ms >= peer->next_ms) {
            peer->asked = true;
            peer->next_ms = probes->now_ms + FORMATION_PROBE_MS;
            ask(probes, request, transport, i);
        }
    }
    return missing;
}

/* Who founded it takes the others in and says so; the other members do not. */
static bool is_decided(const struct cluster_probe *probes) {
    bool asking = false;
    for (size_t i = 0; i < probes->count; i++) {
        asking = asking || probes->list[i].asked;
    }
    return probes->belongs != NULL && (probes->restored || !asking);
}

uint64_t cluster_probe_longest_ms(const struct cluster_probe_request *request) {
    uint64_t longest = CLUSTER_PROBE_MS;
    for (size_t i = 0; i < request->list->count; i++) {
        longest += request->list->list[i].id < request->self->node_id ? request->founding_ms : 0;
    }
    return longest;
}

/* Less for each with a smaller id that has answered. */
static uint64_t patience_ms(const struct cluster_probe *probes, const struct cluster_probe_request *request) {
    uint64_t patience = cluster_probe_longest_ms(request);
    for (size_t i = 0; i < probes->count; i++) {
        const struct cluster_probe_peer *peer = &probes->list[i];
        patience -= peer->answered && peer->member->id < request->self->node_id ? request->founding_ms : 0;
    }
    return patience;
}

static void name_silent(const struct cluster_probe *probes, char out_text[CLUSTER_PROBE_TEXT_SIZE]) {
    size_t size = 0;
    out_text[0] = '\0';
    for (size_t i = 0; i < probes->count && size < CLUSTER_PROBE_TEXT_SIZE; i++) {
        const struct cluster_probe_peer *peer = &probes->list[i];
        if (!peer->answered) {
            int added = snprintf(out_text + size, CLUSTER_PROBE_TEXT_SIZE - size, "%snode %" PRIu64 " (%s: %s)",
                                 size == 0 ? "" : ", ", peer->member->id, peer->member->url,
                                 peer->why[0] == '\0' ? "no answer" : peer->why);
            size += added > 0 ? (size_t)added : 0;
        }
    }
}

enum cluster_probe_end cluster_probe_take(const struct cluster_probe_request *request,
                                          char out_text[CLUSTER_PROBE_TEXT_SIZE]) {
    struct cluster_probe probes = {.now_ms = now_us(CLOCK_MONOTONIC) / 1000};
    for (size_t i = 0; i < request->list->count; i++) {
        if (request->list->list[i].id != request->self->node_id) {
            probes.list[probes.count++].member = &request->list->list[i];
        }
    }
    const struct peers_options options = {
        .connect_timeout_ms = CLUSTER_PROBE_TIMEOUT_MS,
        .answer_bytes_max = CLUSTER_PROBE_ANSWER_BYTES_MAX,
        .tls = request->tls,
        .tls_optional = request->tls != NULL, /* The list has no URL that must not be called. */
    };
    struct peers *peers = peers_create(&options);
    peers_set_token(peers, request->token);
    peers_attach(peers, answered, &probes);
    const uint64_t begun_ms = probes.now_ms;
    bool ends = false;
    while (!is_decided(&probes) && !ends && probes.now_ms - begun_ms < patience_ms(&probes, request) &&
           ask_around(&probes, request, peers_transport(peers))) {
        peers_run(peers);
        peers_wait(peers, NULL, 0, CLUSTER_PROBE_WAIT_MS);
        peers_run(peers);
        probes.now_ms = now_us(CLOCK_MONOTONIC) / 1000;
        ends = told_to_end();
    }
    peers_destroy(peers);
    if (probes.belongs != NULL) {
        snprintf(out_text, CLUSTER_PROBE_TEXT_SIZE, "node %" PRIu64 " (%s) belongs to cluster %s", probes.belongs->id,
                 probes.belongs->url, probes.cluster_id);
        return probes.restored && !probes.several ? CLUSTER_PROBE_RESTORED : CLUSTER_PROBE_CLUSTER;
    }
    name_silent(&probes, out_text);
    return ends ? CLUSTER_PROBE_CUT_SHORT : CLUSTER_PROBE_NO_CLUSTER;
}
