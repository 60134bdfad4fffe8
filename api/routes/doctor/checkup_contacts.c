#include "api/routes/doctor/checkup.h"

#include "server/access/certificate_identity.h"
#include "server/base/text.h"
#include "server/members/urls.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { LIST_SIZE = CHECKUP_TEXT_SIZE / 4 }; /* "node 1, node 2" */

/* The results of the other nodes' calls to one node. */
struct view {
    size_t tried;
    size_t reached;
    char missed_by[LIST_SIZE];
    char reasons[CHECKUP_TEXT_SIZE]; /* One clause for each failed call, each after a semicolon. */
    size_t caller;                   /* The place of a node whose call failed; with a `refusal`, of one that met it. */
    enum checkup_reach refusal;      /* CHECKUP_NOT_TRIED: there is none. */
    char refused[LIST_SIZE];         /* The callers with that failure. */
};

static void add_name(char list[LIST_SIZE], const struct checkup_node *node) {
    text_append(list, LIST_SIZE, "%snode %s", list[0] != '\0' ? ", " : "", node->label.text);
}

static struct view view_of(const struct checkup *checkup, size_t to) {
    struct view view = {0};
    for (size_t from = 0; from < checkup->count; from++) {
        enum checkup_reach reach = checkup->reach[from][to];
        if (from == to || reach == CHECKUP_NOT_TRIED || checkup_is_elsewhere(checkup, &checkup->nodes[from])) {
            continue; /* A node of another cluster reports on the members of that cluster. */
        }
        view.tried++;
        if (reach == CHECKUP_REACHED) {
            view.reached++;
            continue;
        }
        add_name(view.missed_by, &checkup->nodes[from]);
        text_append(view.reasons, sizeof view.reasons, "; node %.64s does not reach it at %s: %s",
                    checkup->nodes[from].label.text, checkup->nodes[to].url, checkup->reach_why[from][to]);
        view.caller = view.refusal == CHECKUP_NOT_TRIED ? from : view.caller;
        if (reach > CHECKUP_NOT_REACHED && (view.refusal == CHECKUP_NOT_TRIED || view.refusal == reach)) {
            view.refusal = reach;
            add_name(view.refused, &checkup->nodes[from]);
        }
    }
    return view;
}

/* Like checkup_is_heard, but requires the leader's view in both rounds. In its first second, a leader counts all members as
 * being in contact. */
static bool is_heard(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_find_peer(checkup, 0, node->id) != NULL && checkup_find_peer(checkup, 1, node->id) != NULL &&
           checkup_is_heard(checkup, node->id);
}

/* Offers removal only while a leader has a majority, and after a long silence: a short one is most often a restart. */
static void offer_removal(const struct checkup *checkup, const struct checkup_node *node, struct checkup_finding *found) {
    struct checkup_voters voters = checkup_voters(checkup);
    if (checkup->leader != 0 && voters.here >= voters.majority && checkup_may_be_lost(checkup, node->id)) {
        char removal[CHECKUP_TEXT_SIZE];
        checkup_say(removal, "raftctl members remove %" PRIu64, node->id);
        checkup_add_step(found, STEP_CONDITIONAL | STEP_OR_REPLACE,
                         checkup_choose_command(checkup, checkup->self, removal, "curl -X DELETE %s/v1/members/%" PRIu64,
                                                checkup->client_url, node->id),
                         "if it is lost for good");
        checkup_remark(found, "or replace it, by starting a new node with its ID and %s",
                       checkup_name_flag(checkup, "replace").text);
    }
}

static struct service_command format_member_update(raft_node_id id) {
    return checkup_format_command(SERVICE_TEMPLATE, "etcdctl member update %" PRIx64 " --peer-urls URL", id);
}

/* Replaces the advice to correct --advertise, if the nodes run with etcd's options. */
static void advise_member_update(const struct checkup *checkup, struct checkup_finding *found) {
    if (checkup->has_etcd_options) {
        checkup_advise(found, format_member_update(found->node));
        checkup_remark(found, "where the others reach it; or correct its --listen-peer-urls");
    }
}

/* A survivor was recovered, and the majority that was given up is back: either may have taken the newest writes. */
static bool do_both_serve(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_is_elsewhere(checkup, node) && checkup->leader != 0 && node->reported_leader != 0;
}

