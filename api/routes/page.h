/* Serves the files of the web page, and the description of this API. */
#ifndef RAFTD_API_PAGE_H
#define RAFTD_API_PAGE_H

struct request;

void page_handle(struct request *request);

#endif
