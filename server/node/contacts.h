/* Who answers and who does not. Reported: one line when a peer falls silent and one when it answers again, however many
 * requests that takes; and one when the reason has changed, as of a node that comes back with a wrong token, but not before
 * the silence is twice as long as at the last line: reasons that take turns make few lines. And for the next request: who
 * is not where the configuration has it is looked for where it has said that it is or --cluster has it, and so on in turn,
 * so that a cluster whose every node has moved finds together. Of two voters the one with the longer log
 * must find the other before anybody can lead. */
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
    bool silent;                 /* And that was reported. */
    char why[CONTACTS_WHY_SIZE]; /* It gives this reason, */
    uint64_t told_ms;            /* since then. */
    uint64_t answered_ms;        /* The last answer, or when it was first asked. */
    uint64_t absent_number;      /* The node's number when a request last found it absent; 0 if it has responded since. */
    bool missed;                 /* A request of this node, which leads, failed while it was silent; */
    bool noted;                  /* and the time line says so. */
    bool elsewhere;              /* It is called where it said that it is, or else where --cluster has it. */
    char told[MEMBERS_URL_SIZE]; /* Where it said; empty: it did not. */
    char incarnation[STORAGE_INCARNATION_SIZE + 1]; /* Who said so. */
    uint64_t announced_ms;                          /* The time at which contacts_note_url recorded that URL, or 0. */
    raft_term plain_term; /* The term in which the other URL may be http although the listed one is https; otherwise 0. */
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

/* The node is asked something. */
void contacts_asked(struct node *node, raft_node_id id);
/* A member says that it is found there. Who is no member with that disk is not believed. */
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
/* Where else it may be, if it is to be called there; else NULL. Borrowed. */
const char *contacts_elsewhere(const struct node *node, const struct members_member *to);
/* The member that `members` has where `mover` says that it is now, and that is not there any more: it has said so, or
 * `mover` has answered there. 0: none. */
raft_node_id contacts_gone(const struct node *node, const struct members *members, const struct members_member *mover);
/* A member of the configuration does not answer, and that was reported. */
bool contacts_is_anyone_silent(const struct node *node);
/* Returns true if a request found the member absent after the node's number was `since`, and it has not responded again. */
bool contacts_is_absent(const struct node *node, raft_node_id id, uint64_t since);
/* How many voters there are, and how many of them are not silent, this node among them. */
size_t contacts_count_voters(const struct node *node, size_t *out_answering);
/* It answered, or the request failed; `why` is a few words. */
void contacts_answered(struct node *node, raft_node_id id);
void contacts_failed(struct node *node, raft_node_id id, const char *why);
/* For the time line, on the leader: a member that has fallen silent or answers again, each once. False: there is no more.
 */
bool contacts_next_news(struct node *node, raft_node_id *out_id, bool *out_silent);
/* The request that failed went there: where to, next time? `absent`: it surely is not there. After contacts_failed. */
void contacts_missed(struct node *node, raft_node_id id, bool elsewhere, bool absent);

#endif