static void report_other_cluster(const struct checkup *checkup, const struct checkup_node *node,
                                 struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_other_cluster, node->id);
    if (checkup->leader != 0 && (node->id == checkup->leader || is_heard(checkup, node))) {
        checkup_say(found->problem, "node %s is in this cluster, but its URL leads to a node of another cluster",
                    node->label.text);
        checkup_say(found->evidence, "%s is in cluster %s; this is cluster %s", node->url, node->cluster_id,
                    checkup->cluster_id);
        checkup_advise_text(found,
                            "start node %s again with its own address in --advertise or --cluster; do not move any data",
                            node->label.text);
        advise_member_update(checkup, found);
        return;
    }
    if (do_both_serve(checkup, node)) {
        checkup_say(found->problem, "two clusters are serving: node %s is in another one, which has a leader, too",
                    node->label.text);
        checkup_say(found->evidence, "%s is in cluster %s, led by node %" PRIu64 "; this is cluster %s, led by node %s",
                    node->url, node->cluster_id, node->reported_leader, checkup->cluster_id,
                    checkup_label(checkup, checkup->leader).text);
        checkup_advise(found, checkup_doctor_command(checkup, node->id, checkup_client_url(node)));
        checkup_remark(found, "decide which one is in use before you move any data away: both may have newer writes");
        return;
    }
    checkup_say(found->problem, "node %s has the data of another cluster", node->label.text);
    checkup_say(found->evidence, "%s is in cluster %s; this is cluster %s", node->url, node->cluster_id,
                checkup->cluster_id);
    if (checkup->leader != 0 && checkup->has_etcd_options) {
        checkup_advise_adding_again(node, found);
    } else if (checkup->leader != 0 && checkup_is_under_compose(checkup)) {
        checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_REBUILD), "if that data is old");
    } else if (checkup->leader != 0) {
        checkup_advise(found, checkup_command(checkup, found, SERVICE_REBUILD));
        checkup_add_condition(found, "if that data is old");
        checkup_add_text(found, "otherwise correct the host name or port of %s", node->url);
    } else if (checkup->has_etcd_options && node->client_url[0] == '\0') {
        checkup_advise(found, checkup_format_command(SERVICE_TEMPLATE, "raftd doctor CLIENT-URL"));
        checkup_remark(found, "of the node at %s: is that cluster the one in use?", node->url);
    } else {
        checkup_advise(found, checkup_doctor_command(checkup, node->id, checkup_client_url(node)));
        checkup_remark(found, "is that cluster the one in use?");
    }
}

/* Replaces the cause and the cure for a member that is stopped under compose. Returns false for any other member. */
static bool advise_start_of_container(const struct checkup *checkup, const struct checkup_node *node,
                                      struct checkup_finding *found) {
    if (!checkup_is_under_compose(checkup) || !checkup_is_stopped(checkup, node) || is_heard(checkup, node)) {
        return false;
    }
    checkup_say(found->problem, "node %s does not respond; it is probably stopped", node->label.text);
    checkup_advise_step(checkup, found, "start it", checkup_command(checkup, found, SERVICE_START));
    checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_LOG), "if it stays down");
    if (node->failure == PEERS_NO_ROUTE) {
        checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_RESTART), "if it hangs");
    }
    return true;
}

static void report_wrong_node(const struct checkup *checkup, const struct checkup_node *node,
                              struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_other_cluster, node->id);
    /* Identical nodes get an id with their disk (--discover): one that comes back without it is another member. */
    if (checkup_find(checkup, node->said_id) != NULL && strcmp(node->cluster_id, checkup->cluster_id) == 0) {
        checkup_say(found->problem, "node %s came back as node %s, or lost its address to it", node->label.text,
                    checkup_label(checkup, node->said_id).text);
        checkup_say(found->evidence, "%s responds as node %s, which is a member too", node->url,
                    checkup_label(checkup, node->said_id).text);
        checkup_advise_text(found, "start node %s with its own data directory", node->label.text);
    } else {
        checkup_say(found->problem, "another node responds at the address of node %s", node->label.text);
        checkup_say(found->evidence, "%s responds as node %s of cluster %s; this is cluster %s", node->url,
                    checkup_label(checkup, node->said_id).text, node->cluster_id[0] != '\0' ? node->cluster_id : "(none)",
                    checkup->cluster_id);
        checkup_advise_text(found, "correct the host name or port of %s, or the %s there", node->url,
                            checkup->has_etcd_options ? "options of the member" : "--id of the node");
    }
    if (!advise_start_of_container(checkup, node, found)) {
        offer_removal(checkup, node, found);
    }
}

