/* POST /v1/members/{id}/snapshot: takes a snapshot on a member. The request is forwarded as POST /raft/v1/snapshot, so the
 * client need not reach that member itself. */
#ifndef RAFTD_API_MEMBER_SNAPSHOT_H
#define RAFTD_API_MEMBER_SNAPSHOT_H

#include "api/http/request.h"

void member_snapshot_handle(struct request *request);

#endif
