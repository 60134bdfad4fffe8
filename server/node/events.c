#include "server/node/events.h"

#include "server/base/min_max.h"
#include "server/node/contacts.h"
#include "server/node/disk_space.h"
#include "server/node/disk_watch.h"
#include "server/node/failovers.h"
#include "server/node/node_state.h"

#include <string.h>

static raft_term term_of(const struct node *node) {
    return node->core == NULL ? 0 : raft_current_term(node->core);
}

static void record_event(struct node *node, enum event_kind kind, uint64_t subject) {
    struct events *events = node->events;
    events->events[events->count % EVENTS_MAX] = (struct event){.at_ms = node->now_ms,
                                                                .kind = kind,
                                                                .handed_over = term_of(node) == events->handed_term,
                                                                .term = term_of(node),
                                                                .subject = subject};
    events->count++;
}

/* Returns true if the newest event is a pre-vote in this term. An isolated node repeats its pre-vote many times, and only
 * the first is recorded. */
static bool is_repeated_pre_vote(const struct node *node) {
    const struct events *events = node->events;
    const struct event *newest = &events->events[(events->count - 1) % EVENTS_MAX];
    return newest->kind == EVENT_PRE_CANDIDATE && newest->term == term_of(node);
}

static void record_leader(struct node *node, const struct event_sample *now) {
    const struct event_sample *seen = &node->events->seen;
    if (now->leader == seen->leader && (now->term == seen->term || now->leader == 0)) {
        return;
    }
    if (now->leader == 0) {
        record_event(node, EVENT_NO_LEADER, seen->leader);
    } else {
        record_event(node, now->leader == node->options.id ? EVENT_LEADER : EVENT_FOLLOWS, now->leader);
        /* Finding the same leader again in the same term is not a leader change. */
        node->events->leader_changes += now->term != node->events->led_term ? 1 : 0;
        node->events->led_term = now->term;
    }
}

static void record_election(struct node *node, const struct event_sample *now) {
    if (now->role == node->events->seen.role) {
        return;
    }
    if (now->role == RAFT_CANDIDATE) {
        record_event(node, EVENT_CANDIDATE, 0);
        node->events->elections++;
    } else if (now->role == RAFT_PRE_CANDIDATE && !is_repeated_pre_vote(node)) {
        record_event(node, EVENT_PRE_CANDIDATE, 0);
    }
}

static void record_majority(struct node *node, const struct event_sample *now) {
    struct events *events = node->events;
    if (now->is_leaderless && !events->seen.is_leaderless) {
        events->leaderless_ms = node->now_ms;
        events->contact_ms =
            events->seen.role == RAFT_LEADER ? contacts_find_majority_ms(node) : node->failovers->contact_ms;
    }
    if (events->is_majority_lost && now->leader != 0) {
        events->is_majority_lost = false;
        record_event(node, EVENT_MAJORITY_REGAINED, 0);
    } else if (!events->is_majority_lost && now->is_leaderless &&
               node->now_ms - events->leaderless_ms >= node_outage_delay_ms(node->options.election_timeout_ms)) {
        events->is_majority_lost = true;
        record_event(node, EVENT_MAJORITY_LOST, 0);
    }
}

static void record_disk(struct node *node, const struct event_sample *now) {
    const struct event_sample *seen = &node->events->seen;
    if (now->full && !seen->full) {
        record_event(node, EVENT_DISK_FULL, 0);
    }
    if (now->stalled && !seen->stalled) {
        record_event(node, EVENT_DISK_STALLED, 0);
    }
    if (!now->full && !now->stalled && (seen->full || seen->stalled)) {
        record_event(node, EVENT_DISK_WELL, 0);
    }
}

static void record_contacts(struct node *node) {
    raft_node_id id;
    bool silent;
    while (contacts_next_news(node, &id, &silent)) {
        record_event(node, silent ? EVENT_SILENT : EVENT_ANSWERS, id);
    }
}

/* `now` is NULL if the member was removed. */
static enum event_change compare_member(const struct members_member *before, const struct members_member *now) {
    if (now == NULL) {
        return EVENT_CHANGE_REMOVED;
    }
    if (before->incarnation[0] != '\0' && strcmp(before->incarnation, now->incarnation) != 0) {
        return EVENT_CHANGE_REPLACED;
    }
    bool votes = now->voter || now->outgoing;
    if (votes == (before->voter || before->outgoing)) {
        return EVENT_CHANGE_NONE;
    }
    return votes ? EVENT_CHANGE_PROMOTED : EVENT_CHANGE_DEMOTED;
}

