/* Keeps the record of server/node/outage.h. */
#ifndef RAFTD_READINESS_H
#define RAFTD_READINESS_H

struct node;

/* Begins, updates or ends the outage. Call it after the turn has applied entries, and before it responds to clients. */
void readiness_turn(struct node *node);

#endif
