/* Checks that followers can call their leader, and moves the leadership if they cannot.
 *
 * Heartbeats prove only that the leader can call a follower. A follower therefore checks the other direction, once per
 * election timeout and at most once a second. A check has two parts: a probe, which travels like any other request, and a
 * new connection that carries nothing. Neither waits for the disk or the state machine.
 *
 * A follower whose checks fail reports that in its responses to AppendEntries. The leader then starts a survey, in which
 * all voters check each other. It transfers the leadership only to a voter that is linked, in both directions, with a
 * majority and with more voters than itself. That number grows with each transfer, so the leadership cannot circulate.
 *
 * A follower also checks at once if the leader closes a connection. Only if that check fails, and the leader has sent
 * nothing since, does the election begin early. The connections alone prove nothing: a running leader closes expired ones,
 * and one that is half-open outlives the leader. */
#ifndef RAFTD_LINKS_H
#define RAFTD_LINKS_H

#include "server/peers/message.h"

struct call;
struct node;

struct links {
    raft_node_id leader;      /* The leader in the last turn; 0 if none was known. */
    bool reaches_leader;      /* A leader has responded since this node started or was last cut off, or this node leads. */
    bool is_surveying;        /* All voters check each other. */
    bool needs_survey;        /* See links_request_survey. */
    uint64_t next_tick_ms;    /* The time of the next checks and of the leader's next decision. */
    uint64_t better_since_ms; /* Another voter has been better placed than this leader since then; 0 if none is. */
    uint64_t closed_number;   /* The node's number when the leader closed a connection; 0 if it has proved alive since. */
};

/* Returns the interval at which a failing link is checked. */
uint64_t links_tick_ms(const struct node *node);
/* Sends the checks that are due. On the leader, starts a transfer if another voter is better placed. */
void links_turn(struct node *node);
/* Keeps a survey running although all links work, while the leader seeks a successor for another reason. */
void links_request_survey(struct node *node, bool is_needed);
/* Returns true if the voter responds, stores commands, has the log up to `index`, and is placed so well that it would keep
 * the leadership. It requires a survey. */
bool links_allow_successor(const struct node *node, raft_node_id id, raft_index index);
/* Records a response of member `id` to any request. */
void links_on_response(struct node *node, raft_node_id id, const struct message_answer *response);
/* Starts a check if `id`, which has closed a connection, is the leader. */
void links_on_disconnected(struct node *node, raft_node_id id);
/* Records the end of a probe or of a check's connection. */
void links_on_check_ended(struct node *node, const struct call *call, bool has_failed);
/* Records a peer's request. An AppendEntries starts or ends the survey. */
void links_receive(struct node *node, const struct message_request *request);
/* Lists the voters that this node cannot call in a response to AppendEntries. */
void links_complete_response(const struct node *node, struct message_answer *response);
/* Returns true if another node leads, and does not respond to this one. Open connections suffice, so an outage of the
 * name service does not cut a node off. */
bool links_is_cut_off(const struct node *node);
/* Formats the reason for links_is_cut_off. */
void links_format_cut_off(const struct node *node, char *out_why, size_t why_size);

#endif
