#include "api/routes/doctor/checkup.h"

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

/* Removal needs a leader with a majority, and a long silence: a short one is most often a restart. */
static bool is_removable(const struct checkup *checkup, const struct checkup_node *node) {
    struct checkup_voters voters = checkup_voters(checkup);
    return checkup->leader != 0 && voters.here >= voters.majority && checkup_may_be_lost(checkup, node->id);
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
        found->facts.cause = URL_MISLEADS;
        return;
    }
    if (do_both_serve(checkup, node)) {
        checkup_say(found->problem, "two clusters are serving: node %s is in another one, which has a leader, too",
                    node->label.text);
        checkup_say(found->evidence, "%s is in cluster %s, led by node %" PRIu64 "; this is cluster %s, led by node %s",
                    node->url, node->cluster_id, node->reported_leader, checkup->cluster_id,
                    checkup_label(checkup, checkup->leader).text);
        found->facts.cause = BOTH_SERVE;
        return;
    }
    checkup_say(found->problem, "node %s has the data of another cluster", node->label.text);
    checkup_say(found->evidence, "%s is in cluster %s; this is cluster %s", node->url, node->cluster_id,
                checkup->cluster_id);
    found->facts.cause = FOREIGN_DATA;
    checkup_note(found, HAS_LEADER, checkup->leader != 0);
    checkup_note(found, HAS_URL, node->client_url[0] != '\0');
}

/* Replaces the cause if the member's silence shows that it is stopped. Returns false if it does not. */
static bool explain_by_stop(const struct checkup *checkup, const struct checkup_node *node, struct checkup_finding *found) {
    if (!checkup_get_traits(checkup).has_one_network || !checkup_is_stopped(checkup, node) || is_heard(checkup, node)) {
        return false;
    }
    checkup_say(found->problem, "node %s does not respond; it is probably stopped", node->label.text);
    found->facts.cause = PROBABLY_STOPPED;
    checkup_note(found, ROUTE_FAILS, node->failure == PEERS_NO_ROUTE);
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
        found->facts.cause = OTHER_MEMBER_RESPONDS;
    } else {
        checkup_say(found->problem, "another node responds at the address of node %s", node->label.text);
        checkup_say(found->evidence, "%s responds as node %s of cluster %s; this is cluster %s", node->url,
                    checkup_label(checkup, node->said_id).text, node->cluster_id[0] != '\0' ? node->cluster_id : "(none)",
                    checkup->cluster_id);
        found->facts.cause = STRANGER_RESPONDS;
    }
    if (!explain_by_stop(checkup, node, found)) {
        checkup_note(found, REMOVABLE, is_removable(checkup, node));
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
    checkup_say(found->facts.text, "%s", view->refused);
    if (view->refusal == CHECKUP_TOKEN_REFUSED) {
        found->facts.cause = TOKEN_REJECTED;
        checkup_say(found->problem, "node %s runs, but rejects the token of %s", node->label.text, view->refused);
    } else if (view->refusal == CHECKUP_CERTIFICATE_REFUSED) {
        found->facts.cause = CALLER_CERTIFICATE_REJECTED;
        checkup_say(found->problem, "node %s runs, but rejects the certificate of %s", node->label.text, view->refused);
    } else {
        found->facts.cause = OWN_CERTIFICATE_REJECTED;
        checkup_say(found->problem, "node %s runs, but its certificate is rejected by %s", node->label.text, view->refused);
    }
}

/* Records the callers that fail, and one on which the operator can repeat the call. */
static void note_callers(const struct checkup *checkup, const struct view *view, struct checkup_finding *found) {
    found->facts.other = checkup->nodes[view->caller].id;
    checkup_say(found->facts.text, "%s", view->missed_by);
}

static void explain_absence(const struct checkup *checkup, const struct checkup_node *node, enum peers_failure failure,
                            struct checkup_finding *found) {
    char reason[CHECKUP_TEXT_SIZE] = "";
    if (failure == PEERS_NO_NAME) {
        checkup_say(reason, ": %s cannot resolve its host name", found->facts.text);
    } else if (failure == PEERS_NO_ROUTE) {
        checkup_say(reason, ": %s cannot call it at %s", found->facts.text, node->url);
    }
    checkup_say(found->problem, "node %s does not respond%s", node->label.text, reason);
    checkup_say(found->summary, "node %s is unreachable%s", node->label.text, reason);
    found->is_evident = reason[0] == '\0';
    found->facts.cause = found->is_evident ? PORT_SILENT : HOST_UNREACHED;
    checkup_note(found, NAME_FAILS, failure == PEERS_NO_NAME);
    checkup_note(found, CALL_FAILS, failure == PEERS_NO_ROUTE);
    checkup_note(found, STOPPED, checkup_is_stopped(checkup, node));
    checkup_note(found, REMOVABLE, is_removable(checkup, node));
}

