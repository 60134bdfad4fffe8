/* The doctor's findings and advice for members that run with etcd's options. */
#include "api/routes/doctor/checkup.h"

#include "server/options/options_table.h"

#include <inttypes.h>
#include <string.h>

void checkup_unstarted(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->unstarted_count; i++) {
        const struct checkup_unstarted *member = &checkup->unstarted[i];
        struct checkup_finding *found = checkup_add(findings, &finding_member_unstarted, member->id);
        checkup_say(found->problem, "node %" PRIu64 " was added, and has not started; it is in no majority until then",
                    member->id);
        checkup_say(found->evidence, "no node at %s has joined yet", member->url);
        checkup_say(found->command,
                    "start it with --initial-cluster-state=existing, or remove it: etcdctl member remove %" PRIx64,
                    member->id);
    }
}

struct checkup_flag checkup_name_flag(const struct checkup *checkup, const char *name) {
    struct checkup_flag flag;
    char counterpart[COMMAND_LINE_VARIABLE_SIZE];
    const struct option *option =
        checkup->has_etcd_options ? options_find_counterpart(name, strlen(name), counterpart) : NULL;
    if (option != NULL) {
        snprintf(flag.text, sizeof flag.text, "%s%s", counterpart, option->kind == OPTION_SWITCH ? "=true" : "");
    } else {
        snprintf(flag.text, sizeof flag.text, "--%s", name);
    }
    return flag;
}

void checkup_advise_adding_again(const struct checkup_node *node, struct checkup_finding *found) {
    checkup_say(found->command,
                "etcdctl member remove %" PRIx64 "; etcdctl member add NAME --peer-urls %s   # if its data is lost "
                "or old; then start it with an empty data directory and the printed options",
                node->id, node->url);
}
