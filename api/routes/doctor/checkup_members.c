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

static void replace_command(const struct checkup *checkup, struct checkup_finding *found) {
    const struct checkup_node *node = checkup_find(checkup, found->node);
    const bool adds_node = strstr(found->command, "raftd --id ") != NULL || strstr(found->command, " --join ") != NULL;
    if (adds_node && node == NULL) {
        checkup_say(found->command, "etcdctl member add NAME --peer-urls URL   # then start it with the printed options");
    } else if (adds_node) {
        checkup_say(found->command,
                    "etcdctl member remove %" PRIx64 "; etcdctl member add NAME --peer-urls %s   # if its data is lost "
                    "or old; then start it with an empty data directory and the printed options",
                    node->id, node->url);
    } else if (strstr(found->command, " --advertise ") != NULL) {
        checkup_say(found->command,
                    "etcdctl member update %" PRIx64 " --peer-urls URL   # where the others reach it; or correct its "
                    "--listen-peer-urls",
                    found->node);
    }
}

static void replace_flag(char text[CHECKUP_TEXT_SIZE], const char *flag, const char *counterpart) {
    const char *at = strstr(text, flag);
    if (at != NULL) {
        char replaced[CHECKUP_TEXT_SIZE];
        checkup_say(replaced, "%.*s%s%s", (int)(at - text), text, counterpart, at + strlen(flag));
        memcpy(text, replaced, sizeof replaced);
    }
}

void checkup_adapt_commands(const struct checkup *checkup, struct checkup_findings *findings) {
    static const char *const counterparts[][2] = {{"--replace", "RAFTD_REPLACE=true"},
                                                  {"--token-file", "RAFTD_TOKEN_FILE"},
                                                  {"--advertise URL", "peer URL"},
                                                  {"--id of the node", "options of the member"},
                                                  {"--cluster list", "--initial-cluster"}};
    for (size_t i = 0; checkup->has_names && i < findings->count; i++) {
        replace_command(checkup, &findings->list[i]);
    }
    for (size_t i = 0; checkup->has_etcd_options && i < findings->count; i++) {
        struct checkup_finding *found = &findings->list[i];
        for (size_t j = 0; j < sizeof counterparts / sizeof *counterparts; j++) {
            replace_flag(found->problem, counterparts[j][0], counterparts[j][1]);
            replace_flag(found->evidence, counterparts[j][0], counterparts[j][1]);
            replace_flag(found->command, counterparts[j][0], counterparts[j][1]);
        }
    }
}
