/* Stores long runs of base64 as the bytes that they encode. Commands are JSON, so binary values arrive a third larger than
 * they are, and Snappy does not gain that back. Lossless for any input. storage/README.md has the format. */
#ifndef RAFTD_PACKING_H
#define RAFTD_PACKING_H

#include <stddef.h>

enum { PACKING_RUN_MIN = 256 /* Letters in the shortest run that is packed. */ };

/* Packs `bytes` into `out`, which must hold `size` bytes. Returns the packed size, or 0 if there is no run to pack. */
size_t packing_pack(const char *bytes, size_t size, char *out);

/* Returns the original bytes, which the caller frees, or NULL if `packed` is malformed. */
char *packing_unpack(const char *packed, size_t size, size_t *out_size);

#endif
