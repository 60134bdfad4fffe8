#include "server/node/links/links.h"

#include "server/base/min_max.h"
#include "server/node/contacts.h"
#include "server/node/handover.h"
#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"

#include <stdio.h>
#include <string.h>

/* A healthy link is checked in every second tick, any other in every tick. The limits count checks, not time, so a pause of
 * this node does not fail a link. */
enum {
    TICK_MIN_MS = 500,
    FAILING_CHECKS = 3, /* Checks without a success after which a link is reported. */
    CUT_OFF_CHECKS = 6, /* Checks without a response after which a follower is not ready. */
    TRANSFER_TICKS = 3, /* Longer than the interval of checks, so that all reports describe the same network. */
    RETRY_TICKS = 20    /* A voter may decline to lead, and each attempt delays writes. */
};

uint64_t links_tick_ms(const struct node *node) {
    return MAX(node->options.election_timeout_ms / 2, TICK_MIN_MS);
}

static struct contact_link *get_link(struct node *node, raft_node_id id) {
    contacts_record_request(node, id);
    return &contacts_find(node->contacts, id)->link;
}

/* Returns true if checks or reports show that `from` can call `to`. */
static bool can_call(const struct node *node, raft_node_id from, raft_node_id to) {
    const struct contact *contact = contacts_find(node->contacts, from == node->options.id ? to : from);
    if (from == to || contact == NULL) {
        return from == to;
    }
    const struct contact_link *link = &contact->link;
    return from == node->options.id ? link->is_checked && link->probes < FAILING_CHECKS && link->connects < FAILING_CHECKS
                                    : !members_has_id(link->cannot_call, link->cannot_call_count, to);
}

/* -- Checks -- */

static void send_check(struct node *node, const struct members_member *member, uint64_t connect_timeout_ms) {
    struct message_request request = {.kind = MESSAGE_PROBE, .probe.machine = node->options.machine->name};
    requests_in_flight_send(node, member, &request, 0, (uint32_t)(CUT_OFF_CHECKS * links_tick_ms(node)));
    requests_in_flight_connect(node, member, (uint32_t)connect_timeout_ms);
}

static void check_link(struct node *node, const struct members_member *member) {
    struct contact_link *link = get_link(node, member->id);
    const bool is_leader = member->id == node_leader(node);
    const uint64_t interval_ticks = link->probes == 0 && link->connects == 0 ? 2 : 1;
    if (!link->is_checked) { /* A successor has to prove its links; the leader does not. */
        link->probes = link->connects = is_leader ? 0 : FAILING_CHECKS;
    } else if (node->now_ms < link->checked_ms + (interval_ticks * links_tick_ms(node))) {
        return;
    }
    link->is_checked = true;
    link->checked_ms = node->now_ms;
    link->probes++;
    link->connects++;
    if (is_leader && link->probes >= CUT_OFF_CHECKS) {
        node->links->reaches_leader = false;
    }
    send_check(node, member, CUT_OFF_CHECKS * links_tick_ms(node));
}

static void survey_voters(struct node *node) {
    const struct members *members = node_members(node);
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->id == node->options.id || member->id == node_leader(node)) {
            continue;
        }
        struct contact *contact = contacts_find(node->contacts, member->id);
        if (node->links->is_surveying && member->voter) {
            check_link(node, member);
        } else if (contact != NULL) {
            contact->link.is_checked = false;
        }
    }
}

/* The probe detects a dead leader behind a proxy. The connection detects a container whose address has vanished with it.
 * Its timeout can be short, because the kernel accepts it even while the leader is busy. */
void links_on_disconnected(struct node *node, raft_node_id id) {
    const struct members_member *leader = members_history_find(&node->members_history, id);
    if (leader != NULL && id == node_leader(node) && !node_is_leader(node) && node->links->closed_number == 0) {
        node->links->closed_number = node_new_number(node);
        send_check(node, leader, node->options.heartbeat_ms * UINT64_C(3) / 2);
    }
}

