/* POST /v1/leader/transfer: transfers leadership (§3.10). */
#ifndef RAFTD_API_TRANSFER_H
#define RAFTD_API_TRANSFER_H

struct request;

void transfer_handle(struct request *request);

#endif
