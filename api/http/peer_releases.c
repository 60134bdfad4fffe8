#include "api/http/peer_releases.h"

#include "server/base/level.h"

#include <inttypes.h>
#include <string.h>

static bool is_outdated(const char *agent) {
    static const char product[] = "raftd/";
    return strncmp(agent, product, strlen(product)) == 0 && strverscmp(agent + strlen(product), RELEASE_PREVIOUS) < 0;
}

bool peer_releases_check(struct peer_releases *releases, const struct message_address *address, const char *agent,
                         struct problem *out_problem) {
    size_t at = 0;
    while (at < releases->count && strcmp(releases->outdated[at], address->from_incarnation) != 0) {
        at++;
    }
    const bool is_listed = at < releases->count;
    if (agent != nullptr ? !is_outdated(agent) : !is_listed) {
        if (is_listed) {
            memmove(releases->outdated[at], releases->outdated[--releases->count], sizeof releases->outdated[at]);
        }
        return true;
    }
    if (!is_listed && releases->count < RAFT_MEMBERS_MAX) {
        memcpy(releases->outdated[releases->count++], address->from_incarnation, sizeof address->from_incarnation);
    }
    return problem_reject(out_problem, PROBLEM_FORBIDDEN,
                          "node %" PRIu64 " runs a raftd before " RELEASE_PREVIOUS ", to which " RAFTD_VERSION
                          " does not talk: stop all nodes, and start them with " RAFTD_VERSION,
                          address->from);
}
