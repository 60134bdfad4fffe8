#include "api/raftctl/ctl.h"

static int print_result(const struct ctl *ctl, const struct raftclient_answer *response) {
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
