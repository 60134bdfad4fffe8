/* Decides when a leader may send commit notices: heartbeats that only report a new commit index.
 *
 * Readers at a follower wait for that index, so a notice normally leaves with the commit. But on a busy leader the next
 * entries carry the index a moment later, and a notice for each commit would double the number of requests. So after the
 * first commits of a burst, notices wait until the commits pause. A burst ends with a pause in which the whole log is
 * committed. */
#ifndef RAFT_COMMIT_PACER_H
#define RAFT_COMMIT_PACER_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* Commits at the start of a burst whose notices do not wait. */
    COMMIT_PACER_PROMPT_COMMITS = 8,
    /* Time without a commit that counts as a pause. It exceeds the time in which a busy leader responds to one batch and
     * reads the next. */
    COMMIT_PACER_PAUSE_MS = 5
};

struct commit_pacer {
    uint64_t burst_commits; /* Commits in the current burst. */
    uint64_t pause_ms;      /* The time from which the commits have paused; UINT64_MAX if they already have. */
};

void commit_pacer_reset(struct commit_pacer *pacer);
/* Records that the leader's commit index has advanced. */
void commit_pacer_record_commit(struct commit_pacer *pacer, uint64_t now_ms);
/* Detects a pause. The caller must tick at `pause_ms`. */
void commit_pacer_tick(struct commit_pacer *pacer, uint64_t now_ms, bool has_uncommitted_entries);
bool commit_pacer_allows_notice(const struct commit_pacer *pacer);

#endif
