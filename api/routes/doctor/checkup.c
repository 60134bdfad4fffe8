#include "api/routes/doctor/checkup.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *checkup_severity_name(enum checkup_severity severity) {
    static const char *const names[] = {
        [CHECKUP_HINT] = "hint", [CHECKUP_WARNING] = "warning", [CHECKUP_PROBLEM] = "problem"};
    return names[severity];
}

struct checkup_traits checkup_get_traits(const struct checkup *checkup) {
    static const struct checkup_traits traits[] = {
        [SERVICE_CONTAINER] = {.drops_names = true},
        [SERVICE_KUBERNETES] = {.drops_names = true},
        [SERVICE_COMPOSE] = {.has_one_network = true, .has_no_standby = true},
        [SERVICE_HELM] = {.drops_names = true, .owns_dns = true, .has_no_standby = true},
    };
    return traits[checkup->service.manager];
}

const struct checkup_node *checkup_find(const struct checkup *checkup, raft_node_id id) {
    for (size_t i = 0; i < checkup->count; i++) {
        if (checkup->nodes[i].id == id) {
            return &checkup->nodes[i];
        }
    }
    return NULL;
}

struct members_label checkup_label(const struct checkup *checkup, raft_node_id id) {
    const struct checkup_node *node = checkup_find(checkup, id);
    return node != NULL ? node->label : members_label(NULL, id);
}

struct checkup_finding *checkup_add(struct checkup_findings *findings, const struct finding_kind *kind, raft_node_id node) {
    size_t place = findings->count < CHECKUP_FINDINGS_MAX ? findings->count++ : CHECKUP_FINDINGS_MAX - 1;
    findings->list[place] = (struct checkup_finding){.severity = kind->severity, .code = kind->code, .node = node};
    return &findings->list[place];
}

void checkup_say(char out[CHECKUP_TEXT_SIZE], const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(out, CHECKUP_TEXT_SIZE, format, arguments);
    va_end(arguments);
}

bool checkup_is_ours(const struct checkup *checkup, const struct checkup_node *node) {
    return node->answered && node->said_id == node->id &&
           (node->cluster_id[0] == '\0' || checkup->cluster_id[0] == '\0' ||
            strcmp(node->cluster_id, checkup->cluster_id) == 0);
}

bool checkup_is_elsewhere(const struct checkup *checkup, const struct checkup_node *node) {
    return node->answered && node->said_id == node->id && !checkup_is_ours(checkup, node);
}

const struct checkup_peer *checkup_find_peer(const struct checkup *checkup, size_t time, raft_node_id id) {
    for (size_t i = 0; i < checkup->peer_count[time]; i++) {
        if (checkup->peers[time][i].id == id) {
            return &checkup->peers[time][i];
        }
    }
    return NULL;
}

/* It hears only whom its configuration counts. */
bool checkup_is_heard(const struct checkup *checkup, raft_node_id id) {
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, id);
    return id == checkup->leader || (peer != NULL && peer->last_contact_ms < CHECKUP_APART_MS);
}

bool checkup_may_be_lost(const struct checkup *checkup, raft_node_id id) {
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, id);
    return peer != NULL && peer->last_contact_ms >= CHECKUP_LOST_MS;
}

/* Of one that is not blank it is certain only while there is a leader that does not hear it: else it may be this node's
 * configuration that is old. */
bool checkup_has_lost_disk(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_is_ours(checkup, node) &&
           (node->cluster_id[0] == '\0' || (checkup->leader != 0 && !checkup_is_heard(checkup, node->id))) &&
           node->incarnation[0] != '\0' && node->said_incarnation[0] != '\0' &&
           strcmp(node->incarnation, node->said_incarnation) != 0;
}

bool checkup_takes_part(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_is_ours(checkup, node) && !checkup_has_lost_disk(checkup, node) && strcmp(node->role, "waiting") != 0 &&
           strcmp(node->role, "removed") != 0;
}

const char *checkup_join_url(const struct checkup *checkup, raft_node_id id) {
    const char *url = NULL;
    for (size_t i = 0; i < checkup->count; i++) {
        const struct checkup_node *node = &checkup->nodes[i];
        if (node->id == id || !node->member) {
            continue;
        }
        if (!checkup_takes_part(checkup, node)) {
            url = url != NULL ? url : node->url; /* It may be back when the command is run. */
            continue;
        }
        url = node->url;
        if (strcmp(node->role, "leader") == 0) {
            break;
        }
    }
    return url != NULL ? url : "http://MEMBER:PORT";
}

/* It runs, but not for the doctor: a token or a certificate is refused between it and others. */
static bool is_refusing(const struct checkup *checkup, const struct checkup_node *node) {
    size_t place = (size_t)(node - checkup->nodes);
    bool refusing = false;
    for (size_t from = 0; from < checkup->count; from++) {
        refusing = refusing || checkup->reach[from][place] > CHECKUP_NOT_REACHED;
    }
    return refusing && !node->answered;
}

/* A refused connection shows that the host is reachable and that raftd does not listen there. Under compose, all nodes
 * share one network, on which a stopped container loses its name, and may lose its address to another node. Under Helm,
 * a pod that does not run has no name either. */
bool checkup_is_stopped(const struct checkup *checkup, const struct checkup_node *node) {
    if (checkup_get_traits(checkup).has_one_network) {
        return node->answered ? node->said_id != node->id : !is_refusing(checkup, node);
    }
    return !node->answered &&
           (node->failure == PEERS_REFUSED || (node->failure == PEERS_NO_NAME && checkup_get_traits(checkup).owns_dns));
}

struct checkup_voters checkup_voters(const struct checkup *checkup) {
    struct checkup_voters voters = {0};
    for (size_t i = 0; i < checkup->count; i++) {
        const struct checkup_node *node = &checkup->nodes[i];
        voters.all += node->voter ? 1 : 0;
        voters.lost += node->voter && checkup_has_lost_disk(checkup, node) ? 1 : 0;
        voters.elsewhere += node->voter && checkup_is_elsewhere(checkup, node) ? 1 : 0;
        voters.refusing += node->voter && is_refusing(checkup, node) ? 1 : 0;
        voters.without_name += node->voter && !node->answered && node->failure == PEERS_NO_NAME ? 1 : 0;
        voters.without_way += node->voter && !node->answered && node->failure == PEERS_NO_ROUTE ? 1 : 0;
        voters.more_to_come |= checkup_takes_part(checkup, node) && node->waits_for[0] != '\0';
        voters.here += node->voter && checkup_takes_part(checkup, node) ? 1 : 0;
    }
    voters.majority = voters.all / 2 + 1;
    return voters;
}

bool checkup_is_replaceable(const struct checkup *checkup, const struct checkup_node *patient) {
    size_t sound = 0;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (node != patient && node->voter && checkup_takes_part(checkup, node) && !node->files_deleted &&
            node->contradicted_at == 0) {
            sound++;
        }
    }
    return sound >= checkup_voters(checkup).majority;
}

bool checkup_is_bad(const struct checkup_findings *findings) {
    for (size_t i = 0; i < findings->count; i++) {
        if (findings->list[i].severity > CHECKUP_HINT) {
            return true;
        }
    }
    return false;
}
