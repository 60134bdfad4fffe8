/* The doctor's findings and advice for members that run with etcd's options. */
#include "api/routes/doctor/checkup.h"

#include <inttypes.h>
#include <string.h>

void checkup_unstarted(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->unstarted_count; i++) {
        const struct checkup_unstarted *member = &checkup->unstarted[i];
        struct checkup_finding *found = checkup_add(findings, CHECKUP_HINT, "member_unstarted", member->id);
        checkup_say(found->problem, "node %" PRIu64 " was added, and has not started; it is in no majority until then",
                    member->id);
        checkup_say(found->evidence, "no node at %s has joined yet", member->url);
        checkup_say(found->command,
                    "start it with --initial-cluster-state=existing, or remove it: etcdctl member remove %" PRIx64,
                    member->id);
    }
}

void checkup_adapt_commands(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; checkup->has_names && i < findings->count; i++) {
        struct checkup_finding *found = &findings->list[i];
        const struct checkup_node *node = checkup_find(checkup, found->node);
        if (strstr(found->command, "raftd --id ") == NULL && strstr(found->command, " --join ") == NULL) {
            continue;
        }
        if (node == NULL) {
            checkup_say(found->command,
                        "etcdctl member add NAME --peer-urls URL   # then start it with the printed options");
        } else {
            checkup_say(found->command,
                        "etcdctl member remove %" PRIx64 "; etcdctl member add NAME --peer-urls %s   # if its data is lost "
                        "or old; then start it with an empty data directory and the printed options",
                        node->id, node->url);
        }
    }
}
