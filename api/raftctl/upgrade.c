#include "api/raftctl/ctl.h"

#include "server/base/level.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* An older leader reports success for the newest feature level that it supports itself. */
static void warn_of_old_leader(const struct raftclient_answer *response) {
    struct json_span body;
    uint64_t level;
    if (json_scan(response->body, response->body_size, &body, NULL) &&
        json_member_uint64(body, "level", LEVEL_NEWEST - 1, &level)) {
        fprintf(stderr,
                "raftctl: warning: the leader runs an older raftd, so the cluster has feature level %" PRIu64
                " of %d: install this version on every node, and run upgrade again\n",
                level, LEVEL_NEWEST);
    }
}

static int print_result(const struct ctl *ctl, const struct raftclient_answer *response) {
    warn_of_old_leader(response);
    if (ctl->options->json) {
        return ctl_line(response->body, response->body_size) ? CTL_DONE : CTL_FAILED;
    }
    static const char line[] = "the cluster uses all features of its leader's version; no node can go back to an older one";
    return ctl_line(line, sizeof line - 1) ? CTL_DONE : CTL_FAILED;
}

int upgrade_run(struct ctl *ctl) {
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = "POST",
                                               .path = "/v1/upgrade",
                                               .repeatable = true, /* An upgrade is idempotent. */
                                               .takes_timeout = true};
    const struct raftclient_answer *response = raftclient_call(ctl->client, &request);
    if (strcmp(response->code, "not_found") == 0) { /* The node predates feature levels. */
        return ctl_fail("level_too_low: %s runs an older raftd: install this version on every node first",
                        response->node_url);
    }
    int code = ctl_judge(response);
    ctl->changed = code == CTL_DONE;
    return code == CTL_DONE ? print_result(ctl, response) : code;
}
