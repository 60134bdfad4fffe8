#include "server/options/memory_limit.h"

#include "server/base/min_max.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* cgroup v1 reports "no limit" as a number near 2^63. */
static const uint64_t UNLIMITED_MIN = UINT64_C(1) << 60;

static uint64_t read_limit(const char *root, const char *hierarchy, const char *group, const char *name) {
    char path[PATH_MAX];
    uint64_t limit = UINT64_MAX;
    int size = snprintf(path, sizeof path, "%s/sys/fs/cgroup%s%s/%s", root, hierarchy, group, name);
    FILE *file = size > 0 && (size_t)size < sizeof path ? fopen(path, "re") : NULL;
    if (file != NULL) {
        if (fscanf(file, "%" SCNu64, &limit) != 1 || limit >= UNLIMITED_MIN) { /* It may be "max". */
            limit = UINT64_MAX;
        }
        fclose(file);
    }
    return limit;
}

/* Returns the lowest limit of `group` and its ancestors; modifies `group`. In a container the path may be the host's, and
 * the container's own group then appears as the root. */
static uint64_t find_lowest_limit(const char *root, const char *hierarchy, char *group, const char *name) {
    uint64_t lowest = read_limit(root, hierarchy, "", name);
    for (char *slash = strrchr(group, '/'); slash != NULL && group[0] != '\0'; slash = strrchr(group, '/')) {
        uint64_t limit = read_limit(root, hierarchy, group, name);
        lowest = MIN(limit, lowest);
        *slash = '\0';
    }
    return lowest;
}

uint64_t memory_limit_bytes(const char *root) {
    char path[PATH_MAX], line[PATH_MAX];
    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    uint64_t lowest = UINT64_MAX;
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        char *group = strstr(line, ":/");
        if (group == NULL) {
            continue;
        }
        uint64_t limit = UINT64_MAX;
        if (strncmp(line, "0::", 3) == 0) {
            limit = find_lowest_limit(root, "", group + 1, "memory.max");
        } else if (strstr(line, ":memory:") != NULL) {
            limit = find_lowest_limit(root, "/memory", group + 1, "memory.limit_in_bytes");
        }
        lowest = MIN(limit, lowest);
    }
    if (file != NULL) {
        fclose(file);
    }
    return lowest;
}

uint64_t memory_limit_machine_bytes(void) {
    long pages = sysconf(_SC_PHYS_PAGES);
    long page_size = sysconf(_SC_PAGESIZE);
    return pages > 0 && page_size > 0 ? (uint64_t)pages * (uint64_t)page_size : UINT64_MAX;
}

uint64_t memory_limit_share_bytes(uint64_t limit_bytes, uint64_t machine_bytes, uint64_t nodes, bool is_limit_shared) {
    const uint64_t shared_bytes = is_limit_shared ? MIN(limit_bytes, machine_bytes) : machine_bytes;
    return nodes == 1 || shared_bytes == UINT64_MAX ? limit_bytes : MIN(limit_bytes, shared_bytes / nodes);
}

/* A node holds the state twice while it installs a snapshot, and at worst while it writes one. So the state gets two fifths
 * of the memory that the program leaves, and one fifth remains for requests. If clients or overhead take more, the node
 * avoids the second copy (`is_memory_short` in server/node/node.h). */
uint64_t memory_limit_state_bytes(uint64_t limit_bytes, uint64_t machine_bytes) {
    const uint64_t program_bytes = UINT64_C(32) << 20;
    uint64_t memory = MIN(limit_bytes, machine_bytes);
    if (memory == UINT64_MAX) {
        return 0;
    }
    return (memory > 2 * program_bytes ? memory - program_bytes : memory / 2) / 5 * 2;
}

/* The account gets the fifth that the state leaves, or a third of the memory up to `ample_bytes` if that is more.
 * That amount holds 256 MiB of large bodies beside 256 MiB of responses, and keeps the sum in docs/limits.md
 * below 2 GiB. */
uint64_t memory_limit_account_bytes(uint64_t limit_bytes, uint64_t machine_bytes, uint64_t request_bytes) {
    const uint64_t base_bytes = UINT64_C(96) << 20;
    const uint64_t ample_bytes = UINT64_C(560) << 20;
    uint64_t memory = MIN(limit_bytes, machine_bytes);
    uint64_t fifth = memory_limit_state_bytes(limit_bytes, machine_bytes) / 2;
    uint64_t third = (MAX(memory, base_bytes) - base_bytes) / 3;
    return MAX(MAX(fifth, MIN(third, ample_bytes)), request_bytes + request_bytes / 4);
}

uint64_t memory_limit_spare_bytes(uint64_t limit_bytes, uint64_t machine_bytes, uint64_t account_bytes) {
    const uint64_t taken = (UINT64_C(24) << 20) + account_bytes;
    return MAX(MIN(limit_bytes, machine_bytes), taken) - taken;
}

/* An idle gRPC connection takes only part of its share, also with TLS and a watch. */
uint64_t memory_limit_etcd_connections(uint64_t limit_bytes, uint64_t machine_bytes) {
    enum { SHARE_BYTES = 128 * 1024, LEAST = 1024, MOST = 10000 };
    uint64_t connections = MIN(limit_bytes, machine_bytes) / SHARE_BYTES;
    return connections < LEAST ? LEAST : connections < MOST ? connections : MOST;
}

/* Retries get an eighth of the first 512 MiB, and a quarter of the rest. From AMPLE_MIB on, their fixed limits fit beside
 * the state and the account. */
uint64_t memory_limit_retry_bytes(uint64_t limit_bytes, uint64_t machine_bytes) {
    enum { SMALL_MIB = 512, AMPLE_MIB = 3072 };
    uint64_t mib = MIN(limit_bytes, machine_bytes) >> 20;
    uint64_t share_mib = mib <= SMALL_MIB ? mib / 8 : (SMALL_MIB / 8) + ((mib - SMALL_MIB) / 4);
    return mib < AMPLE_MIB ? MAX(share_mib, 1) << 20 : 0;
}
