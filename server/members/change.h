/* A change of who the members are (ch. 4): what somebody asks for, its JSON form between nodes, and what it
 * means for the members that there are. Pure: who does it is server/node/membership/member_requests. */
#ifndef RAFTD_CHANGE_H
#define RAFTD_CHANGE_H

#include "server/members/members.h"
#include "server/common/problem.h"

enum change_kind {
    CHANGE_ADD,     /* A new member, as a voter or a learner. */
    CHANGE_PROMOTE, /* A learner becomes a voter. */
    CHANGE_REMOVE,
    CHANGE_PUT,     /* Exactly these voters and learners. */
    CHANGE_REPLACE, /* A blank node takes the place of the one that lost its disk, under its id (§3.8). */
    CHANGE_MOVE,    /* A member is found at another URL now. */
    /* The following kinds concern profiles and unstarted members (server/node/membership/reservations.h). */
    CHANGE_RESERVE,  /* A client adds an unstarted learner. If its ID is 0, node_change draws one. */
    CHANGE_CLAIM,    /* A node takes the place of the unstarted member with its ID. */
    CHANGE_DESCRIBE, /* A member reports its name and client URLs. */
    CHANGE_RELOCATE, /* A client sets the peer URLs of a member that is unstarted or has a name. */
    CHANGE_KIND_COUNT
};

struct change {
    enum change_kind kind;
    bool own;          /* The node that it is about asks for it, and says its incarnation. */
    bool if_in_sync;   /* Of PROMOTE: reject the change if the learner is behind, instead of waiting for it. */
    raft_node_id gone; /* Of MOVE, not sent: who was at that URL and has said that it is elsewhere now. It gets the
                          mover's old URL until its own move is done: two nodes cannot be at one. 0: nobody. */
    /* Of PROMOTE and REMOVE one with an id alone; of PUT all, in any order of roles; else the one with its URL. */
    struct members members;
};

/* The member that any kind but PUT is about. */
const struct members_member *change_subject(const struct change *change);

/* Returns true if the change concerns a profile or an unstarted member. */
bool change_needs_profiles(const struct change *change);
/* Returns true if the change edits a member's URLs, disk or profile, and leaves all IDs and roles as they are. */
bool change_is_edit(const struct change *change);

/* {"kind":"add","own":true,"members":{...}}, or "id" where only that counts. */
void change_write(const struct change *change, struct json_writer *writer);
/* False, with nothing changed, when it makes no sense. */
bool change_read(struct json_span value, struct change *out_change);

/* No change leads anywhere from there: one configuration, and nobody on the way. */
bool change_is_settled(const struct members *members);
/* Where the change that is under way leads: plain voters and learners. Of settled members themselves. */
void change_destination(const struct members *members, struct members *out_members);

/* The members after the change, from settled ones. New ones have the incarnation that the change says, or none yet. Of
 * REPLACE the members without the one whose place is taken. False, with a problem: it cannot be asked of these members. */
bool change_target(const struct change *change, const struct members *from, struct members *out_target,
                   struct problem *out_problem);
/* These settled members are as the change wants them: nothing is to be done (any more). */
bool change_is_done(const struct change *change, const struct members *members);
/* Whoever wants `other` may wait for the one that has begun: they lead to the same. A node's own wish to join yields to the
 * role that a client asked for it; a client that names none gets the node in the role that it asked for itself. */
bool change_is_same(const struct change *begun, const struct change *other);
/* A client wants the node as a learner that is on its way to be a voter only because it asked for that itself. */
bool change_overrules(const struct change *other, const struct change *begun);

#endif
