#include "server/node/contacts.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/members/urls.h"
#include "server/node/node_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void contacts_clear(struct contacts *contacts) {
    free(contacts->list);
    *contacts = (struct contacts){0};
}

struct contact *contacts_find(const struct contacts *contacts, raft_node_id id) {
    for (size_t i = 0; i < contacts->count; i++) {
        if (contacts->list[i].id == id) {
            return &contacts->list[i];
        }
    }
    return NULL;
}

static void say(const struct node *node, enum diagnostics_level level, raft_node_id id, const char *what, const char *why) {
    const char *url = node_member_url(node, id);
    diagnostics_write(node->io.diagnostics, level, "peers", "node %s (%s) %s%s", node_label(node, id).text,
                      url == NULL ? "" : url, what, why);
}

void contacts_record_request(struct node *node, raft_node_id id) {
    struct contacts *contacts = node->contacts;
    if (contacts_find(contacts, id) == NULL) {
        contacts->list = memory_grow(contacts->list, &contacts->capacity, contacts->count + 1, sizeof *contacts->list);
        contacts->list[contacts->count++] =
            (struct contact){.id = id, .responded_ms = node->now_ms, .round_trip_us = UINT64_MAX};
    }
}

static struct contact *record_url(struct node *node, const struct members_member *member) {
    const struct members_member *known = members_history_find(&node->members_history, member->id);
    if (known == NULL || member->id == node->options.id || member->incarnation[0] == '\0' ||
        strcmp(known->incarnation, member->incarnation) != 0) {
        return NULL;
    }
    contacts_record_request(node, member->id);
    struct contact *contact = contacts_find(node->contacts, member->id);
    contact->announced_ms = 0;
    contact->plain_term = strcmp(contact->told, member->url) == 0 ? contact->plain_term : 0;
    memcpy(contact->told, member->url, sizeof contact->told);
    memcpy(contact->incarnation, member->incarnation, sizeof contact->incarnation);
    return contact;
}

void contacts_moved(struct node *node, const struct members_member *member) {
    struct contact *contact = record_url(node, member);
    if (contact != NULL) {
        contact->elsewhere = true;
    }
}

void contacts_note_url(struct node *node, const struct members_member *member) {
    struct contact *contact = record_url(node, member);
    if (contact != NULL) {
        contact->announced_ms = node->now_ms;
    }
}

void contacts_keep_old_url(struct node *node, const struct members_member *old, const char *new_url, raft_term term) {
    contacts_record_request(node, old->id);
    struct contact *contact = contacts_find(node->contacts, old->id);
    const bool has_left = contact->missed || strcmp(contact->told, new_url) == 0;
    contacts_moved(node, old);
    contact->plain_term = has_left ? 0 : term;
}

bool contacts_is_downgrade(const struct node *node, const char *listed, const char *other) {
    return !node->options.lacks_tls && url_is_downgrade(listed, other);
}

static bool keeps_plain_link(const struct node *node, const struct contact *contact) {
    return (node_is_leader(node) || node_leader(node) == contact->id) &&
           contact->plain_term == raft_current_term(node->core);
}

const char *node_announced_url(const struct node *node, raft_node_id id) {
    if (id == node->options.id) {
        return node->contacts->announcements > 0 ? node->options.url : NULL;
    }
    const struct contact *contact = contacts_find(node->contacts, id);
    const bool is_recent = contact != NULL && contact->announced_ms != 0 &&
                           node->now_ms - contact->announced_ms < 3 * (uint64_t)node->options.election_timeout_ms;
    return is_recent ? contact->told : NULL;
}

void contacts_prefer_listed(struct node *node, raft_node_id id) {
    struct contact *contact = contacts_find(node->contacts, id);
    if (contact != NULL) {
        contact->elsewhere = false;
    }
}

const char *node_secure_url(const struct node *node, raft_node_id id, const char *url, char buffer[MEMBERS_URL_SIZE]) {
    if (node->own_membership.is_added || node->core == NULL ||
        members_history_self(&node->members_history, node->options.id, node->identity.incarnation) != NULL) {
        return url;
    }
    const struct members_member *known = members_find(&node->contacts->known, id);
    if (known != NULL) {
        return contacts_is_downgrade(node, known->url, url) ? known->url : url;
    }
    /* The member was removed, or a restart has emptied `known`. */
    const bool is_current = members_has_url(&node->contacts->known, url) || members_has_url(&node->options.cluster, url) ||
                            (node->options.join_url != NULL && strcmp(node->options.join_url, url) == 0);
    if (is_current || !contacts_is_downgrade(node, node->options.url, url)) {
        return url;
    }
    snprintf(buffer, MEMBERS_URL_SIZE, "https://%s", url_split_string(url).authority.data);
    return buffer;
}