/* Reports a rejected token or certificate. The node runs, so neither a restart nor its removal would help. */
static void report_rejection(const struct checkup *checkup, size_t place, const struct view *view,
                             struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    size_t self = (size_t)(checkup_find(checkup, checkup->self) - checkup->nodes);
    bool told = checkup->reach[self][place] == view->refusal; /* This node's own call was rejected. */
    struct checkup_finding *found = checkup_add(findings, &finding_refused, node->id);
    checkup_say(found->evidence, "%s: %s (asked by %s)", node->url,
                told ? node->why : checkup->reach_why[view->caller][place], view->refused);
    if (view->refusal == CHECKUP_TOKEN_REFUSED) {
        checkup_say(found->problem, "node %s runs, but rejects the token of %s", node->label.text, view->refused);
        checkup_advise_text(
            found, "give all nodes the same %s, which raftd reloads; while some have none, start the others with %s",
            checkup_name_flag(checkup, "token-file").text, checkup_name_flag(checkup, "tokens-optional").text);
    } else if (view->refusal == CHECKUP_CERTIFICATE_REFUSED) {
        checkup_say(found->problem, "node %s runs, but rejects the certificate of %s", node->label.text, view->refused);
        checkup_advise_text(
            found,
            "add their authority to --tls-ca of node %s; or renew --tls-cert and --tls-key of %s, each with its "
            "URI:raftd://node/ name; raftd reloads the files",
            node->label.text, view->refused);
    } else {
        checkup_say(found->problem, "node %s runs, but its certificate is rejected by %s", node->label.text, view->refused);
        checkup_advise_text(
            found,
            "renew --tls-cert and --tls-key of node %s, for %s, from an authority in --tls-ca of all nodes; "
            "raftd reloads the files",
            node->label.text, node->url);
    }
    if (checkup->has_etcd_options && view->refusal != CHECKUP_TOKEN_REFUSED) {
        checkup_advise_text(
            found, "replace the rejected --peer-cert-file: it must be signed by an authority in --peer-trusted-ca-file of "
                   "all members, and valid for the host in its member's peer URL; raftd reloads the files automatically");
    }
}

/* Advises to resolve the host of `url` on node `caller`, which is one of `callers`. */
static void advise_lookup(const struct checkup *checkup, const char *url, raft_node_id caller, const char *callers,
                          struct checkup_finding *found) {
    char host[MEMBERS_URL_SIZE];
    char lookup[CHECKUP_TEXT_SIZE];
    certificate_read_host(url, host, sizeof host);
    checkup_say(lookup, "getent ahosts %s", host);
    checkup_advise(found, checkup_choose_command(checkup, caller, lookup, "time %s", lookup));
    checkup_remark(found, "on %s: check each name server in /etc/resolv.conf, or add the name to /etc/hosts", callers);
}

/* Advises to repeat the failed call by hand. */
static void advise_call(const struct checkup *checkup, const struct checkup_node *node, const struct view *view,
                        struct checkup_finding *found) {
    char call[CHECKUP_TEXT_SIZE];
    checkup_say(call, "raftd health %s", node->url);
    checkup_advise(found,
                   checkup_choose_command(checkup, checkup->nodes[view->caller].id, call, "curl -v %s/healthz", node->url));
    checkup_remark(found, "on %s: check host name, firewall and route", view->missed_by);
}