static void report_silence(const struct checkup *checkup, size_t place, const struct view *view,
                           struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, node->id);
    const char *why = node->why[0] != '\0' ? node->why : checkup->reach_why[view->caller][place];
    enum peers_failure failure = node->why[0] != '\0' ? node->failure : checkup->reach_failure[view->caller][place];
    char heard[80] = "";
    if (peer != NULL) { /* Until a node's first response, a leader counts from its own election. */
        snprintf(heard, sizeof heard, "; the leader last had contact with it %s%" PRIu64 " s ago",
                 peer->match_index == 0 ? "over " : "", peer->last_contact_ms / 1000);
    }
    struct checkup_finding *found = checkup_add(findings, &finding_member_silent, node->id);
    checkup_say(found->evidence, "%s: %s (asked by %s)%s", node->url, why[0] != '\0' ? why : "no answer", view->missed_by,
                heard);
    note_callers(checkup, view, found);
    if (explain_by_stop(checkup, node, found)) {
        checkup_say(found->summary, "node %s is probably stopped", node->label.text);
    } else if (is_heard(checkup, node)) {
        checkup_say(found->problem, "node %s follows the leader, but does not respond at its URL", node->label.text);
        checkup_say(found->summary, "node %s follows the leader, but is unreachable at its URL", node->label.text);
        found->facts.cause = failure == PEERS_NO_NAME ? 0 : ONLY_FOLLOWS;
        checkup_note(found, NAME_FAILS, failure == PEERS_NO_NAME);
    } else if (failure == PEERS_NO_NAME && checkup_get_traits(checkup).drops_names) {
        checkup_say(found->problem, "node %s does not respond; it is probably stopped", node->label.text);
        checkup_say(found->summary, "node %s is probably stopped", node->label.text);
        found->is_evident = true;
        found->facts.cause = CONTAINER_UNNAMED;
    } else {
        explain_absence(checkup, node, failure, found);
    }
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
    const enum peers_failure failure = checkup->reach_failure[view->caller][place];
    checkup_say(found->evidence, "likely cause: %s%s", guess_cause(checkup, node, failure), view->reasons);
    note_callers(checkup, view, found);
    if (!explain_by_stop(checkup, node, found)) {
        const bool is_address_wrong = view->reached == 0 && failure != PEERS_NO_NAME && failure != PEERS_NO_ROUTE;
        found->facts.cause = is_address_wrong ? ADDRESS_WRONG : 0;
        checkup_note(found, failure == PEERS_NO_NAME ? NAME_FAILS : CALL_FAILS, true);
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

static void report_new_url(const struct checkup *checkup, const struct checkup_node *node,
                           struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_advertise_unreachable, node->id);
    checkup_say(found->problem, "the leader cannot call node %s at its new --advertise URL", node->label.text);
    checkup_say(found->evidence, "%s; the member list keeps the old URL", node->url_problem);
    found->facts.cause = NEW_URL_FAILS;
    found->facts.other = checkup->self;
}

/* The finding is only a hint, because all nodes and clients may be on this machine. */
static void check_listener(const struct checkup *checkup, struct checkup_findings *findings) {
    if (checkup->local_url[0] != '\0' && !url_is_loopback(checkup->local_url)) {
        struct checkup_finding *found = checkup_add(findings, &finding_loopback_name, checkup->self);
        checkup_say(found->problem, "no other machine can reach node %s", checkup_label(checkup, checkup->self).text);
        checkup_say(found->evidence, "it listens on %s, and that name resolves to a loopback address there",
                    checkup->local_url);
    }
}

/* If other members have tried to call this node, report_links gives the cause instead. */
static void check_loopback(const struct checkup *checkup, const struct view *view, struct checkup_findings *findings) {
    if (checkup->has_remote_members && url_is_loopback(checkup->local_url) && checkup->leader == 0 && view->tried == 0) {
        struct checkup_finding *found = checkup_add(findings, &finding_loopback_listener, checkup->self);
        checkup_say(found->problem, "no other machine can reach node %s", checkup_label(checkup, checkup->self).text);
        checkup_say(found->evidence, "it listens only on %s, but its member list names other hosts", checkup->local_url);
    }
}

static void report_lookup(const struct checkup *checkup, const struct checkup_node *node,
                          struct checkup_findings *findings) {
    const char *url = checkup_find(checkup, node->lookup_of)->url;
    struct checkup_finding *found = checkup_add(findings, &finding_name_lookup, node->id);
    checkup_say(found->problem, "name lookups on node %s are slow or fail", node->label.text);
    checkup_say(found->evidence, "the lookup for %s %s; the node uses the last known address, which a restart discards",
                url, node->lookup_problem);
    found->facts.other = node->lookup_of;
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
    struct checkup_finding *found = checkup_add(findings, &finding_member_moved, node->id);
    checkup_say(found->problem, "node %s runs at another address than the member list has", node->label.text);
    checkup_say(found->evidence, "it advertises %s, and is not found at %s", node->new_url, node->url);
    found->facts.other = node->id != checkup->self || checkup->leader != 0 ? checkup->self : other->id;
    memcpy(found->facts.url, node->new_url, sizeof found->facts.url);
    checkup_note(found, DROPS_TLS, url_is_downgrade(node->url, node->new_url));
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
            report_new_url(checkup, node, findings);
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
