/* Finds out which node is at an address and what state it has. All parts of the node send their probes (/raft/v1/probe)
 * through this table, which has one row per address.
 *
 * A caller that monitors an address calls peer_table_probe in every turn and acts on the row that it gets. A row that no
 * caller requested during a turn is dropped at the end of that turn. */
#ifndef RAFTD_PEER_TABLE_H
#define RAFTD_PEER_TABLE_H

#include "server/node/node.h"

enum { PEER_TABLE_TIMEOUT_MS = 2000 /* A probe without a response fails after this time. */ };

struct peer {
    char url[MEMBERS_URL_SIZE];
    bool wanted;                   /* A caller requested the row in this turn. */
    uint64_t probe_number;         /* The number of the newest probe. */
    uint64_t sent_ms;              /* When the newest probe was sent. */
    uint64_t ended_number;         /* The number of the last probe that ended; 0 if none has. */
    bool just_ended;               /* A probe ended since the last turn. */
    char why[PROBLEM_DETAIL_SIZE]; /* Why the last probe failed; empty if it succeeded. */

    uint64_t response_number; /* The number of the probe whose response is stored below; 0 if none. */
    uint64_t response_ms;
    raft_node_id id;
    raft_term term;
    char incarnation[STORAGE_INCARNATION_SIZE + 1];
    struct message_probe_answer response; /* Its `machine` string is owned. */
};

struct peer_table {
    struct peer **list; /* Owned, as is each row. */
    size_t count;
    size_t capacity;
};

void peer_table_clear(struct peer_table *table);
/* Sends a probe at once if none was sent since the number `since` (node_new_number), and then every `every_ms`, but not
 * before the previous one has ended. Returns the row, which the table owns and which is valid until the turn ends. */
const struct peer *peer_table_probe(struct node *node, const char *url, uint64_t since, uint64_t every_ms);
/* Returns the row for `url`, or NULL if no caller requested it in the last turn. */
const struct peer *peer_table_find(const struct node *node, const char *url);
/* Returns true if that member, with its disk, responded to the last probe. */
bool peer_table_is_member(const struct peer *row, const struct members_member *member);
/* Records the end of a probe. If `response` is NULL, `why` gives the reason. */
void peer_table_on_response(struct node *node, uint64_t number, const struct message_answer *response, const char *why);
/* Drops the rows that no caller requested. Call it after all users of the table have had their turn. */
void peer_table_turn(struct node *node);

#endif
