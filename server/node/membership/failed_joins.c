#include "server/node/membership/failed_joins.h"

#include <string.h>

enum { NOT_FOUND = RAFT_MEMBERS_MAX };

static bool is_own_join(const struct change *change) {
    return change->own && (change->kind == CHANGE_ADD || change->kind == CHANGE_REPLACE || change->kind == CHANGE_CLAIM);
}

static size_t find_place(const struct failed_joins *joins, const struct change *change) {
    for (size_t i = 0; is_own_join(change) && i < RAFT_MEMBERS_MAX; i++) {
        if (joins->list[i].url[0] != '\0' && strcmp(joins->list[i].url, change_subject(change)->url) == 0) {
            return i;
        }
    }
    return NOT_FOUND;
}

void failed_joins_record(struct failed_joins *joins, const struct change *change, const struct problem *problem,
                         uint64_t now_ms) {
    if (!is_own_join(change)) {
        return;
    }
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        joins->list[i].retry_ms = now_ms + FAILED_JOINS_PAUSE_MS;
    }
    const size_t place = find_place(joins, change);
    if (place == NOT_FOUND) {
        joins->list[joins->next] = (struct failed_join){.problem = *problem};
        memcpy(joins->list[joins->next].url, change_subject(change)->url, MEMBERS_URL_SIZE);
        joins->next = (joins->next + 1) % RAFT_MEMBERS_MAX;
    } else {
        joins->list[place].retry_ms += FAILED_JOINS_PAUSE_MS;
        joins->list[place].problem = *problem;
    }
}

void failed_joins_forget(struct failed_joins *joins, const struct change *change) {
    const size_t place = find_place(joins, change);
    if (place != NOT_FOUND) {
        joins->list[place].url[0] = '\0';
    }
}

bool failed_joins_check(const struct failed_joins *joins, const struct change *change, uint64_t now_ms,
                        struct problem *out_problem) {
    const size_t place = find_place(joins, change);
    if (place == NOT_FOUND || now_ms >= joins->list[place].retry_ms) {
        return true;
    }
    const struct problem *last = &joins->list[place].problem;
    return problem_reject(out_problem, last->code, "paused after a failed attempt: %s", last->detail);
}
