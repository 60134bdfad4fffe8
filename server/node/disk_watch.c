#include "server/node/disk_watch.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/node_state.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

void disk_watch_clear(struct disk_watch *watch) {
    free(watch->writes);
    *watch = (struct disk_watch){0};
}

static uint64_t limit_ms(const struct node *node) {
    return node->options.election_timeout_ms;
}

static uint64_t slow_after_ms(const struct node *node) {
    return limit_ms(node) / 2;
}

uint64_t disk_watch_oldest_ms(const struct node *node) {
    const struct disk_watch *watch = node->disk_watch;
    return watch->count == 0 ? 0 : node->now_ms - watch->writes[watch->first].begun_ms;
}

/* Returns the time since which the disk has made no progress. There must be an unfinished write. */
static uint64_t no_progress_since_ms(const struct disk_watch *watch) {
    return MAX(watch->writes[watch->first].begun_ms, watch->moved_ms);
}

static uint64_t no_progress_ms(const struct node *node) {
    return node->disk_watch->count == 0 ? 0 : node->now_ms - no_progress_since_ms(node->disk_watch);
}

/* -- Disk events -- */

static void record_if_slow(struct node *node) {
    if (no_progress_ms(node) >= slow_after_ms(node)) {
        node->disk_watch->slow_ms = node->now_ms;
    }
}

void node_disk_moves(struct node *node) {
    record_if_slow(node);
    node->disk_watch->moved_ms = node->now_ms;
    node->work = true;
}

/* Schedules a turn for when the disk would count as stalled or, if it is stalled, as recovered. Recovery needs no timer
 * during a slow write, because it is counted from the end of that write. */
static void wait_for_disk(const struct node *node) {
    const struct disk_watch *watch = node->disk_watch;
    if (!watch->stalled && watch->count > 0) {
        node_wake(node, no_progress_since_ms(watch) + limit_ms(node));
        node_wake(node, node->now_ms + slow_after_ms(node) / 2); /* For discount_own_pause. */
    } else if (watch->stalled && no_progress_ms(node) < slow_after_ms(node)) {
        node_wake(node, watch->slow_ms + limit_ms(node));
    }
}

void disk_watch_begun(struct node *node, uint64_t number, uint64_t bytes) {
    struct disk_watch *watch = node->disk_watch;
    if (watch->first + watch->count == watch->capacity && watch->first > 0) {
        memmove(watch->writes, watch->writes + watch->first, watch->count * sizeof *watch->writes);
        watch->first = 0;
    }
    watch->writes = memory_grow(watch->writes, &watch->capacity, watch->first + watch->count + 1, sizeof *watch->writes);
    watch->writes[watch->first + watch->count++] =
        (struct disk_watch_write){.number = number, .begun_ms = node->now_ms, .bytes = bytes};
    watch->bytes += bytes;
    wait_for_disk(node);
}

void disk_watch_written(struct node *node, uint64_t number) {
    struct disk_watch *watch = node->disk_watch;
    node_disk_moves(node);
    while (watch->count > 0 && watch->writes[watch->first].number <= number) {
        assert(watch->bytes >= watch->writes[watch->first].bytes);
        watch->bytes -= watch->writes[watch->first].bytes;
        watch->first++;
        watch->count--;
    }
    if (watch->count == 0) {
        watch->first = 0;
    }
}

/* -- Stall detection -- */

/* While a write is unfinished, the node turns at least four times in an election timeout. If a turn comes after half a
 * timeout, the process was not running (SIGSTOP, a paused host). That time does not count against the disk. */
static void discount_own_pause(const struct node *node) {
    struct disk_watch *watch = node->disk_watch;
    if (!watch->stalled && node->now_ms - watch->turned_ms >= slow_after_ms(node)) {
        watch->moved_ms = node->now_ms;
    }
    watch->turned_ms = node->now_ms;
}

void disk_watch_turn(struct node *node) {
    struct disk_watch *watch = node->disk_watch;
    discount_own_pause(node);
    record_if_slow(node);
    if (!watch->stalled && no_progress_ms(node) >= limit_ms(node)) {
        watch->stalled = true;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "disk",
                          "no write has completed for %" PRIu64
                          " ms: the disk stalls, and this node leads only if no other can",
                          no_progress_ms(node));
    } else if (watch->stalled && node->now_ms >= watch->slow_ms + limit_ms(node)) {
        watch->stalled = false;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "disk",
                          "all writes were fast for %" PRIu64 " ms: the disk has recovered", node->now_ms - watch->slow_ms);
    }
    wait_for_disk(node);
}