static void report_silence(const struct checkup *checkup, size_t place, const struct view *view,
                           struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, node->id);
    const char *why = node->why[0] != '\0' ? node->why : checkup->reach_why[view->caller][place];
    enum peers_failure failure = node->why[0] != '\0' ? node->failure : checkup->reach_failure[view->caller][place];
    const enum service_manager manager = checkup->service.manager;
    char heard[80] = "";
    if (peer != NULL) { /* Until a node's first response, a leader counts from its own election. */
        snprintf(heard, sizeof heard, "; the leader last had contact with it %s%" PRIu64 " s ago",
                 peer->match_index == 0 ? "over " : "", peer->last_contact_ms / 1000);
    }
    struct checkup_finding *found = checkup_add(findings, &finding_member_silent, node->id);
    checkup_say(found->problem, "node %s does not respond", node->label.text);
    checkup_say(found->evidence, "%s: %s (asked by %s)%s", node->url, why[0] != '\0' ? why : "no answer", view->missed_by,
                heard);
    if (advise_start_of_container(checkup, node, found)) {
        return;
    }
    if (is_heard(checkup, node)) {
        checkup_say(found->problem, "node %s follows the leader, but does not respond at its URL", node->label.text);
        checkup_advise(found, checkup_doctor_command(checkup, checkup->self, checkup->client_url));
        checkup_remark(found, "again in a few seconds");
        checkup_add_text(found, "if nothing changes, give node %s an --advertise address that the others reach",
                         node->label.text);
        advise_member_update(checkup, found);
        if (failure == PEERS_NO_NAME) {
            advise_lookup(checkup, node->url, checkup->nodes[view->caller].id, view->missed_by, found);
        }
        return;
    }
    if (failure == PEERS_NO_NAME &&
        (manager == SERVICE_CONTAINER || manager == SERVICE_KUBERNETES || manager == SERVICE_HELM)) {
        /* A stopped container has no host name. */
        checkup_say(found->problem, "node %s does not respond; it is probably stopped", node->label.text);
        found->is_evident = true;
        checkup_advise_there(checkup, found, SERVICE_STATUS);
        checkup_remark(found, "start it");
        checkup_add_text(found, "if its container is running, fix DNS or /etc/hosts on %s", view->missed_by);
        return;
    }
    if (failure == PEERS_NO_NAME) {
        checkup_say(found->problem, "node %s does not respond: %s cannot resolve its host name", node->label.text,
                    view->missed_by);
        advise_lookup(checkup, node->url, checkup->nodes[view->caller].id, view->missed_by, found);
        checkup_add_text(found, "if the machine is down, start it");
    } else if (failure == PEERS_NO_ROUTE) {
        checkup_say(found->problem, "node %s does not respond: %s cannot call it at %s", node->label.text, view->missed_by,
                    node->url);
        advise_call(checkup, node, view, found);
        checkup_add_text(found, "if the machine is down, start it");
        checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_RESTART), "if only raftd hangs");
    } else {
        found->is_evident = true;
        checkup_advise_there(checkup, found, SERVICE_STATUS);
        checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_RESTART),
                         "if it does not run, or hangs");
        checkup_add_step(found, STEP_PLAIN, CHECKUP_NO_COMMAND, "if it runs, check its listen address and the firewall");
    }
    if (checkup->has_etcd_options) {
        checkup_add_step(found, STEP_CONDITIONAL, format_member_update(node->id), "if it has a new address");
    }
    offer_removal(checkup, node, found);
}

/* Returns the likely cause of a failed call to a node that runs. */
static const char *guess_cause(const struct checkup *checkup, const struct checkup_node *node, enum peers_failure failure) {
    const bool is_misdirected = failure == PEERS_REFUSED || failure == PEERS_WRONG_NODE;
    if (is_misdirected && url_is_loopback(node->url)) {
        return "a loopback URL leads each caller to its own machine";
    }
    if (is_misdirected && node->id == checkup->self && checkup->local_url[0] != '\0') {
        return "it listens only on a loopback address";
    }
    return failure == PEERS_WRONG_NODE ? "DNS, /etc/hosts or a proxy leads to the wrong node"
           : failure == PEERS_REFUSED  ? "it listens on another address or port, or a firewall rejects the calls"
           : failure == PEERS_NO_NAME  ? "the caller's DNS is slow, is down or lacks the name"
                                       : "a firewall, a proxy or a route drops the calls";
}