void links_on_check_ended(struct node *node, const struct call *call, bool has_failed) {
    struct links *links = node->links;
    if (call->is_connect && !has_failed) {
        get_link(node, call->to)->connects = 0;
    } else if (links->closed_number != 0 && call->token > links->closed_number && call->to == node_leader(node)) {
        links->closed_number = 0;
        if (has_failed) {
            raft_hint_gone(node->core, call->to);
        }
    }
}

bool links_is_cut_off(const struct node *node) {
    return !node->links->reaches_leader && node_leader(node) != 0 && !node_is_leader(node);
}

void links_format_cut_off(const struct node *node, char *out_why, size_t why_size) {
    const struct contact *contact = contacts_find(node->contacts, node_leader(node));
    const char *url = node_member_url(node, node_leader(node));
    snprintf(out_why, why_size, "cannot call the leader, node %s, at %s: %s", node_label(node, node_leader(node)).text,
             url != NULL ? url : "its URL", contact != NULL && contact->silent ? contact->why : "no response yet");
}

/* -- Reports -- */

void links_receive(struct node *node, const struct message_request *request) {
    if (node->links->closed_number != 0 && request->address.from == node_leader(node)) {
        node->links->closed_number = 0;
    }
    if (request->kind == MESSAGE_REQUEST_VOTE && contacts_find(node->contacts, request->address.from) != NULL) {
        get_link(node, request->address.from)->campaigns_until_ms = node->now_ms + (TRANSFER_TICKS * links_tick_ms(node));
    } else if (request->kind == MESSAGE_APPEND_ENTRIES && request->survey != node->links->is_surveying &&
               request->address.from == node_leader(node)) {
        node->links->is_surveying = request->survey;
        node->links->next_tick_ms = 0;
    }
}

void links_complete_response(const struct node *node, struct message_answer *response) {
    const struct links *links = node->links;
    if (links->leader == 0 || (!links->is_surveying && can_call(node, node->options.id, links->leader))) {
        return;
    }
    const struct members *members = node_members(node);
    for (size_t i = 0; i < members->count; i++) {
        const struct contact *contact = contacts_find(node->contacts, members->list[i].id);
        if (members->list[i].voter && !can_call(node, node->options.id, members->list[i].id)) {
            response->cannot_call[response->cannot_call_count++] = members->list[i].id;
        } else if (contact != NULL && node->now_ms < contact->link.campaigns_until_ms) {
            response->leaderless++;
        }
    }
}

void links_on_response(struct node *node, raft_node_id id, const struct message_answer *response) {
    struct contact_link *link = get_link(node, id);
    link->probes = 0;
    node->links->reaches_leader |= id == node_leader(node);
    if (response->kind == MESSAGE_APPEND_ENTRIES && response->problem.code == PROBLEM_NONE) {
        if (response->cannot_call_count != link->cannot_call_count) {
            node->links->next_tick_ms = 0;
        }
        link->leaderless = response->leaderless;
        link->cannot_call_count = response->cannot_call_count;
        memcpy(link->cannot_call, response->cannot_call, link->cannot_call_count * sizeof *link->cannot_call);
    }
}

/* -- The leader -- */

/* Fills in the leader's status, with only the voters as peers that respond and can store commands. */
static void list_active_voters(const struct node *node, struct raft_status *out_status) {
    const struct raft_configuration *configuration = raft_current_configuration(node->core, NULL);
    raft_status(node->core, out_status);
    size_t kept = 0;
    for (size_t i = 0; i < out_status->peer_count; i++) {
        const raft_node_id id = out_status->peers[i].id;
        if (members_has_id(configuration->voters, configuration->voter_count, id) && disk_space_is_writable_at(node, id) &&
            node->now_ms < out_status->peers[i].last_contact_ms + node->options.election_timeout_ms) {
            out_status->peers[kept++] = out_status->peers[i];
        }
    }
    out_status->peer_count = kept;
}

