/* "grpc-message": what is not printable ASCII is written as a percent sign and two digits. */
#ifndef RAFTD_API_GRPC_TEXT_H
#define RAFTD_API_GRPC_TEXT_H

#include <stddef.h>

enum { GRPC_TEXT_SIZE = 1024 };

/* Answers how long it is. What there is no room for is left out. */
size_t grpc_text_encode(const char *text, char out[GRPC_TEXT_SIZE]);

#endif