const char *contacts_elsewhere(const struct node *node, const struct members_member *to) {
    const struct contact *contact = contacts_find(node->contacts, to->id);
    /* If this named member has moved, its list may have the new URLs of others, too. The IDs in it derive from those URLs.
     */
    const struct members_member *listed = node->contacts->announcements > 0
                                              ? members_find_by_name(&node->options.cluster, to->profile.name)
                                              : members_find(&node->options.cluster, to->id);
    /* Another machine may get an address that the member has left. It must not receive the peer token. */
    const bool is_stale =
        contact != NULL && contact->silent && contact->announced_ms != 0 && node_announced_url(node, to->id) == NULL;
    if (contact != NULL && contact->elsewhere && !is_stale && contact->told[0] != '\0' &&
        strcmp(contact->told, to->url) != 0 && strcmp(contact->incarnation, to->incarnation) == 0 &&
        (!contacts_is_downgrade(node, to->url, contact->told) || keeps_plain_link(node, contact))) {
        return contact->told;
    }
    bool differs =
        listed != NULL && strcmp(listed->url, to->url) != 0 && !contacts_is_downgrade(node, to->url, listed->url);
    return contact != NULL && contact->elsewhere && differs ? listed->url : NULL;
}

/* Returns true if the member has announced a URL with its current incarnation, and then sets whether that is `url`. */
static bool has_announced_url(const struct node *node, const struct members_member *member, const char *url,
                              bool *out_there) {
    const struct contact *contact = contacts_find(node->contacts, member->id);
    if (contact == NULL || contact->told[0] == '\0' || strcmp(contact->incarnation, member->incarnation) != 0) {
        return false;
    }
    *out_there = strcmp(contact->told, url) == 0;
    return true;
}

/* Returns true if the member has recently responded at its URL in the configuration, or was never called. */
static bool responds_at_listed_url(const struct node *node, const struct members_member *member) {
    const struct contact *contact = contacts_find(node->contacts, member->id);
    return contact == NULL ||
           (!contact->elsewhere && node->now_ms - contact->responded_ms < node->options.election_timeout_ms);
}

static bool responds_at_new_url(const struct node *node, const struct members_member *mover) {
    const struct contact *contact = contacts_find(node->contacts, mover->id);
    bool there = false;
    return has_announced_url(node, mover, mover->url, &there) && there && contact->elsewhere &&
           node->now_ms - contact->responded_ms < node->options.election_timeout_ms;
}

raft_node_id contacts_gone(const struct node *node, const struct members *members, const struct members_member *mover) {
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->id == mover->id || strcmp(member->url, mover->url) != 0) {
            continue;
        }
        bool there = true;
        if (member->id == node->options.id) {
            there = strcmp(node->options.url, mover->url) == 0;
        } else if (!has_announced_url(node, member, mover->url, &there)) {
            there =
                mover->id == node->options.id ? responds_at_listed_url(node, member) : !responds_at_new_url(node, mover);
        }
        return there ? 0 : member->id;
    }
    return 0;
}

bool contacts_is_anyone_silent(const struct node *node) {
    for (size_t i = 0; i < node->contacts->count; i++) {
        const struct contact *contact = &node->contacts->list[i];
        if (contact->silent && members_history_find(&node->members_history, contact->id) != NULL) {
            return true;
        }
    }
    return false;
}

bool contacts_is_absent(const struct node *node, raft_node_id id, uint64_t since) {
    const struct contact *contact = contacts_find(node->contacts, id);
    return contact != NULL && contact->absent_number > since;
}

size_t contacts_count_voters(const struct node *node, size_t *out_answering) {
    const struct members *members = &members_history_current(&node->members_history)->members;
    size_t count = 0;
    *out_answering = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        const struct contact *contact = contacts_find(node->contacts, member->id);
        bool answers = contact == NULL || !contact->silent;
        count += member->voter ? 1 : 0;
        *out_answering += member->voter && answers ? 1 : 0;
    }
    return count;
}

