/* POST /v1/upgrade: raises the cluster's feature level (server/node/clients/level_raise.h). */
#ifndef RAFTD_API_UPGRADE_H
#define RAFTD_API_UPGRADE_H

struct request;

void upgrade_handle(struct request *request);

#endif