/* Reports the failed links to a node. */
static void report_links(const struct checkup *checkup, size_t place, const struct view *view,
                         const struct finding_kind *kind, struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    struct checkup_finding *found = checkup_add(findings, kind, node->id);
    checkup_say(found->problem, "%s cannot call node %s at %s", view->missed_by, node->label.text, node->url);
    checkup_say(found->evidence, "likely cause: %s%s",
                guess_cause(checkup, node, checkup->reach_failure[view->caller][place]), view->reasons);
    if (advise_start_of_container(checkup, node, found)) {
        return;
    }
    advise_call(checkup, node, view, found);
    if (checkup->reach_failure[view->caller][place] == PEERS_NO_NAME) {
        advise_lookup(checkup, node->url, checkup->nodes[view->caller].id, view->missed_by, found);
    } else if (view->reached == 0 && checkup->reach_failure[view->caller][place] != PEERS_NO_ROUTE &&
               !checkup_is_under_compose(checkup)) {
        checkup_advise(
            found, checkup_format_command(SERVICE_TEMPLATE,
                                          "raftd --listen 0.0.0.0:PORT --advertise %.*s://NAME-THAT-OTHERS-REACH:PORT ...",
                                          (int)url_split_string(node->url).scheme.size, node->url));
        checkup_remark(found, "start node %s again with these", node->label.text);
        advise_member_update(checkup, found);
    }
}

/* Returns true if another node responds at the member's URL, and has not simply taken its place. */
static bool has_wrong_url(const struct checkup *checkup, const struct checkup_node *node) {
    const bool is_local = url_is_loopback(node->url) && !url_is_loopback(checkup_find(checkup, checkup->self)->url);
    const struct checkup_node *other = checkup_find(checkup, node->said_id);
    const bool is_misrouted =
        other != NULL && strcmp(other->url, node->url) != 0 && !checkup_may_be_lost(checkup, node->id);
    return node->answered && node->failure == PEERS_WRONG_NODE &&
           (is_local || is_misrouted || node->id == checkup->leader || is_heard(checkup, node));
}

static void report_new_url(const struct checkup_node *node, struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_advertise_unreachable, node->id);
    checkup_say(found->problem, "the leader cannot call node %s at its new --advertise URL", node->label.text);
    checkup_say(found->evidence, "%s; the member list keeps the old URL", node->url_problem);
    checkup_advise_text(found, "correct --advertise or --listen of node %s, or else DNS or the firewall", node->label.text);
}

/* The finding is only a hint, because all nodes and clients may be on this machine. */
static void check_listener(const struct checkup *checkup, struct checkup_findings *findings) {
    if (checkup->local_url[0] != '\0' && !url_is_loopback(checkup->local_url)) {
        struct checkup_finding *found = checkup_add(findings, &finding_loopback_name, checkup->self);
        checkup_say(found->problem, "no other machine can reach node %s", checkup_label(checkup, checkup->self).text);
        checkup_say(found->evidence, "it listens on %s, and that name resolves to a loopback address there",
                    checkup->local_url);
        checkup_advise_text(found, "listen on 0.0.0.0, or remove the name from 127.0.1.1 in /etc/hosts");
    }
}

/* If other members have tried to call this node, report_links gives the cause instead. */
static void check_loopback(const struct checkup *checkup, const struct view *view, struct checkup_findings *findings) {
    if (checkup->has_remote_members && url_is_loopback(checkup->local_url) && checkup->leader == 0 && view->tried == 0) {
        struct checkup_finding *found = checkup_add(findings, &finding_loopback_listener, checkup->self);
        checkup_say(found->problem, "no other machine can reach node %s", checkup_label(checkup, checkup->self).text);
        checkup_say(found->evidence, "it listens only on %s, but its member list names other hosts", checkup->local_url);
        checkup_advise_text(found, "restart it with 0.0.0.0 in %s, unless a local proxy forwards their requests",
                            checkup->has_etcd_options ? "--listen-peer-urls" : "--listen");
    }
}

static void report_lookup(const struct checkup *checkup, const struct checkup_node *node,
                          struct checkup_findings *findings) {
    const char *url = checkup_find(checkup, node->lookup_of)->url;
    struct checkup_finding *found = checkup_add(findings, &finding_name_lookup, node->id);
    checkup_say(found->problem, "name lookups on node %s are slow or fail", node->label.text);
    checkup_say(found->evidence, "the lookup for %s %s; the node uses the last known address, which a restart discards",
                url, node->lookup_problem);
    advise_lookup(checkup, url, node->id, "its machine", found);
}