static void record_change(struct node *node, raft_index index, raft_node_id member, enum event_change change) {
    if (change != EVENT_CHANGE_NONE) {
        record_event(node, EVENT_MEMBERS, index);
        struct event *event = &node->events->events[(node->events->count - 1) % EVENTS_MAX];
        event->change = change;
        event->member = member;
    }
}

/* Records one event for each member that changed since the last turn, or else one without a member. A node that joins
 * replays old configurations, so changes are named only if this node was already a member. */
static void record_members(struct node *node, raft_index index) {
    const struct members_history *history = &node->members_history;
    const struct members_history_at *before = &history->list[history->count - 1];
    while (before > history->list && before->index > node->events->seen.members_index) {
        before--;
    }
    const struct members *now = &members_history_current(history)->members;
    const struct members_member *self = members_find(&before->members, node->options.id);
    uint64_t count = node->events->count;
    if (before->index == node->events->seen.members_index && self != NULL &&
        strcmp(self->incarnation, node->identity.incarnation) == 0) {
        for (size_t i = 0; i < before->members.count; i++) {
            const struct members_member *member = &before->members.list[i];
            record_change(node, index, member->id, compare_member(member, members_find(now, member->id)));
        }
        for (size_t i = 0; i < now->count; i++) {
            if (members_find(&before->members, now->list[i].id) == NULL) {
                record_change(node, index, now->list[i].id, EVENT_CHANGE_ADDED);
            }
        }
    }
    if (node->events->count == count) {
        record_event(node, EVENT_MEMBERS, index);
    }
}

static struct event_sample sample_state(const struct node *node, raft_index snapshot_index) {
    struct event_sample sample = {
        .snapshot_index = snapshot_index,
        .full = disk_space_is_full(node),
        .stalled = node->disk_watch->stalled,
        .diverged = fitness_has_diverged(&node->fitness),
        .removed = node->core != NULL && own_membership_is_removed(node),
    };
    if (node->core != NULL) {
        sample.role = raft_role(node->core);
        sample.leader = raft_leader(node->core);
        sample.is_leaderless = sample.leader == 0 && !sample.removed;
        sample.term = term_of(node);
        sample.members_index = members_history_current(&node->members_history)->index;
    }
    return sample;
}

void events_turn(struct node *node, raft_index snapshot_index) {
    struct events *events = node->events;
    const struct event_sample now = sample_state(node, snapshot_index);
    if (events->count == 0) {
        /* The snapshot and the configuration that the node started with are not events. */
        record_event(node, EVENT_STARTED, 0);
        events->seen.snapshot_index = now.snapshot_index;
        events->seen.members_index = now.members_index;
    }
    if (now.leader != 0) {
        record_election(node, &now);
        record_leader(node, &now);
    } else {
        record_leader(node, &now);
        record_election(node, &now);
    }
    record_majority(node, &now);
    if (node->core != NULL) {
        failovers_turn(node, now.role, now.leader, now.term, now.term == events->handed_term);
    }
    if (now.members_index != events->seen.members_index) {
        record_members(node, now.members_index);
    }
    if (now.snapshot_index != events->seen.snapshot_index) {
        record_event(node, EVENT_SNAPSHOT, now.snapshot_index);
    }
    record_contacts(node);
    record_disk(node, &now);
    if (now.diverged != events->seen.diverged) {
        record_event(node, now.diverged ? EVENT_DIVERGED : EVENT_MENDED, 0);
    }
    if (now.removed && !events->seen.removed) {
        record_event(node, EVENT_REMOVED, 0);
    }
    events->seen = now;
}

void events_hand_over(struct node *node, raft_term term) {
    node->events->handed_term = MAX(term, node->events->handed_term);
}

void events_take_over(struct node *node, raft_node_id leader) {
    events_hand_over(node, term_of(node));
    record_event(node, EVENT_TAKES_OVER, leader);
}

size_t events_read(const struct events *events, uint64_t now_ms, struct event out_events[EVENTS_MAX]) {
    uint64_t kept = MIN(events->count, EVENTS_MAX);
    size_t count = 0;
    for (uint64_t i = events->count - kept; i < events->count; i++) {
        const struct event *event = &events->events[i % EVENTS_MAX];
        if (now_ms - event->at_ms < EVENT_KEPT_MS) {
            out_events[count++] = *event;
        }
    }
    return count;
}
