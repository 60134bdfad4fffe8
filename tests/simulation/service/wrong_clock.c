/* A leader runs no timer while a majority of the voters is far from its time of day, and has shown it that. */
#include "parts.h"

#include "server/base/min_max.h"
#include "server/node/snapshots/snapshots.h"

/* Both sides of the node's tolerance of a minute leave a margin for drift and for late responses. */
enum { AGREED_MS = 20000, WRONG_MS = 100000, SILENT_MS = 60000 };

void wrong_clock_record_jump(struct service *service, const struct member *member) {
    const struct cluster *cluster = service->simulation->cluster;
    raft_index *index = &service->jump_indexes[member->at];
    for (size_t i = 0; i < cluster->count; i++) {
        const struct node *node = cluster->members[i].node;
        if (node != NULL && node->core != NULL) {
            *index = MAX(*index, raft_last_index(node->core));
        }
    }
}

/* Returns true if the member has acknowledged an AppendEntries since its clock last jumped. */
static bool has_shown_clock(const struct service *service, const struct node *leader, raft_node_id id) {
    struct raft_status status;
    raft_status(leader->core, &status);
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *peer = &status.peers[i];
        if (peer->id == id) {
            return peer->match_index > MAX(service->jump_indexes[id - 1], snapshots_current(leader)->id.index) &&
                   leader->now_ms < peer->last_contact_ms + SILENT_MS;
        }
    }
    return false;
}

static void check_voters(const struct service *service, struct member *leader, const raft_node_id *voters, size_t count) {
    int64_t ahead_ms[CLUSTER_MAX];
    size_t opposed = 0;
    for (size_t i = 0; count >= 3 && i < count; i++) {
        if (has_shown_clock(service, leader->node, voters[i])) {
            ahead_ms[opposed] = (int64_t)(member_utc_ms(&leader->cluster->members[voters[i] - 1]) - member_utc_ms(leader));
            opposed += llabs(ahead_ms[opposed]) > WRONG_MS ? 1 : 0;
        }
    }
    for (size_t i = 0; i < opposed; i++) {
        size_t agreeing = 0;
        for (size_t j = 0; j < opposed; j++) {
            agreeing += llabs(ahead_ms[i] - ahead_ms[j]) <= AGREED_MS ? 1 : 0;
        }
        ck_assert_msg(agreeing <= count / 2,
                      "node %zu runs timers, but its clock is %lld ms from that of %zu of %zu voters", leader->at + 1,
                      llabs(ahead_ms[i]), agreeing, count);
    }
}

void wrong_clock_check_round(const struct service *service, struct member *leader) {
    if (service->simulation->plan.slow) {
        return; /* A pause lasts for minutes, and so late a response shows no clock. */
    }
    if (leader->call_was_long) {
        return; /* Responses have arrived since it chose the timers. */
    }
    const struct raft_configuration *configuration = raft_current_configuration(leader->node->core, NULL);
    check_voters(service, leader, configuration->voters, configuration->voter_count);
    check_voters(service, leader, configuration->outgoing, configuration->outgoing_count);
}
