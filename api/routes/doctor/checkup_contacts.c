#include "api/routes/doctor/checkup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { LIST_SIZE = CHECKUP_TEXT_SIZE / 4 }; /* "node 1, node 2" */

/* Who of the others reaches a node. */
struct view {
    size_t tried;
    size_t reached;
    char missed_by[LIST_SIZE];
    enum checkup_reach refusal; /* CHECKUP_NOT_TRIED: there is none. */
    char refused[LIST_SIZE];    /* Between it and whom. */
};

static void add_name(char list[LIST_SIZE], raft_node_id id) {
    size_t size = strlen(list);
    snprintf(list + size, LIST_SIZE - size, "%snode %" PRIu64, size > 0 ? ", " : "", id);
}

static struct view view_of(const struct checkup *checkup, size_t to) {
    struct view view = {0};
    for (size_t from = 0; from < checkup->count; from++) {
        enum checkup_reach reach = checkup->reach[from][to];
        if (from == to || reach == CHECKUP_NOT_TRIED || checkup_is_elsewhere(checkup, &checkup->nodes[from])) {
            continue; /* Who is in another cluster tells of the nodes there. */
        }
        view.tried++;
        if (reach == CHECKUP_REACHED) {
            view.reached++;
            continue;
        }
        add_name(view.missed_by, checkup->nodes[from].id);
        if (reach > CHECKUP_NOT_REACHED && (view.refusal == CHECKUP_NOT_TRIED || view.refusal == reach)) {
            view.refusal = reach;
            add_name(view.refused, checkup->nodes[from].id);
        }
    }
    return view;
}

/* Certainly: who leads since less than a second takes all for heard. */
static bool is_heard(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_find_peer(checkup, 0, node->id) != NULL && checkup_find_peer(checkup, 1, node->id) != NULL &&
           checkup_is_heard(checkup, node->id);
}

/* Nobody can be removed while nobody leads, or by a leader that has just lost its majority; and nobody is gone whom the
 * leader hears. */
static void offer_removal(const struct checkup *checkup, const struct checkup_node *node, struct checkup_finding *found) {
    size_t size = strlen(found->command);
    struct checkup_voters voters = checkup_voters(checkup);
    if (checkup->leader != 0 && voters.here >= voters.majority && !is_heard(checkup, node)) {
        snprintf(found->command + size, sizeof found->command - size,
                 "; if it is lost for good: curl -X DELETE %s/v1/members/%" PRIu64
                 "   # or replace it, by starting a new node with its ID and %s",
                 checkup->client_url, node->id, checkup_name_flag(checkup, "replace").text);
    }
}

/* Replaces the advice to correct --advertise, if the nodes run with etcd's options. */
static void advise_member_update(const struct checkup *checkup, struct checkup_finding *found) {
    if (checkup->has_etcd_options) {
        checkup_say(found->command,
                    "etcdctl member update %" PRIx64 " --peer-urls URL   # where the others reach it; or correct its "
                    "--listen-peer-urls",
                    found->node);
    }
}

/* A survivor was recovered, and the majority that was given up is back: either may have taken the newest writes. */
static bool do_both_serve(const struct checkup *checkup, const struct checkup_node *node) {
    return checkup_is_elsewhere(checkup, node) && checkup->leader != 0 && node->said_leader != 0;
}

static void tell_elsewhere(const struct checkup *checkup, const struct checkup_node *node,
                           struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, CHECKUP_PROBLEM, "other_cluster", node->id);
    if (checkup->leader != 0 && (node->id == checkup->leader || is_heard(checkup, node))) {
        checkup_say(found->problem, "node %" PRIu64 " is in this cluster, but its URL leads to a node of another cluster",
                    node->id);
        checkup_say(found->evidence, "%s is in cluster %s; this is cluster %s", node->url, node->cluster_id,
                    checkup->cluster_id);
        checkup_say(found->command,
                    "start node %" PRIu64 " again with its own URL in --advertise or --cluster; do not move any data",
                    node->id);
        advise_member_update(checkup, found);
        return;
    }
    if (do_both_serve(checkup, node)) {
        checkup_say(found->problem, "two clusters are serving: node %" PRIu64 " is in another one, which has a leader, too",
                    node->id);
        checkup_say(found->evidence,
                    "%s is in cluster %s, led by node %" PRIu64 "; this is cluster %s, led by node %" PRIu64, node->url,
                    node->cluster_id, node->said_leader, checkup->cluster_id, checkup->leader);
        checkup_say(found->command,
                    "raftd doctor %s   # decide which one is in use before you move any data away: both may "
                    "have newer writes",
                    checkup_client_url(node));
        return;
    }
    checkup_say(found->problem, "node %" PRIu64 " has the data of another cluster", node->id);
    checkup_say(found->evidence, "%s is in cluster %s; this is cluster %s", node->url, node->cluster_id,
                checkup->cluster_id);
    if (checkup->leader != 0 && checkup->has_etcd_options) {
        checkup_advise_adding_again(node, found);
    } else if (checkup->leader != 0) {
        checkup_say(found->command,
                    "mv DIR DIR.old; raftd --id %" PRIu64
                    " --replace ...   # if that data is old; otherwise correct the host name or port of %s",
                    node->id, node->url);
    } else if (checkup->has_etcd_options && node->client_url[0] == '\0') {
        checkup_say(found->command, "raftd doctor CLIENT-URL   # of the node at %s: is that cluster the one in use?",
                    node->url);
    } else {
        checkup_say(found->command, "raftd doctor %s   # is that cluster the one in use?", checkup_client_url(node));
    }
}