/* Returns the number of voters that could serve clients if `leader` led, itself included. */
static size_t count_linked(const struct node *node, const struct raft_status *status, raft_node_id leader) {
    size_t count = 0;
    for (size_t i = 0; i <= status->peer_count; i++) {
        const raft_node_id id = i < status->peer_count ? status->peers[i].id : node->options.id;
        count += can_call(node, id, leader) && can_call(node, leader, id) ? 1 : 0;
    }
    return count;
}

/* Returns the best placed voter, or 0 if none is better placed than this leader. */
static raft_node_id find_successor(struct node *node, const struct raft_status *status) {
    const size_t half = raft_current_configuration(node->core, NULL)->voter_count / 2;
    const size_t own = count_linked(node, status, node->options.id);
    size_t most = MAX(own, half);
    raft_node_id best = 0;
    for (size_t i = 0; i < status->peer_count; i++) {
        const struct raft_peer_status *peer = &status->peers[i];
        /* Voters that this leader cannot call send it no report. */
        const size_t count = count_linked(node, status, peer->id) + (size_t)get_link(node, peer->id)->leaderless;
        if (count > most && peer->state == RAFT_REPLICATE && node->now_ms >= get_link(node, peer->id)->retry_ms) {
            most = count;
            best = peer->id;
        }
    }
    return best;
}

void links_request_survey(struct node *node, bool is_needed) {
    if (node->links->needs_survey != is_needed) {
        node->links->needs_survey = is_needed;
        node->links->next_tick_ms = 0;
    }
}

bool links_allow_successor(const struct node *node, raft_node_id id, raft_index index) {
    struct raft_status status;
    list_active_voters(node, &status);
    const size_t majority = (raft_current_configuration(node->core, NULL)->voter_count / 2) + 1;
    const size_t own = count_linked(node, &status, node->options.id);
    for (size_t i = 0; i < status.peer_count; i++) {
        if (status.peers[i].id == id) {
            return status.peers[i].match_index >= index && count_linked(node, &status, id) >= MAX(own, majority);
        }
    }
    return false;
}

static void review_leadership(struct node *node) {
    struct links *links = node->links;
    struct raft_status status;
    list_active_voters(node, &status);
    links->is_surveying = links->needs_survey;
    for (size_t i = 0; i < status.peer_count; i++) {
        links->is_surveying |= !can_call(node, status.peers[i].id, node->options.id);
    }
    const raft_node_id to = links->is_surveying ? find_successor(node, &status) : 0;
    const uint64_t tick_ms = links_tick_ms(node);
    if (to == 0 || links->better_since_ms == 0) {
        links->better_since_ms = to == 0 ? 0 : node->now_ms;
    } else if (node->now_ms >= links->better_since_ms + (TRANSFER_TICKS * tick_ms) && handover_begin(node, to)) {
        get_link(node, to)->retry_ms = node->now_ms + (RETRY_TICKS * tick_ms);
        diagnostics_write(node->io.diagnostics,
                          node_log_level(node, DIAGNOSTICS_WARNING, "links", node_label(node, to).text), "peers",
                          "not all voters can call this node at %s: it transfers the leadership to node %s",
                          node->options.url, node_label(node, to).text);
    }
}

void links_turn(struct node *node) {
    struct links *links = node->links;
    const raft_node_id leader = node_leader(node);
    if (leader != links->leader) {
        *links = (struct links){.leader = leader, .reaches_leader = links->reaches_leader || node_is_leader(node)};
        if (leader != 0 && !node_is_leader(node)) {
            *get_link(node, leader) = (struct contact_link){0};
        }
    }
    if (leader == 0 || node->shutting_down || !node_is_due(node, links->next_tick_ms)) {
        return;
    }
    const struct members_member *listed = members_history_find(&node->members_history, leader);
    if (listed == NULL) {
        return; /* A new member does not have the leader's URL yet. */
    }
    links->next_tick_ms = node->now_ms + links_tick_ms(node);
    node_wake(node, links->next_tick_ms);
    if (node_is_leader(node)) {
        review_leadership(node);
    } else {
        check_link(node, listed);
    }
    survey_voters(node);
}
