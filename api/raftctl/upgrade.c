#include "api/raftctl/ctl.h"

#include "server/base/level.h"
#include "server/json/json.h"

/* Returns true if the level in the response is below this version's. A node waits only for the newest that it supports. */
static bool is_level_too_low(const struct raftclient_answer *response) {
    struct json_span body;
    uint64_t level;
    return json_scan(response->body, response->body_size, &body, nullptr) &&
           json_member_uint64(body, "level", LEVEL_NEWEST - 1, &level);
}

static int print_result(const struct ctl *ctl, const struct raftclient_answer *response) {
    if (is_level_too_low(response)) {
        return ctl_fail("level_too_low: %s runs an older raftd: install this version on every node", response->node_url);
    }
    if (ctl->options->json) {
        return ctl_line(response->body, response->body_size) ? CTL_DONE : CTL_FAILED;
    }
    static const char line[] = "the cluster has the newest feature level";
    return ctl_line(line, sizeof line - 1) ? CTL_DONE : CTL_FAILED;
}

int upgrade_run(struct ctl *ctl) {
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = "POST",
                                               .path = "/v1/upgrade",
                                               .repeatable = true, /* The request only waits. */
                                               .takes_timeout = true};
    const struct raftclient_answer *response = raftclient_call(ctl->client, &request);
    int code = ctl_judge(response);
    return code == CTL_DONE ? print_result(ctl, response) : code;
}
