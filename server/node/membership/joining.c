#include "server/node/membership/joining.h"

#include "server/base/min_max.h"
#include "server/members/urls.h"
#include "server/node/contacts.h"
#include "server/node/membership/admission.h"
#include "server/node/membership/discovery.h"
#include "server/node/membership/formation.h"
#include "server/node/membership/member_requests.h"
#include "server/node/node_state.h"
#include "server/node/links/peer_table.h"
#include "server/node/requests_in_flight.h"

#include <stdio.h>
#include <string.h>

static void set_why(struct node *node, const char *text) {
    struct joining *joining = node->joining;
    char fresh[PROBLEM_DETAIL_SIZE];
    snprintf(fresh, sizeof fresh, "%s", text);
    joining->refused = false;
    if (strcmp(joining->why, fresh) == 0) {
        return;
    }
    memcpy(joining->why, fresh, sizeof fresh);
    const enum diagnostics_level level = joining->is_cut_off ? DIAGNOSTICS_WARNING : DIAGNOSTICS_INFO;
    diagnostics_write(node->io.diagnostics, node_log_level(node, level, joining->asked.url, fresh), "joining", "%s: %s",
                      joining->asked.url, fresh);
    formation_log_replace_command(node, fresh);
}

/* Chooses the URL to join through, in this order: --join; with --replace, a node whose cluster does not include this disk;
 * a restored node of the list; a discovered node (server/node/membership/discovery.h). The URL is kept if its source
 * disappears. The last two replace it at the start of a round of attempts: a restored node may have given its cluster up.
 */
static void learn_url(struct node *node) {
    struct joining *joining = node->joining;
    /* The node of --join may have left a restore that this node has begun to join. The recorded list has the others. */
    const bool follows_list =
        node->options.provisional.version != 0 && !node->options.replace && formation_restored_url(node->formation) != NULL;
    const char *url = follows_list ? NULL : node->options.join_url;
    if (joining->url[0] == '\0' && url == NULL && node->options.replace) {
        url = formation_disowner_url(node->formation);
    }
    if ((joining->url[0] == '\0' || (joining->turn == 0 && !node->options.replace)) && url == NULL) {
        url = formation_restored_url(node->formation);
    }
    if ((joining->url[0] == '\0' || joining->turn == 0) && url == NULL) { /* All nodes may have moved. */
        url = discovery_cluster_url(node);
    }
    if (url != NULL) {
        snprintf(joining->url, sizeof joining->url, "%s", url);
    }
}

bool joining_is_wanted(const struct node *node) {
    bool has_url = node->options.join_url != NULL || node->joining->url[0] != '\0';
    return node->core == NULL && node->formation->state == MESSAGE_BLANK && has_url;
}

static void back_off(struct node *node) {
    struct joining *joining = node->joining;
    joining->pause_ms = joining->pause_ms == 0 ? JOINING_PAUSE_MS : MIN(2 * joining->pause_ms, JOINING_PAUSE_MAX_MS);
    joining->next_ms = node->now_ms + joining->pause_ms;
    joining->turn = joining->turn >= node->contacts->known.count ? 0 : joining->turn + 1;
    node->work = true;
}

static void choose_target(struct node *node) {
    struct joining *joining = node->joining;
    joining->asked = (struct members_member){.id = 0};
    if (joining->turn > 0 && joining->turn <= node->contacts->known.count &&
        node->contacts->known.list[joining->turn - 1].id != node->options.id) {
        joining->asked = node->contacts->known.list[joining->turn - 1];
    } else {
        snprintf(joining->asked.url, sizeof joining->asked.url, "%s", joining->url);
    }
}

static void send_join_request(struct node *node, enum change_kind kind, const struct message_probe_answer *cluster) {
    struct joining *joining = node->joining;
    /* A claim does not wait for the node to catch up, so it is repeated sooner if the leader has died silently. */
    uint32_t timeout_ms = kind == CHANGE_CLAIM ? RAFT_CATCH_UP_SILENCE_MS + NODE_TIMEOUT_DEFAULT_MS : NODE_TIMEOUT_MAX_MS;
    struct message_request request = member_requests_own_request(node, kind, timeout_ms);
    joining->request = node_new_number(node);
    requests_in_flight_send(node, &joining->asked, &request, joining->request, timeout_ms);
    if (cluster->backup_version != 0 && cluster->leader == 0) {
        set_why(node, "was asked to add this node" RULES_RESTORE_REMEDY);
    } else if (!joining->refused) {
        set_why(node, "was asked to add this node");
    }
}

/* Probes the leader of the peer's cluster at the URL that members use, or the peer itself if there is no leader. Returns
 * false until the result is known. Sets `out_why` if this node cannot call it. */