static void tell_stranger(const struct checkup *checkup, const struct checkup_node *node,
                          struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, CHECKUP_PROBLEM, "other_cluster", node->id);
    /* Identical nodes get an id with their disk (--discover): one that comes back without it is another member. */
    if (checkup_find(checkup, node->said_id) != NULL && strcmp(node->cluster_id, checkup->cluster_id) == 0) {
        checkup_say(found->problem, "node %" PRIu64 " came back as node %" PRIu64 ", or lost its address to it", node->id,
                    node->said_id);
        checkup_say(found->evidence, "%s answers as node %" PRIu64 ", which is a member too", node->url, node->said_id);
        checkup_say(found->command, "start node %" PRIu64 " with its own data directory", node->id);
    } else {
        checkup_say(found->problem, "another node answers at the address of node %" PRIu64, node->id);
        checkup_say(found->evidence, "%s answers as node %" PRIu64 " of cluster %s; this is cluster %s", node->url,
                    node->said_id, node->cluster_id[0] != '\0' ? node->cluster_id : "(none)", checkup->cluster_id);
        checkup_say(found->command, "correct the host name or port of %s, or the %s there", node->url,
                    checkup->has_etcd_options ? "options of the member" : "--id of the node");
    }
    offer_removal(checkup, node, found);
}

/* Who refuses, or is refused, runs: neither a restart nor its removal mends that. */
static void tell_refusal(const struct checkup *checkup, size_t place, const struct view *view,
                         struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    size_t self = (size_t)(checkup_find(checkup, checkup->self) - checkup->nodes);
    bool told = checkup->reach[self][place] == view->refusal; /* To the node that is asked. */
    struct checkup_finding *found = checkup_add(findings, CHECKUP_PROBLEM, "refused", node->id);
    checkup_say(found->evidence, "%s: %s (asked by %s)", node->url, told ? node->why : checkup->reach_why[place],
                view->refused);
    if (view->refusal == CHECKUP_TOKEN_REFUSED) {
        checkup_say(found->problem, "node %" PRIu64 " runs, but rejects the token of %s", node->id, view->refused);
        checkup_say(found->command,
                    "give all nodes the same %s; raftd reloads it automatically; while some have none yet, "
                    "start those that have one with --tokens-optional, too",
                    checkup_name_flag(checkup, "token-file").text);
    } else if (view->refusal == CHECKUP_CERTIFICATE_REFUSED) {
        checkup_say(found->problem, "node %" PRIu64 " runs, but rejects the certificate of %s", node->id, view->refused);
        checkup_say(found->command,
                    "add the certificate authority of %s to --tls-ca of node %" PRIu64 "; if it is there already, renew "
                    "--tls-cert and --tls-key of %s, with URI:raftd://node/ID; raftd reloads the files automatically",
                    view->refused, node->id, view->refused);
    } else {
        checkup_say(found->problem, "node %" PRIu64 " runs, but its certificate is rejected by %s", node->id,
                    view->refused);
        checkup_say(found->command,
                    "renew --tls-cert and --tls-key of node %" PRIu64 ": signed by an authority in --tls-ca of all "
                    "nodes, not expired, for the host name in %s; raftd reloads the files automatically",
                    node->id, node->url);
    }
    if (checkup->has_etcd_options && view->refusal != CHECKUP_TOKEN_REFUSED) {
        checkup_say(found->command,
                    "replace the rejected --peer-cert-file: it must be signed by an authority in --peer-trusted-ca-file of "
                    "all members, and valid for the host in its member's peer URL; raftd reloads the files automatically");
    }
}

