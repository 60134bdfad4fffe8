#include "api/routes/doctor/checkup.h"

void checkup_note(struct checkup_finding *found, enum fact fact, bool holds) {
    found->facts.flags |= holds ? fact : 0;
}

raft_node_id checkup_find_vacant_id(const struct checkup *checkup) {
    raft_node_id id = 1;
    while (checkup_find(checkup, id) != nullptr) {
        id++;
    }
    return id;
}

const struct checkup_node *checkup_find_subject(const struct checkup *checkup, const struct checkup_finding *found) {
    const struct checkup_node *node = checkup_find(checkup, found->node);
    return node != NULL ? node : checkup_find(checkup, checkup->self);
}

bool checkup_is_silent_voter(const struct checkup_node *node) {
    return node->voter && !node->answered;
}

static uint64_t find_cluster_facts(const struct checkup *checkup) {
    const struct checkup_voters voters = checkup_voters(checkup);
    uint64_t facts = voters.here == 0 ? ALONE : 0;
    if (voters.here < voters.majority && voters.elsewhere > 0) {
        return facts | NO_MAJORITY | VOTERS_ELSEWHERE;
    }
    if (voters.here + voters.refusing >= voters.majority) {
        return facts;
    }
    for (size_t i = 0; i < checkup->count; i++) {
        facts |= checkup_is_silent_voter(&checkup->nodes[i]) ? VOTERS_SILENT : 0;
    }
    const bool is_lost = voters.all - voters.lost < voters.majority || checkup->leaderless_ms >= CHECKUP_LOST_MS;
    return facts | NO_MAJORITY | (is_lost ? MAJORITY_LOST : 0);
}

static uint64_t find_node_facts(const struct checkup *checkup, const struct checkup_node *node) {
    const bool is_elsewhere = checkup_is_elsewhere(checkup, node);
    return (node->id == checkup->self ? SELF : 0) | (node->answered && node->cluster_id[0] == '\0' ? EMPTY : 0) |
           (is_elsewhere ? ELSEWHERE : 0) | (checkup_is_heard(checkup, node->id) ? IN_CONTACT : 0) |
           (checkup_may_be_lost(checkup, node->id) ? LONG_SILENT : 0) |
           (is_elsewhere && node->reported_leader != 0 ? LEADS_ELSEWHERE : 0) |
           (checkup->leader != 0 && checkup_is_replaceable(checkup, node) ? REPLACEABLE : 0);
}

uint64_t checkup_find_facts(const struct checkup *checkup, const struct checkup_node *node) {
    return find_cluster_facts(checkup) | find_node_facts(checkup, node);
}
