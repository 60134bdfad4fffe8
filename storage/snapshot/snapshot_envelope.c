#include "storage/snapshot/snapshot_envelope.h"

#include "storage/bytes.h"

#include <string.h>

enum { BLOCK = 512, MAGIC_SIZE = 8 };
static const char magic[MAGIC_SIZE + 1] = "raftdend";

size_t snapshot_envelope_write(uint64_t length, char out_bytes[SNAPSHOT_ENVELOPE_MAX]) {
    size_t over = (size_t)((length + SNAPSHOT_ENVELOPE_END) % BLOCK);
    size_t zeros = over == 0 ? 0 : BLOCK - over;
    memset(out_bytes, 0, zeros);
    memcpy(out_bytes + zeros, magic, MAGIC_SIZE);
    bytes_put_u64(out_bytes + zeros + MAGIC_SIZE, length);
    return zeros + SNAPSHOT_ENVELOPE_END;
}

uint64_t snapshot_envelope_find(uint64_t size) {
    return size > BLOCK && size % BLOCK == SNAPSHOT_ENVELOPE_HASH ? size - SNAPSHOT_ENVELOPE_HASH - SNAPSHOT_ENVELOPE_END
                                                                  : 0;
}

uint64_t snapshot_envelope_read(const char end[SNAPSHOT_ENVELOPE_END], uint64_t size) {
    uint64_t length = bytes_get_u64(end + MAGIC_SIZE);
    return memcmp(end, magic, MAGIC_SIZE) == 0 && length < size ? length : size;
}
