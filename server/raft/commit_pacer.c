#include "server/raft/commit_pacer.h"

void commit_pacer_reset(struct commit_pacer *pacer) {
    *pacer = (struct commit_pacer){.burst_commits = 0, .pause_ms = UINT64_MAX};
}

void commit_pacer_record_commit(struct commit_pacer *pacer, uint64_t now_ms) {
    pacer->burst_commits++;
    pacer->pause_ms = now_ms + COMMIT_PACER_PAUSE_MS;
}

void commit_pacer_tick(struct commit_pacer *pacer, uint64_t now_ms, bool has_uncommitted_entries) {
    if (now_ms < pacer->pause_ms) {
        return;
    }
    pacer->pause_ms = UINT64_MAX;
    if (!has_uncommitted_entries) {
        pacer->burst_commits = 0;
    }
}

bool commit_pacer_allows_notice(const struct commit_pacer *pacer) {
    return pacer->burst_commits <= COMMIT_PACER_PROMPT_COMMITS || pacer->pause_ms == UINT64_MAX;
}