static bool poll_leader(struct node *node, const struct peer *peer, char out_why[PROBLEM_DETAIL_SIZE]) {
    const struct message_probe_answer *cluster = &peer->response;
    const bool has_leader = cluster->leader != 0 && cluster->leader != node->options.id;
    const struct members_member *leader = members_find(&cluster->members, has_leader ? cluster->leader : peer->id);
    if (leader == NULL) {
        return true;
    }
    const uint64_t since = node->joining->since;
    const bool has_moved = cluster->leader_url[0] != '\0' && !url_is_downgrade(leader->url, cluster->leader_url);
    const struct peer *listed = peer_table_probe(node, leader->url, since, JOINING_PAUSE_MAX_MS);
    const struct peer *announced =
        has_moved ? peer_table_probe(node, cluster->leader_url, since, JOINING_PAUSE_MAX_MS) : listed;
    if (listed->ended_number <= since || announced->ended_number <= since) {
        return false;
    }
    if (!peer_table_is_member(listed, leader) && !peer_table_is_member(announced, leader)) {
        struct problem problem;
        problem_set(&problem, PROBLEM_NOT_READY, false, "cannot call node %s at %s (%s), and waits to join; %s: check %s",
                    members_label(&cluster->members, leader->id).text, leader->url,
                    listed->why[0] != '\0' ? listed->why : "another node responds",
                    url_is_loopback(leader->url) ? "a loopback URL works on one machine only"
                                                 : "unless DNS or a firewall is the cause",
                    leader->profile.name[0] != '\0' ? "its peer URL (etcdctl member update)" : "that node's --advertise");
        memcpy(out_why, problem.detail, PROBLEM_DETAIL_SIZE);
    }
    return true;
}

/* Handles the result of the probe, once the leader is checked: requests to join, or records the reason and backs off. */
static void handle_probe(struct node *node, const struct peer *peer) {
    struct joining *joining = node->joining;
    const struct rules_own own = formation_own(node);
    char why[PROBLEM_DETAIL_SIZE];
    enum rules_join next = rules_joining(&own, peer, why);
    if (next != RULES_JOIN_NO_CLUSTER) {
        if (!admission_prepare_join(node, &peer->response)) {
            return;
        }
        joining->asked.id = peer->id;
        memcpy(joining->asked.incarnation, peer->incarnation, sizeof joining->asked.incarnation);
        memcpy(node->own_membership.cluster_id, peer->response.cluster_id, sizeof node->own_membership.cluster_id);
        node->contacts->known = peer->response.members;
        node->own_membership.joined = true;
    }
    const bool may_request = next != RULES_JOIN_NO_CLUSTER && next != RULES_JOIN_WAIT;
    if (may_request && !poll_leader(node, peer, why)) {
        return;
    }
    joining->since = 0;
    joining->is_cut_off = may_request && why[0] != '\0';
    if (may_request && !joining->is_cut_off) {
        const enum change_kind kind = next == RULES_JOIN_ADD ? CHANGE_ADD : CHANGE_REPLACE;
        send_join_request(node, next == RULES_JOIN_CLAIM ? CHANGE_CLAIM : kind, &peer->response);
    } else {
        const size_t turn = joining->turn;
        set_why(node, why);
        back_off(node);
        /* Other members would name the same leader. */
        joining->turn = joining->is_cut_off && peer->response.leader != 0 ? turn : joining->turn;
    }
}

void joining_turn(struct node *node) {
    struct joining *joining = node->joining;
    learn_url(node);
    if (!joining_is_wanted(node) || node->formation->write != 0 || joining->request != 0 ||
        !node_is_due(node, joining->next_ms)) {
        return;
    }
    if (joining->since == 0) {
        choose_target(node);
        joining->since = node_new_number(node);
    }
    const struct peer *peer = peer_table_probe(node, joining->asked.url, joining->since, JOINING_PAUSE_MS);
    if (peer->ended_number > joining->since) {
        handle_probe(node, peer);
    }
}

raft_node_id node_outsider(const struct node *node) {
    const struct joining *joining = node->joining;
    const bool is_recent = node->now_ms - joining->outsider_ms <= JOINING_PAUSE_MAX_MS;
    return is_recent && members_find(node_members(node), joining->outsider) == NULL ? joining->outsider : 0;
}

void joining_receive_probe(struct node *node, const struct message_request *request, uint64_t ticket) {
    const raft_node_id sender = request->address.from;
    const bool is_founder = request->address.cluster_id[0] == '\0' && members_find(&request->probe.list, sender) != NULL;
    /* With --discover, and after a restore, such a node goes on to join. */
    if (is_founder && node->core != NULL && node->options.expect == 0 && !admission_is_open(node) &&
        members_find(node_members(node), sender) == NULL && (node_outsider(node) == 0 || node_outsider(node) == sender)) {
        node->joining->outsider = sender;
        node->joining->outsider_ms = node->now_ms;
    }
    if (joining_is_wanted(node) && node->joining->is_cut_off && request->address.from != node->options.id) {
        struct problem problem;
        problem_set(&problem, PROBLEM_NOT_READY, false, "it %s", node->joining->why);
        node_reply_problem(node, ticket, request->kind, request->round, &problem);
    } else {
        formation_receive_probe(node, request, joining_is_wanted(node), ticket);
    }
}

bool joining_change_answered(struct node *node, uint64_t number, const struct message_answer *response, const char *why) {
    struct joining *joining = node->joining;
    if (number == 0 || number != joining->request) {
        return false;
    }
    joining->request = 0;
    if (!joining_is_wanted(node)) {
        return true;
    }
    if (response != NULL && response->problem.code == PROBLEM_NONE) {
        joining->pause_ms = 0;
    } else {
        set_why(node, response == NULL ? why : response->problem.detail);
        joining->refused = true;
    }
    back_off(node);
    return true;
}

void joining_waiting(const struct node *node, struct node_status *status) {
    const struct joining *joining = node->joining;
    node_add_waiting(status, joining->asked.id, joining->asked.url[0] != '\0' ? joining->asked.url : joining->url,
                     joining->why[0] != '\0' ? joining->why : "not asked yet");
}