static uint64_t find_response_ms(const struct node *node, raft_node_id id) {
    if (id == node->options.id) {
        return node->now_ms;
    }
    const struct contact *contact = contacts_find(node->contacts, id);
    return contact == nullptr ? 0 : contact->responded_ms;
}

uint64_t contacts_find_majority_ms(const struct node *node) {
    const struct members *members = &members_history_current(&node->members_history)->members;
    uint64_t latest_ms = 0;
    for (size_t i = 0; i < members->count; i++) {
        const uint64_t time_ms = find_response_ms(node, members->list[i].id);
        int margin = 0;
        for (size_t j = 0; j < members->count; j++) {
            if (members->list[j].voter) {
                margin += find_response_ms(node, members->list[j].id) >= time_ms ? 1 : -1;
            }
        }
        latest_ms = margin > 0 ? MAX(latest_ms, time_ms) : latest_ms;
    }
    return latest_ms;
}

void contacts_answered(struct node *node, raft_node_id id, uint64_t elapsed_us) {
    struct contact *contact = contacts_find(node->contacts, id);
    if (contact->silent) {
        say(node, DIAGNOSTICS_INFO, id, "answers again", "");
    }
    /* A member that was silent may have moved further away. */
    contact->round_trip_us = contact->silent ? elapsed_us : MIN(contact->round_trip_us, elapsed_us);
    contact->silent = false;
    contact->missed = false;
    contact->absent_number = 0;
    contact->responded_ms = node->now_ms;
}

static bool is_long_silent(const struct node *node, const struct contact *contact) {
    return node->now_ms - contact->responded_ms >= node->options.election_timeout_ms;
}

/* Returns true if this failure is to be logged, and was not logged yet. */
static bool is_news(const struct node *node, const struct contact *contact, const char *why) {
    if (!contact->silent) {
        return is_long_silent(node, contact);
    }
    uint64_t logged_after_ms = contact->told_ms - contact->responded_ms;
    return node->now_ms - contact->told_ms >= logged_after_ms && strncmp(contact->why, why, sizeof contact->why - 1) != 0;
}

/* A single failure is not logged: it may be a slow disk, or a short restart. Until the cluster is formed, formation.c
 * reports the missing nodes. */
void contacts_failed(struct node *node, raft_node_id id, const char *why) {
    struct contact *contact = contacts_find(node->contacts, id);
    if (node->core != NULL && is_news(node, contact, why)) {
        contact->silent = true;
        contact->told_ms = node->now_ms;
        snprintf(contact->why, sizeof contact->why, "%s", why);
        say(node, DIAGNOSTICS_WARNING, id, "does not respond: ", why);
    }
    /* Silence towards an earlier leader does not count, because the member may have come back since. */
    contact->missed = contact->missed || (contact->silent && node_is_leader(node));
    node->contacts->missing = node->contacts->missing || contact->missed;
}

bool contacts_next_news(struct node *node, raft_node_id *out_id, bool *out_silent) {
    struct contacts *contacts = node->contacts;
    if (!contacts->missing) {
        return false;
    }
    const struct members *members = &members_history_current(&node->members_history)->members;
    contacts->missing = false;
    for (size_t i = 0; i < contacts->count; i++) {
        struct contact *contact = &contacts->list[i];
        if (!node_is_leader(node) || members_find(members, contact->id) == NULL) {
            contact->missed = contact->noted = false; /* The next leader records the event, if it still applies. */
        }
        contacts->missing = contacts->missing || contact->missed;
        if (contact->missed != contact->noted) {
            contacts->missing = true;
            contact->noted = contact->missed;
            *out_id = contact->id;
            *out_silent = contact->missed;
            return true;
        }
    }
    return false;
}

/* Several requests may fail at once. Each is evidence only about the URL that it was sent to. */
void contacts_missed(struct node *node, raft_node_id id, bool elsewhere, bool absent) {
    struct contact *contact = contacts_find(node->contacts, id);
    if (absent) {
        contact->absent_number = node_new_number(node);
    }
    if (elsewhere) {
        contact->elsewhere = false;
        contact->plain_term = 0;
    } else if (absent || is_long_silent(node, contact)) {
        contact->elsewhere = true;
    }
}
