/* GET /v1/watch: streams every committed command as Server-Sent Events. */
#ifndef RAFTD_API_WATCH_H
#define RAFTD_API_WATCH_H

struct request;

void watch_handle(struct request *request);

#endif
