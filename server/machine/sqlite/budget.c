#include "budget.h"

#include "server/base/now.h"
#include "text.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    ALLOCATION_STEPS = 2,
    ALLOCATED_BYTES_PER_STEP = 128, /* Pays for filling the allocation. */
    ALLOCATION_OVERHEAD_BYTES = 24, /* The size before each allocation, and what malloc adds. */
    CLOCK_INTERVAL_STEPS = 1000
};

static _Thread_local struct budget {
    int divisor; /* 0: no budget is active. */
    int64_t steps;
    int64_t bytes;
    int64_t bytes_max;
    int64_t compile_bytes_max; /* The limit of `bytes` while a statement is compiled. */
    intptr_t stack_start;
    time_t deadline; /* In seconds of the monotonic clock; 0: none. */
    const char *error;
    char error_text[80];
} budget;

static time_t read_clock(void) {
    return (time_t)(now_us(CLOCK_MONOTONIC_COARSE) / 1000000);
}

void budget_begin(enum budget_kind kind, uint64_t database_bytes) {
    int64_t command_bytes =
        database_bytes < BUDGET_BYTES / 4 ? (BUDGET_BYTES / 2) + (2 * (int64_t)database_bytes) : BUDGET_BYTES;
    budget = (struct budget){.divisor = kind == BUDGET_TRIAL ? BUDGET_TRIAL_DIVISOR : 1,
                             .bytes_max = kind == BUDGET_QUERY ? BUDGET_QUERY_BYTES : command_bytes,
                             .compile_bytes_max = INT64_MAX,
                             .stack_start = (intptr_t)__builtin_frame_address(0),
                             .deadline = kind == BUDGET_QUERY ? read_clock() + BUDGET_QUERY_SECONDS : 0};
}

void budget_end(void) {
    budget = (struct budget){0};
    sqlite3_randomness(0, NULL);
}

void budget_set_compiling(bool is_compiling) {
    budget.compile_bytes_max = is_compiling ? budget.bytes + BUDGET_COMPILE_BYTES : INT64_MAX;
    sqlite3_randomness(0, NULL);
}

bool budget_charge(int64_t steps, int64_t bytes) {
    if (budget.divisor == 0 || budget.error != NULL) {
        return budget.error == NULL;
    }
    budget.steps += steps;
    budget.bytes += bytes;
    if (budget.steps * budget.divisor > BUDGET_STEPS) {
        budget.error = "it takes more than 200000000 steps: add an index, or work on fewer rows at a time";
    } else if (budget.bytes * budget.divisor > budget.bytes_max) {
        (void)snprintf(budget.error_text, sizeof budget.error_text,
                       "it takes more than %d MiB of memory: work on fewer rows at a time", (int)(budget.bytes_max >> 20));
        budget.error = budget.error_text;
    } else if (budget.bytes > budget.compile_bytes_max) {
        budget.error = "it takes more than 64 MiB to compile, with its views and triggers: simplify it";
    } else if ((budget.stack_start - (intptr_t)__builtin_frame_address(0)) * budget.divisor > BUDGET_STACK_BYTES) {
        budget.error = "its views, triggers or subqueries are nested too deeply";
    } else if (budget.deadline != 0 && steps >= CLOCK_INTERVAL_STEPS && read_clock() > budget.deadline) {
        budget.error = "it takes more than 20 seconds: add an index, or read fewer rows at a time";
    }
    return budget.error == NULL;
}

bool budget_check_deadline(void) {
    return read_clock() <= budget.deadline || budget_charge(CLOCK_INTERVAL_STEPS, 0);
}

int64_t budget_get_steps(void) {
    return budget.steps;
}

const char *budget_get_error(void) {
    return budget.error;
}

/* -- SQLite's allocator. Each allocation follows its size. -- */

static int get_size(void *memory) {
    return memory != NULL ? (int)((int64_t *)memory)[-1] : 0;
}

static void *reallocate(void *memory, int size) {
    int64_t added = (int64_t)size - get_size(memory) + (memory == NULL ? ALLOCATION_OVERHEAD_BYTES : 0);
    if (!budget_charge(ALLOCATION_STEPS + (llabs(added) / ALLOCATED_BYTES_PER_STEP), added)) {
        return NULL;
    }
    int64_t *block = realloc(memory != NULL ? (int64_t *)memory - 1 : NULL, sizeof *block + (size_t)size);
    if (block == NULL) {
        stop_without_memory();
    }
    block[0] = size;
    return block + 1;
}

static void *allocate(int size) {
    return reallocate(NULL, size);
}

static void deallocate(void *memory) {
    budget.bytes -= get_size(memory) + ALLOCATION_OVERHEAD_BYTES;
    free((int64_t *)memory - 1);
}

static int round_size(int size) {
    return (size + 7) & ~7;
}

static int initialize(void *context) {
    (void)context;
    return SQLITE_OK;
}

/* -- SQLite's own generator, which names the sixth column of the same name. It takes its seed from the default VFS after
 * each reset above. -- */

static sqlite3_vfs *system_vfs;

static int get_seed(sqlite3_vfs *vfs, int size, char *out_seed) {
    (void)vfs;
    if (budget.divisor == 0) {
        return system_vfs->xRandomness(system_vfs, size, out_seed);
    }
    if (budget.divisor == BUDGET_TRIAL_DIVISOR && budget.compile_bytes_max != INT64_MAX) {
        budget.error = "the connection would cache a random name";
    }
    memset(out_seed, 0, (size_t)size);
    return size;
}

bool budget_install(void) {
    static sqlite3_vfs vfs;
    sqlite3_mem_methods methods = {allocate, deallocate, reallocate, get_size, round_size, initialize, NULL, NULL};
    if (sqlite3_config(SQLITE_CONFIG_MALLOC, &methods) != SQLITE_OK) {
        return false;
    }
    system_vfs = sqlite3_vfs_find(NULL);
    vfs = *system_vfs;
    vfs.zName = "raftd-default";
    vfs.xRandomness = get_seed;
    return sqlite3_vfs_register(&vfs, 1) == SQLITE_OK;
}