static void tell_silent(const struct checkup *checkup, size_t place, const struct view *view,
                        struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, node->id);
    const char *why = node->why[0] != '\0' ? node->why : checkup->reach_why[place];
    enum peers_failure failure = node->why[0] != '\0' ? node->failure : checkup->reach_failure[place];
    char heard[80] = "";
    if (peer != NULL) {
        snprintf(heard, sizeof heard, "; the leader last had contact with it %" PRIu64 " s ago",
                 peer->last_contact_ms / 1000);
    }
    struct checkup_finding *found = checkup_add(findings, CHECKUP_PROBLEM, "member_silent", node->id);
    checkup_say(found->problem, "node %" PRIu64 " does not respond", node->id);
    checkup_say(found->evidence, "%s: %s (asked by %s)%s", node->url, why[0] != '\0' ? why : "no answer", view->missed_by,
                heard);
    if (is_heard(checkup, node)) {
        checkup_say(found->problem, "node %" PRIu64 " follows the leader, but does not respond at its URL", node->id);
        checkup_say(found->command,
                    "raftd doctor %s   # again in a few seconds: a node that has moved announces its new URL; if nothing "
                    "changes, start node %" PRIu64 " with an --advertise URL that the others can reach",
                    checkup->client_url, node->id);
        advise_member_update(checkup, found);
        return;
    }
    if (failure == PEERS_NO_NAME) {
        checkup_say(found->problem, "node %" PRIu64 " does not respond; it is probably stopped", node->id);
        checkup_say(found->command,
                    "docker ps -a   # on its machine; start it: a stopped container has no host name; if it is running, "
                    "fix DNS or /etc/hosts on %s",
                    view->missed_by);
        return;
    }
    if (failure == PEERS_NO_ROUTE) {
        checkup_say(found->command,
                    "curl -v %s/healthz   # on %s: check host name, firewall and route; if the machine is "
                    "down, start it; if only raftd hangs: systemctl restart raftd",
                    node->url, view->missed_by);
    } else {
        checkup_say(found->command,
                    "systemctl status raftd   # on its machine; if it does not run, or hangs: systemctl restart raftd");
    }
    offer_removal(checkup, node, found);
}

static void tell_unreachable(const struct checkup *checkup, size_t place, const struct view *view,
                             struct checkup_findings *findings) {
    const struct checkup_node *node = &checkup->nodes[place];
    bool by_all = view->reached == 0;
    struct checkup_finding *found =
        checkup_add(findings, CHECKUP_PROBLEM, by_all ? "advertise_unreachable" : "partly_unreachable", node->id);
    checkup_say(found->problem, "node %" PRIu64 " %s", node->id,
                !by_all                     ? "cannot be reached by some of the others"
                : checkup->has_etcd_options ? "serves, but the others do not reach it at its peer URL"
                                            : "serves, but the others do not reach it at its --advertise URL");
    checkup_say(found->evidence, "%s does not reach it at %s: %s", view->missed_by, node->url,
                checkup->reach_why[place][0] != '\0' ? checkup->reach_why[place] : "no answer");
    if (by_all) {
        checkup_say(found->command,
                    "raftd --advertise http://NAME-THAT-OTHERS-REACH:PORT ...   # start node %" PRIu64 " again with it",
                    node->id);
        advise_member_update(checkup, found);
    } else {
        checkup_say(found->command, "curl -v %s/healthz   # on %s: check host name, firewall and route", node->url,
                    view->missed_by);
    }
}

/* It can be reached, and yet the leader has not heard it for long. */
static void look_at_contact(const struct checkup *checkup, const struct checkup_node *node,
                            struct checkup_findings *findings) {
    const struct checkup_peer *peer = checkup_find_peer(checkup, 1, node->id);
    if (peer == NULL || peer->last_contact_ms < CHECKUP_SILENT_MS || !checkup_takes_part(checkup, node)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, CHECKUP_PROBLEM, "member_without_contact", node->id);
    checkup_say(found->problem, "node %" PRIu64 " can be reached, but does not respond to the leader", node->id);
    checkup_say(found->evidence, "the leader, node %" PRIu64 ", last had contact with it %" PRIu64 " s ago",
                checkup->leader, peer->last_contact_ms / 1000);
    checkup_say(found->command, "journalctl -u raftd   # on both: a token or a certificate may be rejected");
}

void checkup_contacts(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->count; i++) {
        const struct checkup_node *node = &checkup->nodes[i];
        bool self = node->id == checkup->self;
        struct view view = view_of(checkup, i);
        if (!node->member && !(node->awaited && do_both_serve(checkup, node))) {
            continue;
        }
        if (checkup_is_elsewhere(checkup, node)) {
            tell_elsewhere(checkup, node, findings);
        } else if (node->answered && !checkup_is_ours(checkup, node)) {
            tell_stranger(checkup, node, findings);
        } else if (view.refusal != CHECKUP_NOT_TRIED) {
            tell_refusal(checkup, i, &view, findings);
        } else if (!self && !node->answered && view.reached == 0) {
            tell_silent(checkup, i, &view, findings);
        } else if (view.reached < view.tried) {
            tell_unreachable(checkup, i, &view, findings);
        } else {
            look_at_contact(checkup, node, findings);
        }
    }
}
