/* Collects committed commands that a program may run ahead of the applier (`apply_ahead` in server/machine/traits.h).
 *
 * A retry must not reach the program. So a pipeline ends before the first command that the table of sessions would not
 * apply, or that has the session or the idempotency key of an earlier one in it. */
#ifndef RAFTD_PIPELINE_H
#define RAFTD_PIPELINE_H

#include "server/machine/traits.h"
#include "server/sessions/sessions.h"

enum {
    PIPELINE_COMMANDS_MAX = 128,
    PIPELINE_BYTES_MAX = 256 * 1024,
    PIPELINE_TARGET_US = 500000 /* A pipeline cannot be cancelled, so a stop waits for all of it. */
};

struct pipeline {
    size_t count;
    size_t bytes;
    struct raft_entry entries[PIPELINE_COMMANDS_MAX]; /* Each has one reference of its buffer. */
    struct machine_command commands[PIPELINE_COMMANDS_MAX];
    uint64_t origins[PIPELINE_COMMANDS_MAX]; /* The session, or a hash of the key; 0: neither. */
};

void pipeline_init(struct pipeline *pipeline);
void pipeline_clear(struct pipeline *pipeline);
/* Adds the next entry of the log. Returns false if the pipeline must end before it. */
bool pipeline_add(struct pipeline *pipeline, const struct sessions *sessions, const struct raft_entry *entry);
/* Returns the longest next pipeline, after `count` commands have taken `elapsed_us` with the limit `window`. It fits in
 * PIPELINE_TARGET_US at that speed, and grows to at most twice as many commands as were measured. */
size_t pipeline_adapt_window(size_t window, size_t count, uint64_t elapsed_us);

#endif