/* Returns true if a member advertises a new URL, and is not found at the listed one. */
static bool has_moved(const struct checkup *checkup, const struct checkup_node *node, const struct view *view) {
    /* Members that reject the certificate for the new address return no list of reachable nodes. If all others are down,
     * the new URL may be just another name of the listed one. */
    const struct checkup_voters voters = checkup_voters(checkup);
    const bool is_cut_off = view->tried > 0 || (checkup->leader == 0 && voters.here + voters.refusing > 1);
    const bool is_missed = node->id == checkup->self ? view->reached == 0 && is_cut_off : !checkup_is_ours(checkup, node);
    return node->new_url[0] != '\0' && is_missed && view->refusal == CHECKUP_NOT_TRIED;
}

static void report_move(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings) {
    const struct checkup_node *other = &checkup->nodes[node == checkup->nodes ? 1 : 0];
    const char *endpoint =
        node->id != checkup->self || checkup->leader != 0 ? checkup->client_url : checkup_client_url(other);
    struct checkup_finding *found = checkup_add(findings, &finding_member_moved, node->id);
    checkup_say(found->problem, "node %s runs at another address than the member list has", node->label.text);
    checkup_say(found->evidence, "it advertises %s, and is not found at %s", node->new_url, node->url);
    checkup_advise(found, checkup_format_command(SERVICE_RUNNABLE,
                                                 "etcdctl --endpoints %s member update %" PRIx64 " --peer-urls %s",
                                                 endpoint, node->id, node->new_url));
    checkup_add_condition(found, "if it has moved");
    checkup_add_text(found, "otherwise restart it with the listed URL in --listen-peer-urls");
    if (url_is_downgrade(node->url, node->new_url)) {
        checkup_advise_text(found, "restart node %s with %s in --listen-peer-urls and --initial-advertise-peer-urls",
                            node->label.text, node->url);
    }
}

/* Reports a node that can be reached, but with which the leader has long had no contact. */
static void check_contact(const struct checkup *checkup, const struct checkup_node *node,
                          struct checkup_findings *findings) {
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, node->id);
    if (peer == NULL || peer->last_contact_ms < CHECKUP_SILENT_MS || !checkup_takes_part(checkup, node)) {
        return;
    }
    if (node->stalled || node->contradicted_at != 0) {
        return; /* It cannot store the leader's term, or rejects the leader. Each has its own finding. */
    }
    struct checkup_finding *found = checkup_add(findings, &finding_member_without_contact, node->id);
    checkup_say(found->problem, "node %s can be reached, but does not respond to the leader", node->label.text);
    checkup_say(found->evidence, "the leader, node %s, last had contact with it %s%" PRIu64 " s ago",
                checkup_label(checkup, checkup->leader).text, peer->match_index == 0 ? "over " : "",
                peer->last_contact_ms / 1000);
    checkup_advise(found, checkup_command(checkup, found, SERVICE_LOG));
    checkup_remark(found, "on both: a token or a certificate may be rejected");
}

void checkup_contacts(const struct checkup *checkup, struct checkup_findings *findings) {
    check_listener(checkup, findings);
    for (size_t i = 0; i < checkup->count; i++) {
        const struct checkup_node *node = &checkup->nodes[i];
        bool self = node->id == checkup->self;
        struct view view = view_of(checkup, i);
        if (self) {
            check_loopback(checkup, &view, findings);
        }
        if (node->lookup_of != 0) {
            report_lookup(checkup, node, findings);
        }
        if (!node->member && !(node->awaited && do_both_serve(checkup, node))) {
            continue;
        }
        if (has_moved(checkup, node, &view)) {
            report_move(checkup, node, findings);
        } else if (checkup_is_elsewhere(checkup, node)) {
            report_other_cluster(checkup, node, findings);
        } else if (has_wrong_url(checkup, node)) {
            report_links(checkup, i, &view, &finding_other_cluster, findings);
        } else if (node->answered && !checkup_is_ours(checkup, node)) {
            report_wrong_node(checkup, node, findings);
        } else if (node->url_problem[0] != '\0') {
            report_new_url(node, findings);
        } else if (view.refusal != CHECKUP_NOT_TRIED) {
            report_rejection(checkup, i, &view, findings);
        } else if (!self && !node->answered && view.reached == 0) {
            report_silence(checkup, i, &view, findings);
        } else if (view.reached < view.tried) {
            report_links(checkup, i, &view,
                         view.reached == 0 ? &finding_advertise_unreachable : &finding_partly_unreachable, findings);
        } else {
            check_contact(checkup, node, findings);
        }
    }
}
