#include "storage/snapshot/snapshot_envelope.h"

#include "storage/bytes.h"

#include <string.h>

enum { BLOCK = 512, MAGIC_SIZE = 8 };
static const char magic[MAGIC_SIZE + 1] = "raftdend";

uint64_t snapshot_envelope_find(uint64_t size) {
    return size > BLOCK && size % BLOCK == SNAPSHOT_ENVELOPE_HASH ? size - SNAPSHOT_ENVELOPE_HASH - SNAPSHOT_ENVELOPE_END
                                                                  : 0;
}

uint64_t snapshot_envelope_read(const char end[SNAPSHOT_ENVELOPE_END], uint64_t size) {
    uint64_t length = bytes_get_u64(end + MAGIC_SIZE);
    return memcmp(end, magic, MAGIC_SIZE) == 0 && length < size ? length : size;
}
