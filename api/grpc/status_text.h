/* Percent-encodes the status text for the "grpc-message" trailer. */
#ifndef RAFTD_API_GRPC_STATUS_TEXT_H
#define RAFTD_API_GRPC_STATUS_TEXT_H

#include <stddef.h>

enum { GRPC_STATUS_TEXT_SIZE = 1024 };

/* Encodes '%' and each byte that is not printable ASCII as %XX. Truncates what does not fit, and writes no terminating NUL.
 * Returns the encoded length. */
size_t grpc_status_text_encode(const char *text, char out[GRPC_STATUS_TEXT_SIZE]);

#endif
