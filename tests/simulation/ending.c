/* The end: no more faults. The cluster must elect, take whoever lost its disk back in, bring what was begun to its end,
 * take a write through every member, and all members must come to the same state. */
#include "simulation.h"

#include "access/access.h"
#include "contenders.h"
#include "copies.h"
#include "etcd/etcd.h"
#include "retries.h"
#include "server/node/membership/formation.h"
#include "server/node/turn/invariants.h"
#include "service/service.h"

enum { CALM_MS = 120000, CALM_ELECTIONS = 20, WRITE_MS = 30000 };

static uint64_t calm_ms(const struct simulation *simulation) {
    return CALM_MS + CALM_ELECTIONS * (uint64_t)simulation->plan.election_ms;
}

/* All who are members now have all there is, and whoever of them lost its disk is back. NULL: so it is; else why not. */
static const char *unrest(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    size_t leader = cluster_leader(cluster);
    const struct members *members = faults_settled(simulation);
    if (leader == CLUSTER_MAX) {
        return "nobody leads";
    }
    if (members == NULL) {
        return "the members are changing";
    }
    const struct node *leading = cluster->members[leader].node;
    if (leading->applier.applied.index != raft_last_index(leading->core)) {
        return "the leader has not applied all";
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *listed = &members->list[i];
        const struct member *member = &cluster->members[listed->id - 1];
        if (faults_is_lost(cluster, listed)) {
            return listed->unstarted ? "a member has not started" : "a member lost its disk";
        }
        const char *pending = reservations_find_unrest(listed, member->node);
        if (pending != NULL) {
            return pending;
        }
        if (strcmp(listed->url, member->url) != 0) {
            return "a member has moved";
        }
        if (node_leader(member->node) != leader + 1) {
            return "a member does not know who leads";
        }
        if (member->node->applier.applied.index != raft_last_index(leading->core)) {
            return "a member has not applied all";
        }
        if (service_program_is_absent(member->node) || service_program_is_starting(member->node)) {
            return "a member has not started its program";
        }
        if (member->node->snapshots->holds > 0 || member->node->snapshot_receipt->installing.length != 0) {
            return "a member holds on to a snapshot";
        }
        if (fitness_is_suspended(&member->node->fitness) ||
            member->options.lineage.id != cluster->members[leader].options.lineage.id) {
            return "a member lacks the leader's lineage";
        }
        if (member->node->applier.hash.chain != leading->applier.hash.chain) {
            ck_abort_msg("node %zu has another state than the leader after %" PRIu64, member->at + 1,
                         leading->applier.applied.index);
        }
    }
    return retries_is_settled(simulation, leading, members) ? NULL : "the budget for retries is not the lowest one";
}

static const char *await_rest(struct simulation *simulation) {
    const char *why = NULL;
    for (uint64_t ms = 0; ms < calm_ms(simulation) && (why = unrest(simulation)) != NULL;
         ms += simulation->plan.heartbeat_ms) {
        versions_go_back(simulation);
        reservations_follow(simulation);
        cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
    }
    /* While a TTL runs, the leader records the time at fixed intervals. Every poll above may have fallen just after that.
     */
    for (uint64_t ms = 0; why != NULL && ms < simulation->plan.heartbeat_ms; ms++) {
        cluster_run(simulation->cluster, 1);
        why = unrest(simulation);
    }
    return why;
}

/* An operator may have named a URL that a node had left meanwhile, when it was no member, or reserved a place
 * for a node that knows that it was removed. */
static bool is_misplaced(const struct cluster *cluster, size_t leader, size_t at) {
    const struct members *members = &members_history_current(&cluster->members[leader].node->members_history)->members;
    const struct members_member *listed = members_find(members, at + 1);
    return listed != NULL && (listed->unstarted || strcmp(listed->url, cluster->members[at].url) != 0);
}

static struct members current_urls(const struct cluster *cluster) {
    struct members current = cluster_list(cluster->count);
    for (size_t i = 0; i < cluster->count; i++) {
        memcpy(current.list[i].url, cluster->members[i].url, MEMBERS_URL_SIZE);
    }
    return current;
}

/* Whoever lost its disk is told where the cluster is, and to take its place; whoever is not where it is looked for is
 * started again, and asks the others. */
static void mend(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    size_t leader = cluster_leader(cluster);
    for (size_t i = 0; leader != CLUSTER_MAX && i < cluster->count; i++) {
        struct member *member = &cluster->members[i];
        if (member->node->core != NULL && i != leader && is_misplaced(cluster, leader, i)) {
            /* All whom it knows may have been removed meanwhile: where the cluster is only an operator can say. */
            member->options.join_url = cluster->members[leader].url;
            faults_restart(simulation, i);
        } else if (member->node->core == NULL && i != leader) {
            member->options.join_url = cluster->members[leader].url;
            member->options.replace = true;
            /* An interrupted founder ignores --join, and all other founders may have moved. */
            if (member->node->formation->state == MESSAGE_HOLDING) {
                member->options.cluster = current_urls(cluster);
            }
            faults_restart(simulation, i);
        }
    }
}

/* Returns true if the node has moved, and every other member that it knows has moved too or lost its disk. */
static bool is_stranded(const struct simulation *simulation, size_t at) {
    const struct cluster *cluster = simulation->cluster;
    const struct node *node = cluster->members[at].node;
    if (node->core == NULL || simulation->moves[at] == 0) {
        return false;
    }
    const struct members *members = &members_history_current(&node->members_history)->members;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *listed = &members->list[i];
        if (listed->id != at + 1 && !faults_is_lost(cluster, listed) &&
            strcmp(listed->url, cluster->members[listed->id - 1].url) == 0) {
            return false;
        }
    }
    return true;
}

