#include "server/node/snapshots/snapshot_delay.h"

bool snapshot_delay_applies(const struct snapshot_cost *cost) {
    bool is_costly = cost->state_bytes / SNAPSHOT_DELAY_ENTRY_BYTES > cost->entries &&
                     cost->state_bytes > cost->log_bytes / SNAPSHOT_DELAY_LOG_DIVISOR;
    bool is_bounded = cost->state_bytes <= cost->state_bytes_max && cost->log_bytes >> 20 < SNAPSHOT_DELAY_LOG_MIB &&
                      cost->log_bytes < cost->free_bytes / SNAPSHOT_DELAY_SPACE_DIVISOR;
    return is_costly && is_bounded && cost->free_bytes != UINT64_MAX;
}
