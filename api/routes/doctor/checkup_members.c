/* The doctor's findings and advice for members that run with etcd's options. */
#include "api/routes/doctor/checkup.h"

#include <inttypes.h>

void checkup_unstarted(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->unstarted_count; i++) {
        const struct checkup_unstarted *member = &checkup->unstarted[i];
        struct checkup_finding *found = checkup_add(findings, &finding_member_unstarted, member->id);
        checkup_say(found->problem, "node %" PRIu64 " was added, and has not started", member->id);
        checkup_say(found->evidence, "no node at %s has joined yet; until then, it is in no majority", member->url);
        checkup_add_step(found, STEP_PLAIN,
                         checkup_format_command(SERVICE_RUNNABLE, "etcdctl member remove %" PRIx64, member->id),
                         "start it with --initial-cluster-state=existing, or remove it");
    }
}

void checkup_advise_adding_again(const struct checkup_node *node, struct checkup_finding *found) {
    checkup_advise(found,
                   checkup_format_command(SERVICE_TEMPLATE,
                                          "etcdctl member remove %" PRIx64 " && etcdctl member add NAME --peer-urls %s",
                                          node->id, node->url));
    checkup_add_condition(found, "if its data is lost or old");
    checkup_remark(found, "then start it with an empty data directory and the printed options");
}
