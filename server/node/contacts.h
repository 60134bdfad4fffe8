/* Tracks which peers respond, and at which URL.
 *
 * It logs one line when a peer falls silent and one when it responds again, however many requests fail in between. It also
 * logs a new reason, as when a node comes back with a wrong token, but only once the silence is twice as long as at the
 * last line. So alternating reasons cause few lines.
 *
 * If a peer is not found at its URL in the configuration, requests alternate between that and the URL that it has
 * announced, or that --cluster lists. So a cluster reconnects even if all its nodes have moved. Of two voters, the one with
 * the longer log must find the other before either can lead. */
#ifndef RAFTD_CONTACTS_H
#define RAFTD_CONTACTS_H

#include "server/members/members.h"

struct node;

enum { CONTACTS_WHY_SIZE = 128 };

/* The state of server/node/links/links.h for one member. */
struct contact_link {
    bool is_checked;             /* This node checks the member regularly. */
    uint64_t checked_ms;         /* The start of the last check. */
    uint64_t probes;             /* Checks started since the member last responded. */
    uint64_t connects;           /* Checks started since one last opened a connection. */
    uint64_t retry_ms;           /* The earliest time for another transfer to the member. */
    uint64_t campaigns_until_ms; /* The member has requested a vote, and counts as leaderless until then. */
    uint64_t leaderless;         /* The field of that name in its last report. */
    size_t cannot_call_count;    /* The member's last report to this node as its leader. */
    raft_node_id cannot_call[RAFT_MEMBERS_MAX];
};

struct contact {
    raft_node_id id;
    bool silent;                 /* The member does not respond, and that was logged. */
    char why[CONTACTS_WHY_SIZE]; /* The reason in the last line that was logged. */
    uint64_t told_ms;            /* The time of that line. */
    uint64_t responded_ms;       /* The time of its last response, or else of the first request. */
    uint64_t round_trip_us;      /* The time of the quickest request since it was last silent; UINT64_MAX: none yet. */
    uint64_t absent_number;      /* The node's number when a request last found it absent; 0 if it has responded since. */
    bool missed;                 /* A request of this node as the leader has failed while the member was silent. */
    bool noted;                  /* The value of `missed` that was last recorded as an event. */
    bool elsewhere;              /* Requests go to the URL that it has announced, or else to the one in --cluster. */
    char told[MEMBERS_URL_SIZE]; /* The URL that it has announced; empty: none. */
    char incarnation[STORAGE_INCARNATION_SIZE + 1]; /* The incarnation that has announced it. */
    uint64_t announced_ms;                          /* The time at which contacts_note_url recorded that URL, or 0. */
    raft_term plain_term;   /* The term in which the other URL may be http although the listed one is https; otherwise 0. */
    bool snapshot_given_up; /* A transfer of a snapshot was given up, and the member has stored no new chunk since. */
    struct contact_link link;
};

struct contacts {
    struct contact *list; /* Owned. */
    size_t count;
    size_t capacity;
    bool missing;           /* A member is missed, or was until this turn. */
    uint64_t announcements; /* Those of this node's URL, since it began to differ from the listed one. */
    struct members known;   /* The members that the cluster reported when this node joined. */
};

void contacts_clear(struct contacts *contacts);
/* Returns the record of a member, or NULL if it was never called. It is valid until another record is added. */
struct contact *contacts_find(const struct contacts *contacts, raft_node_id id);

/* Records that a request is sent to the node. */
void contacts_record_request(struct node *node, raft_node_id id);
/* Records the URL that a member has announced. Ignores it unless the configuration has that ID and incarnation. */
void contacts_moved(struct node *node, const struct members_member *member);
/* Like contacts_moved, but the URL is called only after the listed one has failed, and only while the member repeats it or
 * responds there. */
void contacts_note_url(struct node *node, const struct members_member *member);
/* Like contacts_moved, for the URL that a client has replaced with `new_url` in `term`. After a change from http to https,
 * only a link that is in use stays on http: between leader and follower, in that term, until it fails or https works. */
void contacts_keep_old_url(struct node *node, const struct members_member *old, const char *new_url, raft_term term);
/* Returns true if a request for `listed` must not go to `other`. A node without TLS has no protection to lose, and needs
 * `other` if TLS was turned off on all nodes. */
bool contacts_is_downgrade(const struct node *node, const char *listed, const char *other);
/* Sends the next request for the member to its URL in the configuration. */
void contacts_prefer_listed(struct node *node, raft_node_id id);
/* Returns the member's other URL if the next request should go there, and otherwise NULL. Borrowed. */
const char *contacts_elsewhere(const struct node *node, const struct members_member *to);
/* Returns the member that `members` lists at the new URL of `mover`, if it has left that URL: it has announced another one,
 * or `mover` has responded there. Otherwise returns 0. */
raft_node_id contacts_gone(const struct node *node, const struct members *members, const struct members_member *mover);
/* Returns true if a member of the configuration does not respond, and that was logged. */
bool contacts_is_anyone_silent(const struct node *node);
/* Returns true if a request found the member absent after the node's number was `since`, and it has not responded again. */
bool contacts_is_absent(const struct node *node, raft_node_id id, uint64_t since);
/* Returns the number of voters, and sets how many of them are not silent, including this node. */
size_t contacts_count_voters(const struct node *node, size_t *out_answering);
/* Returns the last time by which a majority of the voters, including this node, had responded. */
uint64_t contacts_find_majority_ms(const struct node *node);
/* Record that a request has got a response after `elapsed_us`, or has failed. `why` is a few words. */
void contacts_answered(struct node *node, raft_node_id id, uint64_t elapsed_us);
void contacts_failed(struct node *node, raft_node_id id, const char *why);
/* Finds the next member that has fallen silent or responds again, for the leader's events. Reports each change once.
 * Returns false if there is none. */
bool contacts_next_news(struct node *node, raft_node_id *out_id, bool *out_silent);
/* Chooses the URL for the next request after a failed one. `elsewhere`: that one went to the member's other URL. `absent`:
 * the member is certainly not there. Call it after contacts_failed. */
void contacts_missed(struct node *node, raft_node_id id, bool elsewhere, bool absent);

#endif