/* Nodes that know none of each other's new URLs cannot elect a leader. Like the operator in docs/members.md, restarts them
 * with a list of the current URLs. */
static void restart_stranded(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    for (size_t i = 0; i < cluster->count; i++) {
        if (is_stranded(simulation, i)) {
            TELL(simulation, "node %zu gets a list of the current URLs", i + 1);
            cluster->members[i].options.cluster = current_urls(cluster);
            faults_restart(simulation, i);
        }
    }
}

static void await_leader(struct simulation *simulation) {
    for (uint64_t ms = 0; ms < calm_ms(simulation) && cluster_leader(simulation->cluster) == CLUSTER_MAX;
         ms += simulation->plan.heartbeat_ms) {
        reservations_follow(simulation);
        cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
    }
}

static void finish_clients(struct simulation *simulation) {
    for (uint64_t ms = 0; !clients_finish(simulation); ms += simulation->plan.heartbeat_ms) {
        if (ms > calm_ms(simulation)) {
            CLUSTER_STUCK("what clients began comes to no end");
        }
        cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
    }
}

/* A change that was asked for before the end may come late and leave somebody out. */
static bool is_left_out(const struct simulation *simulation, size_t at) {
    const struct cluster *cluster = simulation->cluster;
    size_t leader = cluster_leader(cluster);
    return leader != CLUSTER_MAX &&
           members_find(&members_history_current(&cluster->members[leader].node->members_history)->members, at + 1) == NULL;
}

static const char *get_command(const struct cluster *cluster) {
    bool hashmap = cluster->members[0].options.machine != machine_register();
    return hashmap ? "{\"op\":\"put\",\"key\":\"end\",\"value\":1}" : "{\"op\":\"write\",\"value\":1}";
}

static void write_through(struct simulation *simulation, size_t at) {
    struct cluster *cluster = simulation->cluster;
    const char *command = get_command(cluster);
    uint64_t end_ms = cluster->now_ms + WRITE_MS;
    for (;;) {
        TELL(simulation, "at the end, a write through node %zu", at + 1);
        struct client *client = cluster_propose_with(cluster, at, command, WRITE_MS, true);
        while (client->answers == 0) {
            cluster_run(cluster, 1);
        }
        if (client->lines[0].problem.code == PROBLEM_NONE || is_left_out(simulation, at)) {
            return;
        }
        if (cluster->now_ms >= end_ms) {
            CLUSTER_STUCK("a write through node %zu is refused at the end: %s", at + 1, client->lines[0].problem.detail);
        }
        cluster_run(cluster, simulation->plan.heartbeat_ms);
    }
}

/* Waits until each member has ended all its requests, also those whose clients have gone. */
static void await_no_leftovers(struct simulation *simulation) {
    const struct members members = *faults_settled(simulation);
    for (size_t i = 0; i < members.count; i++) {
        const struct member *member = &simulation->cluster->members[members.list[i].id - 1];
        const char *leftover;
        for (uint64_t ms = 0; (leftover = node_find_leftover(member->node)) != NULL; ms += simulation->plan.heartbeat_ms) {
            if (ms > 2 * calm_ms(simulation)) {
                CLUSTER_STUCK("node %zu has no clients, but still holds %s", member->at + 1, leftover);
            }
            cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
        }
    }
}

void ending_run(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    TELL(simulation, "all faults end");
    faults_end(simulation);
    if (simulation->service != NULL) {
        service_end_faults(simulation->service);
    }
    simulation->keeps_versions = true;
    cluster_run(cluster, 15 * (uint64_t)simulation->plan.election_ms);
    reservations_follow(simulation);
    await_leader(simulation);
    if (cluster_leader(cluster) == CLUSTER_MAX) {
        restart_stranded(simulation);
        await_leader(simulation);
    }
    const size_t contact = cluster_leader(cluster);
    mend(simulation);
    const char *why = await_rest(simulation);
    if (why != NULL && contact != CLUSTER_MAX && is_left_out(simulation, contact)) { /* --join names a removed node. */
        mend(simulation);
        why = await_rest(simulation);
    }
    if (why != NULL && faults_hopeless(simulation)) {
        TELL(simulation, "too many disks were lost: %s", why);
        return;
    }
    if (why != NULL) {
        CLUSTER_STUCK("the cluster does not come to rest: %s", why);
    }
    finish_clients(simulation);
    contenders_finish(simulation);
    why = await_rest(simulation);
    if (why == NULL) {
        watchers_finish(simulation);
        copies_finish(simulation);
        why = await_rest(simulation);
    }
    if (why == nullptr && simulation->contenders != nullptr) {
        contenders_check_order(simulation);
        why = await_rest(simulation);
    }
    if (why == NULL && simulation->access != nullptr) {
        access_finish(simulation->access);
        why = await_rest(simulation);
    }
    struct members members = why == NULL ? *faults_settled(simulation) : (struct members){0};
    if (simulation->etcd != NULL && why == NULL) {
        world_finish(simulation->etcd, &members);
    }
    for (size_t i = 0; simulation->etcd == NULL && i < members.count; i++) {
        write_through(simulation, (size_t)members.list[i].id - 1);
    }
    why = await_rest(simulation);
    if (why == NULL) {
        liveness_check(simulation, get_command(cluster));
        why = await_rest(simulation);
    }
    if (why == NULL) {
        drills_run(simulation);
        why = await_rest(simulation);
    }
    if (why == NULL && simulation->service != NULL) {
        service_finish(simulation->service, get_command(cluster));
        why = await_rest(simulation);
    }
    if (why != NULL) {
        CLUSTER_STUCK("the cluster does not come to rest again: %s", why);
    }
    await_no_leftovers(simulation);
}
