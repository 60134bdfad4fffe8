/* How a list of blank nodes becomes one cluster, exactly once (docs/architecture.md).
 *
 *     BLANK --- all listed nodes there and blank; lowest id ---> writes the first configuration ---> HOLDING
 *     BLANK --- another holds a configuration with my incarnation ---> writes it ---> HOLDING
 *     HOLDING --- every founding member holds it, or one knows that ---> writes that ---> FORMED
 *     BLANK, HOLDING --- a Raft request names my incarnation: a cluster that runs counts me in ---> writes that ---> FORMED
 *
 * FORMED starts the consensus module.
 *
 * Nobody campaigns, votes or serves before FORMED, and FORMED needs every founding member's disk, so while one disk of the
 * list survives, the list cannot form a second cluster. Each node only asks (server/node/links/peer_table.h) and decides
 * for itself (server/node/membership/rules.h); any of them may be killed at any step and goes on where its disk says it
 * was.
 *
 * A node that comes back with a blank disk under a known id finds another incarnation in its place in the configuration: it
 * is no member, stays BLANK and says so (§3.8: it may have voted and forgotten it). So does one that was removed. With
 * --replace both ask to be taken in (server/node/membership/joining.h). */
#ifndef RAFTD_FORMATION_H
#define RAFTD_FORMATION_H

#include "server/node/membership/rules.h"

enum {
    FORMATION_PROBE_MS = 200, /* Between two probes of the same node. */
    FORMATION_FRESH_MS = 1000 /* An answer older than this says nothing about now. */
};

struct formation_peer {
    struct members_member member;  /* As listed, or as it founded the cluster. */
    bool met;                      /* It has answered, or failed to. */
    enum rules_founder means;      /* By what it said last. */
    char why[PROBLEM_DETAIL_SIZE]; /* Empty: nothing is missing from this one. */
};

struct formation {
    enum message_formation_state state;
    uint64_t write; /* The write that takes the node to the next state is under way; 0: none. */
    enum message_formation_state next_state;
    struct members founding;           /* HOLDING: the first configuration. */
    uint64_t since;                    /* HOLDING: only answers to later questions count. */
    uint64_t started_ms;               /* When the node started. */
    bool is_disk_lost;                 /* A cluster has called another disk at this address: this run founds none. */
    char own_why[PROBLEM_DETAIL_SIZE]; /* What keeps this node itself out; empty: nothing. */
    size_t peer_count;                 /* The others of the list; once HOLDING, of those who founded the cluster. */
    struct formation_peer peers[RAFT_MEMBERS_MAX];
};

/* `founding` is the configuration on disk when the node is HOLDING, else NULL. */
void formation_start(struct node *node, const struct members *founding);
/* This node as the rules see it, while it is in no cluster. */
struct rules_own formation_own(const struct node *node);
/* `may_found`: the first configuration may be written, as far as others can tell. */
void formation_turn(struct node *node, bool may_found);
/* options.cluster is another list now. While blank. */
void formation_listed(struct node *node);
/* A founding member, whose incarnation it is, is to be asked there. While holding. */
void formation_found(struct node *node, const struct members_member *member);
/* What a node that holds a first configuration has said to this blank one: writes it if it counts this very disk in. */
void formation_adopt(struct node *node, const struct message_probe_answer *answer);
void formation_written(struct node *node);
/* Where somebody is who belongs to a formed cluster that this disk is none of; NULL: nobody said so. */
const char *formation_disowner_url(const struct formation *formation);
/* Where a restored node is that waits for this blank one to join (server/bootstrap/restore.h); NULL: nobody said so. */
const char *formation_restored_url(const struct formation *formation);
/* A peer's probe, in any state. `joins`: this node asks to be taken in. */
void formation_receive_probe(struct node *node, const struct message_request *request, bool joins, uint64_t ticket);
/* A Raft request that names this node's id and incarnation has come while the node waits: the cluster counts it in. */
void formation_claimed(struct node *node, const char *cluster_id);
/* Handles a request that is not meant for this node, while the node is in no cluster. */
void formation_misdirected(struct node *node, const struct message_address *address);
/* Logs the command that replaces this node, if there is one and `why` advises it. */
void formation_log_replace_command(const struct node *node, const char *why);
/* Who is missing, in words. */
void formation_waiting(const struct node *node, struct node_status *status);

#endif
